/*
 * base/exact.h: sums of doubles without rounding.
 *
 * Adding doubles one after the other rounds each time, so the sum depends on their order. An exact
 * sum does not: however the values are cut into parts, and in whichever order the parts are joined,
 * the result is the double that is nearest to the true sum.
 *
 * Infinite values and NaN are added as the processor does it.
 */
#ifndef TSM_BASE_EXACT_H
#define TSM_BASE_EXACT_H

#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"

struct tsm_exact_wide;

/* A zeroed struct is the sum of nothing. The sum is high + low, and where two doubles cannot hold
 * it, also what is in `wide`. */
struct tsm_exact {
    double high, low;
    struct tsm_exact_wide *wide; /* in the arena; NULL: nothing */
};

/* Adds n values. The arena is for the rare sums that need it, and lives as long as s. */
void tsm_exact_add(struct tsm_exact *s, const double *v, size_t n, struct tsm_arena *a);

/* Adds x to *s, and returns what the rounding has lost. */
static inline double tsm_two_sum(double *s, double x)
{
    double sum = *s + x, virtual = sum - *s, error = (*s - (sum - virtual)) + (x - virtual);
    *s = sum;
    return error;
}

/* As tsm_exact_add() for one value, nearly always without a call. */
static inline void tsm_exact_add_one(struct tsm_exact *s, double v, struct tsm_arena *a)
{
    double high = s->high, low = s->low;
    if (tsm_two_sum(&low, tsm_two_sum(&high, v)) == 0) {
        s->high = high;
        s->low = low;
    } else {
        tsm_exact_add(s, &(double){v}, 1, a);
    }
}

/* Adds another sum, which stays as it is. */
void tsm_exact_join(struct tsm_exact *s, const struct tsm_exact *x, struct tsm_arena *a);
/* Adds the integer high * 2^64 + low. Its size is at most 2^100. */
void tsm_exact_add_integer(struct tsm_exact *s, int64_t high, uint64_t low, struct tsm_arena *a);
double tsm_exact_value(const struct tsm_exact *s);

/* The sum as a list of doubles, the same for equal sums: the first one is nearest to the sum, the
 * next one to what it lacks, and so on. Returns how many there are. SIZE_MAX: the sum is not
 * finite, or needs more than `most`. */
size_t tsm_exact_parts(const struct tsm_exact *s, double *parts, size_t most);

#endif
