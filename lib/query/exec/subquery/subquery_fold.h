/*
 * query/exec/subquery/subquery_fold.h: aggregates over a simple subquery without producing its
 * rows. The source aggregates its blocks directly and returns states, which are partial aggregates.
 * This also applies to the hidden subquery of GROUP BY date_part().
 *
 * The source may give up at any time with TSM_ELIMIT. The subquery then runs normally, for the
 * result series that are still missing.
 */
#ifndef TSM_QUERY_SUBQUERY_FOLD_H
#define TSM_QUERY_SUBQUERY_FOLD_H

#include "query/exec/run.h"
#include "query/exec/source.h"

/* Runs r's subqueries and passes their rows to next. */
typedef int tsm_subquery_rows(struct tsm_run *r, struct tsm_operator *next, struct tsm_err *err);

/* Feeds `next`, the operator that computes r's aggregates over a subquery. If possible, `source`
 * supplies partial aggregates directly; otherwise rows() runs the subquery and passes its rows. */
int tsm_subquery_fold(struct tsm_run *r, const struct tsm_select_source *source,
                      tsm_subquery_rows *rows, struct tsm_operator *next, struct tsm_err *err);

#endif
