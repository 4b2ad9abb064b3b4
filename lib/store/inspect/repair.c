/* store/inspect/repair.c: which files there are, under which locks, and how one takes the place of
 * another. */
#include "store/inspect/repair.h"

#include <errno.h>
#include <string.h>

#include "base/alloc.h"
#include "format/influx_wal.h"
#include "meta/meta_db.h"
#include "format/wal.h"
#include "store/disk/data_dir.h"
#include "store/disk/data_lock.h"
#include "store/disk/dir_state.h"
#include "store/disk/evict.h"
#include "store/disk/home.h"
#include "store/inspect/repair_impl.h"
#include "store/inspect/survey.h"
#include "store/disk/shard_lock.h"
#include "store/disk/shard_wal.h"
#include "store/read/sources.h"
#include "base/banned.h"

const char *tsm_repair_state_name(enum tsm_repair_state s)
{
    static const char *const names[] = {"whole", "part", "nothing left", "not repaired"};
    return names[s];
}

/* ---- taking the place of a file -------------------------------------------------------------- */

/* The first free one of path.bad, path.bad.2, …; allocated. A name that the disk says nothing about
 * is left alone; when it says nothing at all, writing will fail, too. */
static char *aside_of(const struct tsm_repair *r, const char *path)
{
    enum { MOST = 10000 };
    struct tsm_buf name = {0};
    tsm_buf_printf(&name, "%s.bad", path);
    for (unsigned i = 2; i < MOST && tsm_fs_exists(r->fs, tsm_buf_cstr(&name)); i++) {
        tsm_buf_reset(&name);
        tsm_buf_printf(&name, "%s.bad.%u", path, i);
    }
    return tsm_buf_detach(&name, NULL);
}

int tsm_repair_keep(const struct tsm_repair *r, const char *path, struct tsm_str bytes,
                    char **aside, struct tsm_err *err)
{
    *aside = aside_of(r, path);
    return tsm_fs_write_file(r->fs, *aside, bytes, err);
}

int tsm_repair_move(const struct tsm_repair *r, const char *path, char **aside, struct tsm_err *err)
{
    *aside = aside_of(r, path);
    int e = r->fs->rename(r->fs->ctx, path, *aside);
    if (e < 0)
        return tsm_err_sys(err, -e, "rename %s to %s", path, *aside);
    return tsm_fs_sync_parent(r->fs, path, err);
}

int tsm_repair_replace(const struct tsm_repair *r, const char *path, struct tsm_str old,
                       struct tsm_str bytes, char **aside, struct tsm_err *err)
{
    int rc = tsm_repair_keep(r, path, old, aside, err);
    return rc == TSM_OK ? tsm_fs_write_file(r->fs, path, bytes, err) : rc;
}

static const char *base_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash ? slash + 1 : path;
}

const char *tsm_repair_cause(const char *path, const char *message)
{
    size_t n = strlen(path);
    bool begins = strncmp(message, path, n) == 0 && strncmp(message + n, ": ", 2) == 0;
    return begins ? message + n + 2 : message;
}

bool tsm_repair_has_told(const struct tsm_repair *r, const char *path)
{
    const char *name = base_name(path);
    return r->told && r->told->len && memmem(r->told->data, r->told->len, name, strlen(name) + 1);
}

int tsm_repair_tell(struct tsm_repair *r, struct tsm_repaired *what, struct tsm_err *err)
{
    if (r->told)
        tsm_buf_add(r->told, base_name(what->path), strlen(base_name(what->path)) + 1);
    r->damaged++;
    r->lossy += what->state != TSM_REPAIR_WHOLE;
    return r->report(r->ctx, what, err);
}

static int impossible(struct tsm_repair *r, const char *path, const struct tsm_err *failure,
                      struct tsm_err *err)
{
    struct tsm_repaired what = {
        .path = path,
        .cause = tsm_repair_cause(path, failure->msg),
        .state = TSM_REPAIR_IMPOSSIBLE,
        .lost_tmin = INT64_MAX,
        .lost_tmax = INT64_MIN,
    };
    return tsm_repair_tell(r, &what, err);
}

/* ---- the files of a shard -------------------------------------------------------------------- */

/* The folder of a file; allocated. */
static char *parent_of(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash ? tsm_strndup(path, slash > path ? (size_t)(slash - path) : 1) : tsm_strdup(".");
}

typedef int repair_fn(struct tsm_repair *r, const char *path, bool act, bool *damaged,
                      struct tsm_err *err);

