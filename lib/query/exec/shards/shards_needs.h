/*
 * query/exec/shards/shards_needs.h: prunes the shards that a SELECT does not need (plan_units.h).
 */
#ifndef TSM_QUERY_SHARDS_NEEDS_H
#define TSM_QUERY_SHARDS_NEEDS_H

#include "query/exec/run.h"

/* Calls tsm_plan_series() for r, leaving out the shards that cannot change r's result. */
int tsm_shards_list_needed(struct tsm_run *r, struct tsm_err *err);

#endif
