/* format/tsm_reader_block.c: the blocks of an open file, from its mapping or from a pool. */
#include "codec/block.h"
#include "codec/dense.h"
#include "format/tsm_reader_impl.h"
#include "base/banned.h"

/* Bytes of the file that begin with their CRC: a TSM block, or the values or times of a dense
 * one. */
struct piece {
    const struct tsm_reader *r;
    struct tsm_range range;
};

static bool is_sound(void *ctx, const uint8_t *p)
{
    const struct piece *x = ctx;
    return tsm_get_be32(p) == tsm_block_crc(p + CRC_SIZE, x->range.size - CRC_SIZE);
}

/* *p: the bytes behind the CRC. */
static int find_piece(struct piece x, const uint8_t **p, struct tsm_err *err)
{
    if (x.r->away)
        return tsm_err_set(err, TSM_EAWAY, "%s: was evicted; tsm-ship --fetch brings it back",
                           x.r->path);
    *p = at_offset(x.r, x.range.offset) + CRC_SIZE;
    return is_sound(&x, *p - CRC_SIZE)
               ? TSM_OK
               : corrupt(x.r, x.range.offset, err, "block: checksum mismatch");
}

/* For callers that read block after block. */
static size_t read_on(void *ctx, struct tsm_remote_room room,
                      struct tsm_range ranges[TSM_REMOTE_RANGES])
{
    enum { AHEAD = 1 << 20 }; /* bytes */
    const struct piece *x = ctx;
    uint64_t left = x->r->blocks_end - x->range.offset, size = left < AHEAD ? left : AHEAD;
    size = size < room.bytes ? size : room.bytes;
    ranges[0] = (struct tsm_range){x->range.offset, size > x->range.size ? size : x->range.size};
    return 1;
}

/* Appends the bytes behind the CRC to room. */
static int add_piece(struct piece x, const struct tsm_remote_plan *plan, struct tsm_buf *room,
                     struct tsm_err *err)
{
    const uint8_t *p = NULL;
    size_t len = x.range.size - CRC_SIZE;
    if (!x.r->away) {
        int rc = find_piece(x, &p, err);
        if (rc == TSM_OK)
            tsm_buf_add(room, p, len);
        return rc;
    }
    struct tsm_remote_plan usual = {read_on, &x};
    struct tsm_remote_wish wish = {
        .object = &x.r->away->object,
        .range = x.range,
        .is_sound = is_sound,
        .ctx = &x,
        .plan = plan ? plan : &usual,
    };
    uint8_t *to = tsm_buf_room(room, x.range.size);
    int rc = tsm_remote_read(x.r->map.fs->remote, &wish, to, err);
    if (rc == TSM_ECORRUPT)
        return corrupt(x.r, x.range.offset, err,
                       "block: the pool has other bytes than were uploaded");
    if (rc != TSM_OK)
        return tsm_err_wrap(err, rc, "%s", x.r->path);
    memmove(to, to + CRC_SIZE, len);
    room->len += len;
    return TSM_OK;
}

static uint64_t block_cell(const struct tsm_reader *r, const struct tsm_entry *e, size_t column)
{
    return tsm_table_cell(tsm_dense_row(r->dense, TSM_BLOCKS, e->block), column);
}

struct tsm_range tsm_reader_times(const struct tsm_reader *r, const struct tsm_entry *e)
{
    if (!r->dense)
        return (struct tsm_range){e->offset, 0};
    uint64_t back = block_cell(r, e, TSM_BLOCK_TIMES_BACK),
             size = block_cell(r, e, TSM_BLOCK_TIMES_SIZE);
    if (back > e->offset || size > back || (back && size <= CRC_SIZE)) /* a page has failed */
        return (struct tsm_range){0, BLOCK_MIN};
    return (struct tsm_range){e->offset - back, size};
}

int tsm_reader_block(const struct tsm_reader *r, const struct tsm_entry *e, const uint8_t **p,
                     size_t *len, struct tsm_err *err)
{
    struct tsm_range times = tsm_reader_times(r, e);
    int rc = times.size ? find_piece((struct piece){r, times}, p, err) : TSM_OK;
    *len = e->size - CRC_SIZE;
    return rc == TSM_OK ? find_piece((struct piece){r, {e->offset, e->size}}, p, err) : rc;
}

int tsm_reader_load(const struct tsm_reader *r, const struct tsm_entry *e,
                    const struct tsm_remote_plan *plan, struct tsm_buf *room, const uint8_t **p,
                    size_t *len, struct tsm_err *err)
{
    if (!r->away && !r->dense)
        return tsm_reader_block(r, e, p, len, err);
    struct tsm_range times = tsm_reader_times(r, e);
    tsm_buf_reset(room);
    if (r->dense) {
        struct tsm_block_parts b = {.type = e->type,
                                    .n = block_cell(r, e, TSM_BLOCK_COUNT),
                                    .tmin = e->tmin,
                                    .tmax = e->tmax,
                                    .time_bytes = times.size ? times.size - CRC_SIZE : 0};
        tsm_dense_put_head(tsm_buf_room(room, TSM_DENSE_HEAD), &b);
        room->len = TSM_DENSE_HEAD;
    }
    int rc = times.size ? add_piece((struct piece){r, times}, plan, room, err) : TSM_OK;
    if (rc == TSM_OK)
        rc = add_piece((struct piece){r, {e->offset, e->size}}, plan, room, err);
    *p = room->data;
    *len = room->len;
    return rc;
}

/* The number of values is in the first bytes of a TSM block. */
int tsm_reader_count(const struct tsm_reader *r, const struct tsm_entry *e, size_t *n,
                     struct tsm_err *err)
{
    if (r->dense) {
        *n = block_cell(r, e, TSM_BLOCK_COUNT);
        return TSM_OK;
    }
    if (r->away)
        return tsm_err_set(err, TSM_EAWAY, "%s: was evicted", r->path);
    int c = tsm_block_count(at_offset(r, e->offset) + CRC_SIZE, e->size - CRC_SIZE, n, err);
    return c == TSM_OK ? c
                       : tsm_err_wrap(err, c, "%s: offset %" PRIu64 ": block", r->path, e->offset);
}

int tsm_reader_decode_block(const struct tsm_reader *r, size_t key, const struct tsm_entry *e,
                            const uint8_t *p, size_t len, struct tsm_values *out,
                            struct tsm_err *err)
{
    int c = tsm_block_decode(p, len, out, err);
    if (c != TSM_OK)
        return tsm_err_wrap(err, c, "%s: offset %" PRIu64 ": block", r->path, e->offset);
    if (out->type != tsm_reader_type(r, key))
        return corrupt(r, e->offset, err, "block: type differs from the index");
    if (out->n == 0 || out->t[0] != e->tmin || out->t[out->n - 1] != e->tmax)
        return corrupt(r, e->offset, err, "block: first or last time differs from the index");
    return TSM_OK;
}

int tsm_reader_decode(const struct tsm_reader *r, size_t key, const struct tsm_entry *e,
                      struct tsm_values *out, struct tsm_err *err)
{
    const uint8_t *p = NULL;
    size_t len = 0;
    struct tsm_buf room = {0};
    int c = r->away ? tsm_reader_block(r, e, &p, &len, err)
                    : tsm_reader_load(r, e, NULL, &room, &p, &len, err);
    if (c == TSM_OK)
        c = tsm_reader_decode_block(r, key, e, p, len, out, err);
    tsm_buf_release(&room);
    return c;
}
