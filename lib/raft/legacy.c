/*
 * raft/legacy.c: reading the log that tsm-raftd 0.1 had.
 *
 * What proves that nothing is missing: closed segments say in their names which entries they have,
 * and follow each other; the first one begins at the snapshot or before it; open ones have no
 * indexes, and only the last one may end in the middle of a batch.
 */
#include "raft/legacy.h"

#include <inttypes.h>
#include <lz4frame.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/alloc.h"
#include "base/bytes.h"
#include "base/sort.h"
#include "raft/legacy_segment.h"
#include "base/banned.h"

enum {
    VERSION = 1,
    METADATA_SIZE = 32,
    META_HEAD = 32, /* version, checksum, index and length of what follows */
    META_MAX = 1 << 20,
    SNAPSHOT_MB = 1024,
    BLOCK = 4096, /* libraft makes open segments of whole blocks */
};

/* A segment. */
struct tsm_legacy_part {
    char *path;
    bool open;
    uint64_t first, last; /* of a closed one */
    uint64_t counter;     /* of an open one */
    struct tsm_map_file map;
    struct tsm_legacy_segment s;
    uint64_t begin; /* index of its first entry */
    size_t sound;   /* bytes from the start */
    bool damaged;   /* there may be more behind them, of which the indexes are not known */
};

struct snapshot {
    uint64_t term, index, time;
    char *path, *meta;
};

struct reading {
    struct tsm_legacy_log *f;
    void (*damaged)(void *ctx, const char *message); /* or NULL */
    void *ctx;
    struct tsm_err *err;
    struct snapshot newest;
    bool has_metadata;
};

