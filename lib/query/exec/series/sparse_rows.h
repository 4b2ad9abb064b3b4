/*
 * query/exec/series/sparse_rows.h: stores wide, mostly null rows as lists of their non-null values.
 */
#ifndef TSM_QUERY_SPARSE_ROWS_H
#define TSM_QUERY_SPARSE_ROWS_H

#include "base/arena.h"
#include "query/context/sink.h"
#include "query/plan/shape.h"

struct tsm_sparse_cell {
    size_t field;
    union tsm_value value; /* starts with the same bytes as the value has in a column array */
};

struct tsm_sparse_rows {           /* zero it before use */
    struct tsm_sparse_cell *cells; /* row i has the cells [first[i], first[i + 1]) */
    size_t *first;
    size_t n, capfirst, capcells;
    struct tsm_arena text;
};

struct tsm_sparse_input { /* rows [from, to) of the wanted columns */
    const struct tsm_cells *columns;
    const bool *wanted;
    const size_t *present; /* the indexes of the columns that may have non-null values */
    size_t npresent, from, to;
};

/* Returns true if the number of wanted fields, `fields`, is at least 64, and at most 1 in 16 of
 * their cells has a value. If memory is `tight`, the input must also have at least four rows. */
bool tsm_sparse_rows_are_cheaper(struct tsm_sparse_input in, size_t fields, bool tight);
void tsm_sparse_rows_add(struct tsm_sparse_rows *s, struct tsm_sparse_input in);
/* Sets *value to a string field of a row. Returns false if the row lacks the field. */
bool tsm_sparse_rows_string(const struct tsm_sparse_rows *s, size_t row, size_t field,
                            struct tsm_str *value);
size_t tsm_sparse_rows_bytes(const struct tsm_sparse_rows *s);
void tsm_sparse_rows_release(struct tsm_sparse_rows *s);

/* A batch of columns rebuilt from sparse rows. All-null columns share one constant array. */
struct tsm_sparse_batch {      /* zero it before use */
    struct tsm_cells *columns; /* the plan's fields, then tags; of type TSM_NONE if not selected */
    size_t *present;           /* the indexes of the columns that have values */
    size_t npresent, cappresent, n;
    struct tsm_arena cells;
};

/* Resets b to n rows of nulls. n is at most TSM_BATCH_ROWS. */
void tsm_sparse_batch_begin(struct tsm_sparse_batch *b, const struct tsm_plan *p,
                            const struct tsm_shape *s, size_t n);
void tsm_sparse_batch_set(struct tsm_sparse_batch *b, size_t column, size_t row, const void *value);
void tsm_sparse_batch_copy(struct tsm_sparse_batch *b, size_t to, const struct tsm_sparse_rows *s,
                           size_t row);
void tsm_sparse_batch_release(struct tsm_sparse_batch *b);

#endif
