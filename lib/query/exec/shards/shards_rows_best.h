/*
 * query/exec/shards/shards_rows_best.h: for ORDER BY with LIMIT, finds a group's candidates: the
 * rows that may be within the limit. Reads only the fields of the first key and of the condition,
 * and prunes blocks by their summaries. The result stage still sorts and applies the limit.
 * Private to shards_rows.c.
 */
#ifndef TSM_QUERY_SHARDS_ROWS_BEST_H
#define TSM_QUERY_SHARDS_ROWS_BEST_H

#include "query/exec/shards/shards_rows_load.h"
#include "store/read/key_blocks.h"

struct tsm_best_rows;

/* Creates a search for the top rows of ORDER BY with LIMIT; NULL if r does not qualify. */
struct tsm_best_rows *tsm_best_rows_new(const struct tsm_run *r);
void tsm_best_rows_free(struct tsm_best_rows *b); /* NULL is allowed */

/* Finds the rows of g that may be within ORDER BY's LIMIT. b keeps them until the next search. */
int tsm_best_rows_find(struct tsm_best_rows *b, const struct tsm_plan_group *g,
                       struct tsm_err *err);
/* Returns false if the last search gave up, so that all rows of the group must be read. */
bool tsm_best_rows_known(const struct tsm_best_rows *b);

struct tsm_best_part {
    size_t rows;
    struct tsm_span times;
    bool tied; /* the result depends on the order of candidate rows that share a timestamp */
};

/* Returns the count and time range of the rows that the last search found may be within the LIMIT,
 * in the plan's units (one measurement in one shard) x to y, inclusive. */
struct tsm_best_part tsm_best_rows_in(const struct tsm_best_rows *b, const struct tsm_unit *x,
                                      const struct tsm_unit *y);
/* Restricts each input series to the timestamps of its rows that may be within the LIMIT, allocated
 * in `times`, and drops the inputs that have none. Returns the number of inputs kept. */
size_t tsm_best_rows_keep(const struct tsm_best_rows *b, struct tsm_raw_input *inputs, size_t n,
                          struct tsm_arena *times);

#endif
