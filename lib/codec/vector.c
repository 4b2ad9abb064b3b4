/*
 * codec/vector.c: one source for AVX2 and NEON, in the compiler's vector types. Only what these
 * cannot express is written for each processor.
 */
#include "codec/vector.h"

#if defined(__x86_64__)
#include <immintrin.h>
#elif defined(__aarch64__)
#include <arm_neon.h>
#endif

#include "base/bytes.h"
#include "codec/simple8b.h"
#include "base/banned.h"

#define INLINE static inline __attribute__((always_inline)) TSM_VECTOR
#define SIGN (UINT64_C(1) << 63)

enum { GROUP = 8, VECTORS = GROUP / TSM_LANES }; /* values that are compared at a time */

INLINE tsm_words load(const void *v, size_t i)
{
    tsm_words x;
    memcpy(&x, (const char *)v + 8 * i, sizeof x);
    return x;
}

INLINE uint64_t word_at(const void *v, size_t i)
{
    uint64_t x;
    memcpy(&x, (const char *)v + 8 * i, sizeof x);
    return x;
}

INLINE tsm_words spread(uint64_t x)
{
    return (tsm_words){0} + x;
}

/* The results of GROUP comparisons, as a byte of 0 or 1 for each. The first is the lowest. */
INLINE uint64_t flags_of(const tsm_ints m[VECTORS])
{
#if defined(__x86_64__)
    __m256i halves = _mm256_blend_epi32((__m256i)m[0], (__m256i)m[1], 0xaa);
    uint64_t nibbles = (uint32_t)_mm256_movemask_epi8(halves);
    return (nibbles | nibbles << 28) & 0x0101010101010101;
#elif defined(__aarch64__)
    uint32x4_t low = vuzp1q_u32((uint32x4_t)m[0], (uint32x4_t)m[1]),
               high = vuzp1q_u32((uint32x4_t)m[2], (uint32x4_t)m[3]);
    uint8x8_t bytes = vmovn_u16(vuzp1q_u16((uint16x8_t)low, (uint16x8_t)high));
    return vget_lane_u64((uint64x1_t)bytes, 0) & 0x0101010101010101;
#else
    uint64_t flags = 0;
    for (unsigned i = 0; i < GROUP; i++)
        flags |= (uint64_t)(m[i / TSM_LANES][i % TSM_LANES] & 1) << 8 * i;
    return flags;
#endif
}

/* ---- unpacking ------------------------------------------------------------------------------- */

#ifdef __x86_64__

INLINE uint64_t low_bits(unsigned n)
{
    return n < 64 ? (UINT64_C(1) << n) - 1 : UINT64_MAX;
}

/* Undoes the zigzag of all values in a word at once. Each comes out 2^(bits - 1) too large, so that
 * it needs no sign. */
INLINE uint64_t unzigzag_all(uint64_t word, unsigned values, unsigned bits)
{
    uint64_t lowest = low_bits(values * bits) / low_bits(bits), odd = word & lowest;
    return (word >> 1 | lowest << (bits - 1)) ^ ((odd << bits) - odd);
}

/* Lane k has the values k, k + 4, … of a word, each in a slot of 4 * bits. This gives its slots the
 * numbers first + i * step, for value i. */
INLINE uint64_t slots_of(unsigned lane, unsigned values, unsigned bits, uint64_t first,
                         uint64_t step)
{
    uint64_t slots = 0;
#pragma GCC unroll 8
    for (unsigned i = lane; i < values; i += TSM_LANES)
        slots |= (first + i * step) << (i - lane) * bits;
    return slots;
}

INLINE tsm_words all_slots(unsigned values, unsigned bits, uint64_t first, uint64_t step)
{
    return (tsm_words){
        slots_of(0, values, bits, first, step), slots_of(1, values, bits, first, step),
        slots_of(2, values, bits, first, step), slots_of(3, values, bits, first, step)};
}

/* Makes the running sums of a word from unzigzag_all() in the slots, which must have room for them.
 * Writes up to three values too many. sum has the last value in each lane, as has the result. */
