/*
 * format/line_unit.h: finds timestamps in seconds, milliseconds or microseconds among points that
 * were read as nanoseconds only because nobody named a unit. They would be stored in January 1970.
 *
 * Minutes and hours are not looked for: today they are numbers as small as those of any example.
 */
#ifndef TSM_FORMAT_LINE_UNIT_H
#define TSM_FORMAT_LINE_UNIT_H

#include "format/line.h"

/* For one input, which may come in several batches. */
struct tsm_unit_check {
    const char *option; /* the text before a unit in the advice: "precision=" */
    uint64_t widths;    /* bit N: an early time of N bits has come; 0 at first */
};

/* Whether a positive time is within a millisecond of a whole number of steps. */
[[nodiscard]] bool tsm_time_is_round(int64_t time, int64_t step);

/* The unit in which the number is a time between from and to, which are positive; or nullptr, also
 * for a whole hour in nanoseconds, which a clock in another unit hits once in 41 days at most. */
[[nodiscard]] const char *tsm_unit_between(int64_t number, int64_t from, int64_t to);

/* Appends why such a number is refused, and the ways out. */
void tsm_unit_advice(struct tsm_buf *out, int64_t number, const char *unit, const char *option);

/* Looks at the points from `first` on. If a time is within a week of now in another unit, it goes
 * to reject(), and so do the others that are dates in that unit. Times that count up from 0 pass
 * through such numbers, and stay. */
void tsm_points_check_unit(struct tsm_points *points, size_t first, struct tsm_unit_check *c,
                           int64_t now, tsm_reject_fn *reject, void *ctx);

#endif
