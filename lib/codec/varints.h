/* codec/varints.h: reads bytes and varints off the front of a buffer, and appends varints. */
#ifndef TSM_CODEC_VARINTS_H
#define TSM_CODEC_VARINTS_H

#include "base/buf.h"
#include "base/bytes.h"

/* A read beyond the end gives 0 and sets `bad`, so one check may follow many reads. */
struct tsm_bytes {
    const uint8_t *p, *end;
    bool bad;
};

static inline size_t tsm_bytes_left(const struct tsm_bytes *in)
{
    return (size_t)(in->end - in->p);
}

static inline uint8_t tsm_bytes_one(struct tsm_bytes *in)
{
    if (in->p < in->end)
        return *in->p++;
    in->bad = true;
    return 0;
}

static inline uint64_t tsm_bytes_uvarint(struct tsm_bytes *in)
{
    if (in->p < in->end && *in->p < 0x80)
        return *in->p++;
    uint64_t v = 0;
    size_t used = tsm_get_uvarint(in->p, tsm_bytes_left(in), &v);
    in->p += used;
    in->bad |= !used;
    return v;
}

/* A signed number, modulo 2^64. */
static inline uint64_t tsm_bytes_varint(struct tsm_bytes *in)
{
    return (uint64_t)tsm_unzigzag(tsm_bytes_uvarint(in));
}

/* The next n bytes. NULL: there are fewer. */
static inline const uint8_t *tsm_bytes_take(struct tsm_bytes *in, uint64_t n)
{
    if (n > tsm_bytes_left(in)) {
        in->bad = true;
        return NULL;
    }
    in->p += n;
    return in->p - n;
}

static inline void tsm_buf_uvarint(struct tsm_buf *b, uint64_t v)
{
    size_t n = tsm_put_uvarint(tsm_buf_room(b, TSM_VARINT_MAX), v);
    b->len += n;
}

static inline void tsm_buf_varint(struct tsm_buf *b, uint64_t v)
{
    tsm_buf_uvarint(b, tsm_zigzag((int64_t)v));
}

/* b ends with two encodings of the same, from `first` and from `second` on. Keeps the shorter. */
static inline void tsm_buf_keep_shorter(struct tsm_buf *b, size_t first, size_t second)
{
    size_t n = b->len - second;
    b->len = second;
    if (n >= second - first)
        return;
    memmove(b->data + first, b->data + second, n);
    b->len = first + n;
}

#endif