INLINE tsm_words unpack(uint64_t word, unsigned values, unsigned bits, tsm_words sum, uint64_t *out)
{
    uint64_t half = UINT64_C(1) << (bits - 1), last = (values - 1) % TSM_LANES;
    tsm_words x = (tsm_words)_mm256_srlv_epi64((__m256i)spread(word),
                                               (__m256i)((tsm_words){0, 1, 2, 3} * bits));
    x &= all_slots(values, bits, low_bits(bits), 0);
    x += (tsm_words)_mm256_slli_si256((__m256i)x, 8);
    x += (tsm_words)_mm256_permute4x64_epi64((__m256i)x, 0x55) & (tsm_words){0, 0, ~0UL, ~0UL};
    if (values > TSM_LANES) { /* each slot also gets the totals of the slots before it */
        tsm_words before = (tsm_words)_mm256_permute4x64_epi64((__m256i)x, 0xff)
                           << TSM_LANES * bits;
#pragma GCC unroll 3
        for (unsigned have = TSM_LANES; have + TSM_LANES < values; have *= 2)
            before += before << have * bits;
        x += before;
    }
    x += all_slots(values, bits, (values - 1) * half, -half); /* all are too large by the same */
    sum -= values * half;
    tsm_words made = sum;
#pragma GCC unroll 8
    for (unsigned k = 0; k < values; k += TSM_LANES) {
        made = sum + (x >> k * bits & low_bits(TSM_LANES * bits));
        memcpy(out + k, &made, sizeof made);
    }
    return (tsm_words)_mm256_permutevar8x32_epi32((__m256i)made,
                                                  (__m256i)spread((2 * last + 1) << 32 | 2 * last));
}

INLINE tsm_words unpack_word(uint64_t word, unsigned values, unsigned bits, tsm_words sum,
                             uint64_t *out)
{
    unsigned part = bits == 1 ? 12 : values; /* a slot of four bits has no room for more */
    word = unzigzag_all(word, values, bits);
#pragma GCC unroll 5
    for (unsigned k = 0; k < values; k += part)
        sum = unpack(word >> k * bits, part, bits, sum, out + k);
    return sum;
}

TSM_VECTOR size_t tsm_vector_unpack(const uint8_t *p, size_t len, uint64_t base, uint64_t *out,
                                    size_t *n)
{
    tsm_words sum = spread(base);
    size_t at = 0, made = 0;
    /* The last words are left out: their places take what is written too much. */
    for (; at + sizeof sum <= len; at += 8) {
        uint64_t word = tsm_get_be64(p + at);
        switch (word >> 60) {
#define X(selector, values, bits)                               \
    case selector:                                              \
        sum = unpack_word(word, values, bits, sum, out + made); \
        made += (values);                                       \
        break;
            TSM_SIMPLE8B_PACKINGS(X)
#undef X
        default: /* 240 or 120 ones, which stand for -1 */
            for (size_t end = made + (240U >> (word >> 60)); made < end; made += TSM_LANES) {
                tsm_words x = sum - (tsm_words){1, 2, 3, 4};
                memcpy(out + made, &x, sizeof x);
                sum -= TSM_LANES;
            }
            break;
        }
    }
    *n = made;
    return at;
}

#else

/* Two lanes need as many instructions for a value as the plain code. */
size_t tsm_vector_unpack(const uint8_t *p, size_t len, uint64_t base, uint64_t *out, size_t *n)
{
    (void)p, (void)len, (void)base, (void)out;
    *n = 0;
    return 0;
}

#endif

/* ---- folding --------------------------------------------------------------------------------- */

/* The sum of the upper halves cannot overflow. With it, the sum that wraps around tells that of the
 * lower halves. Signed values are moved up by 2^63. */
TSM_VECTOR __int128 tsm_vector_sum(const uint64_t *v, size_t n, bool is_signed)
{
    uint64_t move = is_signed ? SIGN : 0, whole = 0, upper = 0;
    tsm_words wholes = {0}, uppers = {0};
    size_t i = 0;
#pragma GCC unroll 2
    for (; i + TSM_LANES <= n; i += TSM_LANES) {
        tsm_words x = load(v, i) ^ move;
        wholes += x;
        uppers += x >> 32;
    }
    for (unsigned k = 0; k < TSM_LANES; k++) {
        whole += wholes[k];
        upper += uppers[k];
    }
    for (; i < n; i++) {
        whole += v[i] ^ move;
        upper += (v[i] ^ move) >> 32;
    }
    return ((__int128)upper << 32) + (whole - (upper << 32)) - (__int128)move * n;
}

INLINE tsm_ints is_above(bool floats, tsm_words x, tsm_words y)
{
    return floats ? (tsm_ints)((tsm_floats)x > (tsm_floats)y)
                  : (tsm_ints)((tsm_ints)x > (tsm_ints)y);
}

INLINE tsm_ints is_equal(bool floats, tsm_words x, tsm_words y)
{
    return floats ? (tsm_ints)((tsm_floats)x == (tsm_floats)y) : (tsm_ints)(x == y);
}

INLINE tsm_words larger(bool floats, tsm_words x, tsm_words y)
{
#ifdef __x86_64__
    if (floats)
        return (tsm_words)_mm256_max_pd((__m256d)x, (__m256d)y);
    return (tsm_words)_mm256_blendv_pd((__m256d)y, (__m256d)x, (__m256d)is_above(false, x, y));
#else
    tsm_words m = (tsm_words)is_above(floats, x, y);
    return (x & m) | (y & ~m);
#endif
}