/* Damage: to be reported, or the end. */
static int damaged(struct reading *r, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
static int damaged(struct reading *r, const char *fmt, ...)
{
    struct tsm_err err;
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(err.msg, sizeof err.msg, fmt, ap);
    va_end(ap);
    if (!r->damaged)
        return tsm_err_set(r->err, TSM_ECORRUPT, "%s", err.msg);
    r->damaged(r->ctx, err.msg);
    return TSM_OK;
}

/* The same for what a function found damaged; rc as it is when that is something else. */
static int pass(struct reading *r, int rc, const struct tsm_err *err)
{
    if (rc == TSM_ECORRUPT)
        return damaged(r, "%s", err->msg);
    if (rc != TSM_OK && r->err)
        *r->err = *err;
    return rc;
}

/* ---- names ---- */

static void take_snapshot(struct reading *r, const char *name, const struct snapshot *s)
{
    struct tsm_legacy_log *f = r->f;
    struct snapshot *n = &r->newest;
    struct tsm_fs_stat st;
    char *path = tsm_raft_path(f->dir, name), *meta = tsm_asprintf("%s/%s.meta", f->dir, name);
    /* libraft makes the .meta first, and both or none count; an empty one has not been finished. */
    bool whole = f->fs->stat(f->fs->ctx, meta, &st) == 0 &&
                 f->fs->stat(f->fs->ctx, path, &st) == 0 && st.size;
    bool newer = s->term != n->term     ? s->term > n->term
                 : s->index != n->index ? s->index > n->index
                                        : s->time >= n->time;
    if (whole && newer) {
        tsm_free(n->path);
        tsm_free(n->meta);
        *n = *s;
        n->path = path;
        n->meta = meta;
    } else {
        tsm_free(path);
        tsm_free(meta);
    }
}

static void take_name(struct reading *r, const char *name)
{
    struct tsm_legacy_log *f = r->f;
    struct tsm_legacy_part p = {0};
    struct snapshot s = {0};
    int used = 0, len = (int)strlen(name);
    if (sscanf(name, "snapshot-%" SCNu64 "-%" SCNu64 "-%" SCNu64 "%n", &s.term, &s.index, &s.time,
               &used) == 3 &&
        used == len)
        take_snapshot(r, name, &s);
    if (sscanf(name, "%16" SCNu64 "-%16" SCNu64 "%n", &p.first, &p.last, &used) != 2 ||
        used != len) {
        if (sscanf(name, "open-%" SCNu64 "%n", &p.counter, &used) != 1 || used != len)
            return;
        p.open = true;
    }
    p.path = tsm_raft_path(f->dir, name);
    TSM_GROW(f->parts, f->nparts + 1, f->cap);
    f->parts[f->nparts++] = p;
}

static int compare_parts(const void *a, const void *b)
{
    const struct tsm_legacy_part *x = a, *y = b;
    if (x->open != y->open)
        return x->open ? 1 : -1;
    uint64_t i = x->open ? x->counter : x->first, j = y->open ? y->counter : y->first;
    return i < j ? -1 : i > j;
}

static int list_files(struct reading *r)
{
    struct tsm_legacy_log *f = r->f;
    struct tsm_names names = {0};
    int rc = tsm_fs_list(f->fs, f->dir, &names, r->err);
    for (size_t i = 0; i < names.n && rc == TSM_OK; i++) {
        struct tsm_fs_stat st;
        char *path = tsm_raft_path(f->dir, names.names[i]);
        int code = f->fs->stat(f->fs->ctx, path, &st);
        if (code < 0)
            rc = tsm_err_sys(r->err, -code, "%s", path);
        else if (st.is_dir || st.is_special)
            rc = damaged(r, "%s: %s", path, st.is_dir ? "is a directory" : "not a regular file");
        else
            take_name(r, names.names[i]);
        tsm_free(path);
    }
    tsm_names_release(&names);
    tsm_sort(f->parts, f->nparts, sizeof *f->parts, compare_parts);
    return rc;
}

/* ---- metadata and snapshot ---- */

/* A group of one stays in its first term, in which nobody votes. */
static int check_metadata(struct reading *r, const char *name)
{
    struct tsm_buf b = {0};
    struct tsm_err err = {0};
    char *path = tsm_raft_path(r->f->dir, name);
    int rc = tsm_fs_read_file(r->f->fs, path, BLOCK, &b, &err);
    if (rc == TSM_OK || rc == TSM_ELIMIT) {
        r->has_metadata = true;
        rc = TSM_OK;
        if (b.len != METADATA_SIZE || tsm_get_le64(b.data) != VERSION ||
            tsm_get_le64(b.data + 8) != 1 || tsm_get_le64(b.data + 16) != 1 ||
            tsm_get_le64(b.data + 24) != 0)
            rc = damaged(r, "%s: not what belongs to a group of one", path);
    } else {
        rc = rc == TSM_ENOTFOUND ? TSM_OK : pass(r, rc, &err);
    }
    tsm_buf_release(&b);
    tsm_free(path);
    return rc;
}

static int check_snapshot_meta(struct reading *r, const char *path)
{
    struct tsm_buf b = {0};
    struct tsm_err err = {0};
    int rc = tsm_fs_read_file(r->f->fs, path, META_MAX, &b, &err);
    bool sound = rc == TSM_OK && b.len > META_HEAD && tsm_get_le64(b.data) == VERSION &&
                 tsm_get_le64(b.data + 24) == b.len - META_HEAD &&
                 tsm_get_le64(b.data + 8) ==
                     tsm_legacy_crc_of(&r->f->crc, 0, b.data + 16, b.len - 16);
    tsm_buf_release(&b);
    if (rc == TSM_ELIMIT || (rc == TSM_OK && !sound))
        return damaged(r, "%s: checksum mismatch", path);
    return pass(r, rc, &err);
}

/* An LZ4 frame. */
static int unpack(const char *path, const struct tsm_buf *in, struct tsm_buf *out,
                  struct tsm_err *err)
{
    enum { STEP = 1 << 20 };
    LZ4F_dctx *lz4 = NULL;
    size_t at = 0, left = !LZ4F_isError(LZ4F_createDecompressionContext(&lz4, LZ4F_VERSION));
    while (left && at < in->len && !LZ4F_isError(left)) {
        size_t n = STEP, used = in->len - at;
        left = LZ4F_decompress(lz4, tsm_buf_room(out, STEP), &n, in->data + at, &used, NULL);
        out->len += n;
        at += used;
    }
    bool no_memory = !lz4 || strcmp(LZ4F_getErrorName(left), "ERROR_allocation_failed") == 0;
    LZ4F_freeDecompressionContext(lz4);
    if (no_memory)
        return tsm_err_set(err, TSM_EIO, "%s: lz4: out of memory", path);
    return left || at < in->len ? tsm_err_set(err, TSM_ECORRUPT, "%s: not a snapshot, or cut", path)
                                : TSM_OK;
}

static int read_snapshot(struct reading *r, const char *path)
{
    struct tsm_buf b = {0};
    struct tsm_err err = {0};
    int rc = tsm_fs_read_file(r->f->fs, path, (size_t)SNAPSHOT_MB << 20, &b, &err);
    rc = rc == TSM_OK ? unpack(path, &b, &r->f->snapshot, &err) : rc;
    tsm_buf_release(&b);
    if (rc != TSM_OK)
        tsm_buf_release(&r->f->snapshot);
    return pass(r, rc, &err);
}

static int check_snapshot(struct reading *r)
{
    struct snapshot *s = &r->newest;
    if (!s->path)
        return TSM_OK;
    r->f->begin = s->index;
    int rc = check_snapshot_meta(r, s->meta);
    return rc == TSM_OK ? read_snapshot(r, s->path) : rc;
}

/* ---- segments ---- */

/* Batches up to the first one that does not check. */
static void read_batches(struct reading *r, struct tsm_legacy_part *p)
{
    struct tsm_legacy_segment_entry e;
    p->begin = r->f->end + 1;
    while (tsm_legacy_segment_next(&p->s))
        while (tsm_legacy_segment_entry(&p->s, &e))
            r->f->end++;
    p->sound = p->s.at;
}

static int damaged_entries(struct reading *r, struct tsm_legacy_part *p, const char *more)
{
    p->damaged = r->f->lossy = true;
    return damaged(r, "%s: offset %zu: damaged entries%s", p->path, p->sound, more);
}

static int open_part(struct reading *r, struct tsm_legacy_part *p)
{
    if (tsm_legacy_segment_open(&p->s, &r->f->crc, p->map.data, p->map.size))
        return TSM_OK;
    p->damaged = r->f->lossy = true;
    return damaged(r, "%s: offset 0: not a segment of the log", p->path);
}

static int check_closed(struct reading *r, struct tsm_legacy_part *p)
{
    uint64_t n = p->last - p->first + 1;
    r->f->end = p->first - 1;
    int rc = open_part(r, p);
    if (rc == TSM_OK)
        read_batches(r, p);
    uint64_t found = r->f->end - (p->first - 1);
    r->f->end = p->last;
    if (rc != TSM_OK || p->damaged)
        return rc;
    if (p->sound != p->map.size)
        return damaged_entries(r, p, "");
    if (found != n)
        return damaged(r, "%s: %" PRIu64 " entries where its name says %" PRIu64, p->path, found,
                       n);
    return TSM_OK;
}

/* last: no segment behind it has anything. */
static int check_open(struct reading *r, struct tsm_legacy_part *p, bool last)
{
    int rc = open_part(r, p);
    if (rc != TSM_OK || p->damaged)
        return rc;
    read_batches(r, p);
    /* libraft cuts it behind its last entry when it closes it, and renames it then. */
    if (p->map.size % BLOCK && p->sound != p->map.size) {
        p->damaged = r->f->lossy = true;
        return damaged(r, "%s: offset %zu: cut short", p->path, p->map.size);
    }
    if (tsm_legacy_segment_blank(&p->s, p->sound))
        return TSM_OK;
    if (!last)
        return damaged_entries(r, p, "; the next segment has more");
    if (tsm_legacy_segment_find(&p->s))
        return damaged_entries(r, p, "; there are sound ones behind them");
    return TSM_OK;
}

static bool is_blank(const struct tsm_legacy_part *p)
{
    struct tsm_legacy_segment s = {.p = p->map.data, .len = p->map.size};
    return tsm_legacy_segment_blank(&s, 0);
}

/* Segments from the entry after the last one up to this one are missing. */
static int check_gap(struct reading *r, uint64_t last)
{
    uint64_t next = r->f->end + 1;
    if (last < next)
        return TSM_OK;
    r->f->end = last;
    r->f->lossy = true;
    return damaged(r, "%s/%016" PRIu64 "-%016" PRIu64 ": missing", r->f->dir, next, last);
}

static int map_parts(struct reading *r, size_t *closed, size_t *used)
{
    struct tsm_legacy_log *f = r->f;
    int rc = TSM_OK;
    for (size_t i = 0; i < f->nparts && rc == TSM_OK; i++) {
        struct tsm_err err = {0};
        rc = pass(r, tsm_map_open(f->fs, f->parts[i].path, &f->parts[i].map, &err), &err);
        if (rc == TSM_OK)
            rc = pass(r, tsm_map_probe(&f->parts[i].map, &err), &err);
        *closed += !f->parts[i].open;
        if (rc == TSM_OK && !is_blank(&f->parts[i]))
            *used = i + 1;
    }
    return rc;
}

/* libraft closes all segments when it opens the log, and before it takes a snapshot: so closed ones
 * have all entries up to there. Those of open ones are numbered from there on. */
static int check_segments(struct reading *r)
{
    struct tsm_legacy_log *f = r->f;
    size_t closed = 0, used = 0;
    int rc = map_parts(r, &closed, &used);
    f->end = f->begin;
    for (size_t i = 0; i < closed && rc == TSM_OK; i++) {
        rc = check_gap(r, f->parts[i].first - 1);
        if (rc == TSM_OK)
            rc = check_closed(r, &f->parts[i]);
    }
    if (rc == TSM_OK)
        rc = check_gap(r, closed && f->begin ? f->begin : 1);
    for (size_t i = closed; i < used && rc == TSM_OK; i++)
        if (!is_blank(&f->parts[i]))
            rc = check_open(r, &f->parts[i], i + 1 == used);
    return rc;
}

/* ---- all ---- */

int tsm_legacy_log_open(const struct tsm_raft_log_options *opt, struct tsm_legacy_log *f,
                        struct tsm_err *err)
{
    const char *dir = opt->dir;
    *f = (struct tsm_legacy_log){.fs = opt->fs, .dir = dir};
    struct reading r = {.f = f, .damaged = opt->damaged, .ctx = opt->ctx, .err = err};
    tsm_legacy_crc_init(&f->crc);
    int rc = list_files(&r);
    f->snapshot_path = r.newest.path;
    if (rc == TSM_OK)
        rc = check_metadata(&r, "metadata1");
    if (rc == TSM_OK)
        rc = check_metadata(&r, "metadata2");
    if (rc == TSM_OK && !r.has_metadata)
        rc = damaged(&r, "%s/metadata1: missing", dir);
    if (rc == TSM_OK)
        rc = check_snapshot(&r);
    if (rc == TSM_OK)
        rc = check_segments(&r);
    if (f->end < f->begin)
        f->end = f->begin;
    tsm_free(r.newest.meta);
    if (rc != TSM_OK)
        tsm_legacy_log_close(f);
    return rc;
}

/* The entries of the batch that was read last; the index is that of the entry before. */
static void give_entries(const struct tsm_legacy_log *f, struct tsm_legacy_part *p, uint64_t *index,
                         tsm_legacy_entry_fn *entry, void *ctx)
{
    struct tsm_legacy_segment_entry e;
    while (tsm_legacy_segment_entry(&p->s, &e)) {
        ++*index;
        if (e.command && (*index > f->begin || p->damaged))
            entry(ctx, *index, e.p, e.len);
    }
}

void tsm_legacy_log_replay(struct tsm_legacy_log *f, tsm_legacy_entry_fn *entry, void *ctx)
{
    for (size_t i = 0; i < f->nparts; i++) {
        struct tsm_legacy_part *p = &f->parts[i];
        uint64_t index = p->begin - 1;
        if (!p->sound && !p->damaged)
            continue;
        tsm_legacy_segment_open(&p->s, &f->crc, p->map.data, p->sound);
        p->s.checked = true;
        while (tsm_legacy_segment_next(&p->s))
            give_entries(f, p, &index, entry, ctx);
        p->s.len = p->map.size;
        p->s.checked = false;
        while (p->damaged && (tsm_legacy_segment_next(&p->s) || tsm_legacy_segment_find(&p->s)))
            give_entries(f, p, &index, entry, ctx);
    }
}

void tsm_legacy_log_close(struct tsm_legacy_log *f)
{
    for (size_t i = 0; i < f->nparts; i++) {
        tsm_map_close(&f->parts[i].map);
        tsm_free(f->parts[i].path);
    }
    tsm_free(f->parts);
    tsm_free(f->snapshot_path);
    tsm_buf_release(&f->snapshot);
    *f = (struct tsm_legacy_log){0};
}
