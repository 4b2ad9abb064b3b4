/*
 * codec/bins.h: the entropy code of dense blocks: unsigned numbers, of which small ones are
 * frequent.
 *
 * Bins follow each other from 0 on, and each holds a power of two of numbers. A number is written
 * as the number of its bin, in unary, and its offset in the bin. The encoder chooses the widths so
 * that each bin gets about half of what is left. That is within a fifth of a bit of a Huffman code
 * for the usual distributions, and decoding needs no table of its own for each block.
 *
 * The bytes are specified in docs/format/dense.md.
 */
#ifndef TSM_CODEC_BINS_H
#define TSM_CODEC_BINS_H

#include "base/buf.h"
#include "codec/varints.h"

enum { TSM_BINS_MOST = 16 };

struct tsm_bins {
    unsigned n;                   /* 0: each number is its own bin */
    uint8_t width[TSM_BINS_MOST]; /* in bits */
    uint64_t bits;                /* that the numbers take, about */
};

/* The best bins for n numbers, none above max. counts: how often each is there; NULL: once. */
struct tsm_bins tsm_bins_choose(const uint64_t *v, const uint32_t *counts, size_t n, uint64_t max);
/* bins: of tsm_bins_choose() for these numbers. Where most are 0, only the others are written. */
void tsm_bins_encode(struct tsm_buf *out, const struct tsm_bins *bins, const uint64_t *v, size_t n);

/* What the decoder makes of a number: center + divisor * number, modulo 2^64. */
struct tsm_bins_map {
    bool folded; /* the number is signed: tsm_zigzag() */
    bool summed; /* each result is added to the one before it, and the first one to `start` */
    uint64_t center, divisor, start;
};

/* Reads a code of n numbers, and gives the first `want` of them. False: it is damaged. */
bool tsm_bins_decode(struct tsm_bytes *in, size_t n, size_t want, const struct tsm_bins_map *map,
                     uint64_t *out);
/* Applies the map in place. */
void tsm_bins_apply(const struct tsm_bins_map *map, uint64_t *v, size_t n);

static inline unsigned tsm_bit_length(uint64_t x)
{
    return x ? 64 - (unsigned)__builtin_clzll(x) : 0;
}

#endif
