/* cluster/folders.c: compares meta.db with the newest catalog that DIR/raft has. */
#include "cluster/folders.h"

#include <errno.h>

#include "backup/snapshot.h"
#include "base/alloc.h"
#include "cluster/state/entry.h"
#include "meta/meta_agreed.h"
#include "raft/recover.h"
#include "raft/salvage.h"
#include "store/disk/data_dir.h"
#include "base/banned.h"

#define STARTED "started"

struct comparison {
    const struct tsm_folders *f;
    struct tsm_arena texts;
    const char *raft, *meta; /* paths */
    bool clean;              /* no point and no statement is in the log alone */
    bool alone;
    struct tsm_buf bytes, started;
    struct tsm_raft_checkpoint checkpoint;
    struct tsm_snapshot snapshot;
    struct tsm_meta logged, found;
};

/* ---- what the log knows ---- */

/* TSM_ENOTFOUND: the log has no catalog. */
static int read_logged(struct comparison *c, struct tsm_err *err)
{
    const struct tsm_fs *fs = c->f->fs;
    struct tsm_raft_checkpoint *last = &c->checkpoint, start;
    int rc = tsm_raft_checkpoint_load(fs, c->raft, TSM_RAFT_CHECKPOINT, &c->bytes, last, err);
    if (rc == TSM_OK && last->bytes.n)
        rc = tsm_snapshot_decode((const uint8_t *)last->bytes.p, last->bytes.n, &c->snapshot, err);
    if (rc != TSM_OK)
        return rc;
    if (tsm_entry_check_level(c->snapshot.level, NULL) != TSM_OK) /* the start is refused */
        return TSM_ENOTFOUND;
    struct tsm_str meta = c->snapshot.meta;
    if (tsm_raft_checkpoint_load(fs, c->raft, STARTED, &c->started, &start, NULL) == TSM_OK &&
        (!meta.n || (!c->clean && start.index >= last->index)))
        meta = start.bytes;
    return meta.n ? tsm_meta_decode((const uint8_t *)meta.p, meta.n, &c->logged, err)
                  : TSM_ENOTFOUND;
}

static void ignore_fault(void *ctx, const char *message)
{
    (void)ctx, (void)message; /* the caller opens the log next */
}

/* A member that has since been recovered may have stopped cleanly with such entries. */
static void look_at_entry(void *ctx, const struct tsm_raft_log_entry *e)
{
    struct comparison *c = ctx;
    struct tsm_raft_entry entry;
    if (tsm_entry_decode(e->p, e->len, &entry, NULL) == TSM_OK &&
        (entry.kind == TSM_ENTRY_BATCH || entry.change.text.n))
        c->clean = false;
}

/* The members may have changed since the snapshot. */
static int read_entries(struct comparison *c, struct tsm_err *err)
{
    struct tsm_raft_log_options opt = {.fs = c->f->fs, .dir = c->raft, .damaged = ignore_fault};
    struct tsm_raft_recovery group = {0};
    struct tsm_raft_salvage log;
    int rc = tsm_raft_salvage_open(&opt, &log, err);
    if (rc == TSM_OK && log.log && tsm_raft_log_member(log.log).id)
        c->alone = tsm_raft_recover(opt.fs, log.log, true, &group, NULL) == TSM_OK &&
                   !group.others.len;
    else
        c->alone = !tsm_raft_has_peers(opt.fs, c->raft);
    if (rc == TSM_OK && c->alone && c->clean)
        rc = tsm_raft_salvage_entries(&log, look_at_entry, c, err);
    tsm_buf_release(&group.others);
    tsm_raft_salvage_close(&log);
    return rc;
}

/* ---- comparing ---- */

/* A catalog that was never saved gets another id at each start. */
static bool is_blank(const struct tsm_meta *m)
{
    return m->index <= 1 && !m->ndatabases && !m->nusers;
}

/* Whether no program can have made meta.db out of the catalog of the log. */
static bool is_replaced(const struct comparison *c)
{
    const struct tsm_meta *was = &c->logged, *is = &c->found;
    return !is_blank(was) && (is->cluster_id != was->cluster_id || is->index < was->index ||
                              is->max_shard_id < was->max_shard_id);
}

static bool is_changed(const struct comparison *c)
{
    struct tsm_buf bytes = {0};
    struct tsm_meta found = c->found;
    found.index = c->logged.index;
    tsm_meta_encode(&found, &bytes);
    bool changed = !tsm_str_eq(tsm_buf_view(&bytes), c->snapshot.meta);
    tsm_buf_release(&bytes);
    return changed && c->snapshot.meta.n && !is_blank(&c->found);
}

