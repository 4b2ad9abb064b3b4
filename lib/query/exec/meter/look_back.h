/*
 * query/exec/meter/look_back.h: how far a function of a strict statement has to read before the range.
 * difference() needs the previous point or interval of each group, however long ago that is.
 */
#ifndef TSM_QUERY_LOOK_BACK_H
#define TSM_QUERY_LOOK_BACK_H

#include "query/exec/run.h"

/* Runs a SELECT as a part of the statement that is running. */
typedef int tsm_select_fn(struct tsm_query_ctx *q, const struct tsm_compiled *c,
                          struct tsm_sink *sink, struct tsm_err *err);

/* Sets `from` in the calls that look back. The range of r must be final. */
int tsm_look_back_calls(struct tsm_run *r, tsm_select_fn *select, struct tsm_err *err);
/* From when the hidden subquery of a meter function reads its own subqueries. */
int tsm_look_back_meter(struct tsm_run *r, tsm_select_fn *select, int64_t *from,
                        struct tsm_err *err);

/* Whether the subqueries of r would have other rows in the range if that began earlier. */
bool tsm_depends_on_start(const struct tsm_run *r);

/* How many of the innermost steps compare each point with the one before. */
size_t tsm_call_pair_steps(const struct tsm_call *call);
/* The first time that a point of the call can have, so many intervals before the range. */
int64_t tsm_call_start(const struct tsm_compiled *c, const struct tsm_call *call, size_t before);

#endif
