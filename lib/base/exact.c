/*
 * base/exact.c: sums of doubles without rounding.
 *
 * The error of one addition of doubles is a double itself (Knuth's two-sum). So the sum is kept in
 * two doubles: one takes the values, the other one the errors. Nearly always nothing gets lost in
 * the second one either. When something does, the values are added once more, to a number that is
 * wide enough for every sum.
 */
#include "base/exact.h"

#include <math.h>
#include <string.h>

#include "base/lanes.h"
#include "base/banned.h"

enum {
    LEAST_EXPONENT = -1074, /* bit 0 is the last bit of the smallest double */
    WORDS = 35,             /* 2^1024, room for 2^64 additions, and a sign */
    FEW = 4,                /* values; with more, two at a time are faster */
    MANY = 64,              /* values; from here on, the processor's widest vectors are */
};

/* A fixed-point number in two's complement. */
struct tsm_exact_wide {
    uint64_t words[WORDS]; /* the lowest bits first */
    double special;        /* the sum of what was not finite; else 0 */
};

/* ---- wide numbers ---------------------------------------------------------------------------- */

static void wide_add(struct tsm_exact_wide *w, double v)
{
    if (!isfinite(v)) {
        w->special += v;
        return;
    }
    uint64_t bits;
    memcpy(&bits, &v, sizeof bits);
    unsigned exponent = bits >> 52 & 0x7ff;
    uint64_t digits = bits & (((uint64_t)1 << 52) - 1);
    if (exponent)
        digits |= (uint64_t)1 << 52;
    unsigned at = exponent ? exponent - 1 : 0, shift = at % 64;
    size_t i = at / 64;
    uint64_t part[2] = {digits << shift, shift ? digits >> (64 - shift) : 0};
    bool minus = bits >> 63, carry = false;
    for (size_t k = 0; i < WORDS && (k < 2 || carry); k++, i++) {
        uint64_t x = k < 2 ? part[k] : 0, y = w->words[i];
        if (minus) {
            w->words[i] = y - x - carry;
            carry = y < x || (carry && y == x);
        } else {
            w->words[i] = y + x + carry;
            carry = w->words[i] < y || (carry && w->words[i] == y);
        }
    }
}

static void wide_join(struct tsm_exact_wide *w, const struct tsm_exact_wide *x)
{
    bool carry = false;
    for (size_t i = 0; i < WORDS; i++) {
        uint64_t y = w->words[i];
        w->words[i] = y + x->words[i] + carry;
        carry = w->words[i] < y || (carry && w->words[i] == y);
    }
    w->special += x->special;
}

/* The double that is nearest; of two, the even one. */
static double wide_round(const struct tsm_exact_wide *w)
{
    struct tsm_exact_wide positive = *w;
    bool minus = w->words[WORDS - 1] >> 63, carry = true;
    if (w->special != 0)
        return w->special;
    for (size_t i = 0; minus && i < WORDS; i++) {
        positive.words[i] = ~w->words[i] + carry;
        carry = carry && positive.words[i] == 0;
    }
    int top = WORDS - 1;
    while (top >= 0 && positive.words[top] == 0)
        top--;
    if (top < 0)
        return 0;
    /* The first 64 digits; the last one of them also stands for all that follow. */
    int shift = __builtin_clzll(positive.words[top]);
    uint64_t digits = positive.words[top] << shift, rest = 0;
    if (top > 0 && shift)
        digits |= positive.words[top - 1] >> (64 - shift);
    if (top > 0)
        rest = positive.words[top - 1] << shift;
    for (int i = 0; i < top - 1; i++)
        rest |= positive.words[i];
    digits |= rest != 0;
    double v = ldexp((double)digits, 64 * top - shift + LEAST_EXPONENT);
    return minus ? -v : v;
}

/* Takes the nearest double off the number. Without one, because the number is too large, it stays
 * as it is. */
static double wide_take(struct tsm_exact_wide *w)
{
    double v = wide_round(w);
    if (!isfinite(v))
        return w->special != 0 ? v : 0;
    wide_add(w, -v);
    return v;
}

static bool wide_is_zero(const struct tsm_exact_wide *w)
{
    uint64_t any = 0;
    for (size_t i = 0; i < WORDS; i++)
        any |= w->words[i];
    return any == 0;
}

static struct tsm_exact_wide widen(const struct tsm_exact *s)
{
    struct tsm_exact_wide w = {0};
    if (s->wide)
        w = *s->wide;
    wide_add(&w, s->high);
    wide_add(&w, s->low);
    return w;
}

/* Makes s the number w. */
static void narrow(struct tsm_exact *s, struct tsm_exact_wide *w, struct tsm_arena *a)
{
    s->high = wide_take(w);
    if (w->special != 0) {
        s->low = 0;
        s->wide = NULL;
        return;
    }
    s->low = wide_take(w);
    if (wide_is_zero(w)) {
        s->wide = NULL;
        return;
    }
    if (!s->wide)
        s->wide = tsm_arena_alloc(a, sizeof *s->wide);
    *s->wide = *w;
}

/* ---- two doubles ----------------------------------------------------------------------------- */

/* Two values at a time. */
typedef double pair __attribute__((vector_size(16)));
typedef long long pair_mask __attribute__((vector_size(16)));

/* *s + x is the new *s and the result. */
static inline pair two_sum(pair *s, pair x)
{
    pair sum = *s + x, virtual = sum - *s, error = (*s - (sum - virtual)) + (x - virtual);
    *s = sum;
    return error;
}

