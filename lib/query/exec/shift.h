/* query/exec/shift.h: the stage that gives the rows of a SELECT with shift() their shown times. */
#ifndef TSM_QUERY_SHIFT_H
#define TSM_QUERY_SHIFT_H

#include "query/exec/run.h"

/* Both return an output that owns `next`, or `next` itself if there is nothing to do. */

/* Moves the rows, and drops those that have no counterpart. It follows the result stage, so that
 * HAVING and ORDER BY see the same date parts as the other clauses. */
struct tsm_select_output *tsm_shift_mover(const struct tsm_run *r, struct tsm_select_output *next);
/* Only drops those rows. It precedes the result stage, so that the limits do not count them. */
struct tsm_select_output *tsm_shift_filter(const struct tsm_run *r, struct tsm_select_output *next);

/* The time of a total that r computes or passes on, as the outer SELECT sees it: the start of the
 * range, or 1970 if the range has none. */
int64_t tsm_shown_start(const struct tsm_run *r);

#endif
