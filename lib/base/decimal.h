/*
 * base/decimal.h: converts between doubles and decimal numbers, digits * 10^exponent. base/num.h is
 * built on it.
 */
#ifndef TSM_BASE_DECIMAL_H
#define TSM_BASE_DECIMAL_H

#include <stdint.h>

struct tsm_decimal {
    uint64_t digits;
    int exponent;
};

/* The shortest decimal that reads back as v; if there are several, the one nearest to v. It has at
 * most 17 digits and no zeros at the end. v is finite and > 0. */
struct tsm_decimal tsm_decimal_shortest(double v);

/* The double nearest to d, ties to even. False when 128 bits are not enough to decide, which is
 * rare, and when the result would be infinite or not a normal number. *v is then unchanged. */
bool tsm_decimal_to_double(struct tsm_decimal d, double *v);

#endif
