/*
 * codec/numbers.h: a list of 64-bit integers in a dense block.
 *
 * The encoder takes the values, their differences or the differences of these, whichever vary
 * least. It subtracts a center, divides by the greatest common divisor, and gives the rest to
 * codec/bins.h. All arithmetic is modulo 2^64, so every list comes back exactly.
 */
#ifndef TSM_CODEC_NUMBERS_H
#define TSM_CODEC_NUMBERS_H

#include "codec/varints.h"

enum { TSM_NUMBERS_HEADS = 0x40 }; /* the first byte of a list is below this */

/* Appends n values, at least one. They are written as their distances from origin. */
void tsm_numbers_encode(struct tsm_buf *out, const uint64_t *v, size_t n, uint64_t origin);
/* Reads a list of n values, and gives the first `want` of them. False: it is damaged. */
bool tsm_numbers_decode(struct tsm_bytes *in, size_t n, size_t want, uint64_t origin,
                        uint64_t *out);

#endif
