/* query/exec/subquery/subquery_plan.h: flattens an aggregate SELECT and its subquery into one. */
#ifndef TSM_QUERY_SUBQUERY_PLAN_H
#define TSM_QUERY_SUBQUERY_PLAN_H

#include "query/exec/run.h"

/* Returns a SELECT with r's functions, intervals and tags, and with the measurements, condition and
 * range of r's subquery, which must not have run. It is only for a source's states(). Its date
 * parts are not dimensions: they follow from each point's time (interval_bounds.h).
 *
 * Returns NULL if the functions need the subquery's rows. Free the result before r. */
struct tsm_run *tsm_subquery_plan_new(const struct tsm_run *r);
void tsm_subquery_plan_free(struct tsm_run *f); /* NULL is allowed */

#endif
