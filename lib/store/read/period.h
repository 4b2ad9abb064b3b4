/* store/read/period.h: a range of time that includes both of its ends. */
#ifndef TSM_STORE_PERIOD_H
#define TSM_STORE_PERIOD_H

#include <stdint.h>

struct tsm_period {
    int64_t min, max;
};

#define TSM_ALWAYS ((struct tsm_period){INT64_MIN, INT64_MAX})
#define TSM_NEVER ((struct tsm_period){INT64_MAX, INT64_MIN})

static inline bool tsm_periods_overlap(struct tsm_period a, struct tsm_period b)
{
    return a.min <= b.max && b.min <= a.max;
}

static inline bool tsm_period_has(struct tsm_period whole, struct tsm_period part)
{
    return whole.min <= part.min && part.max <= whole.max;
}

static inline struct tsm_period tsm_period_hull(struct tsm_period a, struct tsm_period b)
{
    return (struct tsm_period){a.min < b.min ? a.min : b.min, a.max > b.max ? a.max : b.max};
}

#endif
