/*
 * query/exec/series/series_field.h: the values of one field of a series, at the times that rows ask for.
 * Nothing is read before it is asked for, and blocks between these times are mostly skipped.
 */
#ifndef TSM_QUERY_SERIES_FIELD_H
#define TSM_QUERY_SERIES_FIELD_H

#include "query/exec/series/cursor.h"
#include "query/plan/plan.h"
#include "store/read/key_blocks.h"

enum { TSM_BATCH_ROWS = 4096 }; /* at most */

struct tsm_series_field { /* reusable; zero it at first */
    struct tsm_cursor cursor;
    bool begun;
    bool reuses, borrows; /* `kept` is of this field; it is the batch of the cursor */
    bool over;            /* no batch follows that of the cursor */
    const struct tsm_plan *plan;
    const struct tsm_unit *unit;
    size_t series, field;
    enum tsm_type type;
    struct tsm_span range;

    char *room; /* for cells that do not lie side by side in a block */
    size_t caproom;
    struct tsm_arena text;
    uint64_t decoded;               /* values, since tsm_series_field_reuse() last counted them */
    struct tsm_decoded_field *kept; /* or NULL */
};

/* Some of the times of a batch, which ascend. */
struct tsm_row_times {
    const int64_t *t;
    const uint16_t *chosen; /* n ascending indexes in t; NULL: the first n */
    size_t n;               /* at least 1 */
};

/* The series must have a key for this field of the plan. */
void tsm_series_field_open(struct tsm_series_field *f, const struct tsm_plan *p,
                           const struct tsm_unit *u, size_t series, size_t field,
                           struct tsm_span range);
void tsm_series_field_release(struct tsm_series_field *f);

/* After opening a field of a condition, which each function of a SELECT reads again: once it has
 * been decoded several times over, its values are kept. sharers: how many fields do this. */
int tsm_series_field_reuse(struct tsm_series_field *f, size_t sharers, struct tsm_err *err);

/* Moves the cursor on to its first value at or after t. Its pos is its n if there is none. */
int tsm_series_field_seek(struct tsm_series_field *f, int64_t t, struct tsm_err *err);
/* The cells at these times, valid until the next call. The cursor's batch stays if it reaches to
 * the last of them, or is the last one. */
int tsm_series_field_cells(struct tsm_series_field *f, struct tsm_row_times at,
                           struct tsm_cells *cells, struct tsm_err *err);
/* Of those cells, keeps n. */
void tsm_series_field_choose(struct tsm_series_field *f, const uint16_t *chosen, size_t n,
                             struct tsm_cells *cells);

struct tsm_cells tsm_missing_cells(enum tsm_type type); /* for a whole batch */
/* How many of n ascending times are before `t`. Fastest if they are few. */
size_t tsm_times_before(const int64_t *times, size_t n, int64_t t);

#endif
