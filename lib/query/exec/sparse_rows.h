/* query/exec/sparse_rows.h: rows of many fields, kept as lists of the values that they have. */
#ifndef TSM_QUERY_SPARSE_ROWS_H
#define TSM_QUERY_SPARSE_ROWS_H

#include "base/arena.h"
#include "query/context/sink.h"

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
    size_t ncolumns, from, to;
};

/* Whether such rows are much cheaper as lists. Never for one or two rows. */
bool tsm_sparse_rows_pay(struct tsm_sparse_input in);
void tsm_sparse_rows_add(struct tsm_sparse_rows *s, struct tsm_sparse_input in);
/* False: the row lacks this field of strings. */
bool tsm_sparse_rows_string(const struct tsm_sparse_rows *s, size_t row, size_t field,
                            struct tsm_str *value);
size_t tsm_sparse_rows_bytes(const struct tsm_sparse_rows *s);
void tsm_sparse_rows_release(struct tsm_sparse_rows *s);

#endif
