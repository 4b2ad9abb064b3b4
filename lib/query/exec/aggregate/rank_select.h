/*
 * query/exec/aggregate/rank_select.h: percentile() and median() of many values, without merging or sorting them
 * (query/expr/rank.h). Private to the executor.
 *
 * The result is a short list from which the function makes its points, as after
 * tsm_agg_keep_deciding(). `to` and `origins` are as for tsm_agg_list_values().
 */
#ifndef TSM_QUERY_RANK_SELECT_H
#define TSM_QUERY_RANK_SELECT_H

#include "query/exec/shards/shards_fold.h"

/* For the values that the reducer's wave holds. False: nothing was done, because it would not pay,
 * or because the answer shows which of several equal points influxd's sort chooses. */
bool tsm_agg_rank_select_loaded(const struct tsm_agg_reducer *k, struct tsm_agg_state *to,
                                struct tsm_agg_origin **origins);

/* Whether the next function takes this call and group of the plan. */
bool tsm_agg_can_rank_select(const struct tsm_agg *a, size_t call, uint32_t group);
/* For values that do not fit into memory: reads the shards several times for each interval. Of
 * equal points it chooses the earliest. */
int tsm_agg_rank_select(const struct tsm_agg *a, size_t call, uint32_t group,
                        struct tsm_agg_state *to, struct tsm_agg_origin **origins,
                        struct tsm_err *err);

#endif
