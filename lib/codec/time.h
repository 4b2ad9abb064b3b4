/*
 * codec/time.h: the timestamps of a block, strictly ascending.
 *
 *   byte 0     high 4 bits: encoding; low 4 bits: log10 of the scale. All deltas are divided by the
 *              scale (simple8b, rle)
 *   raw        8 bytes first time, then 8 bytes for each delta to the time before
 *   simple8b   8 bytes first time, then the scaled deltas in simple8b words
 *   rle        8 bytes first time, uvarint scaled delta, uvarint number of times
 *
 * Source: influxdb v1.8 tsdb/engine/tsm1/batch_timestamp.go.
 */
#ifndef TSM_CODEC_TIME_H
#define TSM_CODEC_TIME_H

#include "base/buf.h"
#include "base/err.h"

/* Appends the encoding of n > 0 strictly ascending times. */
void tsm_time_encode(struct tsm_buf *out, const int64_t *t, size_t n);

/* How many times are encoded in [p, p + len): at least 1, at most TSM_BLOCK_MAX_POINTS. Reads only
 * what it needs: the header of rle, the selectors of simple8b. */
int tsm_time_count(const uint8_t *p, size_t len, size_t *n, struct tsm_err *err);

/* Decodes n times. n is the result of tsm_time_count() for the same bytes. TSM_ECORRUPT when the
 * times do not ascend strictly. */
int tsm_time_decode(const uint8_t *p, size_t len, int64_t *t, size_t n, struct tsm_err *err);

/* How many of the n times have to be decoded to have all up to `until`. At least 1. The bytes are
 * those of tsm_time_count(); tsm_time_decode() takes the result for n, too. */
size_t tsm_time_count_until(const uint8_t *p, size_t len, int64_t until, size_t n);

/* False: the times are not encoded as a first one and a step. The bytes are those of
 * tsm_time_count(). */
bool tsm_time_step(const uint8_t *p, size_t len, int64_t *first, uint64_t *step);

/* Whether each of n times is later than the one before it. */
bool tsm_times_ascend(const int64_t *t, size_t n);

#endif
