/*
 * query/exec/shift_plan.h: plans shift(). A statement is compiled in *shown* times, as if it had no
 * shift. Then the ranges and intervals of each shifted SELECT and of its subqueries move back to
 * *stored* times. So nothing that reads or computes rows knows of the shift.
 */
#ifndef TSM_QUERY_SHIFT_PLAN_H
#define TSM_QUERY_SHIFT_PLAN_H

#include "query/plan/compile.h"
#include "query/plan/shift_time.h"

/* What a row stands for, from fine to coarse. */
enum tsm_shift_rows { TSM_SHIFT_POINTS, TSM_SHIFT_INTERVALS, TSM_SHIFT_TOTALS };

struct tsm_shift {
    struct tsm_compiled shown; /* the SELECT before it moved, as the outer one sees it */
    enum tsm_shift_rows rows;
    /* The SELECT that makes the rows, before and after it moved. Only its intervals are used. */
    struct tsm_compiled shown_grid, stored_grid;
    struct tsm_shift_step forward, back;
    bool drops; /* some rows may have no counterpart */
};

/* Moves all shifted SELECTs of a compiled statement, and sets their `shift`. Fails with TSM_EQUERY
 * if their intervals or zones do not allow it. */
int tsm_shift_plan(struct tsm_compiled *c, int64_t now, struct tsm_err *err);

/* Converts a range, with both ends included, from shown to stored times. Open ends stay open.
 * Does nothing if s is NULL. */
void tsm_shift_range(const struct tsm_shift *s, int64_t *min, int64_t *max);

/* Converts the time of a row from stored to shown. Returns false if the row is left out. */
bool tsm_shift_row(const struct tsm_shift *s, int64_t *t);

#endif
