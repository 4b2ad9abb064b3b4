/* raft/segment.c: a file with entries of a log. */
#include "raft/segment.h"

#include <fcntl.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/alloc.h"
#include "base/bytes.h"
#include "raft/state.h"
#include "sys/ignored_files.h"
#include "sys/space.h"
#include "base/banned.h"

enum {
    HEAD = 56,
    RECORD = 40,
    SUM = 8, /* of each, over what follows it or stands before it */
    PLACE_BYTES = 32 << 10,
};

static const char MAGIC[] = "tsmraft1";

/* ---- records ---- */

static size_t padded(size_t len)
{
    return (len + 7) & ~(size_t)7;
}

size_t tsm_raft_segment_bytes(const struct tsm_raft_log_entry *entries, size_t n)
{
    size_t bytes = 0;
    for (size_t i = 0; i < n; i++)
        bytes += RECORD + padded(entries[i].len);
    return bytes;
}

static void put_head(const struct tsm_raft_segment *s, struct tsm_buf *out)
{
    uint8_t *p = tsm_buf_room(out, HEAD);
    memcpy(p, MAGIC, 8);
    tsm_put_be64(p + 8, s->number);
    tsm_put_be64(p + 16, s->previous);
    tsm_put_be64(p + 24, s->first);
    tsm_put_be64(p + 32, s->size);
    tsm_put_be64(p + 40, s->seed);
    tsm_put_be64(p + 48, XXH3_64bits(p, HEAD - SUM));
    out->len += HEAD;
}

static void put_record(uint64_t seed, const struct tsm_raft_log_entry *e, size_t before,
                       struct tsm_buf *out)
{
    size_t room = RECORD + padded(e->len);
    uint8_t *p = tsm_buf_room(out, room);
    tsm_put_be64(p + 8, XXH3_64bits(e->p, e->len));
    tsm_put_be64(p + 16, e->index);
    tsm_put_be64(p + 24, e->term);
    tsm_put_be32(p + 32, (uint32_t)e->len);
    tsm_put_be32(p + 36, (uint32_t)e->type << 24 | (uint32_t)before);
    tsm_put_be64(p, XXH3_64bits_withSeed(p + SUM, RECORD - SUM, seed));
    if (e->len)
        memcpy(p + RECORD, e->p, e->len);
    memset(p + RECORD + e->len, 0, room - RECORD - e->len);
    out->len += room;
}

struct record {
    struct tsm_raft_log_entry entry;
    uint64_t sum;
    size_t before; /* records of the same write */
    size_t size;
};

/* Reads the head of the record at p, which has len bytes. False: there is none. */
static bool get_record(uint64_t seed, const uint8_t *p, size_t len, struct record *r)
{
    if (len < RECORD || tsm_get_be64(p) != XXH3_64bits_withSeed(p + SUM, RECORD - SUM, seed))
        return false;
    uint32_t size = tsm_get_be32(p + 32), rest = tsm_get_be32(p + 36);
    *r = (struct record){
        .entry = {tsm_get_be64(p + 16), tsm_get_be64(p + 24), (enum tsm_raft_type)(rest >> 24),
                  p + RECORD, size},
        .sum = tsm_get_be64(p + 8),
        .before = rest & 0xffffff,
        .size = RECORD + padded(size),
    };
    return true;
}

/* With its content. */
static bool get_entry(uint64_t seed, const uint8_t *p, size_t len, struct record *r)
{
    return get_record(seed, p, len, r) && r->size <= len &&
           XXH3_64bits(r->entry.p, r->entry.len) == r->sum;
}

static void note_place(struct tsm_raft_segment *s, uint64_t index, size_t at)
{
    if (s->nplaces && at - s->places[s->nplaces - 1].at < PLACE_BYTES)
        return;
    TSM_GROW(s->places, s->nplaces + 1, s->cap);
    s->places[s->nplaces++] = (struct tsm_raft_place){index, at};
}

/* ---- writing ---- */

int tsm_raft_segment_create(const struct tsm_fs *fs, const char *path, size_t size,
                            struct tsm_raft_segment *s, struct tsm_err *err)
{
    s->fs = fs;
    s->path = tsm_strdup(path);
    s->size = HEAD + size;
    s->last = s->first - 1;
    s->end = 0;
    s->fd = tsm_fs_open_data(fs, path, O_RDWR | O_CREAT | O_TRUNC);
    int rc = s->fd < 0 ? tsm_err_sys(err, -s->fd, "create %s", path) : TSM_OK;
    if (rc == TSM_OK) {
        int e = tsm_fs_allocate(fs, s->fd, s->size);
        if (e == 0)
            e = fs->fsync(fs->ctx, s->fd);
        rc = e ? tsm_err_sys(err, -e, "allocate %s", path) : tsm_fs_sync_parent(fs, path, err);
    }
    if (rc == TSM_OK)
        return TSM_OK;
    if (s->fd >= 0)
        tsm_fs_unlink(fs, path);
    tsm_raft_segment_close(s);
    return rc;
}

