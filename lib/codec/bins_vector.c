/* codec/bins_vector.c: eight numbers at a time, in lanes of 32 bits. */
#include "codec/bins_vector.h"

#ifdef __x86_64__
#include <immintrin.h>
#endif

#include "codec/vector.h"
#include "base/banned.h"

#ifdef __x86_64__

/* NOLINTBEGIN(portability-simd-intrinsics): the plain code is for other processors */

#define INLINE static inline __attribute__((always_inline)) TSM_VECTOR
#define EACH_BYTE UINT64_C(0x0101010101010101)

enum {
    NARROW = 25,    /* bits of an offset that four bytes hold wherever it begins */
    SMALL = 1 << 27 /* eight numbers below this add up within a lane */
};

INLINE __m256i widen(uint64_t bytes)
{
    return _mm256_cvtepu8_epi32(_mm_cvtsi64_si128((long long)bytes));
}

/* widths: a byte for each of the next eight offsets. */
INLINE __m256i read_offsets(const uint8_t *p, uint64_t *at, uint64_t widths)
{
    uint64_t ends = widths * EACH_BYTE, begins = (ends << 8) + *at % 8 * EACH_BYTE;
    uint64_t half = (begins >> 32 & 0xff) / 8; /* the byte at which the fifth one begins */
    p += *at / 8;
    *at += ends >> 56;
    __m256i bytes = _mm256_loadu2_m128i((const __m128i *)(p + half), (const __m128i *)p),
            bit = widen(begins - half * 0x0808080800000000);
    __m256i first = _mm256_shuffle_epi8(
        _mm256_srli_epi32(bit, 3),
        _mm256_broadcastsi128_si256(_mm_set_epi32(0x0c0c0c0c, 0x08080808, 0x04040404, 0)));
    bytes = _mm256_shuffle_epi8(bytes, _mm256_add_epi8(first, _mm256_set1_epi32(0x03020100)));
    bytes = _mm256_srlv_epi32(bytes, _mm256_and_si256(bit, _mm256_set1_epi32(7)));
    return _mm256_andnot_si256(_mm256_sllv_epi32(_mm256_set1_epi32(-1), widen(widths)), bytes);
}

INLINE __m256i running_sums(__m256i x)
{
    x = _mm256_add_epi32(x, _mm256_slli_si256(x, 4));
    x = _mm256_add_epi32(x, _mm256_slli_si256(x, 8));
    __m256i last = _mm256_shuffle_epi32(x, 0xff);
    return _mm256_add_epi32(x, _mm256_permute2x128_si256(last, last, 0x08));
}

/* The rest of the map, for eight numbers with a sign that have been summed up among themselves. */
struct storing {
    uint64_t divisor;
    tsm_words low, high; /* what the centers add */
    tsm_words before;
};

INLINE struct storing begin_storing(const struct tsm_bins_map *map, bool summed)
{
    tsm_words center = (tsm_words){0} + map->center;
    return (struct storing){map->divisor, summed ? center * (tsm_words){1, 2, 3, 4} : center,
                            summed ? center * (tsm_words){5, 6, 7, 8} : center,
                            (tsm_words){0} + (summed ? map->start : 0)};
}

INLINE void store(struct storing *s, __m256i first, __m256i second, bool summed, uint64_t *out)
{
    tsm_words low = (tsm_words)first, high = (tsm_words)second;
    if (__builtin_expect(s->divisor != 1, 0)) {
        low *= s->divisor;
        high *= s->divisor;
    }
    low += s->low;
    high += s->high;
    _mm256_storeu_si256((__m256i *)out, (__m256i)(low + s->before));
    _mm256_storeu_si256((__m256i *)(out + 4), (__m256i)(high + s->before));
    if (summed)
        s->before += (tsm_words)_mm256_permute4x64_epi64((__m256i)high, 0xff);
}

INLINE void read_narrow(struct tsm_bins_code *c, size_t want, const struct tsm_bins_map *map,
                        uint64_t *out, bool several, bool summed)
{
    uint32_t starts[TSM_BINS_MOST];
    for (unsigned k = 0; k < TSM_BINS_MOST; k++)
        starts[k] = (uint32_t)c->start[k];
    const __m128i widths = _mm_loadu_si128((const __m128i *)c->width);
    const __m256i early = _mm256_loadu_si256((const __m256i *)starts),
                  late = _mm256_loadu_si256((const __m256i *)(starts + 8)),
                  fold = _mm256_set1_epi32(map->folded);
    const uint8_t *ones = c->ones, *offsets = c->offsets;
    const uint64_t bits = c->bits, same = c->width[0] * EACH_BYTE;
    struct storing s = begin_storing(map, summed);
    uint64_t at = 0;
    size_t i = 0;
    for (; i + 8 <= want && at <= bits; i += 8) {
        __m256i x;
        if (several) {
            __m128i k = _mm_andnot_si128(
                _mm_sub_epi8(_mm_loadu_si64(ones + i - 1), _mm_loadu_si64(ones + i)),
                _mm_set1_epi8(TSM_BINS_MOST - 1));
            __m256i wide = _mm256_cvtepu8_epi32(k);
            x = (__m256i)_mm256_blendv_ps((__m256)_mm256_permutevar8x32_epi32(early, wide),
                                          (__m256)_mm256_permutevar8x32_epi32(late, wide),
                                          (__m256)_mm256_slli_epi32(wide, 28));
            uint64_t w = (uint64_t)_mm_cvtsi128_si64(_mm_shuffle_epi8(widths, k));
            x = _mm256_add_epi32(x, read_offsets(offsets, &at, w));
        } else {
            x = read_offsets(offsets, &at, same);
        }
        x = _mm256_xor_si256(_mm256_srlv_epi32(x, fold),
                             _mm256_sub_epi32(_mm256_setzero_si256(), _mm256_and_si256(x, fold)));
        if (summed)
            x = running_sums(x);
        store(&s, _mm256_cvtepi32_epi64(_mm256_castsi256_si128(x)),
              _mm256_cvtepi32_epi64(_mm256_extracti128_si256(x, 1)), summed, out + i);
    }
    c->at = at;
    c->done = i;
}

