/*
 * query/expr/sketch.h: HyperLogLog++ sketches for sum_hll() and count_hll(), in InfluxDB's format:
 * "HLL_" and the base64 of these bytes. Numbers are big-endian.
 *
 *   version 2, precision p, 1 (sparse) or 0 (dense)
 *   dense:  u32 2^p, a byte for each register
 *   sparse: u32 0, u32 number of keys, u32 last key, u32 bytes that follow, the differences
 *           between the ascending keys as uvarints
 *
 * The hash is XXH64 of a string's bytes, of a number's 8 bytes, or of a boolean's one. A key is its
 * first 25 bits and a 0. If all of those behind the first p are 0, it is the 25 bits, 6 bits with
 * the position of the next 1, and a 1.
 */
#ifndef TSM_QUERY_SKETCH_H
#define TSM_QUERY_SKETCH_H

#include "query/expr/functions.h"

/* The sketch of n values, in the arena. */
const struct tsm_str *tsm_sketch_make(enum tsm_type type, const union tsm_num *v, size_t n,
                                      struct tsm_arena *a);
/* Estimates how many different values a sketch was made of. False: the text is no sketch. */
bool tsm_sketch_count(struct tsm_str text, uint64_t *count);
/* Both in one, without the text. */
uint64_t tsm_sketch_estimate(enum tsm_type type, const union tsm_num *v, size_t n);

#endif
