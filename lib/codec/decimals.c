/* codec/decimals.c: finding the power of ten of a list of floats. */
#include "codec/decimals.h"

#include <math.h>

#include "codec/numbers.h"
#include "codec/scratch.h"
#include "codec/vector.h"
#include "base/banned.h"

enum { /* the first byte */
       EXPONENT = 0x1f,
       BITS = EXPONENT, /* in the place of an exponent */
       CORRECTED = 0x20,
       DOUBLE = 0x40,
       SINGLE = 0x80, /* the quotient is rounded to 32 bits */
};
enum {
    EXPONENTS = TSM_POWER10_DOUBLES,
    SAMPLE = 32,
    NEAR = 4 /* units of the last place, which a few sums and products leave */
};

/* A double near this has units of 1, so its low bits are an integer of up to 2^51 in size. */
#define ROUNDER 0x1.8p52
#define ROUNDER_BITS UINT64_C(0x4338000000000000)
#define SIGN (UINT64_C(1) << 63)

static double float_of(uint64_t bits)
{
    double x;
    memcpy(&x, &bits, sizeof x);
    return x;
}

static uint64_t bits_of(double x)
{
    uint64_t bits;
    memcpy(&bits, &x, sizeof bits);
    return bits;
}

bool tsm_decimal_digits(uint64_t bits, unsigned exponent, uint64_t *digits)
{
    double x = float_of(bits) * tsm_power10_double[exponent];
    if (!(fabs(x) < 0x1p51 - 1))
        return false;
    *digits = bits_of(x + ROUNDER) - ROUNDER_BITS;
    return true;
}

unsigned tsm_decimal_exponent(uint64_t bits, unsigned least)
{
    uint64_t digits;
    for (unsigned e = least; e < EXPONENTS && tsm_decimal_digits(bits, e, &digits); e++)
        if (tsm_decimal_value(digits, e) == bits)
            return e;
    return EXPONENTS;
}

/* Only the low 52 bits of the digits count, with their sign. */
static inline uint64_t value_of(uint64_t digits, unsigned head)
{
    double x = (double)((int64_t)(digits << 12) >> 12) / tsm_power10_double[head & EXPONENT];
    return bits_of(head & SINGLE ? (double)(float)x : x);
}

/* ---- writing --------------------------------------------------------------------------------- */

/* The smallest exponent at which the float needs a small correction at most, or EXPONENTS. */
static unsigned exponent_near(uint64_t bits, unsigned width)
{
    uint64_t digits;
    for (unsigned e = 0; e < EXPONENTS && tsm_decimal_digits(bits, e, &digits); e++)
        if (bits - value_of(digits, width | e) + NEAR <= (uint64_t)2 * NEAR)
            return e;
    return EXPONENTS;
}

/* The first byte that suits a sample best. *doubt: the bits themselves may be shorter. */
static unsigned choose_head(const uint64_t *v, size_t n, unsigned width, bool *doubt)
{
    enum { DIGIT = 10, MISS = 140, LONG = 36 }; /* thirds of a bit; bits */
    size_t size = n < SAMPLE ? n : SAMPLE, missed = size, least = SIZE_MAX;
    uint8_t needing[EXPONENTS + 1] = {0};
    uint64_t largest = 0, digits = 0;
    for (size_t i = 0; i < size; i++) {
        uint64_t x = v[i * n / size];
        needing[exponent_near(x, width)]++;
        largest = (x & ~SIGN) > largest ? x & ~SIGN : largest;
    }
    unsigned best = 0;
    for (unsigned e = 0; e < EXPONENTS; e++) {
        missed -= needing[e];
        size_t cost = size * e * DIGIT + missed * MISS;
        if (cost < least) {
            least = cost;
            best = e;
            *doubt = missed > size / 8;
        }
    }
    *doubt |= !tsm_decimal_digits(largest, best, &digits) || digits >> LONG;
    return width | best;
}

/* Whether the floats came from floats of 32 bits. */
static bool are_single(const uint64_t *v, size_t n)
{
    enum { LOW = 29 };
    for (size_t i = 0; i < n; i++)
        if (v[i] << (64 - LOW))
            return false;
    return true;
}

static void put_list(struct tsm_buf *out, unsigned head, const uint64_t *v, size_t n)
{
    struct tsm_scratch room;
    uint64_t *x = tsm_scratch_take(&room, n * sizeof *x), any = 0, digits = 0;
    bool bits = (head & EXPONENT) == BITS;
    for (size_t i = 0; i < n; i++) {
        if (bits)
            digits = v[i] & ~SIGN;
        else /* what is too large keeps the digits before it */
            tsm_decimal_digits(v[i], head & EXPONENT, &digits);
        x[i] = digits;
    }
    size_t start = out->len;
    tsm_buf_byte(out, (uint8_t)head);
    tsm_numbers_encode(out, x, n, 0);
    for (size_t i = 0; i < n; i++)
        any |= x[i] = v[i] - (bits ? x[i] : value_of(x[i], head));
    if (any) {
        out->data[start] |= CORRECTED;
        tsm_numbers_encode(out, x, n, 0);
    }
    tsm_scratch_release(&room);
}

void tsm_decimals_encode(struct tsm_buf *out, const uint64_t *v, size_t n)
{
    bool doubt = false;
    unsigned head = choose_head(v, n, DOUBLE, &doubt);
    if (doubt && are_single(v, n))
        head = choose_head(v, n, SINGLE, &doubt);
    size_t start = out->len;
    put_list(out, head, v, n);
    if (!doubt)
        return;
    size_t second = out->len;
    put_list(out, DOUBLE | BITS, v, n);
    tsm_buf_keep_shorter(out, start, second);
}

/* ---- reading --------------------------------------------------------------------------------- */

/* value_of() for doubles. Returns how many it has done. */
static TSM_VECTOR size_t divide_vectors(uint64_t *v, size_t n, double power)
{
    size_t i = 0;
    for (; i + TSM_LANES <= n; i += TSM_LANES) {
        tsm_words digits;
        memcpy(&digits, v + i, sizeof digits);
        tsm_floats x = (tsm_floats)((digits & (UINT64_MAX >> 12)) ^ ROUNDER_BITS) - ROUNDER;
        if (power != 1)
            x /= power;
        memcpy(v + i, &x, sizeof x);
    }
    return i;
}

bool tsm_decimals_decode(struct tsm_bytes *in, size_t n, size_t want, uint64_t *out)
{
    unsigned head = tsm_bytes_one(in), exponent = head & EXPONENT;
    if (head < DOUBLE || head >= TSM_DECIMALS_HEADS ||
        (exponent >= EXPONENTS && (head & ~CORRECTED) != (DOUBLE | BITS)) ||
        !tsm_numbers_decode(in, n, want, 0, out))
        return false;
    size_t i = exponent == BITS ? want : 0;
    if (i == 0 && head & DOUBLE && tsm_vector_pays(want))
        i = divide_vectors(out, want, tsm_power10_double[exponent]);
    for (; i < want; i++)
        out[i] = value_of(out[i], head);
    if (!(head & CORRECTED))
        return true;
    struct tsm_scratch room;
    uint64_t *corrections = tsm_scratch_take(&room, want * sizeof *corrections);
    bool sound = tsm_numbers_decode(in, n, want, 0, corrections);
    for (i = 0; sound && i < want; i++)
        out[i] += corrections[i];
    tsm_scratch_release(&room);
    return sound;
}
