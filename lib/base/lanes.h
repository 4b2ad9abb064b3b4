/*
 * base/lanes.h: the processor's vectors: AVX2 on x86-64, if it has that, and NEON on arm64.
 *
 * A function that uses these types is marked TSM_VECTOR. It may only be called if
 * tsm_has_vectors().
 */
#ifndef TSM_BASE_LANES_H
#define TSM_BASE_LANES_H

#include <stdint.h>

#ifdef __x86_64__
#define TSM_VECTOR __attribute__((target("avx2")))
enum { TSM_LANES = 4 };
#else
#define TSM_VECTOR
enum { TSM_LANES = 2 };
#endif

static inline bool tsm_has_vectors(void)
{
#if defined(__x86_64__)
    return __builtin_cpu_supports("avx2");
#elif defined(__aarch64__)
    return true;
#else
    return false;
#endif
}

/* A comparison gives tsm_ints, with all bits set where it holds. */
typedef uint64_t tsm_words __attribute__((vector_size(8 * TSM_LANES)));
typedef int64_t tsm_ints __attribute__((vector_size(8 * TSM_LANES)));
typedef double tsm_floats __attribute__((vector_size(8 * TSM_LANES)));

#endif
