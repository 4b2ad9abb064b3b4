/* cluster/state/entry.c: entries of the raft log. */
#include "cluster/state/entry.h"

#include <lz4.h>
#include <math.h>
#include <stdio.h>

#include "base/alloc.h"
#include "base/bytes.h"
#include "base/pack.h"
#include "format/batch.h"
#include "base/banned.h"

enum {
    TIMELESS = 1, /* its batches have no time */
    VERSION = 2,
    STAMPED = 3, /* the time is that of the leader */
    HEAD = 8,
    TIME = 8,
    DOUBT_SHIFT = 2,             /* in the byte of the limits */
    FIT_SHIFT = 2,               /* in the byte of the guard */
    ID = 2 * TSM_VARINT_MAX + 8, /* at most */
    LZ4_RATIO = 255,             /* a block holds at most so many times its size */
    LZ4_SPEED = 8,               /* its acceleration: a little larger, and much faster */
    /* Packed points count for about as many bytes as LZ4 would leave of them: */
    ITEM_WORK = 3,    /* for each point and each value, */
    BYTES_SHARE = 16, /* and this part of their unpacked size */
};

struct tsm_entry_encoder {
    struct tsm_batch_encoder *batch;
    uint32_t *which;
    size_t capwhich;
    struct tsm_buf points;
    void *lz4;
};

struct tsm_entry_encoder *tsm_entry_encoder_new(void)
{
    struct tsm_entry_encoder *e = tsm_calloc(1, sizeof *e);
    e->batch = tsm_batch_encoder_new();
    e->lz4 = tsm_alloc((size_t)LZ4_sizeofState());
    return e;
}

void tsm_entry_encoder_free(struct tsm_entry_encoder *e)
{
    if (!e)
        return;
    tsm_batch_encoder_free(e->batch);
    tsm_buf_release(&e->points);
    tsm_free(e->which);
    tsm_free(e->lz4);
    tsm_free(e);
}

/* Fills in the head, pads, and gives back what is not used of the room. */
static uint8_t *finish(uint8_t *p, uint8_t version, enum tsm_entry_kind kind, size_t body,
                       size_t *len)
{
    size_t end = HEAD + body, all = (end + TSM_ENTRY_ALIGN - 1) / TSM_ENTRY_ALIGN * TSM_ENTRY_ALIGN;
    p = tsm_realloc(p, all);
    memset(p, 0, HEAD);
    p[0] = version;
    p[1] = (uint8_t)kind;
    tsm_put_be32(p + 4, (uint32_t)body);
    memset(p + end, 0, all - end);
    *len = all;
    return p;
}

static uint8_t *put_text(uint8_t *to, struct tsm_str s)
{
    to += tsm_put_uvarint(to, s.n);
    if (s.n)
        memcpy(to, s.p, s.n);
    return to + s.n;
}

static uint8_t *put_id(uint8_t *to, const struct tsm_write_id *o)
{
    to += tsm_put_uvarint(to, o->sender ? o->number : 0);
    if (!o->sender)
        return to;
    to += tsm_put_uvarint(to, o->number - o->first);
    tsm_put_be64(to, o->sender);
    return to + 8;
}

static uint8_t *put_map(uint8_t *to, const struct tsm_map_version *map)
{
    to += tsm_put_uvarint(to, map->known ? map->version + 1 : 0);
    return map->known ? to + tsm_put_uvarint(to, map->epoch) : to;
}

uint8_t *tsm_entry_batch(struct tsm_entry_encoder *e, const struct tsm_raft_entry *head,
                         const struct tsm_points *points, size_t from, size_t to, size_t *len)
{
    tsm_buf_reset(&e->points);
    bool packs = head->packs && tsm_batch_pack(e->batch, points, from, to, &e->points);
    if (!packs) {
        TSM_GROW(e->which, to - from, e->capwhich);
        for (size_t i = from; i < to; i++)
            e->which[i - from] = (uint32_t)i;
        tsm_batch_encode(e->batch, points, e->which, to - from, &e->points);
    }
    int bound = packs ? (int)e->points.len : LZ4_compressBound((int)e->points.len);
    uint8_t *p = tsm_alloc(HEAD + TIME + ID + 8 * TSM_VARINT_MAX + head->db.n + head->rp.n +
                           (size_t)bound + TSM_ENTRY_ALIGN);
    tsm_put_be64(p + HEAD, (uint64_t)head->now);
    uint8_t *at = p + HEAD + TIME;
    at = put_map(put_id(at, &head->id), &head->map);
    at += tsm_put_uvarint(at, (uint64_t)points->open_unit);
    at = put_text(put_text(at, head->db), head->rp);
    at += tsm_put_uvarint(at, packs ? 0 : e->points.len);
    if (packs)
        at = mempcpy(at, e->points.data, e->points.len);
    else
        at += LZ4_compress_fast_extState(e->lz4, (const char *)e->points.data, (char *)at,
                                         (int)e->points.len, bound, LZ4_SPEED);
    p = finish(p, STAMPED, TSM_ENTRY_BATCH, (size_t)(at - p) - HEAD, len);
    p[2] = (uint8_t)head->limited;
    p[3] = (uint8_t)(head->fit << FIT_SHIFT |
                     (head->id.watched ? TSM_GUARD_WATCHED : TSM_GUARD_NONE));
    return p;
}