/* As add_fast(), one value at a time. */
static inline bool add_few(struct tsm_exact *s, const double *v, size_t n)
{
    double high = s->high, low = s->low;
    bool lost = false;
    for (size_t i = 0; i < n; i++) {
        double rest = tsm_two_sum(&low, tsm_two_sum(&high, v[i]));
        lost |= rest != 0; /* also NaN, of what is not finite */
    }
    if (lost)
        return false;
    s->high = high;
    s->low = low;
    return true;
}

/* False: two doubles cannot hold the sum, and nothing was done. */
static bool add_fast(struct tsm_exact *s, const double *v, size_t n)
{
    if (n < FEW)
        return add_few(s, v, n);
    pair high = {s->high, 0}, low = {s->low, 0};
    pair_mask lost = {0, 0};
    size_t i = 0;
    for (; i + 2 <= n; i += 2) {
        pair x;
        memcpy(&x, v + i, sizeof x);
        lost |= two_sum(&low, two_sum(&high, x)) != 0; /* also NaN, of what is not finite */
    }
    if (i < n)
        lost |= two_sum(&low, two_sum(&high, (pair){v[i], 0})) != 0;
    double h = high[0], l = low[0], error = tsm_two_sum(&h, high[1]);
    double rest = tsm_two_sum(&l, low[1]), other = tsm_two_sum(&l, error);
    if (lost[0] | lost[1] || rest != 0 || other != 0)
        return false;
    s->high = h;
    s->low = l;
    return true;
}

/* As add_fast(), with two sums in each lane, so that neither waits for its last addition. */
TSM_VECTOR static bool add_many(struct tsm_exact *s, const double *v, size_t n)
{
    enum { STEP = 2 * TSM_LANES };
    tsm_floats sums[2][2] = {{{0}}}; /* high, then low */
    tsm_words lost = {0};
    size_t i = 0;
    for (; i + STEP <= n; i += STEP) {
#pragma GCC unroll 2
        for (size_t k = 0; k < 2; k++) {
            tsm_floats x;
            memcpy(&x, v + i + k * TSM_LANES, sizeof x);
#pragma GCC unroll 2
            for (size_t part = 0; part < 2; part++) {
                tsm_floats was = sums[part][k], sum = was + x, virtual = sum - was;
                x = (was - (sum - virtual)) + (x - virtual);
                sums[part][k] = sum;
            }
            lost |= (tsm_words)x;
        }
    }
    for (size_t k = 0; k < TSM_LANES; k++)
        if (lost[k] << 1) /* -0 is no loss */
            return false;
    double rest[3 * STEP];
    memcpy(rest, sums, sizeof sums);
    memcpy(rest + sizeof sums / sizeof *rest, v + i, (n - i) * sizeof *v);
    return add_fast(s, rest, sizeof sums / sizeof *rest + n - i);
}

/* ---- the sum --------------------------------------------------------------------------------- */

static bool add_narrow(struct tsm_exact *s, const double *v, size_t n)
{
    return n >= MANY && tsm_has_vectors() ? add_many(s, v, n) : add_fast(s, v, n);
}

void tsm_exact_add(struct tsm_exact *s, const double *v, size_t n, struct tsm_arena *a)
{
    if (add_narrow(s, v, n))
        return;
    if (s->wide) { /* The two doubles are full. Once they are empty, most values fit again. */
        wide_add(s->wide, s->high);
        wide_add(s->wide, s->low);
        s->high = s->low = 0;
        for (size_t i = add_narrow(s, v, n) ? n : 0; i < n; i++)
            wide_add(s->wide, v[i]);
        return;
    }
    struct tsm_exact_wide w = widen(s);
    for (size_t i = 0; i < n; i++)
        wide_add(&w, v[i]);
    narrow(s, &w, a);
}

void tsm_exact_join(struct tsm_exact *s, const struct tsm_exact *x, struct tsm_arena *a)
{
    double both[2] = {x->high, x->low};
    if (!x->wide) {
        tsm_exact_add(s, both, 2, a);
        return;
    }
    struct tsm_exact_wide w = widen(s), other = widen(x);
    wide_join(&w, &other);
    narrow(s, &w, a);
}

void tsm_exact_add_integer(struct tsm_exact *s, int64_t high, uint64_t low, struct tsm_arena *a)
{
    int64_t small = (int64_t)low;
    if (high == small >> 63 && small >= -(INT64_C(1) << 53) && small <= INT64_C(1) << 53) {
        tsm_exact_add(s, &(double){(double)small}, 1, a);
        return;
    }
    __int128 v = (__int128)((unsigned __int128)(uint64_t)high << 64 | low);
    double parts[2] = {(double)v, 0};
    parts[1] = (double)(v - (__int128)parts[0]);
    tsm_exact_add(s, parts, 2, a);
}

double tsm_exact_value(const struct tsm_exact *s)
{
    if (!s->wide)
        return s->high + s->low;
    struct tsm_exact_wide w = widen(s);
    return wide_round(&w);
}

size_t tsm_exact_parts(const struct tsm_exact *s, double *parts, size_t most)
{
    double first = s->high, second = tsm_two_sum(&first, s->low);
    if (!s->wide && isfinite(first) && most >= 2) { /* nearly always */
        parts[0] = first;
        parts[1] = second;
        return (first != 0) + (second != 0);
    }
    struct tsm_exact_wide w = widen(s);
    size_t n = 0;
    if (w.special != 0)
        return SIZE_MAX;
    while (!wide_is_zero(&w)) {
        double v = wide_take(&w);
        if (n == most || v == 0)
            return SIZE_MAX;
        parts[n++] = v;
    }
    return n;
}