int tsm_raft_segment_write(const struct tsm_raft_segment *s,
                           const struct tsm_raft_log_entry *entries, size_t n,
                           struct tsm_buf *scratch, struct tsm_err *err)
{
    tsm_buf_reset(scratch);
    if (s->end == 0)
        put_head(s, scratch);
    for (size_t i = 0; i < n; i++)
        put_record(s->seed, &entries[i], i, scratch);
    int rc = tsm_raft_write_at(s->fs, s->fd, scratch->data, scratch->len, s->end, s->path, err);
    int e = rc == TSM_OK ? s->fs->fdatasync(s->fs->ctx, s->fd) : 0;
    return e ? tsm_err_sys(err, -e, "fsync %s", s->path) : rc;
}

void tsm_raft_segment_note(struct tsm_raft_segment *s, const struct tsm_raft_log_entry *entries,
                           size_t n)
{
    if (s->end == 0)
        s->end = HEAD;
    for (size_t i = 0; i < n; i++) {
        note_place(s, entries[i].index, s->end);
        s->end += RECORD + padded(entries[i].len);
    }
    s->last += n;
}

/* ---- reading ---- */

bool tsm_raft_to_command(struct tsm_raft_log_entry *e)
{
    if (e->type == TSM_RAFT_FORWARDED && e->len >= TSM_RAFT_ORIGIN) {
        e->type = TSM_RAFT_COMMAND;
        e->p += TSM_RAFT_ORIGIN;
        e->len -= TSM_RAFT_ORIGIN;
    }
    return e->type == TSM_RAFT_COMMAND && e->len != 0;
}

void tsm_raft_run_release(struct tsm_raft_run *r)
{
    tsm_free(r->entries);
    tsm_buf_release(&r->bytes);
    *r = (struct tsm_raft_run){0};
}

size_t tsm_raft_segment_place(const struct tsm_raft_segment *s, uint64_t index)
{
    size_t lo = 0, hi = s->nplaces;
    while (hi - lo > 1) {
        size_t mid = (lo + hi) / 2;
        if (s->places[mid].index <= index)
            lo = mid;
        else
            hi = mid;
    }
    return s->places[lo].at;
}

static int damaged_at(const struct tsm_raft_segment *s, size_t at, struct tsm_err *err)
{
    return tsm_err_set(err, TSM_ECORRUPT, "%s: offset %zu: damaged entries", s->path, at);
}

/* Takes entries from index on out of the bytes that were read at this offset. *need: bytes that the
 * first one takes from there, if it was not all there. */
static int take_entries(const struct tsm_raft_segment *s, size_t offset, uint64_t index,
                        size_t most, struct tsm_raft_run *out, size_t *need, struct tsm_err *err)
{
    size_t at = 0, taken = 0;
    struct record r;
    while (at + RECORD <= out->bytes.len) {
        const uint8_t *p = out->bytes.data + at;
        if (!get_record(s->seed, p, out->bytes.len - at, &r))
            return damaged_at(s, offset + at, err);
        if (r.entry.index >= index) {
            if (at + r.size > out->bytes.len || (out->n && taken + r.size > most))
                break;
            if (r.entry.index != index + out->n || !get_entry(s->seed, p, r.size, &r))
                return damaged_at(s, offset + at, err);
            TSM_GROW(out->entries, out->n + 1, out->cap);
            out->entries[out->n++] = r.entry;
            taken += r.size;
        }
        at += r.size;
        if (at > out->bytes.len)
            break;
    }
    if (out->n == 0)
        *need = at + (at + RECORD <= out->bytes.len ? r.size : RECORD);
    return TSM_OK;
}

int tsm_raft_segment_read(const struct tsm_raft_segment *s, size_t from, size_t end, uint64_t index,
                          size_t most, struct tsm_raft_run *out, struct tsm_err *err)
{
    size_t need = most + PLACE_BYTES, got = 0;
    int rc = TSM_OK;
    out->n = 0;
    while (out->n == 0 && rc == TSM_OK) {
        size_t n = need < end - from ? need : end - from;
        if (n <= got)
            return damaged_at(s, from, err);
        tsm_buf_reset(&out->bytes);
        rc = tsm_raft_read_at(s->fs, s->fd, tsm_buf_room(&out->bytes, n), n, from, s->path, err);
        out->bytes.len = got = n;
        if (rc == TSM_OK)
            rc = take_entries(s, from, index, most, out, &need, err);
    }
    return rc;
}

int tsm_raft_segment_renew(struct tsm_raft_segment *s, uint64_t index, struct tsm_buf *scratch,
                           struct tsm_err *err)
{
    size_t from = s->last >= index ? tsm_raft_segment_place(s, index) : 0, n = s->end - from;
    int fd = tsm_fs_open_data(s->fs, s->path, O_RDWR);
    if (fd < 0)
        return tsm_err_sys(err, -fd, "open %s", s->path);
    tsm_buf_reset(scratch);
    int rc = tsm_raft_read_at(s->fs, fd, tsm_buf_room(scratch, n), n, from, s->path, err);
    struct record r;
    for (size_t at = from ? 0 : HEAD; at < n && rc == TSM_OK; at += r.size)
        if (!get_entry(s->seed, scratch->data + at, n - at, &r))
            rc = damaged_at(s, from + at, err);
    if (rc == TSM_OK)
        rc = tsm_raft_write_at(s->fs, fd, scratch->data, n, from, s->path, err);
    int e = rc == TSM_OK ? s->fs->fdatasync(s->fs->ctx, fd) : 0;
    if (e)
        rc = tsm_err_sys(err, -e, "fsync %s", s->path);
    s->fs->close(s->fs->ctx, fd);
    return rc;
}