/* Whether tsm_repair_listed_last() is going to report or give up a file that cannot be read. */
static bool is_left_to_inventory(const struct tsm_repair *r, const char *shard, const char *path)
{
    struct tsm_inventory v;
    int rc = tsm_inventory_check(r->fs, shard, &v, NULL);
    struct tsm_listed_file *f = tsm_inventory_find(&v, base_name(path));
    bool is = rc == TSM_OK && r->told && f && tsm_survey_read(&v, f, NULL) == TSM_ECORRUPT &&
              f->state == TSM_LISTED_UNREADABLE;
    tsm_inventory_release(&v);
    return is;
}

/* Repairs one file of a shard, looking at it once more when the lock is held. */
static int repair_under(struct tsm_repair *r, repair_fn *repair, const char *path,
                        const char *lock_path, const char *shard, struct tsm_err *err)
{
    struct tsm_lock lock = {0};
    struct tsm_shard_lock locks = {0};
    struct tsm_err failure = {0};
    bool damaged = false;
    r->files++;
    int rc = tsm_repair_has_told(r, path) ? TSM_OK : repair(r, path, false, &damaged, &failure);
    if (rc == TSM_EIO && shard && is_left_to_inventory(r, shard, path))
        return TSM_OK;
    if (rc == TSM_ECORRUPT) /* not a file */
        return impossible(r, path, &failure, err);
    if (rc == TSM_ENOTFOUND) /* a compaction took it */
        return TSM_OK;
    if (rc != TSM_OK)
        return tsm_err_set(err, rc, "%s", failure.msg);
    if (!damaged)
        return TSM_OK;
    if (!r->dry_run && lock_path)
        rc = tsm_data_lock_take(r->fs, lock_path, r->holder, &lock, err);
    if (!r->dry_run && shard)
        rc = tsm_shard_lock_take(r->fs, shard, r->holder, 0, &locks, err);
    if (rc == TSM_OK && !r->dry_run && shard)
        rc = tsm_evict_settle_locked(r->fs, shard, err);
    if (rc == TSM_OK)
        rc = repair(r, path, true, &damaged, err);
    tsm_shard_lock_release(&locks);
    tsm_lock_release(&lock);
    return rc == TSM_ENOTFOUND ? TSM_OK : rc;
}

/* The lock of the directory that has this log folder, DIR/wal/DB/RP/SHARD; NULL when it is in
 * none. */
static char *log_lock(const struct tsm_repair *r, const char *dir)
{
    char *up = tsm_path_join(dir, "../../../.."), *lock = NULL;
    struct tsm_arena a = {0};
    const char *home = tsm_home_above(dir, NULL, &a);
    if (home || tsm_is_data_dir(r->fs, up))
        lock = tsm_path_lock(home ? home : up);
    tsm_arena_release(&a);
    tsm_free(up);
    return lock;
}

/* As repair_under(), for the log of a folder. Deletes append to it without the lock of the
 * directory. */
static int repair_log(struct tsm_repair *r, const char *dir, struct tsm_err *err)
{
    struct tsm_lock lock = {0};
    struct tsm_wal_guard guard = {0};
    bool damaged = false;
    int rc = tsm_repair_segments(r, dir, false, &damaged, err);
    if (rc != TSM_OK || !damaged)
        return rc;
    char *lock_path = r->dry_run ? NULL : log_lock(r, dir);
    if (lock_path)
        rc = tsm_data_lock_take(r->fs, lock_path, r->holder, &lock, err);
    if (rc == TSM_OK && !r->dry_run)
        rc = tsm_wal_guard_take(r->fs, dir, &guard, err);
    if (rc == TSM_OK)
        rc = tsm_repair_segments(r, dir, true, &damaged, err);
    tsm_wal_guard_release(&guard);
    if (lock_path)
        tsm_lock_release(&lock);
    tsm_free(lock_path);
    return rc;
}

static int repair_influx_segment(struct tsm_repair *r, const char *path, const char *dir,
                                 struct tsm_err *err)
{
    char *lock = log_lock(r, dir);
    int rc = repair_under(r, tsm_repair_influx_segment, path, lock, NULL, err);
    tsm_free(lock);
    return rc;
}

