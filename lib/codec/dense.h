/*
 * codec/dense.h: a block of a dense file, as it is in memory.
 *
 *   byte 0     TSM_DENSE_BLOCK | type
 *   4 bytes    number of points
 *   8 bytes    first time
 *   8 bytes    last time
 *   4 bytes    length of the times; 0: they are regular
 *   times      codec/numbers.h, from the first time
 *   values
 *
 * A file has the head in its index, and the times once for all fields that have the same ones
 * (docs/format/dense.md). The functions of codec/block.h read blocks of both formats.
 */
#ifndef TSM_CODEC_DENSE_H
#define TSM_CODEC_DENSE_H

#include "base/err.h"
#include "codec/values.h"

enum { TSM_DENSE_BLOCK = 0x80, TSM_DENSE_HEAD = 25 };

static inline bool tsm_block_is_dense(const uint8_t *p, size_t len)
{
    return len > 0 && p[0] & TSM_DENSE_BLOCK;
}

/* The parts of a block of either format. */
struct tsm_block_parts {
    bool dense;
    enum tsm_type type;
    size_t n;
    int64_t tmin, tmax; /* only of a dense one */
    const uint8_t *times, *values;
    size_t time_bytes, value_bytes;
};

/* As tsm_block_encode(). */
int tsm_dense_encode(struct tsm_buf *out, const struct tsm_values *c, size_t from, size_t to,
                     struct tsm_err *err);
/* Writes the head for these parts. The caller puts times and values behind it. */
void tsm_dense_put_head(uint8_t head[TSM_DENSE_HEAD], const struct tsm_block_parts *b);

/* Any bytes may be given to the functions below. TSM_ECORRUPT with the cause. */
int tsm_dense_split(const uint8_t *p, size_t len, struct tsm_block_parts *b, struct tsm_err *err);
/* The distance of regular times; 1 for a single time. 0: they are irregular. */
uint64_t tsm_dense_step(const struct tsm_block_parts *b);
/* The first n times. */
int tsm_dense_times(const struct tsm_block_parts *b, size_t n, int64_t *t, struct tsm_err *err);
/* At least the first n values. c has the type of the block, and room for all. */
int tsm_dense_values(const struct tsm_block_parts *b, size_t n, struct tsm_values *c,
                     struct tsm_err *err);
/* "numbers", "decimal", "dictionary", "text" or "zstd". */
const char *tsm_dense_encoding_name(const struct tsm_block_parts *b);

#endif
