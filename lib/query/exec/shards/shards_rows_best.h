/*
 * query/exec/shards/shards_rows_best.h: for ORDER BY a field with LIMIT, finds the rows of a group that
 * may be within the limit. Only that field and those of the condition are read, and only in blocks
 * whose summaries promise enough. The result stage still sorts and cuts. Private to shards_rows.c.
 */
#ifndef TSM_QUERY_SHARDS_ROWS_BEST_H
#define TSM_QUERY_SHARDS_ROWS_BEST_H

#include "query/exec/shards/shards_rows_load.h"
#include "store/read/key_blocks.h"

struct tsm_best_rows;

/* NULL: the SELECT is not of this kind. */
struct tsm_best_rows *tsm_best_rows_new(const struct tsm_run *r);
void tsm_best_rows_free(struct tsm_best_rows *b); /* NULL is allowed */

/* Searches a group. The functions below are about this one. */
int tsm_best_rows_find(struct tsm_best_rows *b, const struct tsm_plan_group *g,
                       struct tsm_err *err);
/* False: all its rows have to be read. */
bool tsm_best_rows_known(const struct tsm_best_rows *b);

struct tsm_best_part {
    size_t rows;
    struct tsm_span times;
    bool tied; /* the answer depends on the order in which some of them with one time come */
};

/* The rows in two units and in those between them. */
struct tsm_best_part tsm_best_rows_in(const struct tsm_best_rows *b, const struct tsm_unit *x,
                                      const struct tsm_unit *y);
/* Keeps the inputs that have such rows, and gives them their times. Returns how many they are. */
size_t tsm_best_rows_keep(const struct tsm_best_rows *b, struct tsm_raw_input *inputs, size_t n,
                          struct tsm_arena *times);

#endif
