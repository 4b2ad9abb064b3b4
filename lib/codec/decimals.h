/*
 * codec/decimals.h: a list of floats in a dense block.
 *
 * Most measured floats were decimal numbers. Each is written as an integer, to be divided by a
 * power of ten, and a correction, to be added to the bits of the quotient. The correction is mostly
 * 0, and it makes every float exact. Floats that are no decimal numbers are written as their bits.
 */
#ifndef TSM_CODEC_DECIMALS_H
#define TSM_CODEC_DECIMALS_H

#include "base/power10.h"
#include "codec/varints.h"

enum { TSM_DECIMALS_HEADS = 0xc0 }; /* the first byte of a list is below this */

/* Appends n floats, at least one, which are given as their bits. */
void tsm_decimals_encode(struct tsm_buf *out, const uint64_t *v, size_t n);
/* Reads a list of n floats, and gives the first `want` of them. False: it is damaged. */
bool tsm_decimals_decode(struct tsm_bytes *in, size_t n, size_t want, uint64_t *out);

/* The smallest exponent, from `least` on, at which the float is exactly tsm_decimal_value() of its
 * digits. TSM_POWER10_DOUBLES: there is none. */
unsigned tsm_decimal_exponent(uint64_t bits, unsigned least);
/* The float times 10^exponent, rounded. False: that is 2^51 or more in size. */
bool tsm_decimal_digits(uint64_t bits, unsigned exponent, uint64_t *digits);

/* The bits of digits / 10^exponent. */
static inline uint64_t tsm_decimal_value(uint64_t digits, unsigned exponent)
{
    double x = (double)(int64_t)digits / tsm_power10_double[exponent];
    uint64_t bits;
    memcpy(&bits, &x, sizeof bits);
    return bits;
}

#endif