static int repair_meta(struct tsm_repair *r, const char *path, struct tsm_err *err)
{
    enum { MAX_META_SIZE = 64 << 20 };
    struct tsm_buf bytes = {0};
    struct tsm_meta m = {0};
    struct tsm_err failure = {0};
    r->files++;
    int rc = tsm_fs_read_file(r->fs, path, MAX_META_SIZE, &bytes, &failure);
    if (rc == TSM_OK)
        rc = tsm_meta_decode(bytes.data, bytes.len, &m, &failure);
    tsm_meta_release(&m);
    tsm_buf_release(&bytes);
    if (rc == TSM_ECORRUPT || rc == TSM_ELIMIT)
        return impossible(r, path, &failure, err);
    return rc == TSM_OK ? TSM_OK : tsm_err_set(err, rc, "%s", failure.msg);
}

/* One file, by its name. */
static int repair_file(struct tsm_repair *r, const char *path, struct tsm_err *err)
{
    struct tsm_str name = tsm_str_of(base_name(path));
    char *dir = parent_of(path);
    int rc;
    if (tsm_str_eq(name, TSM_STR("meta.db")))
        rc = repair_meta(r, path, err);
    else if (tsm_wal_name_parse(name, NULL))
        rc = repair_log(r, dir, err); /* its neighbours have the sequence before and behind */
    else if (tsm_influx_wal_name(name, NULL))
        rc = repair_influx_segment(r, path, dir, err);
    else if (tsm_has_suffix(path, ".tombstone"))
        rc = repair_under(r, tsm_repair_tombstone, path, NULL, dir, err);
    else if (tsm_has_suffix(path, ".tsm"))
        rc = repair_under(r, tsm_repair_tsm, path, NULL, dir, err);
    else if (tsm_has_suffix(path, ".tsm" TSM_TAIL_SUFFIX))
        rc = repair_under(r, tsm_repair_tail, path, NULL, dir, err);
    else /* any file can be taken for a damaged one */
        rc = tsm_err_set(
            err, TSM_EUSAGE,
            "%s: by its name neither a TSM file, a tombstone, a segment of a log nor meta.db",
            path);
    tsm_free(dir);
    return rc;
}

int tsm_repair_unshared(struct tsm_repair *r, const char *path, struct tsm_err *err)
{
    bool damaged = false;
    if (tsm_has_suffix(path, ".tsm"))
        return tsm_repair_tsm(r, path, true, &damaged, err);
    if (tsm_influx_wal_name(tsm_str_of(base_name(path)), NULL))
        return tsm_repair_influx_segment(r, path, true, &damaged, err);
    char *dir = parent_of(path);
    int rc = tsm_repair_segments(r, dir, true, &damaged, err);
    tsm_free(dir);
    return rc;
}

/* Only a shard that readers refuse is changed. */
static int settle_folder(struct tsm_repair *r, const char *dir, struct tsm_err *err)
{
    struct tsm_repaired what = {
        .path = dir,
        .cause = "influxd has run beside evicted files",
        .lost_tmin = INT64_MAX,
        .lost_tmax = INT64_MIN,
    };
    int rc = tsm_evict_check(r->fs, dir, err);
    if (rc != TSM_ECORRUPT)
        return rc;
    struct tsm_err failure;
    bool undone = false;
    rc = r->dry_run ? TSM_OK : tsm_evict_repair(r->fs, dir, r->holder, &undone, &failure);
    if (rc == TSM_ECORRUPT)
        return impossible(r, dir, &failure, err);
    if (undone)
        what.cause = "influxd has run beside evicted files; repeat the deletes that it ran";
    return rc == TSM_OK ? tsm_repair_tell(r, &what, err) : tsm_err_set(err, rc, "%s", failure.msg);
}

/* influxd may give a field of an evicted file another type. Which one is right is for the user. */
static int check_types(struct tsm_repair *r, const char *dir, struct tsm_err *err)
{
    struct tsm_shard *shard = NULL;
    struct tsm_err failure;
    int rc = tsm_shard_open(r->fs, dir, NULL, NULL, &shard, &failure);
    tsm_shard_close(shard);
    if (rc == TSM_ECORRUPT)
        return impossible(r, dir, &failure, err);
    return rc == TSM_OK || rc == TSM_ENOTFOUND ? TSM_OK : tsm_err_set(err, rc, "%s", failure.msg);
}

