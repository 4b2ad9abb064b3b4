/*
 * query/exec/shards/shards_rows_key.h: reads the first key of ORDER BY for the rows of a series,
 * without the columns that this key does not need. Private to shards_rows_best.c.
 */
#ifndef TSM_QUERY_SHARDS_ROWS_KEY_H
#define TSM_QUERY_SHARDS_ROWS_KEY_H

#include "query/exec/run.h"

struct tsm_row_key {
    enum tsm_type type;
    bool stored;   /* it is the field `driver` as it is */
    size_t driver; /* only rows with this field have a key; or TSM_NO_DRIVER */
    bool *wanted;  /* per field of the plan: the row reader must give it */
    bool *inputs;  /* per aux of the shape: the key depends on it */
    struct tsm_run_output output;
    struct tsm_program_space *space;
};

/* Returns false, and holds nothing, if the key depends on no field or tag of a row, or on a
 * dimension. r has ORDER BY, and neither functions nor derived inputs. aux is that of its
 * struct tsm_top_rows. */
bool tsm_row_key_init(struct tsm_row_key *k, const struct tsm_run *r, size_t aux);
void tsm_row_key_release(struct tsm_row_key *k);

/* Computes the keys of a batch of the row reader, valid until the next call. They may be constant.
 * Returns false if that fails: then sorting all rows shows whether the query fails, too. */
bool tsm_row_key_compute(struct tsm_row_key *k, const struct tsm_batch *b, struct tsm_cells *keys);

#endif
