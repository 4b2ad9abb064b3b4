/* base/wide.h: brings 128-bit intermediate results, such as a time plus a duration, back to 64. */
#ifndef TSM_BASE_WIDE_H
#define TSM_BASE_WIDE_H

#include <stdint.h>

/* x / d, rounded down. d must be positive, and the quotient must fit. */
static inline int64_t tsm_floor_div(__int128 x, int64_t d)
{
    return (int64_t)(x / d - (x % d < 0));
}

/* The remainder of tsm_floor_div(), from 0 to d - 1. */
static inline int64_t tsm_floor_mod(__int128 x, int64_t d)
{
    int64_t rest = (int64_t)(x % d);
    return rest < 0 ? rest + d : rest;
}

static inline int64_t tsm_clamp(__int128 x, int64_t min, int64_t max)
{
    return x < min ? min : x > max ? max : (int64_t)x;
}

#endif