/* Numbers below 16, in lanes of a byte. Eight of them add up within one. */
INLINE void read_unary(struct tsm_bins_code *c, size_t want, const struct tsm_bins_map *map,
                       uint64_t *out, bool summed)
{
    const __m256i meaning = _mm256_broadcastsi128_si256(
        map->folded ? _mm_setr_epi8(0, -1, 1, -2, 2, -3, 3, -4, 4, -5, 5, -6, 6, -7, 7, -8)
                    : _mm_setr_epi8(0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15));
    const uint8_t *ones = c->ones;
    struct storing s = begin_storing(map, summed);
    for (size_t i = 0; i + 8 <= want; i += 32) {
        __m256i x = _mm256_sub_epi8(_mm256_loadu_si256((const __m256i *)(ones + i - 1)),
                                    _mm256_loadu_si256((const __m256i *)(ones + i)));
        x = _mm256_shuffle_epi8(meaning,
                                _mm256_andnot_si256(x, _mm256_set1_epi8(TSM_BINS_MOST - 1)));
        if (summed) {
            x = _mm256_add_epi8(x, _mm256_slli_epi64(x, 8));
            x = _mm256_add_epi8(x, _mm256_slli_epi64(x, 16));
            x = _mm256_add_epi8(x, _mm256_slli_epi64(x, 32));
        }
        int8_t bytes[32];
        _mm256_storeu_si256((__m256i *)bytes, x);
#pragma GCC unroll 4
        for (size_t k = 0; k < 32; k += 8)
            if (i + k + 8 <= want)
                store(&s, _mm256_cvtepi8_epi64(_mm_loadu_si32(bytes + k)),
                      _mm256_cvtepi8_epi64(_mm_loadu_si32(bytes + k + 4)), summed, out + i + k);
    }
    c->done = want / 8 * 8;
}

/* The same for the usual case: steps around 0, of which sixteen add up within a byte. */
INLINE void read_steps(struct tsm_bins_code *c, size_t want, uint64_t start, uint64_t *out)
{
    const __m128i meaning = _mm_setr_epi8(0, -1, 1, -2, 2, -3, 3, -4, 4, -5, 5, -6, 6, -7, 7, -8);
    const uint8_t *ones = c->ones;
    __m256i before = _mm256_set1_epi64x((long long)start);
    size_t i = 0;
    for (; i + 16 <= want; i += 16) {
        __m128i x = _mm_sub_epi8(_mm_loadu_si128((const __m128i *)(ones + i - 1)),
                                 _mm_loadu_si128((const __m128i *)(ones + i)));
        x = _mm_shuffle_epi8(meaning, _mm_andnot_si128(x, _mm_set1_epi8(TSM_BINS_MOST - 1)));
        x = _mm_add_epi8(x, _mm_slli_si128(x, 1));
        x = _mm_add_epi8(x, _mm_slli_si128(x, 2));
        x = _mm_add_epi8(x, _mm_slli_si128(x, 4));
        x = _mm_add_epi8(x, _mm_slli_si128(x, 8));
        __m256i *to = (__m256i *)(out + i), last = _mm256_cvtepi8_epi64(_mm_srli_si128(x, 12));
        _mm256_storeu_si256(to, _mm256_add_epi64(before, _mm256_cvtepi8_epi64(x)));
        _mm256_storeu_si256(to + 1,
                            _mm256_add_epi64(before, _mm256_cvtepi8_epi64(_mm_srli_si128(x, 4))));
        _mm256_storeu_si256(to + 2,
                            _mm256_add_epi64(before, _mm256_cvtepi8_epi64(_mm_srli_si128(x, 8))));
        _mm256_storeu_si256(to + 3, _mm256_add_epi64(before, last));
        before = _mm256_add_epi64(before, _mm256_permute4x64_epi64(last, 0xff));
    }
    c->done = i;
}

static TSM_VECTOR void read_any(struct tsm_bins_code *c, size_t want,
                                const struct tsm_bins_map *map, uint64_t *out)
{
    if (c->unary && map->summed && map->folded && map->center == 0 && map->divisor == 1)
        read_steps(c, want, map->start, out);
    else if (c->unary && map->summed)
        read_unary(c, want, map, out, true);
    else if (c->unary)
        read_unary(c, want, map, out, false);
    else if (c->ones && map->summed)
        read_narrow(c, want, map, out, true, true);
    else if (c->ones)
        read_narrow(c, want, map, out, true, false);
    else if (map->summed)
        read_narrow(c, want, map, out, false, true);
    else
        read_narrow(c, want, map, out, false, false);
}

/* NOLINTEND(portability-simd-intrinsics) */

void tsm_bins_read_vectors(struct tsm_bins_code *c, size_t want, const struct tsm_bins_map *map,
                           uint64_t *out)
{
    if (!tsm_vector_pays(want))
        return;
    for (unsigned k = 0; k < c->nbins; k++)
        if (c->width[k] > NARROW || c->start[k] + (1u << c->width[k]) > SMALL)
            return;
    read_any(c, want, map, out);
}

#else

void tsm_bins_read_vectors(struct tsm_bins_code *c, size_t want, const struct tsm_bins_map *map,
                           uint64_t *out)
{
    (void)c, (void)want, (void)map, (void)out;
}

#endif
