/* codec/bins_vector.h: the decoder of codec/bins.h for processors with AVX2. */
#ifndef TSM_CODEC_BINS_VECTOR_H
#define TSM_CODEC_BINS_VECTOR_H

#include "codec/bins.h"

/* A code that is being read. */
struct tsm_bins_code {
    unsigned nbins;
    uint8_t width[TSM_BINS_MOST];  /* 0 behind the last bin */
    uint64_t start[TSM_BINS_MOST]; /* … */
    bool unary;                    /* each number is its own bin */
    /* Where the unary code of each number ends, modulo 16, from number -1 on. The zeros before it,
     * modulo TSM_BINS_MOST, are its bin. NULL: there is one bin. */
    const uint8_t *ones;
    const uint8_t *offsets; /* 96 bytes behind them may be read */
    uint64_t bits;          /* of the offsets */
    uint64_t at;            /* the next of these bits */
    size_t done;            /* numbers */
};

/* Reads and maps some of the first `want` numbers, perhaps none. The plain code does the rest. */
void tsm_bins_read_vectors(struct tsm_bins_code *c, size_t want, const struct tsm_bins_map *map,
                           uint64_t *out);

#endif
