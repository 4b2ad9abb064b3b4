/* store/read/shard.c: opening a shard: its log, then its files, then their keys. */
#include "store/read/shard.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "store/disk/log.h"
#include "store/read/measurement.h"
#include "store/read/opener.h"
#include "store/read/shard_keys.h"
#include "sys/map_budget.h"
#include "base/banned.h"

static struct tsm_shard *new_shard(const struct tsm_damage *damage, bool unread)
{
    struct tsm_shard *s = tsm_calloc(1, sizeof *s);
    s->start = INT64_MIN;
    s->end = INT64_MAX;
    s->damage = damage;
    s->unread = unread;
    s->reported = tsm_reported_new();
    s->measurements = tsm_measurements_new(false);
    return s;
}

static void close_files(struct tsm_shard *s)
{
    for (size_t i = 0; i < s->nfiles; i++)
        tsm_reader_close(s->files[i]);
    tsm_free(s->files);
}

void tsm_shard_close(struct tsm_shard *s)
{
    if (!s)
        return;
    close_files(s);
    tsm_log_free(s->log);
    tsm_reported_free(s->reported);
    tsm_measurements_free(s->measurements);
    tsm_free(s->places);
    tsm_free(s->first);
    tsm_free(s);
}

int tsm_shard_check(const struct tsm_shard *s, int rc, struct tsm_err *err)
{
    struct tsm_err cause;
    for (uint32_t i = 0; i < s->nfiles; i++)
        if (tsm_reader_check(s->files[i], TSM_OK, &cause) != TSM_OK &&
            tsm_reported_pass(s->reported, i, UINT64_MAX, s->damage, &cause) != TSM_OK)
            return tsm_err_set(err, TSM_ECORRUPT, "%s", cause.msg);
    return rc;
}

struct opening {
    struct tsm_shard *s;
    const struct tsm_fs *fs;
    uint64_t indexes; /* the bytes of the open files' indexes */
};

static void begin_files(void *opening, size_t n)
{
    struct opening *o = opening;
    close_files(o->s);
    o->s->files = tsm_calloc(n, sizeof(struct tsm_reader *));
    o->s->nfiles = n;
    o->indexes = 0;
}

/* A damaged file may be left out. Then its place stays NULL until finish(). */
static int add_file(void *opening, const struct tsm_data_file *f, size_t at, struct tsm_err *err)
{
    struct opening *o = opening;
    struct tsm_shard *s = o->s;
    struct tsm_reader *r;
    int rc = s->unread ? tsm_reader_open_unread(o->fs, f->path, &r, err)
                       : tsm_reader_open(o->fs, f->path, &r, err);
    if (rc == TSM_ECORRUPT)
        return tsm_damage_pass(s->damage, err);
    if (rc != TSM_OK)
        return rc;
    s->files[at] = r;
    o->indexes += r->index_size;
    if (o->indexes > TSM_INDEXES_KEPT && !r->seen) /* they have been checked from end to end */
        tsm_reader_forget(r, 0, r->nkeys, false);
    return tsm_map_may_keep(&r->map, f->path, err);
}

/* The number that a shard's folder has as its name; 0 for another name. */
static uint64_t id_of_path(const char *path)
{
    size_t end = strlen(path), start;
    while (end > 0 && path[end - 1] == '/')
        end--;
    uint64_t id = 0;
    for (start = end; start > 0 && path[start - 1] != '/'; start--)
        ;
    for (size_t i = start; i < end; i++) {
        if (path[i] < '0' || path[i] > '9' || end - start > 19)
            return 0;
        id = id * 10 + (uint64_t)(path[i] - '0');
    }
    return id;
}

