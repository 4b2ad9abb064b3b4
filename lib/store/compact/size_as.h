/* store/compact/size_as.h: estimates the size of a file in the other format. */
#ifndef TSM_STORE_SIZE_AS_H
#define TSM_STORE_SIZE_AS_H

#include "format/tsm_reader.h"

/* The bytes that the file would have as a dense file or as TSM. Converts a few hundred of its
 * blocks. Its keys have been checked. Damaged and evicted blocks count with their present size. */
uint64_t tsm_size_as(const struct tsm_reader *r, bool dense);

/* The usual bytes of a block's index entry and summary. */
uint64_t tsm_block_overhead(enum tsm_type type, bool dense);

/* A place below n for sample i. By a hash: every nth key might always be of the same field. */
static inline uint64_t tsm_sample_place(uint64_t i, uint64_t n)
{
    return (i * UINT64_C(0x9e3779b97f4a7c15) >> 32) % n;
}

#endif