/* Where the step of a loop begins that should begin at i. The last one overlaps the one before. */
INLINE size_t step_at(size_t i, size_t step, size_t n)
{
    return i + step <= n ? i : n - step;
}

/* The first of the values that are largest when the bits of `flip` are inverted. */
INLINE size_t find_largest(bool floats, const void *v, size_t n, uint64_t flip)
{
    enum { CHAINS = 4, STEP = CHAINS * TSM_LANES }; /* they hide how long a comparison takes */
    static_assert((int)STEP <= (int)TSM_VECTOR_LEAST, "a step is within the values");
    tsm_words best[CHAINS];
#pragma GCC unroll 4
    for (size_t k = 0; k < CHAINS; k++)
        best[k] = load(v, k * TSM_LANES) ^ flip;
    for (size_t i = STEP; i < n; i += STEP) {
#pragma GCC unroll 4
        for (size_t k = 0; k < CHAINS; k++)
            best[k] = larger(floats, load(v, step_at(i, STEP, n) + k * TSM_LANES) ^ flip, best[k]);
    }
    tsm_words lanes = larger(floats, larger(floats, best[0], best[1]),
                             larger(floats, best[2], best[3])),
              wanted = spread(lanes[0]);
#pragma GCC unroll 4
    for (size_t k = 1; k < TSM_LANES; k++)
        wanted = larger(floats, spread(lanes[k]), wanted);
    wanted ^= flip;
    for (size_t i = 0; i < n; i += GROUP) {
        tsm_ints m[VECTORS];
#pragma GCC unroll 4
        for (size_t k = 0; k < VECTORS; k++)
            m[k] = is_equal(floats, load(v, step_at(i, GROUP, n) + k * TSM_LANES), wanted);
        uint64_t flags = flags_of(m);
        if (flags)
            return step_at(i, GROUP, n) + (size_t)__builtin_ctzll(flags) / 8;
    }
    return 0; /* only NaN is not equal to itself */
}

TSM_VECTOR size_t tsm_vector_extreme(enum tsm_type type, const void *v, size_t n, bool largest)
{
    if (type == TSM_FLOAT)
        return find_largest(true, v, n, largest ? 0 : SIGN);
    return find_largest(false, v, n,
                        (type == TSM_UNSIGNED ? SIGN : 0) ^ (largest ? 0 : UINT64_MAX));
}

/* ---- filtering ------------------------------------------------------------------------------- */

TSM_VECTOR bool tsm_vector_has_nan(const double *v, size_t n)
{
    tsm_ints found = {0};
    for (size_t i = 0; i < n; i += TSM_LANES) {
        tsm_words x = load(v, step_at(i, TSM_LANES, n));
        found |= ~is_equal(true, x, x);
    }
    for (size_t k = 0; k < TSM_LANES; k++)
        if (found[k])
            return true;
    return false;
}

enum test { ABOVE, EQUAL, NOT_BELOW };

/* Tests v[i] ^ flip against to ^ flip. */
INLINE void compare(bool floats, enum test test, const void *v, size_t n, uint64_t to,
                    uint64_t flip, bool negated, uint8_t *out)
{
    tsm_words y = spread(to ^ flip);
    for (size_t i = 0; i < n; i += GROUP) {
        size_t at = step_at(i, GROUP, n);
        tsm_ints m[VECTORS];
#pragma GCC unroll 4
        for (size_t k = 0; k < VECTORS; k++) {
            tsm_words x = load(v, at + k * TSM_LANES) ^ flip;
            m[k] = test == ABOVE   ? is_above(floats, x, y)
                   : test == EQUAL ? is_equal(floats, x, y)
                                   : is_above(floats, x, y) | is_equal(floats, x, y);
        }
        uint64_t flags = flags_of(m) ^ (negated ? 0x0101010101010101 : 0);
        memcpy(out + at, &flags, sizeof flags);
    }
}

TSM_VECTOR void tsm_vector_compare(enum tsm_type type, const void *v, size_t n, unsigned outcomes,
                                   const void *to, uint8_t *out)
{
    bool below = outcomes & TSM_BELOW, equal = outcomes & TSM_EQUAL, above = outcomes & TSM_ABOVE;
    uint64_t y = word_at(to, 0), move = type == TSM_UNSIGNED ? SIGN : 0;
    if (type == TSM_FLOAT && below == above)
        compare(true, EQUAL, v, n, y, 0, !equal, out);
    else if (type == TSM_FLOAT && equal)
        compare(true, NOT_BELOW, v, n, y, below ? SIGN : 0, false, out);
    else if (type == TSM_FLOAT)
        compare(true, ABOVE, v, n, y, below ? SIGN : 0, false, out);
    else if (below == above)
        compare(false, EQUAL, v, n, y, 0, !equal, out);
    else /* x >= y is not x < y, which is ~x > ~y */
        compare(false, ABOVE, v, n, y, below != equal ? ~move : move, equal, out);
}
