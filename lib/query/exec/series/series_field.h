/*
 * query/exec/series/series_field.h: reads one field of a series at given timestamps. Blocks are
 * read on demand, and those between the timestamps are mostly skipped.
 */
#ifndef TSM_QUERY_SERIES_FIELD_H
#define TSM_QUERY_SERIES_FIELD_H

#include "query/exec/series/cursor.h"
#include "query/plan/plan.h"
#include "store/read/key_blocks.h"

enum { TSM_BATCH_ROWS = 4096 }; /* the maximum number of rows in a batch */

struct tsm_series_field { /* a reusable reader; zero it before its first use */
    struct tsm_cursor cursor;
    bool begun;
    bool reuses, borrows; /* caching of decoded values is on; the cursor points into that cache */
    bool over;            /* the cursor's current batch is the last one */
    const struct tsm_plan *plan;
    const struct tsm_unit *unit;
    size_t series, field;
    enum tsm_type type;
    struct tsm_span range;

    char *room; /* a buffer for output values that are not contiguous in a block */
    size_t caproom;
    struct tsm_arena text;
    uint64_t decoded; /* the number of values decoded since the cache was last filled or reset */
    struct tsm_decoded_field *kept; /* the cache of decoded values, or NULL */
};

/* A selection from the ascending timestamps of a batch. */
struct tsm_row_times {
    const int64_t *t;
    const uint16_t *chosen; /* n ascending indexes into t, or NULL for the first n timestamps */
    size_t n;               /* the number of selected timestamps, at least 1 */
};

/* Prepares f to read a field of the plan within `range`. The series must have this field. */
void tsm_series_field_open(struct tsm_series_field *f, const struct tsm_plan *p,
                           const struct tsm_unit *u, size_t series, size_t field,
                           struct tsm_span range);
void tsm_series_field_release(struct tsm_series_field *f);

/* Lets a newly opened field cache its values once they have been decoded several times, as happens
 * when each function rereads the condition's fields. `sharers` fields share the memory budget. */
int tsm_series_field_reuse(struct tsm_series_field *f, size_t sharers, struct tsm_err *err);

/* Advances to the first value at or after t. If there is none, cursor.pos equals cursor.n. */
int tsm_series_field_seek(struct tsm_series_field *f, int64_t t, struct tsm_err *err);
/* Sets *cells to the values at the given times, valid until the next call. The cursor keeps its
 * current batch if the batch reaches the last of these times, or is the field's final batch. */
int tsm_series_field_cells(struct tsm_series_field *f, struct tsm_row_times at,
                           struct tsm_cells *cells, struct tsm_err *err);
/* Lists the indexes of the ones among n bytes that are 0 or 1. `chosen` has room for n. */
void tsm_list_chosen(const uint8_t *mask, size_t n, uint16_t *chosen);
/* Reduces a result of tsm_series_field_cells() to the n rows whose indexes are in `chosen`. */
void tsm_series_field_choose(struct tsm_series_field *f, const uint16_t *chosen, size_t n,
                             struct tsm_cells *cells);

struct tsm_cells tsm_missing_cells(enum tsm_type type); /* returns TSM_BATCH_ROWS nulls */
/* Returns how many of n ascending times are before t. The search is fastest for small results. */
size_t tsm_times_before(const int64_t *times, size_t n, int64_t t);

#endif
