/*
 * format/batch.h: points as bytes. Logs hold them like this, and so does everything else that
 * carries parsed points from one process to another.
 *
 *   uvarint number of series keys,  each: uvarint length, key as written in the line
 *   uvarint number of field names,  each: uvarint length, name
 *   uvarint number of points,       each: uvarint series, svarint time minus that of the point
 *                                         before, uvarint fields, each: uvarint name << 3 | type,
 *                                         value
 *   value: float 8 bytes, big-endian; integer svarint; unsigned uvarint; boolean 1 byte, 0 or 1;
 *          string uvarint length, bytes
 *
 * - The numbers of types are those of codec/values.h.
 * - The first point stores its time as it is. Differences of times wrap at 64 bits.
 * - An svarint is the uvarint of 2v, or of -2v - 1 when v is negative.
 * - Each key and each name is stored once, in the order of first use.
 * - A point has at least one field. What no line can hold is not allowed here either: an empty key
 *   or name, a series key and a name that together make a TSM key too long, a time out of range, a
 *   float that is not finite.
 * - Nothing is compressed here: whoever stores the bytes compresses them.
 *
 * Packed points hold the same in far fewer bytes, compressed. The raft log has them, and
 * docs/format/raft-log.md describes them.
 */
#ifndef TSM_FORMAT_BATCH_H
#define TSM_FORMAT_BATCH_H

#include "format/line.h"

/* Reusable working memory of an encoder. A zeroed struct is ready. */
struct tsm_batch_encoder;
struct tsm_batch_encoder *tsm_batch_encoder_new(void);
void tsm_batch_encoder_free(struct tsm_batch_encoder *e); /* NULL is allowed */

/* Appends the points with the numbers which[0 … n), in that order. */
void tsm_batch_encode(struct tsm_batch_encoder *e, const struct tsm_points *points,
                      const uint32_t *which, size_t n, struct tsm_buf *out);

/* Appends the points in p to out, with their hashes. Keys and strings borrow from p, and the text
 * of each point is its key. Any bytes may be given: TSM_ECORRUPT with offset and cause, and out may
 * then hold some of the points. A time may be TSM_TIME_OPEN when the caller has set
 * out->open_unit. */
int tsm_batch_decode(const uint8_t *p, size_t len, struct tsm_points *out, struct tsm_err *err);

enum { TSM_BATCH_MOST = 1 << 30 }; /* bytes of points before compression */

/* Appends the points [from, to), packed. Their keys have 1 to TSM_KEY_MAX bytes. False: they exceed
 * TSM_BATCH_MOST, and nothing is appended. */
bool tsm_batch_pack(struct tsm_batch_encoder *e, const struct tsm_points *points, size_t from,
                    size_t to, struct tsm_buf *out);

struct tsm_batch_size {
    size_t points, values;
    size_t bytes; /* of the room for unpacking */
};

/* Reads only the sizes of packed points. Any bytes may be given. False: they are damaged. */
bool tsm_batch_measure(struct tsm_str packed, struct tsm_batch_size *size);
/* As tsm_batch_decode(). The points borrow from `room`, which has the measured bytes. TSM_EIO: zstd
 * has no memory. */
int tsm_batch_unpack(struct tsm_str packed, uint8_t *room, struct tsm_points *out,
                     struct tsm_err *err);

#endif
