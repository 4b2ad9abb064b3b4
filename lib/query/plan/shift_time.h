/* query/plan/shift_time.h: moves single instants by the argument of shift(). */
#ifndef TSM_QUERY_SHIFT_TIME_H
#define TSM_QUERY_SHIFT_TIME_H

#include "influxql/ast.h"

struct tsm_shift_step {
    int64_t months, nanoseconds; /* at least one is 0; positive: towards the future */
    const struct tsm_zone *zone;
    int64_t day_start; /* for months: the local time of day at which a day begins */
};

/* The step from stored to shown times. s must have shift(). */
struct tsm_shift_step tsm_shift_step_of(const struct tsm_select *s, const struct tsm_zone *zone);

/* Moves *local, a local time in nanoseconds since 1970. If the other month lacks its day, returns
 * false, and *local is the end of that month. */
bool tsm_shift_local(const struct tsm_shift_step *step, __int128 *local);

/* Moves *t to its counterpart. If it has none, because a day or an hour is missing there, returns
 * false, and *t is the counterpart of the next instant that has one. So the order of times is kept.
 * Results are clamped to TSM_TIME_MIN and INT64_MAX. */
bool tsm_shift_instant(const struct tsm_shift_step *step, int64_t *t);

/* Moves the first time after a range that ends at `last`, and returns the time before it. */
int64_t tsm_shift_last(struct tsm_shift_step step, int64_t last);

#endif