/* ---- opening ---- */

static bool get_head(struct tsm_raft_segment *s, const uint8_t *p, size_t len)
{
    if (len < HEAD || memcmp(p, MAGIC, 8) != 0 ||
        tsm_get_be64(p + 48) != XXH3_64bits(p, HEAD - SUM))
        return false;
    if (tsm_get_be64(p + 24) == 0)
        return false;
    s->number = tsm_get_be64(p + 8);
    s->previous = tsm_get_be64(p + 16);
    s->first = tsm_get_be64(p + 24);
    s->size = tsm_get_be64(p + 32);
    s->seed = tsm_get_be64(p + 40);
    return true;
}

/* The next record that checks, from this offset on. */
static bool find_record(const struct tsm_raft_segment *s, const uint8_t *p, size_t len, size_t *at,
                        struct record *r)
{
    for (; *at + RECORD <= len; *at += 8) {
        uint64_t sum;
        memcpy(&sum, p + *at, sizeof sum);
        if (sum && get_entry(s->seed, p + *at, len - *at, r))
            return true;
    }
    return false;
}

/* What the writes behind the last sound record prove. */
static void find_durable(struct tsm_raft_segment *s, const uint8_t *p, size_t len)
{
    struct record r;
    for (size_t at = s->end; find_record(s, p, len, &at, &r); at += r.size)
        if (r.entry.index - r.before > s->durable + 1)
            s->durable = r.entry.index - r.before - 1;
}

static void read_records(struct tsm_raft_segment *s, const struct tsm_map_file *m,
                         tsm_raft_entry_fn *each, void *ctx)
{
    struct record r;
    s->end = HEAD;
    s->last = s->first - 1;
    while (get_entry(s->seed, m->data + s->end, m->size - s->end, &r) &&
           r.entry.index == s->last + 1) {
        note_place(s, r.entry.index, s->end);
        if (each)
            each(ctx, &r.entry);
        s->end += r.size;
        s->last++;
    }
}

int tsm_raft_segment_peek(const struct tsm_fs *fs, const char *path, struct tsm_raft_segment *s,
                          struct tsm_err *err)
{
    uint8_t head[HEAD];
    *s = (struct tsm_raft_segment){.fs = fs, .fd = -1};
    int fd = fs->open(fs->ctx, path, O_RDONLY, 0);
    if (fd < 0)
        return tsm_err_sys(err, -fd, "open %s", path);
    int rc = tsm_raft_read_at(fs, fd, head, HEAD, 0, path, err);
    fs->close(fs->ctx, fd);
    if (rc == TSM_OK)
        get_head(s, head, HEAD);
    return rc == TSM_ECORRUPT ? TSM_OK : rc; /* too short for one */
}

int tsm_raft_segment_open(const struct tsm_fs *fs, const char *path, tsm_raft_entry_fn *each,
                          void *ctx, struct tsm_raft_segment *s, struct tsm_err *err)
{
    struct tsm_map_file m;
    *s = (struct tsm_raft_segment){.fs = fs, .fd = -1};
    int rc = tsm_map_open(fs, path, &m, err);
    if (rc != TSM_OK)
        return rc;
    s->path = tsm_strdup(path);
    if (get_head(s, m.data, m.size)) {
        read_records(s, &m, each, ctx);
        s->cut = m.size < s->size;
        s->durable = s->last;
        find_durable(s, m.data, m.size);
        s->cut |= tsm_map_check(&m, TSM_OK, NULL) != TSM_OK; /* zeros look like the end */
    }
    tsm_map_close(&m);
    s->fd = fs->open(fs->ctx, path, O_RDONLY, 0);
    if (s->fd >= 0)
        return TSM_OK;
    rc = tsm_err_sys(err, -s->fd, "open %s", path);
    tsm_raft_segment_close(s);
    return rc;
}

int tsm_raft_segment_salvage(const struct tsm_raft_segment *s, tsm_raft_entry_fn *each, void *ctx,
                             struct tsm_err *err)
{
    struct tsm_map_file m;
    struct record r;
    int rc = tsm_map_open(s->fs, s->path, &m, err);
    if (rc != TSM_OK)
        return rc;
    for (size_t at = HEAD; find_record(s, m.data, m.size, &at, &r); at += r.size)
        each(ctx, &r.entry);
    tsm_map_close(&m);
    return TSM_OK;
}

void tsm_raft_segment_close(struct tsm_raft_segment *s)
{
    if (s->fd >= 0 && s->fs)
        s->fs->close(s->fs->ctx, s->fd);
    tsm_free(s->path);
    tsm_free(s->places);
    *s = (struct tsm_raft_segment){.fd = -1};
}
