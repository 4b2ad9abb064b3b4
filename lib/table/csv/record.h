/*
 * table/csv/record.h: cuts text into records, and records into cells.
 *
 * Quotes are those of RFC 4180, but only a quote at the start of a cell opens one: 3" pipe is text.
 * Spaces may stand around a quoted cell. A quote is stray when it is not closed at the end of a
 * cell, or when it would enclose a whole row. Its record then ends with its line.
 */
#ifndef TSM_TABLE_CSV_RECORD_H
#define TSM_TABLE_CSV_RECORD_H

#include <stdint.h>

#include "table/text.h"

#define TSM_CSV_NO_COLUMN SIZE_MAX

/* As a separator: any run of spaces and tabs. */
enum { TSM_CSV_BLANKS = '\n' };

struct tsm_csv_shape {
    char separator;
    /* What a row looks like: its number of cells, and the one with its time. Width 0: unknown. */
    size_t width, time;
    size_t most; /* cells of a record that there is memory for; 0: any number */
};

/* Takes the next record off text, which has only whole ones. Its line end is not part of it.
 * *lines: how many it has. */
struct tsm_str tsm_csv_take_record(const struct tsm_csv_shape *shape, struct tsm_str *text,
                                   uint32_t *lines);
/* Splits the usual record in one pass, and returns what follows its line end. It is one line of
 * `width` cells, and has quotes only around whole cells. For any other, and near the end of the
 * text, the result is NULL. The separator is not TSM_CSV_BLANKS. */
const char *tsm_csv_split_usual(char separator, const char *first, const char *end,
                                struct tsm_str *cells, size_t width);
/* The length of the longest prefix of text that holds whole records; 0 when there is none. */
size_t tsm_csv_records(const struct tsm_csv_shape *shape, struct tsm_str text);

/* Splits a record into at most max cells. Returns how many it has, or 0 when quotes are wrong.
 * Empty cells beyond max do not count; others give max + 1. trim: cells without quotes lose the
 * blanks around them. Cells point into the record, or into the arena. */
size_t tsm_csv_split(struct tsm_str record, char separator, bool trim, struct tsm_arena *a,
                     struct tsm_str *cells, size_t max);
/* The same for all cells, into the arena. NULL: there are more than shape->most. */
struct tsm_str *tsm_csv_split_all(const struct tsm_csv_shape *shape, struct tsm_str record,
                                  bool trim, struct tsm_arena *a, size_t *n);
/* Whether the cell was written as two quotes. */
bool tsm_csv_is_empty_text(struct tsm_str cell);

#endif
