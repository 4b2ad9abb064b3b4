/*
 * table/series/series.h: keeps different rows of one time from replacing each other. Two rows clash
 * if they have the same series and time, and different values in a field.
 *
 * Clashes in the sample make tags of the columns that name the series, or else stop the load. Later
 * ones make it fail at its end. Neither happens where options or annotations define the series.
 *
 * A source may also repeat a time now and then, with a new measured value. No reading of the file
 * keeps both rows, so these only get a warning.
 */
#ifndef TSM_TABLE_SERIES_SERIES_H
#define TSM_TABLE_SERIES_SERIES_H

#include "table/table.h"

/* Rows that overwrite an earlier row may be tolerated if they are at most one in this many. */
enum { TSM_CSV_RARE = 50 };

static inline bool tsm_csv_lacks_time(const struct tsm_csv_table *t)
{
    return t->time == TSM_CSV_NO_COLUMN || t->arrivals;
}

/* ---- keys.c: which columns tell the rows of a sample apart ---- */

enum tsm_csv_content { TSM_CSV_LABELS, TSM_CSV_WHOLE, TSM_CSV_FRACTIONS, TSM_CSV_TIMES };

struct tsm_csv_keys {
    /* The verdict says that no rows overwrite each other (NO_CLASH), or that `columns` are surely
     * tags (SURE), are possible tags (PROPOSED), or fail to keep all rows distinct (TOO_FEW). */
    enum { TSM_CSV_NO_CLASH, TSM_CSV_SURE, TSM_CSV_PROPOSED, TSM_CSV_TOO_FEW } verdict;
    bool *columns;    /* true for each column chosen as a tag; in the table's arena */
    size_t time;      /* another column that could be the time, or TSM_CSV_NO_COLUMN */
    const char *zone; /* a zone whose clock change explains the remaining duplicates, or NULL */
    uint32_t line;    /* the sample's line with the first row that overwrites another */
    uint32_t lines;   /* the last line of the sample that was checked for overwritten rows */
    /* A bit mask of the fields that occur in more than one of the rows that merge into a point,
     * because they have the same series and time. */
    uint64_t shared;
};

void tsm_csv_find_keys(const struct tsm_csv *csv, struct tsm_csv_table *t, struct tsm_str rows,
                       struct tsm_csv_keys *keys);
/* Classifies a trimmed, non-empty cell. A whole number counts as a label, like most text, if the
 * column's name suggests an id. The words true and false count as whole numbers. */
enum tsm_csv_content tsm_csv_content(const struct tsm_csv_column *c, struct tsm_str cell);
/* Returns true if the column is a label with one value in the sample, and is no status. */
bool tsm_csv_may_name_source(const struct tsm_csv_column *c);
/* Hashes the current row's cells in the columns that hold tags, measurement or field name. */
uint64_t tsm_csv_series_of(const struct tsm_csv_scan *s);
/* If the row's time was read as UTC, but lies in the hour that one of five common zones repeats
 * when daylight saving time ends, returns that zone's name. Otherwise returns NULL. */
const char *tsm_csv_repeating_zone(const struct tsm_csv_scan *s);

/* ---- probe.c ---- */

/* Reads scattered parts of the file beyond its first rows (the sample), and appends the rows of a
 * few timestamps, to reveal series that share a time. Appends nothing if the file seems to be
 * sorted by time. `first` and `last` are the times of the sample's first and last row. */
int tsm_csv_probe(const struct tsm_csv *csv, const struct tsm_csv_table *t, int64_t first,
                  int64_t last, struct tsm_buf *rows, struct tsm_err *err);

/* ---- series.c ---- */

/* With --duplicates keep, this tag numbers rows of the same series and time, so all are stored. */
#define TSM_CSV_NUMBER_TAG "duplicate"

/* Records for each field column of t the value that it has in all sample rows, if there is one, and
 * whether that value could name a series. */
void tsm_csv_find_constants(const struct tsm_csv *csv, struct tsm_csv_table *t,
                            struct tsm_str rows);
/* Turns the marked columns into tags, and tells the user. */
void tsm_csv_make_tags(struct tsm_csv *csv, struct tsm_csv_table *t, const bool *columns);
/* Turns fields into tags where rows would otherwise overwrite each other. All columns must have a
 * role already. Returns TSM_EUSAGE if the user must decide by an option. */
int tsm_csv_find_series(struct tsm_csv *csv, struct tsm_csv_table *t, struct tsm_str rows,
                        struct tsm_err *err);
/* Counts a possible duplicate point, or tags it with a number. `before` describes the earlier row,
 * and is NULL if the point could not be checked. `line` is added to the point's line number. */
void tsm_csv_handle_repeat(struct tsm_csv *csv, struct tsm_csv_part *part, size_t point,
                           const struct tsm_csv_seen *before, uint64_t line);
/* Returns true if the rows that have overwritten different ones so far make the load fail. */
bool tsm_csv_has_clashed(const struct tsm_csv *csv);
void tsm_csv_report_repeats(struct tsm_csv *csv);

#endif
