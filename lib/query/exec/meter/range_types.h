/*
 * query/exec/meter/range_types.h: chooses the types of names for a SELECT that also opens shards
 * outside its time range. The shards of the range decide, so that looking back hides none of their
 * points. For a name that they lack, the newest shard that has it decides.
 */
#ifndef TSM_QUERY_RANGE_TYPES_H
#define TSM_QUERY_RANGE_TYPES_H

#include "query/exec/source.h"

/* Sets r->plan->range_types, once the plan has all its units. Only if these disagree on a type is
 * `source` opened again, for the range alone; the errors are those of that call. */
int tsm_range_types_choose(struct tsm_run *r, const struct tsm_select_source *source,
                           struct tsm_err *err);

#endif