/* All files of a folder, a shard's or one of logs, in it and not below. */
static int repair_folder(struct tsm_repair *r, const char *dir, struct tsm_err *err)
{
    struct tsm_names l;
    bool log = false, evicted = false, reported = r->told && r->told->len;
    uint64_t lossy = r->lossy, damaged = r->damaged;
    int rc = settle_folder(r, dir, err);
    if (rc == TSM_OK)
        rc = tsm_fs_list(r->fs, dir, &l, err);
    if (rc != TSM_OK)
        return rc == TSM_ENOTFOUND ? TSM_OK : rc;
    for (size_t i = 0; i < l.n && rc == TSM_OK; i++) {
        struct tsm_str name = tsm_str_of(l.names[i]);
        bool ours = tsm_wal_name_parse(name, NULL);
        bool other = tsm_has_suffix(l.names[i], ".tsm") ||
                     tsm_has_suffix(l.names[i], ".tombstone") ||
                     tsm_has_suffix(l.names[i], ".tsm" TSM_TAIL_SUFFIX) ||
                     tsm_influx_wal_name(name, NULL) || tsm_str_eq(name, TSM_STR("meta.db"));
        if (!other && (!ours || log))
            continue;
        evicted |= tsm_has_suffix(l.names[i], TSM_TAIL_SUFFIX);
        log |= ours; /* all of them at once */
        char *path = tsm_path_join(dir, l.names[i]);
        rc = repair_file(r, path, err);
        tsm_free(path);
    }
    tsm_names_release(&l);
    bool sound = !reported && (r->dry_run ? r->damaged == damaged : r->lossy == lossy);
    return rc == TSM_OK && evicted && sound ? check_types(r, dir, err) : rc;
}

static int repair_shard(struct tsm_repair *r, const char *dir, struct tsm_err *err)
{
    struct tsm_buf told = {0};
    uint64_t lossy = r->lossy;
    bool listed;
    r->told = &told;
    int rc = tsm_repair_listed_first(r, dir, &listed, err);
    bool restored = told.len && !r->dry_run;
    if (rc == TSM_OK)
        rc = repair_folder(r, dir, err);
    if (rc == TSM_OK && listed)
        rc = tsm_repair_listed_last(r, dir, err);
    /* A field may have got another type while its file was missing. */
    if (rc == TSM_OK && restored && r->lossy == lossy &&
        (rc = tsm_evict_settle(r->fs, dir, r->holder, err)) == TSM_OK)
        rc = check_types(r, dir, err);
    r->told = NULL;
    tsm_buf_release(&told);
    return rc;
}

static int repair_source(struct tsm_repair *r, const struct tsm_shard_source *s,
                         struct tsm_err *err)
{
    int rc = TSM_OK;
    if (s->nfiles && (r->find || r->accept_loss))
        return tsm_err_set(err, TSM_EUSAGE, "%s: --from and --accept-loss need a directory",
                           s->files[0]);
    for (size_t i = 0; i < s->nfiles && rc == TSM_OK; i++)
        rc = repair_file(r, s->files[i], err);
    if (rc == TSM_OK && s->path)
        rc = repair_shard(r, s->path, err);
    if (rc == TSM_OK && s->wal && s->wal != s->path)
        rc = repair_folder(r, s->wal, err);
    return rc;
}

int tsm_repair_check(const struct tsm_repair *r, const char *path, struct tsm_err *err)
{
    enum { LEVELS = 5 }; /* of a file: DIR/data/DB/RP/SHARD/FILE */
    char *dir = tsm_strdup(path);
    for (int i = 0; i < LEVELS && !tsm_is_data_dir(r->fs, dir); i++) {
        const char *name = base_name(dir);
        bool dots = strcmp(name, ".") == 0 || strcmp(name, "..") == 0;
        char *up = dots ? tsm_path_join(dir, "..") : parent_of(dir);
        tsm_free(dir);
        dir = up;
    }
    unsigned purpose = r->accept_loss ? TSM_FOR_ACCEPT_LOSS
                       : r->find      ? TSM_FOR_RESTORE_FILES
                                      : TSM_FOR_REPAIR;
    int rc = r->dry_run ? TSM_OK : tsm_dir_check(r->fs, dir, purpose, err);
    tsm_free(dir);
    return rc;
}

int tsm_repair_path(struct tsm_repair *r, const char *path, struct tsm_err *err)
{
    struct tsm_sources s = {0};
    int rc = tsm_repair_check(r, path, err);
    if (rc == TSM_OK)
        rc = tsm_sources_add(r->fs, path, r->db, r->rp, &s, err);
    char *meta = tsm_path_meta(path);
    struct tsm_fs_stat st;
    if (rc == TSM_OK && r->fs->stat(r->fs->ctx, meta, &st) == 0)
        rc = repair_meta(r, meta, err);
    tsm_free(meta);
    for (size_t i = 0; i < s.n && rc == TSM_OK; i++)
        rc = repair_source(r, &s.items[i], err);
    tsm_sources_release(&s);
    return rc;
}
