/* query/exec/subquery/subquery_plan.h: makes one SELECT of functions and the subquery that they read. */
#ifndef TSM_QUERY_SUBQUERY_PLAN_H
#define TSM_QUERY_SUBQUERY_PLAN_H

#include "query/exec/run.h"

/* The result has the measurements, condition and range of r's subquery, which must not have run.
 * It has the functions, intervals and tags of r, and is only for a source's states(). Its date
 * parts are no dimensions: the time of a point tells them (borders.h).
 *
 * NULL: the functions need the rows. Free the result before r. */
struct tsm_run *tsm_subquery_plan_new(const struct tsm_run *r);
void tsm_subquery_plan_free(struct tsm_run *f); /* NULL is allowed */

#endif
