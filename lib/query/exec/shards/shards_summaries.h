/*
 * query/exec/shards/shards_summaries.h: functions over all values of a measurement, from what the
 * files know of themselves. Private to shards.c.
 */
#ifndef TSM_QUERY_SHARDS_SUMMARIES_H
#define TSM_QUERY_SHARDS_SUMMARIES_H

#include "query/exec/run.h"

/* Gives the states of the functions to next, group by group, in the order of the answer. Both
 * `group` and `series` of the batches are set. *answered false: summaries are not enough, and
 * nothing was given. */
int tsm_shards_summaries(struct tsm_run *r, struct tsm_operator *next, bool *answered,
                         struct tsm_err *err);

#endif