/* ---- the log wins ---- */

static int take_logged(struct comparison *c, const char *cause, struct tsm_err *err)
{
    const struct tsm_fs *fs = c->f->fs;
    const char *aside = tsm_arena_printf(&c->texts, "%s.bad", c->meta);
    int e = fs->rename(fs->ctx, c->meta, aside);
    if (e < 0 && e != -ENOENT)
        return tsm_err_sys(err, -e, "rename %s to %s", c->meta, aside);
    c->f->warn(c->f->ctx,
               tsm_arena_printf(&c->texts, "%s; this member takes the catalog of its log", cause));
    return tsm_meta_save_agreed(fs, c->f->dir, &c->logged, err);
}

/* ---- the folders win ---- */

/* If meta alone was put back, data has shards that it lacks. No new one may get their folders. */
static int spare_shards(struct comparison *c, struct tsm_err *err)
{
    uint64_t known = c->found.max_shard_id;
    for (size_t i = 0; i < c->snapshot.n; i++) {
        const struct tsm_snapshot_shard *s = &c->snapshot.shards[i];
        char *path = tsm_path_shard(c->f->dir, s->db, s->rp, s->shard);
        if (s->shard > known && tsm_fs_exists(c->f->fs, path)) {
            c->found.max_shard_id = c->logged.max_shard_id;
            c->f->warn(c->f->ctx, tsm_arena_printf(&c->texts,
                                                   "%s: not served, as only the former catalog has "
                                                   "this shard",
                                                   path));
        }
        tsm_free(path);
    }
    return c->found.max_shard_id == known
               ? TSM_OK
               : tsm_meta_save_agreed(c->f->fs, c->f->dir, &c->found, err);
}

static int set_aside(struct comparison *c, struct tsm_err *err)
{
    const struct tsm_fs *fs = c->f->fs;
    const char *aside = NULL;
    struct tsm_buf bytes = {0};
    struct tsm_fs_stat st;
    bool taken = true;
    int rc = TSM_OK;
    for (unsigned i = 1; taken; i++) {
        aside = tsm_arena_printf(&c->texts, "%s/replaced-%u", c->raft, i);
        rc = tsm_fs_look(fs, aside, &st, &taken, err);
    }
    tsm_meta_encode_sealed(&c->logged, &bytes);
    if (rc == TSM_OK)
        rc = tsm_fs_make_dirs(fs, aside, err);
    if (rc == TSM_OK)
        rc = tsm_fs_write_file(fs, tsm_arena_printf(&c->texts, "%s/meta.db", aside),
                               tsm_buf_view(&bytes), err);
    tsm_buf_release(&bytes);
    if (rc != TSM_OK)
        return rc;
    c->f->warn(c->f->ctx,
               tsm_arena_printf(&c->texts,
                                "%s was replaced or removed since the last stop: the folders are "
                                "served as they are, and the former catalog is kept in %s; if a "
                                "disk is not mounted, stop and mount it",
                                c->meta, aside));
    return spare_shards(c, err);
}

/* Replays and new members begin with the catalog of the snapshot, so it is changed there. */
static int take_found(struct comparison *c, bool replaced, struct tsm_err *err)
{
    int rc = replaced ? set_aside(c, err) : TSM_OK;
    if (rc != TSM_OK || !c->snapshot.meta.n)
        return rc;
    struct tsm_buf meta = {0}, bytes = {0};
    struct tsm_snapshot s = c->snapshot;
    struct tsm_raft_checkpoint checkpoint = c->checkpoint;
    tsm_meta_encode(&c->found, &meta);
    s.meta = tsm_buf_view(&meta);
    s.n = replaced ? 0 : s.n;
    tsm_snapshot_encode(&s, &bytes);
    checkpoint.bytes = tsm_buf_view(&bytes);
    rc = tsm_raft_checkpoint_store(c->f->fs, c->raft, TSM_RAFT_CHECKPOINT, &checkpoint, err);
    tsm_buf_release(&meta);
    tsm_buf_release(&bytes);
    /* A single node keeps a newer meta.db anyway, so it can start on a full disk. */
    return rc == TSM_ENOSPC && !replaced && !c->f->grouped ? TSM_OK : rc;
}

/* ---- deciding ---- */

