/*
 * query/expr/heap.h: a heap that works exactly as influxd's, which is Go's container/heap. Which of
 * several equal items is on top depends on each exchange that the heap makes. So this heap makes
 * the same exchanges.
 *
 * TSM_HEAP(name, type, context, less) defines functions for a heap in an array, with the least item
 * first:
 *
 *   name_init(c, a, n)     makes a heap of n items in any order
 *   name_up(c, a, i)       item i, the last one, is new
 *   name_down(c, a, i, n)  item i has been replaced; no item above it is greater
 *
 * less is bool less(context c, const type *x, const type *y).
 */
#ifndef TSM_QUERY_HEAP_H
#define TSM_QUERY_HEAP_H

#include <stddef.h>

/* Moves items into a gap instead of exchanging pairs. The result is the same. */
/* NOLINTBEGIN(bugprone-macro-parentheses): `type *a` declares a */
#define TSM_HEAP(name, type, context, less)                                       \
    static inline void name##_down(context c, type *a, size_t i, size_t n)        \
    {                                                                             \
        type x = a[i];                                                            \
        for (size_t j; (j = 2 * i + 1) < n; i = j) {                              \
            j += j + 1 < n && less(c, &a[j + 1], &a[j]);                          \
            if (!less(c, &a[j], &x))                                              \
                break;                                                            \
            a[i] = a[j];                                                          \
        }                                                                         \
        a[i] = x;                                                                 \
    }                                                                             \
    [[maybe_unused]] static inline void name##_up(context c, type *a, size_t i)   \
    {                                                                             \
        type x = a[i];                                                            \
        for (size_t parent; i > 0; i = parent) {                                  \
            parent = (i - 1) / 2;                                                 \
            if (!less(c, &x, &a[parent]))                                         \
                break;                                                            \
            a[i] = a[parent];                                                     \
        }                                                                         \
        a[i] = x;                                                                 \
    }                                                                             \
    [[maybe_unused]] static inline void name##_init(context c, type *a, size_t n) \
    {                                                                             \
        for (size_t i = n / 2; i-- > 0;)                                          \
            name##_down(c, a, i, n);                                              \
    }
/* NOLINTEND(bugprone-macro-parentheses) */

#endif