static int finish(struct tsm_shard *s, int rc, struct tsm_shard **out, struct tsm_err *err)
{
    size_t n = 0;
    for (size_t i = 0; i < s->nfiles; i++)
        if (s->files[i])
            s->files[n++] = s->files[i];
    s->nfiles = n;
    s->unread = s->unread && s->nfiles > 0 && !s->log;
    for (size_t i = 0; i < s->nfiles; i++)
        s->unread = s->unread && s->files[i]->indexed;
    if (rc == TSM_OK && !s->unread)
        rc = tsm_shard_number_keys(s, err);
    if (rc) {
        tsm_shard_close(s);
        s = NULL;
    }
    *out = s;
    return rc;
}

static int open_shard(const struct tsm_fs *fs, const char *path, const char *wal_path,
                      const struct tsm_damage *damage, bool unread, struct tsm_shard **out,
                      struct tsm_err *err)
{
    struct tsm_err local;
    if (!err)
        err = &local;
    struct tsm_shard *s = new_shard(damage, unread);
    s->id = id_of_path(path);
    int log = wal_path ? tsm_log_read(fs, wal_path, damage, &s->log, err) : TSM_ENOTFOUND;
    int rc = log == TSM_ENOTFOUND ? TSM_OK : log;
    struct opening o = {.s = s, .fs = fs};
    bool checked = damage && damage->incomplete;
    struct tsm_opener opener = {
        .damage = damage, .unchecked = !checked, .begin = begin_files, .open = add_file, .ctx = &o};
    if (rc == TSM_OK)
        rc = tsm_opener_run(&opener, fs, path, err);
    if (rc == TSM_ENOTFOUND && log == TSM_OK) /* all was still in the log when that was read */
        rc = TSM_OK;
    if (checked && opener.verdict.lack && (rc == TSM_OK || rc == TSM_ENOTFOUND)) {
        int told = damage->incomplete(damage->ctx, opener.verdict.lack, err);
        rc = told == TSM_OK ? rc : told;
    }
    tsm_free(opener.verdict.lack);
    return finish(s, rc, out, err);
}

int tsm_shard_open(const struct tsm_fs *fs, const char *path, const char *wal_path,
                   const struct tsm_damage *damage, struct tsm_shard **s, struct tsm_err *err)
{
    return open_shard(fs, path, wal_path, damage, false, s, err);
}

int tsm_shard_open_unread(const struct tsm_fs *fs, const char *path, const char *wal_path,
                          const struct tsm_damage *damage, struct tsm_shard **s,
                          struct tsm_err *err)
{
    return open_shard(fs, path, wal_path, damage, true, s, err);
}

static int open_files(const struct tsm_fs *fs, char *const *paths, size_t n,
                      const struct tsm_damage *damage, bool unread, struct tsm_shard **out,
                      struct tsm_err *err)
{
    struct tsm_err local;
    if (!err)
        err = &local;
    struct tsm_shard *s = new_shard(damage, unread);
    int rc = TSM_OK;
    struct opening o = {.s = s, .fs = fs};
    begin_files(&o, n);
    for (size_t i = 0; i < n && rc == TSM_OK; i++)
        rc = add_file(&o, &(struct tsm_data_file){.path = paths[i]}, i, err);
    return finish(s, rc, out, err);
}

int tsm_shard_open_files(const struct tsm_fs *fs, char *const *paths, size_t n,
                         const struct tsm_damage *damage, struct tsm_shard **s, struct tsm_err *err)
{
    return open_files(fs, paths, n, damage, false, s, err);
}

int tsm_shard_open_files_unread(const struct tsm_fs *fs, char *const *paths, size_t n,
                                const struct tsm_damage *damage, struct tsm_shard **s,
                                struct tsm_err *err)
{
    return open_files(fs, paths, n, damage, true, s, err);
}

const struct tsm_place *tsm_shard_places(const struct tsm_shard *s, size_t key,
                                         struct tsm_place *single, size_t *n)
{
    if (s->places) {
        *n = s->first[key + 1] - s->first[key];
        return &s->places[s->first[key]];
    }
    *single = (struct tsm_place){0, (uint32_t)key};
    *n = 1;
    return single;
}
