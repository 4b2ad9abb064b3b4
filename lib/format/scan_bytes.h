/* format/scan_bytes.h: finds the next byte of interest in a text, 16 at a time where the machine
 * can. */
#ifndef TSM_FORMAT_SCAN_BYTES_H
#define TSM_FORMAT_SCAN_BYTES_H

#include <stdint.h>

#ifdef __SSE2__
#include <emmintrin.h>
#endif

/* The first place in [p, end) that has one of five bytes, or end. For fewer than five bytes, repeat
 * one. */
static inline __attribute__((always_inline)) const char *
tsm_find_any(const char *p, const char *end, char a, char b, char c, char d, char e)
{
#ifdef __SSE2__
    const __m128i va = _mm_set1_epi8(a), vb = _mm_set1_epi8(b), vc = _mm_set1_epi8(c);
    const __m128i vd = _mm_set1_epi8(d), ve = _mm_set1_epi8(e);
    for (; end - p >= 16; p += 16) {
        __m128i v = _mm_loadu_si128((const __m128i *)(const void *)p);
        __m128i hit = _mm_or_si128(_mm_cmpeq_epi8(v, va), _mm_cmpeq_epi8(v, vb));
        hit = _mm_or_si128(hit, _mm_cmpeq_epi8(v, vc));
        if (d != c)
            hit = _mm_or_si128(hit, _mm_cmpeq_epi8(v, vd));
        if (e != d)
            hit = _mm_or_si128(hit, _mm_cmpeq_epi8(v, ve));
        unsigned mask = (unsigned)_mm_movemask_epi8(hit);
        if (mask)
            return p + __builtin_ctz(mask);
    }
#endif
    for (; p < end; p++)
        if (*p == a || *p == b || *p == c || *p == d || *p == e)
            break;
    return p;
}

/* A bit for each of the 16 bytes at p that is c; the first byte has the lowest. */
static inline unsigned tsm_bits_of_byte(const char *p, char c)
{
#ifdef __SSE2__
    __m128i v = _mm_loadu_si128((const __m128i *)(const void *)p);
    return (unsigned)_mm_movemask_epi8(_mm_cmpeq_epi8(v, _mm_set1_epi8(c)));
#else
    unsigned bits = 0;
    for (unsigned i = 0; i < 16; i++)
        bits |= (unsigned)(p[i] == c) << i;
    return bits;
#endif
}

/* The same for 64 bytes. */
static inline uint64_t tsm_bits64_of_byte(const char *p, char c)
{
    return tsm_bits_of_byte(p, c) | (uint64_t)tsm_bits_of_byte(p + 16, c) << 16 |
           (uint64_t)tsm_bits_of_byte(p + 32, c) << 32 |
           (uint64_t)tsm_bits_of_byte(p + 48, c) << 48;
}

/* A bit for each of the 16 bytes at p that is below c, or is no ASCII. */
static inline unsigned tsm_bits_below(const char *p, char c)
{
#ifdef __SSE2__
    __m128i v = _mm_loadu_si128((const __m128i *)(const void *)p);
    return (unsigned)_mm_movemask_epi8(_mm_cmplt_epi8(v, _mm_set1_epi8(c)));
#else
    unsigned bits = 0;
    for (unsigned i = 0; i < 16; i++)
        bits |= (unsigned)((signed char)p[i] < c) << i;
    return bits;
#endif
}

/* A bit for each of the 16 bytes at p that equals the one at q. */
static inline unsigned tsm_bits_equal(const char *p, const char *q)
{
#ifdef __SSE2__
    __m128i v = _mm_loadu_si128((const __m128i *)(const void *)p);
    __m128i w = _mm_loadu_si128((const __m128i *)(const void *)q);
    return (unsigned)_mm_movemask_epi8(_mm_cmpeq_epi8(v, w));
#else
    unsigned bits = 0;
    for (unsigned i = 0; i < 16; i++)
        bits |= (unsigned)(p[i] == q[i]) << i;
    return bits;
#endif
}

#endif
