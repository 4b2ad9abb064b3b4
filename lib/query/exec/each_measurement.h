/*
 * query/exec/each_measurement.h: runs a statement with AS * once for each of its measurements, so
 * that each has its own columns, types and tags.
 */
#ifndef TSM_QUERY_EACH_MEASUREMENT_H
#define TSM_QUERY_EACH_MEASUREMENT_H

#include "query/exec/meter/look_back.h"
#include "query/exec/source.h"

/* Whether s has AS * and may read several measurements. A join needs its measurements together. */
bool tsm_runs_for_each_measurement(const struct tsm_select *s);

/* Lists the measurements that s, compiled as c, has in `source`, and calls `select` for each in the
 * order of the answer. Returns the first error. TSM_EQUERY also if SLIMIT or SOFFSET would have to
 * compare the series of several measurements. */
int tsm_each_measurement(struct tsm_query_ctx *q, const struct tsm_select *s,
                         const struct tsm_compiled *c, const struct tsm_select_source *source,
                         tsm_select_fn *select, struct tsm_sink *sink, struct tsm_err *err);

#endif
