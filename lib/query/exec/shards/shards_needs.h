/*
 * query/exec/shards/shards_needs.h: prunes the shards that a SELECT does not need (plan_units.h).
 */
#ifndef TSM_QUERY_SHARDS_NEEDS_H
#define TSM_QUERY_SHARDS_NEEDS_H

#include "query/exec/run.h"

/* Fills r's plan with the series to read, skipping shards found not to affect the result. */
int tsm_shards_list_needed(struct tsm_run *r, struct tsm_err *err);

#endif