uint8_t *tsm_entry_change(const struct tsm_change *c, size_t *len)
{
    struct tsm_buf out = {0};
    uint8_t *p = tsm_buf_room(&out, HEAD + TIME + ID);
    tsm_put_be64(p + HEAD, (uint64_t)c->now);
    out.len = (size_t)(put_id(p + HEAD + TIME, &c->id) - p);
    tsm_change_encode(c, &out);
    size_t body = out.len - HEAD;
    tsm_buf_room(&out, TSM_ENTRY_ALIGN);
    p = finish(out.data, STAMPED, TSM_ENTRY_CHANGE, body, len);
    p[3] = c->id.watched ? TSM_GUARD_WATCHED : TSM_GUARD_NONE;
    return p;
}

uint8_t *tsm_entry_body(enum tsm_entry_kind kind, struct tsm_str body, size_t *len)
{
    uint8_t *p = tsm_alloc(HEAD + body.n + TSM_ENTRY_ALIGN);
    if (body.n)
        memcpy(p + HEAD, body.p, body.n);
    return finish(p, VERSION, kind, body.n, len);
}

/* ---- the leader's time ---- */

int64_t tsm_entry_time(const uint8_t *p, size_t len)
{
    bool timed = len >= HEAD + TIME &&
                 (p[0] == STAMPED || (p[0] == VERSION && p[1] == TSM_ENTRY_BATCH));
    return timed ? (int64_t)tsm_get_be64(p + HEAD) : 0;
}

void tsm_entry_stamp(uint8_t *p, size_t len, int64_t now)
{
    if (len >= HEAD + TIME && p[0] == STAMPED)
        tsm_put_be64(p + HEAD, (uint64_t)now);
}

void tsm_entry_stamp_in_doubt(uint8_t *p, size_t len, struct tsm_clock_reading clock)
{
    struct tsm_raft_entry e;
    if (tsm_entry_decode(p, len, &e, NULL) != TSM_OK || p[0] != STAMPED ||
        e.kind != TSM_ENTRY_BATCH)
        return;
    int bits = 64 - __builtin_clzll((uint64_t)clock.latest - (uint64_t)clock.earliest);
    tsm_entry_stamp(p, len, clock.latest);
    p[2] = (uint8_t)(e.limited | (unsigned)(bits < 63 ? bits : 63) << DOUBT_SHIFT);
    if (e.unit && clock.disputed)
        tsm_entry_make_void(p);
}

int64_t tsm_entry_doubt(const uint8_t *p, size_t len)
{
    int64_t now = tsm_entry_time(p, len);
    int bits = now > 0 ? p[2] >> DOUBT_SHIFT : 0;
    return !bits ? 0 : now >> bits ? (int64_t)1 << bits : now;
}

/* ---- edits ---- */

static bool has_guard(const uint8_t *p)
{
    return p[0] == STAMPED || p[1] == TSM_ENTRY_WATCH;
}

enum tsm_entry_guard tsm_entry_guard(const uint8_t *p, size_t len)
{
    int guard = len >= HEAD && has_guard(p) ? p[3] & ((1 << FIT_SHIFT) - 1) : TSM_GUARD_NONE;
    return guard <= TSM_GUARD_VOID ? (enum tsm_entry_guard)guard : TSM_GUARD_NONE;
}

bool tsm_entry_is_watch(const uint8_t *p, size_t len)
{
    return len >= HEAD && p[1] == TSM_ENTRY_WATCH;
}

void tsm_entry_make_void(uint8_t *p)
{
    if (has_guard(p))
        p[3] = TSM_GUARD_VOID;
}

/* ---- levels ---- */

int tsm_entry_check_level(uint64_t level, struct tsm_err *err)
{
    unsigned long long known = tsm_entry_level_known();
    if (level <= known)
        return TSM_OK;
    return tsm_err_set(
        err, TSM_EUSAGE,
        "the group is at level %llu, and this program knows level %llu: install a newer one",
        (unsigned long long)level, known);
}

