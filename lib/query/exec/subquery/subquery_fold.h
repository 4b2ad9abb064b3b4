/*
 * query/exec/subquery/subquery_fold.h: functions that fold need no rows of a plain subquery. The source
 * folds its blocks for them, and gives states. That includes the hidden subquery of GROUP BY
 * date_part().
 *
 * The source may give up at any time, with TSM_ELIMIT. Then the subquery runs after all, for those
 * series of the answer that are still missing.
 */
#ifndef TSM_QUERY_SUBQUERY_FOLD_H
#define TSM_QUERY_SUBQUERY_FOLD_H

#include "query/exec/run.h"
#include "query/exec/source.h"

/* Gives the rows of r's subqueries to next. */
typedef int tsm_subquery_rows(struct tsm_run *r, struct tsm_operator *next, struct tsm_err *err);

/* Gives all of its input to next, which computes the functions of r: as states if possible, else
 * by `rows`. */
int tsm_subquery_fold(struct tsm_run *r, const struct tsm_select_source *source,
                      tsm_subquery_rows *rows, struct tsm_operator *next, struct tsm_err *err);

#endif
