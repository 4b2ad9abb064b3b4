/*
 * query/exec/subquery/pushdown.h: in a strict statement, a condition on a tag that the rows of a subquery do
 * not show goes down into that subquery. influxd takes such a tag for an empty one.
 */
#ifndef TSM_QUERY_PUSHDOWN_H
#define TSM_QUERY_PUSHDOWN_H

#include "query/exec/run.h"

/* When all SELECTs have their dimensions: sets `filter` of those below r, and adds to their
 * conditions. TSM_EQUERY: a term can take effect neither on the rows nor below them. */
int tsm_push_conditions(struct tsm_run *r, struct tsm_err *err);

#endif
