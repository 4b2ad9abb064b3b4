/*
 * csv/series.h: keeps different rows of one time from replacing each other. Two rows clash if they
 * have the same series and time, and different values in a field.
 *
 * Clashes in the sample make tags of the columns that name the series, or else stop the load. Later
 * ones make it fail at its end. Neither happens where options or annotations define the series.
 *
 * A source may also repeat a time now and then, with a new measured value. No reading of the file
 * keeps both rows, so these only get a warning.
 */
#ifndef TSM_CSV_SERIES_H
#define TSM_CSV_SERIES_H

#include "csv/table.h"

enum { TSM_CSV_RARE = 50 }; /* at most one row in so many repeats a time "now and then" */

static inline bool tsm_csv_lacks_time(const struct tsm_csv_table *t)
{
    return t->time == TSM_CSV_NO_COLUMN || t->arrivals;
}

/* ---- keys.c: which columns tell the rows of a sample apart ---- */

enum tsm_csv_content { TSM_CSV_LABELS, TSM_CSV_WHOLE, TSM_CSV_FRACTIONS, TSM_CSV_TIMES };

struct tsm_csv_keys {
    /* NO_CLASH; the columns are surely tags; they are a proposal; rows clash in spite of them. */
    enum { TSM_CSV_NO_CLASH, TSM_CSV_SURE, TSM_CSV_PROPOSED, TSM_CSV_TOO_FEW } verdict;
    bool *columns;    /* in the table's arena */
    size_t time;      /* a column that would do as the time, or TSM_CSV_NO_COLUMN */
    const char *zone; /* one that explains the clashes that the columns leave, or NULL */
    uint32_t line;    /* of the first row that clashes, in the sample */
    uint32_t lines;   /* up to here all rows were compared */
    uint64_t shared;  /* fields that rows have in common when they complete each other */
};

void tsm_csv_find_keys(const struct tsm_csv *csv, struct tsm_csv_table *t, struct tsm_str rows,
                       struct tsm_csv_keys *keys);
/* Of a cell without blanks around it that is not empty. Numbers are labels by the column's name. */
enum tsm_csv_content tsm_csv_content(const struct tsm_csv_column *c, struct tsm_str cell);
/* A hash of the series of the row, by the roles so far. */
uint64_t tsm_csv_series_of(const struct tsm_csv_scan *s);
/* A zone in which the time of the row happens twice, if it has none and is read as UTC; or NULL. */
const char *tsm_csv_repeating_zone(const struct tsm_csv_scan *s);

/* ---- probe.c ---- */

/* Unless the file seems to be in order of time, appends rows from behind the sample: of some times,
 * all that it finds. first, last: the times with which the sample begins and ends. */
int tsm_csv_probe(const struct tsm_csv *csv, const struct tsm_csv_table *t, int64_t first,
                  int64_t last, struct tsm_buf *rows, struct tsm_err *err);

/* ---- series.c ---- */

/* When all columns have a role: turns fields into tags. TSM_EUSAGE: an option is needed. */
int tsm_csv_find_series(struct tsm_csv *csv, struct tsm_csv_table *t, struct tsm_str rows,
                        struct tsm_err *err);
/* Counts or numbers a point that is not TSM_CSV_NEW. before NULL: it is unchecked. line: as for
 * tsm_csv_settle(). */
void tsm_csv_settle_repeat(struct tsm_csv *csv, struct tsm_csv_part *part, size_t point,
                           const struct tsm_csv_seen *before, uint64_t line);
/* Whether the clashes so far make the load fail. */
bool tsm_csv_has_clashed(const struct tsm_csv *csv);
void tsm_csv_tell_repeats(struct tsm_csv *csv);

#endif
