/*
 * query/exec/aggregate/rank_select.h: computes percentile() and median() of many values without
 * merging or sorting them (query/expr/rank.h). Private to the executor.
 *
 * The output is a short list of values that has the same percentile or median, as after
 * tsm_agg_keep_deciding(). `to` and `origins` are as for tsm_agg_list_values().
 */
#ifndef TSM_QUERY_RANK_SELECT_H
#define TSM_QUERY_RANK_SELECT_H

#include "query/exec/shards/shards_fold.h"

/* Finds the percentile or median of k's loaded values, and appends to `to` a few values that give
 * the same result. Returns false and does nothing if the caller must sort instead: for example with
 * GROUP BY time(), for few values, or if the order of equal values matters. */
bool tsm_agg_rank_select_loaded(const struct tsm_agg_reducer *k, struct tsm_agg_state *to,
                                struct tsm_agg_origin **origins);

/* Returns true if the call is a percentile() or median() that can be found for this GROUP BY group
 * by several passes over the shards, without sorting the values. */
bool tsm_agg_can_rank_select(const struct tsm_agg *a, size_t call, uint32_t group);
/* Finds each interval's percentile or median in several passes over the shards, and appends to `to`
 * a few values that give the same result. Among equal values, the earliest is chosen. */
int tsm_agg_rank_select(const struct tsm_agg *a, size_t call, uint32_t group,
                        struct tsm_agg_state *to, struct tsm_agg_origin **origins,
                        struct tsm_err *err);

#endif