uint8_t *tsm_entry_level(uint64_t level, size_t *len)
{
    uint8_t body[8];
    tsm_put_be64(body, level);
    return tsm_entry_body(TSM_ENTRY_LEVEL, tsm_str((const char *)body, sizeof body), len);
}

/* ---- reading ---- */

static int corrupt(struct tsm_err *err, const char *cause)
{
    return tsm_err_set(err, TSM_ECORRUPT, "entry of the log: %s", cause);
}

static bool get_id(struct tsm_unpacker *in, struct tsm_write_id *o)
{
    uint64_t behind;
    if (!tsm_unpack_number(in, UINT64_MAX, &o->number))
        return false;
    if (o->number == 0)
        return true;
    if (!tsm_unpack_number(in, o->number, &behind) || in->end - in->p < 8)
        return false;
    o->first = o->number - behind;
    o->sender = tsm_get_be64(in->p);
    in->p += 8;
    return o->sender != 0;
}

static bool get_map(struct tsm_unpacker *in, struct tsm_map_version *map)
{
    uint64_t next;
    if (!tsm_unpack_number(in, UINT64_MAX, &next))
        return false;
    map->known = next > 0;
    map->version = next ? next - 1 : 0;
    return next == 0 || tsm_unpack_number(in, UINT64_MAX, &map->epoch);
}

static int decode_batch(const uint8_t *p, const uint8_t *end, uint8_t version,
                        struct tsm_raft_entry *entry, struct tsm_err *err)
{
    uint64_t size, unit = 0, future = 0, past = 0;
    bool timeless = version == TIMELESS;
    if (!timeless && end - p < TIME)
        return corrupt(err, "no time");
    entry->now = timeless ? 0 : (int64_t)tsm_get_be64(p);
    struct tsm_unpacker in = {timeless ? p : p + TIME, end};
    if (version == STAMPED && !get_id(&in, &entry->id))
        return corrupt(err, "a bad id");
    if (version == STAMPED && !get_map(&in, &entry->map))
        return corrupt(err, "a bad map");
    if (version == STAMPED && !tsm_unpack_number(&in, INT64_MAX, &unit))
        return corrupt(err, "a bad unit");
    entry->unit = (int64_t)unit;
    if (entry->limited == TSM_LIMITS_GIVEN && (!tsm_unpack_number(&in, UINT64_MAX, &future) ||
                                               !tsm_unpack_number(&in, UINT64_MAX, &past)))
        return corrupt(err, "bad limits");
    entry->limits = (struct tsm_write_limits){(int64_t)future, (int64_t)past};
    if (!tsm_unpack_text(&in, &entry->db) || !tsm_unpack_text(&in, &entry->rp) || entry->db.n == 0)
        return corrupt(err, "a bad name");
    if (!tsm_unpack_number(&in, UINT64_MAX, &size))
        return corrupt(err, "a bad size");
    size_t packed = (size_t)(end - in.p);
    if (size > TSM_BATCH_MOST || packed > TSM_BATCH_MOST || size > (uint64_t)packed * LZ4_RATIO)
        return corrupt(err, "a size that cannot be");
    struct tsm_batch_size measured = {.bytes = size};
    entry->packed = tsm_str((const char *)in.p, packed);
    entry->packs = size == 0 && version == STAMPED;
    if (entry->packs && !tsm_batch_measure(entry->packed, &measured))
        return corrupt(err, "a size that cannot be");
    size_t work = entry->packs ? ITEM_WORK * (measured.points + measured.values) +
                                     measured.bytes / BYTES_SHARE
                               : 0;
    entry->size = measured.bytes;
    entry->work = work > entry->work ? work : entry->work;
    return TSM_OK;
}

static int decode_change(const uint8_t *p, const uint8_t *end, uint8_t version,
                         struct tsm_raft_entry *entry, struct tsm_err *err)
{
    bool stamped = version == STAMPED;
    if (stamped && end - p < TIME)
        return corrupt(err, "no time");
    int64_t now = stamped ? (int64_t)tsm_get_be64(p) : 0;
    struct tsm_unpacker in = {stamped ? p + TIME : p, end};
    if (stamped && !get_id(&in, &entry->id))
        return corrupt(err, "a bad id");
    int rc = tsm_change_decode(in.p, (size_t)(end - in.p), &entry->change, err);
    entry->now = stamped ? now : entry->change.now;
    if (!entry->change.portion.n) /* else now() is that of the group where it came first */
        entry->change.now = entry->now;
    return rc;
}

