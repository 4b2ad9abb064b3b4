/* query/exec/subquery/subquery_plan.h: flattens an aggregate SELECT and its subquery into one. */
#ifndef TSM_QUERY_SUBQUERY_PLAN_H
#define TSM_QUERY_SUBQUERY_PLAN_H

#include "query/exec/run.h"

/* Merges r and its subquery, which must not have run, into one SELECT that only computes partial
 * aggregates. It has r's functions, intervals and tags, and the subquery's measurements, condition
 * and time range. Its date parts are not GROUP BY dimensions: they follow from each point's time.
 * Returns NULL if the functions need the subquery's rows. Free the result before r. */
struct tsm_run *tsm_subquery_plan_new(const struct tsm_run *r);
void tsm_subquery_plan_free(struct tsm_run *f); /* NULL is allowed */

#endif
