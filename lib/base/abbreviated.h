/*
 * base/abbreviated.h: sorts things that lie all over memory. Each has an *abbreviation*: a number
 * that ascends with the order, though different things may have the same. Only those are compared.
 */
#ifndef TSM_BASE_ABBREVIATED_H
#define TSM_BASE_ABBREVIATED_H

#include <stdint.h>

#include "base/str.h"

struct tsm_abbreviated {
    uint64_t word; /* the abbreviation */
    union {
        void *item;
        struct { /* in its place, for callers of tsm_abbreviated_presort() */
            uint32_t number;
            bool first;
        };
    };
};

/* Ascends as tsm_str_cmp() does. */
static inline uint64_t tsm_abbreviate(struct tsm_str s)
{
    uint64_t start = 0;
    for (size_t i = 0; i < sizeof start; i++)
        start = start << 8 | (i < s.n ? (uint8_t)s.p[i] : 0);
    return start;
}

/* Sorts by the words alone. Equal ones keep their order. */
void tsm_abbreviated_presort(struct tsm_abbreviated *all, size_t n);

/* Compares two items. */
typedef int tsm_compare_fn(const void *x, const void *y, const void *ctx);

void tsm_abbreviated_sort(struct tsm_abbreviated *all, size_t n, tsm_compare_fn *compare,
                          const void *ctx);

#endif
