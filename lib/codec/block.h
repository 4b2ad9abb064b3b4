/*
 * codec/block.h: one TSM block: up to TSM_BLOCK_POINTS timestamps and values of one type, encoded.
 *
 *   byte 0        type (enum tsm_type)
 *   uvarint       length of the timestamp part
 *   timestamps    codec/time.h
 *   values        codec/float.h, integer.h (also unsigned), boolean.h, string.h
 *
 * The functions that read a block also read those of dense files (codec/dense.h).
 *
 * The CRC-32 in front of a block belongs to the file (format/tsm_reader.h), not to the block.
 * Source: influxdb v1.8 tsdb/engine/tsm1/encoding.go.
 */
#ifndef TSM_CODEC_BLOCK_H
#define TSM_CODEC_BLOCK_H

#include "base/err.h"
#include "codec/values.h"

enum {
    TSM_BLOCK_POINTS = 1000,        /* in a block that tsmkit writes, as in InfluxDB */
    TSM_BLOCK_MAX_POINTS = 1 << 20, /* in a block that tsmkit reads */
};

/* Appends the encoded values [from, to) to out. Their times ascend strictly. TSM_ELIMIT when a
 * value cannot be stored: a NaN or an infinite float. */
int tsm_block_encode(struct tsm_buf *out, const struct tsm_values *c, size_t from, size_t to,
                     struct tsm_err *err);

/* The same in one of the two formats. */
int tsm_block_encode_as(bool dense, struct tsm_buf *out, const struct tsm_values *c, size_t from,
                        size_t to, struct tsm_err *err);
/* Appends the block in the other format. scratch has its points then. */
int tsm_block_convert(struct tsm_buf *out, const uint8_t *p, size_t len, struct tsm_values *scratch,
                      struct tsm_err *err);

/* Decodes a block into c, which is reset first. Any bytes may be given: every length is checked
 * against len. TSM_ECORRUPT with the cause. */
int tsm_block_decode(const uint8_t *p, size_t len, struct tsm_values *c, struct tsm_err *err);

/* Only the points up to the time `until`. What is behind them is hardly checked. */
int tsm_block_decode_until(const uint8_t *p, size_t len, int64_t until, struct tsm_values *c,
                           struct tsm_err *err);

struct tsm_regular { /* values at regular times */
    enum tsm_type type;
    int64_t first;
    uint64_t step; /* not 0 */
    const void *v;
    size_t n;
};

/* For a block that should have regular times from `first` to `last`: gives its values in
 * [tmin, tmax], perhaps none, and expands no times. They are in scratch. False: the block is not
 * like this, or damaged; tsm_block_decode() tells. */
bool tsm_block_decode_regular(struct tsm_str block, int64_t first, int64_t last, int64_t tmin,
                              int64_t tmax, struct tsm_values *scratch, struct tsm_regular *out);

/* The timestamps only (c->v is not filled). */
int tsm_block_decode_times(const uint8_t *p, size_t len, struct tsm_values *c, struct tsm_err *err);

/* The number of points. Decodes no more than it needs for that. */
int tsm_block_count(const uint8_t *p, size_t len, size_t *n, struct tsm_err *err);

/* What is inside, for reports. The names are static: "raw", "simple8b", "rle", "gorilla", "packed",
 * "snappy"; in a dense block "regular" and those of tsm_dense_encoding_name(). */
struct tsm_block_info {
    enum tsm_type type;
    size_t n;
    const char *time_encoding;
    const char *value_encoding;
    size_t time_bytes;
    size_t value_bytes;
};
int tsm_block_info(const uint8_t *p, size_t len, struct tsm_block_info *info, struct tsm_err *err);

#endif