int tsm_entry_decode(const uint8_t *p, size_t len, struct tsm_raft_entry *entry,
                     struct tsm_err *err)
{
    *entry = (struct tsm_raft_entry){.work = len};
    if (len < HEAD)
        return corrupt(err, "cut");
    if (p[0] < TIMELESS || p[0] > STAMPED)
        return tsm_err_set(err, TSM_ECORRUPT, "entry of the log: unknown version %u", p[0]);
    int limited = p[2] & ((1 << DOUBT_SHIFT) - 1);
    int fit = p[3] >> FIT_SHIFT;
    if ((p[0] == STAMPED && p[1] == TSM_ENTRY_BATCH
             ? limited > TSM_LIMITS_GIVEN || fit > TSM_FIT_ANY
             : p[2] || fit) ||
        p[3] != (fit << FIT_SHIFT | tsm_entry_guard(p, len)))
        return corrupt(err, "a bad head");
    size_t body = tsm_get_be32(p + 4);
    if (body > len - HEAD || len - HEAD - body >= TSM_ENTRY_ALIGN)
        return corrupt(err, "a bad length");
    for (size_t i = HEAD + body; i < len; i++)
        if (p[i])
            return corrupt(err, "bytes behind its end");
    entry->kind = (enum tsm_entry_kind)p[1];
    entry->limited = (enum tsm_entry_limits)limited;
    entry->doubt = tsm_entry_doubt(p, len);
    entry->fit = (enum tsm_fit)fit;
    entry->id.watched = tsm_entry_guard(p, len) != TSM_GUARD_NONE;
    if (p[0] == STAMPED && entry->kind != TSM_ENTRY_BATCH && entry->kind != TSM_ENTRY_CHANGE)
        return corrupt(err, "a time where none belongs");
    switch (p[1]) {
    case TSM_ENTRY_BATCH:
        return decode_batch(p + HEAD, p + HEAD + body, p[0], entry, err);
    case TSM_ENTRY_CHANGE:
        return decode_change(p + HEAD, p + HEAD + body, p[0], entry, err);
    case TSM_ENTRY_FLUSH:
    case TSM_ENTRY_FILES:
    case TSM_ENTRY_COMPACT:
    case TSM_ENTRY_RUNS:
    case TSM_ENTRY_WATCH:
    case TSM_ENTRY_SENT:
        entry->body = tsm_str((const char *)p + HEAD, body);
        return TSM_OK;
    case TSM_ENTRY_LEVEL:
        entry->level = body == 8 ? tsm_get_be64(p + HEAD) : 0;
        return entry->level ? TSM_OK : corrupt(err, "a bad level");
    default:
        return tsm_err_set(err, TSM_ECORRUPT, "entry of the log: unknown kind %u", p[1]);
    }
}

int tsm_entry_points(const struct tsm_raft_entry *entry, struct tsm_buf *unpacked,
                     struct tsm_points *out, struct tsm_err *err)
{
    if (unpacked)
        tsm_buf_reset(unpacked);
    void *p = unpacked ? tsm_buf_room(unpacked, entry->size + 1)
                       : tsm_arena_alloc(&out->arena, entry->size + 1);
    if (!entry->packs && LZ4_decompress_safe(entry->packed.p, p, (int)entry->packed.n,
                                             (int)entry->size) != (int)entry->size)
        return corrupt(err, "points that are not LZ4");
    if (unpacked)
        unpacked->len = entry->size;
    out->open_unit = entry->unit;
    out->fit = entry->fit;
    int rc = entry->packs ? tsm_batch_unpack(entry->packed, p, out, err)
                          : tsm_batch_decode(p, entry->size, out, err);
    return rc == TSM_OK ? rc : tsm_err_wrap(err, rc, "entry of the log");
}

/* ---- what an entry can hold ---- */

static bool refuse(const struct tsm_point *p, struct tsm_buf *why, const char *cause)
{
    tsm_line_error(why, p->text, cause);
    return false;
}

bool tsm_entry_can_hold(const struct tsm_points *points, const struct tsm_point *p,
                        struct tsm_buf *why)
{
    const struct tsm_field *f = &points->fields[p->first_field];
    if (p->raw_key.n == 0)
        return refuse(p, why, "missing measurement");
    if (p->nfields == 0)
        return refuse(p, why, "missing fields");
    for (const struct tsm_field *end = f + p->nfields; f < end; f++) {
        size_t n = p->raw_key.n + TSM_FIELD_SEPARATOR.n + f->name.n;
        if (f->name.n == 0)
            return refuse(p, why, "missing field key");
        if (f->type == TSM_FLOAT && !isfinite(f->value.f))
            return refuse(p, why, "invalid number");
        if (n > TSM_KEY_MAX) {
            char cause[80];
            snprintf(cause, sizeof cause, "max key length exceeded: %zu > %d", n, TSM_KEY_MAX);
            return refuse(p, why, cause);
        }
    }
    return true;
}
