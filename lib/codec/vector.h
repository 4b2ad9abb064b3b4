/*
 * codec/vector.h: loops over values that use the processor's vectors (base/lanes.h).
 *
 * Each gives, to the bit, what the plain code of its caller gives. That code is for processors
 * without vectors, and for few values: these functions may only be called if tsm_vector_pays().
 */
#ifndef TSM_CODEC_VECTOR_H
#define TSM_CODEC_VECTOR_H

#include "base/lanes.h"
#include "codec/values.h"

enum { TSM_VECTOR_LEAST = 16 };

static inline bool tsm_vector_pays(size_t n)
{
    return n >= TSM_VECTOR_LEAST && n <= UINT32_MAX && tsm_has_vectors();
}

/* Does the first part of tsm_simple8b_decode_zigzag_sums(), which may be empty. Returns the bytes
 * that it has read. *n: the values that it has made; out has undefined ones behind them. */
size_t tsm_vector_unpack(const uint8_t *p, size_t len, uint64_t base, uint64_t *out, size_t *n);

/* As tsm_sum_integers(). */
__int128 tsm_vector_sum(const uint64_t *v, size_t n, bool is_signed);

/* As tsm_find_max() or tsm_find_min(), for numbers. */
size_t tsm_vector_extreme(enum tsm_type type, const void *v, size_t n, bool largest);

bool tsm_vector_has_nan(const double *v, size_t n);

/* A comparison is the set of outcomes for which it holds. NaN has none of them, except that it is
 * unequal, which is TSM_BELOW | TSM_ABOVE. */
enum { TSM_BELOW = 1, TSM_EQUAL = 2, TSM_ABOVE = 4 };

/* out[i] is 1 if the number v[i] compares with *to in this way, else 0. One or two outcomes. */
void tsm_vector_compare(enum tsm_type type, const void *v, size_t n, unsigned outcomes,
                        const void *to, uint8_t *out);

#endif
