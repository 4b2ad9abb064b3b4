/*
 * query/exec/meter/look_back.h: decides how far before its time range a strict statement reads. For
 * example, difference() needs each group's previous point or interval, however old.
 */
#ifndef TSM_QUERY_LOOK_BACK_H
#define TSM_QUERY_LOOK_BACK_H

#include "query/exec/run.h"

/* Runs a SELECT as a part of the statement that is running. */
typedef int tsm_select_fn(struct tsm_query_ctx *q, const struct tsm_compiled *c,
                          struct tsm_sink *sink, struct tsm_err *err);

/* Sets the start time `from` of each call that needs earlier points. r's range must be final. */
int tsm_look_back_calls(struct tsm_run *r, tsm_select_fn *select, struct tsm_err *err);
/* Sets *from to the time from which r, a meter function's hidden subquery, reads its sources. */
int tsm_look_back_meter(struct tsm_run *r, tsm_select_fn *select, int64_t *from,
                        struct tsm_err *err);

/* Returns true if an earlier start would change the rows of r's subqueries within the range. */
bool tsm_depends_on_start(const struct tsm_run *r);

/* Counts the call's innermost transforms that, like difference(), compare consecutive points. */
size_t tsm_call_pair_steps(const struct tsm_call *call);
/* Returns the call's earliest possible timestamp if the range starts `before` intervals early. */
int64_t tsm_call_start(const struct tsm_compiled *c, const struct tsm_call *call, size_t before);

#endif
