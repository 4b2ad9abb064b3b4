/*
 * base/pack.h: numbers and texts one after the other, as messages between programs have them.
 * Numbers are varints. A text is its length and its bytes.
 */
#ifndef TSM_BASE_PACK_H
#define TSM_BASE_PACK_H

#include "base/buf.h"
#include "base/bytes.h"

static inline void tsm_pack_number(struct tsm_buf *out, uint64_t v)
{
    out->len += tsm_put_uvarint(tsm_buf_room(out, TSM_VARINT_MAX), v);
}

static inline void tsm_pack_text(struct tsm_buf *out, struct tsm_str s)
{
    tsm_pack_number(out, s.n);
    tsm_buf_str(out, s);
}

/* These append a big-endian integer of a fixed width. */
static inline void tsm_pack_be32(struct tsm_buf *out, uint32_t v)
{
    tsm_put_be32(tsm_buf_room(out, sizeof v), v);
    out->len += sizeof v;
}

static inline void tsm_pack_be64(struct tsm_buf *out, uint64_t v)
{
    tsm_put_be64(tsm_buf_room(out, sizeof v), v);
    out->len += sizeof v;
}

/* What is left to read. After a function has returned false the rest means nothing. */
struct tsm_unpacker {
    const uint8_t *p, *end;
};

static inline bool tsm_unpack_number(struct tsm_unpacker *u, uint64_t max, uint64_t *v)
{
    size_t n = tsm_get_uvarint(u->p, (size_t)(u->end - u->p), v);
    u->p += n;
    return n && *v <= max;
}

static inline bool tsm_unpack_byte(struct tsm_unpacker *u, uint8_t *v)
{
    if (u->p == u->end)
        return false;
    *v = *u->p++;
    return true;
}

/* *p points into the message. */
static inline bool tsm_unpack_bytes(struct tsm_unpacker *u, size_t n, const uint8_t **p)
{
    if ((size_t)(u->end - u->p) < n)
        return false;
    *p = u->p;
    u->p += n;
    return true;
}

/* The text points into the message. */
static inline bool tsm_unpack_text(struct tsm_unpacker *u, struct tsm_str *s)
{
    uint64_t n;
    const uint8_t *p;
    if (!tsm_unpack_number(u, SIZE_MAX, &n) || !tsm_unpack_bytes(u, (size_t)n, &p))
        return false;
    *s = tsm_str((const char *)p, (size_t)n);
    return true;
}

/* A number of things, each of which takes at least `each` bytes of what is left. */
static inline bool tsm_unpack_count(struct tsm_unpacker *u, size_t each, size_t *n)
{
    uint64_t v;
    if (!tsm_unpack_number(u, (uint64_t)(u->end - u->p) / each, &v))
        return false;
    *n = (size_t)v;
    return true;
}

#endif