static int decide(struct comparison *c, struct tsm_err *err)
{
    const struct tsm_folders *f = c->f;
    struct tsm_err cause = {0};
    int loaded = tsm_meta_load(f->fs, f->dir, &c->found, &cause);
    bool replaced = loaded != TSM_OK || is_replaced(c);
    if (!replaced && !(c->clean && is_changed(c)))
        return TSM_OK;
    if (loaded == TSM_OK && /* the catalog of the leader is being installed */
        tsm_fs_exists(f->fs, tsm_arena_printf(&c->texts, "%s/" TSM_RAFT_OFFER, c->raft)))
        return TSM_OK;
    int rc = read_entries(c, err);
    if (rc != TSM_OK)
        return rc;
    if (loaded == TSM_OK)
        tsm_err_set(&cause, TSM_ECORRUPT, "%s was replaced or removed", c->meta);
    if (!c->alone)
        return replaced ? take_logged(c, cause.msg, err) : TSM_OK;
    if (loaded != TSM_OK)
        return tsm_err_set(err, loaded, "%s", cause.msg);
    if (c->clean || !replaced)
        return take_found(c, replaced, err);
    return tsm_err_set(err, TSM_ECORRUPT,
                       "%s, and the daemon had not stopped cleanly: either put back or mount the "
                       "former meta, data and wal; or, to serve the folders as they are and give "
                       "up the writes in the log, move %s away",
                       cause.msg, c->raft);
}

int tsm_folders_reconcile(const struct tsm_folders *f, struct tsm_err *err)
{
    struct comparison c = {.f = f};
    struct tsm_err cause = {0};
    char *raft = tsm_path_raft(f->dir), *meta = tsm_path_meta(f->dir);
    c.raft = raft;
    c.meta = meta;
    int rc = tsm_data_unflushed(f->fs, f->dir, &cause);
    c.clean = rc == TSM_OK;
    if (rc == TSM_OK || rc == TSM_EUNFLUSHED)
        rc = read_logged(&c, &cause);
    if (rc == TSM_OK)
        rc = decide(&c, &cause);
    else if (rc == TSM_ENOTFOUND || rc == TSM_ECORRUPT) /* opening the log reports damage */
        rc = TSM_OK;
    if (rc != TSM_OK && err)
        *err = cause;
    tsm_meta_release(&c.logged);
    tsm_meta_release(&c.found);
    tsm_snapshot_release(&c.snapshot);
    tsm_buf_release(&c.bytes);
    tsm_buf_release(&c.started);
    tsm_arena_release(&c.texts);
    tsm_free(raft);
    tsm_free(meta);
    return rc;
}

/* ---- the start ---- */

static int store_start(const struct tsm_fs *fs, const char *raft, struct tsm_engine *e,
                       uint64_t index)
{
    const struct tsm_meta *m;
    int rc = tsm_engine_meta(e, &m, NULL);
    if (rc != TSM_OK)
        return rc;
    struct tsm_buf bytes = {0};
    tsm_meta_encode(m, &bytes);
    tsm_meta_unref(m);
    struct tsm_raft_checkpoint start = {.index = index, .bytes = tsm_buf_view(&bytes)};
    rc = tsm_raft_checkpoint_store(fs, raft, STARTED, &start, NULL);
    tsm_buf_release(&bytes);
    return rc;
}

int tsm_folders_note_start(const struct tsm_fs *fs, const char *dir, struct tsm_engine *e,
                           uint64_t index, struct tsm_err *err)
{
    char *raft = tsm_path_raft(dir), *meta = tsm_path_meta(dir);
    char *path = tsm_raft_path(raft, STARTED);
    int rc = tsm_fs_exists(fs, meta) ? tsm_engine_renew_meta(e, NULL) : TSM_OK;
    if (rc == TSM_OK)
        rc = store_start(fs, raft, e, index);
    if (rc != TSM_OK) /* that of an earlier start would be wrong */
        rc = tsm_fs_exists(fs, path) ? tsm_fs_remove(fs, path, err) : TSM_OK;
    tsm_free(path);
    tsm_free(meta);
    tsm_free(raft);
    return rc;
}

bool tsm_folders_started_at(const struct tsm_fs *fs, const char *dir, uint64_t *index)
{
    struct tsm_raft_checkpoint start;
    struct tsm_buf bytes = {0};
    char *raft = tsm_path_raft(dir);
    bool known = tsm_raft_checkpoint_load(fs, raft, STARTED, &bytes, &start, NULL) == TSM_OK;
    *index = known ? start.index : 0;
    tsm_buf_release(&bytes);
    tsm_free(raft);
    return known;
}
