/* query/exec/series/sparse_rows.h: rows of many fields, kept as lists of the values that they have. */
#ifndef TSM_QUERY_SPARSE_ROWS_H
#define TSM_QUERY_SPARSE_ROWS_H

#include "base/arena.h"
#include "query/context/sink.h"
#include "query/plan/shape.h"

struct tsm_sparse_cell {
    size_t field;
    union tsm_value value; /* its first bytes are those of the value in a column */
};

struct tsm_sparse_rows {           /* zero it at first */
    struct tsm_sparse_cell *cells; /* those of row i are [first[i], first[i + 1]) */
    size_t *first;
    size_t n, capfirst, capcells;
    struct tsm_arena text;
};

struct tsm_sparse_input { /* rows [from, to) of the wanted columns */
    const struct tsm_cells *columns;
    const bool *wanted;
    const size_t *present; /* the columns that may have values */
    size_t npresent, from, to;
};

/* Whether such rows of so many wanted fields are much cheaper as lists. If memory is tight, never
 * for one or two rows: the smallest slice of time must fit as columns do. */
bool tsm_sparse_rows_pay(struct tsm_sparse_input in, size_t fields, bool tight);
void tsm_sparse_rows_add(struct tsm_sparse_rows *s, struct tsm_sparse_input in);
/* False: the row lacks this field of strings. */
bool tsm_sparse_rows_string(const struct tsm_sparse_rows *s, size_t row, size_t field,
                            struct tsm_str *value);
size_t tsm_sparse_rows_bytes(const struct tsm_sparse_rows *s);
void tsm_sparse_rows_release(struct tsm_sparse_rows *s);

/* The way back. Columns without a value share their cells, and cost nothing from batch to batch. */
struct tsm_sparse_batch {      /* zero it at first */
    struct tsm_cells *columns; /* fields of the plan, then tags; TSM_NONE: not selected */
    size_t *present;           /* those that have values */
    size_t npresent, cappresent, n;
    struct tsm_arena cells;
};

/* Begins n rows without values, at most TSM_BATCH_ROWS. */
void tsm_sparse_batch_begin(struct tsm_sparse_batch *b, const struct tsm_plan *p,
                            const struct tsm_shape *s, size_t n);
void tsm_sparse_batch_set(struct tsm_sparse_batch *b, size_t column, size_t row, const void *value);
void tsm_sparse_batch_copy(struct tsm_sparse_batch *b, size_t to, const struct tsm_sparse_rows *s,
                           size_t row);
void tsm_sparse_batch_release(struct tsm_sparse_batch *b);

#endif
