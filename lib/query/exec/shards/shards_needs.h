/* query/exec/shards/shards_needs.h: tells the plan which rows a SELECT needs (plan/plan_units.h). */
#ifndef TSM_QUERY_SHARDS_NEEDS_H
#define TSM_QUERY_SHARDS_NEEDS_H

#include "query/exec/run.h"

/* Whether some shards may turn out not to be needed. */
bool tsm_shards_may_skip(const struct tsm_run *r);
/* tsm_plan_series() for r, without the shards that cannot change its answer. */
int tsm_shards_list_needed(struct tsm_run *r, struct tsm_err *err);

#endif
