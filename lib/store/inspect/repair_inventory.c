/* store/inspect/repair_inventory.c: restores files that differ from the inventory from a backup, or
 * records them as lost. */
#include <errno.h>

#include "base/alloc.h"
#include "base/num.h"
#include "meta/dense_guard.h"
#include "store/disk/damage.h"
#include "store/disk/data_dir.h"
#include "store/disk/evict.h"
#include "store/disk/influx_index.h"
#include "store/disk/shard_lock.h"
#include "store/inspect/repair_impl.h"
#include "store/inspect/survey.h"
#include "base/banned.h"

enum { LOCK_WAIT_MS = 5000 }; /* a daemon may be looking at the shard */
#define TEMPORARY "repair.tmp"

static int report(struct tsm_repair *r, struct tsm_repaired what, struct tsm_err *err)
{
    what.cause = tsm_repair_cause(what.path, what.cause);
    what.lost_tmin = INT64_MAX;
    what.lost_tmax = INT64_MIN;
    return tsm_repair_tell(r, &what, err);
}

static int report_file(struct tsm_repair *r, struct tsm_inventory *v,
                       const struct tsm_listed_file *f, struct tsm_repaired what,
                       struct tsm_err *err)
{
    struct tsm_err fault;
    tsm_inventory_fault(v, f, &fault);
    what.path = tsm_inventory_path(v, f->name);
    what.cause = fault.msg;
    r->files += f->state == TSM_LISTED_MISSING;
    return report(r, what, err);
}

static bool is_lost(const struct tsm_listed_file *f)
{
    return f->state != TSM_LISTED_INTACT && f->state != TSM_LISTED_STALE;
}

static bool is_tail(const struct tsm_listed_file *f)
{
    return strstr(f->name, TSM_TAIL_SUFFIX) != NULL;
}

/* Keeps out compactions and other repairs, but no deletes. */
static int lock_files(const struct tsm_repair *r, const char *folder, struct tsm_shard_lock *lock,
                      struct tsm_err *err)
{
    char *path = tsm_path_shard_lock(folder);
    int rc = tsm_fs_exists(r->fs, folder) ? TSM_OK : tsm_data_make_shard(r->fs, folder, err);
    if (rc == TSM_OK)
        rc = tsm_lock_wait(r->fs, path, r->holder, LOCK_WAIT_MS, &lock->files, err);
    tsm_free(path);
    return rc;
}

/* Checks the folder, and reads each file that has not been reported. */
static int check_files(const struct tsm_repair *r, const char *folder, struct tsm_inventory *v,
                       struct tsm_err *err)
{
    int rc = tsm_inventory_check(r->fs, folder, v, err);
    for (size_t i = 0; i < v->n && rc == TSM_OK; i++)
        if (tsm_repair_has_told(r, tsm_inventory_path(v, v->files[i].name)))
            v->files[i].state = TSM_LISTED_INTACT;
        else if ((rc = tsm_survey_read(v, &v->files[i], err)) == TSM_ECORRUPT)
            rc = TSM_OK;
    return rc;
}

/* ---- the journal ----------------------------------------------------------------------------- */

static int recreate_journal(struct tsm_repair *r, const struct tsm_inventory *old,
                            const char *cause, struct tsm_err *err)
{
    struct tsm_inventory v = {0};
    struct tsm_shard_lock lock = {0};
    char *aside = NULL;
    int rc = TSM_OK;
    if (!r->dry_run) {
        rc = lock_files(r, old->folder, &lock, err);
        if (rc == TSM_OK && !old->id) /* else a writer has begun the new one */
            rc = tsm_repair_move(r, old->path, &aside, err);
        if (rc == TSM_OK)
            rc = tsm_delete_lock_take(r->fs, old->folder, r->holder, &lock.deletes, err);
        if (rc == TSM_OK)
            rc = tsm_inventory_load(r->fs, old->folder, &v, err);
        if (rc == TSM_OK) /* nothing proves that the folder is complete */
            rc = tsm_inventory_accept_loss(&v, err);
        if (rc == TSM_OK)
            rc = tsm_inventory_sync(&v, true, err);
    }
    struct tsm_repaired what = {
        .path = old->path,
        .cause = cause,
        .kept_as = aside,
        .warning = "it starts anew from the folder, so files may be lost unnoticed; "
                   "tsm-inspect diff compares with a backup"};
    r->files++;
    rc = rc == TSM_OK ? report(r, what, err) : rc;
    tsm_shard_lock_release(&lock);
    tsm_inventory_release(&v);
    tsm_free(aside);
    return rc;
}

/* ---- from a backup --------------------------------------------------------------------------- */

/* The file's own checksums, for a file whose digest is not known. */
static int check_content(struct tsm_repair *r, const struct tsm_listed_file *f, const char *path,
                         bool *damaged, struct tsm_err *err)
{
    *damaged = false;
    if (is_tail(f))
        return TSM_OK;
    return tsm_inventory_is_tombstone(f->name) ? tsm_repair_tombstone(r, path, false, damaged, err)
                                               : tsm_repair_tsm(r, path, false, damaged, err);
}

/* The damaged file leaves first: an interrupted edit would list it as it is. */
static int install(const struct tsm_repair *r, const struct tsm_repair_wish *w, char **aside,
                   struct tsm_err *err)
{
    struct tsm_inventory v;
    int rc = tsm_inventory_load(r->fs, w->inventory->folder, &v, err);
    const struct tsm_listed_file *f = w->file, *now = tsm_inventory_find(&v, f->name);
    const char *name = w->whole ? tsm_arena_printf(&v.arena, "%.*s.tsm", (int)strcspn(f->name, "."),
                                                   f->name)
                                : f->name;
    const char *old = tsm_inventory_path(&v, f->name), *path = tsm_inventory_path(&v, name);
    if (rc == TSM_OK && (!now || now->size != f->size || now->digest != f->digest))
        rc = tsm_err_set(err, TSM_ELOCKED, "%s: another program has changed it meanwhile", old);
    if (rc == TSM_OK && w->whole && tsm_fs_exists(r->fs, path))
        rc = tsm_err_set(err, TSM_ENOTFOUND, "another file has the name %s", name);
    if (rc == TSM_OK)
        rc = tsm_guard_admit(r->fs, v.dir, w->to, tsm_str_of(name), err);
    if (rc == TSM_OK)
        rc = tsm_influx_index_reset(r->fs, v.folder, err);
    if (rc == TSM_OK && tsm_fs_exists(r->fs, old))
        rc = tsm_repair_move(r, old, aside, err);
    if (rc == TSM_OK)
        rc = tsm_inventory_install_file(r->fs, "restore", w->to, path, err);
    if (rc == TSM_OK && w->whole)
        rc = tsm_inventory_remove_file(r->fs, "restore", old, err);
    tsm_inventory_release(&v);
    return rc;
}

/* An old copy of the folder may have the inputs of the restored file. Beside it they would be
 * adopted, and bring back deleted points. */
static int remove_outdated(struct tsm_repair *r, const struct tsm_repair_wish *w,
                           struct tsm_err *err)
{
    struct tsm_inventory *v = w->inventory;
    int rc = TSM_OK;
    for (size_t i = 0; i < v->unlisted.n && rc == TSM_OK; i++) {
        const char *name = v->unlisted.names[i], *path = tsm_inventory_path(v, name);
        char *aside = NULL;
        if (!tsm_inventory_may_descend(w->file, name) || !tsm_fs_exists(r->fs, path))
            continue;
        r->files++;
        rc = tsm_repair_move(r, path, &aside, err);
        struct tsm_repaired what = {
            .path = path,
            .kept_as = aside,
            .cause = "the file is not in the inventory",
            .warning = "it seems to be from before a compaction; if not, export and ingest it"};
        rc = rc == TSM_OK ? report(r, what, err) : rc;
        tsm_free(aside);
    }
    return rc;
}

/* TSM_ENOTFOUND: the backup has no intact copy. */
static int fetch_and_install(struct tsm_repair *r, struct tsm_repair_wish *w, char **aside,
                             struct tsm_err *err)
{
    struct tsm_inventory *v = w->inventory;
    struct tsm_shard_lock lock = {0};
    bool damaged = false;
    /* A missing folder may be a disk that is not mounted, so it is not made in vain. */
    int rc = r->dry_run || !tsm_fs_exists(r->fs, v->folder) ? r->find(r->backup, w, err) : TSM_OK;
    if (rc != TSM_OK || r->dry_run || (rc = lock_files(r, v->folder, &lock, err)) != TSM_OK)
        return rc;
    w->to = tsm_inventory_path(v, TEMPORARY);
    rc = r->find(r->backup, w, err);
    if (rc == TSM_OK && !w->file->digest)
        rc = w->whole ? tsm_repair_tsm(r, w->to, false, &damaged, err)
                      : check_content(r, w->file, w->to, &damaged, err);
    if (damaged)
        rc = tsm_err_set(err, TSM_ENOTFOUND, "its copy in the backup is damaged");
    if (rc == TSM_OK)
        rc = tsm_delete_lock_take(r->fs, v->folder, r->holder, &lock.deletes, err);
    if (rc == TSM_OK)
        rc = remove_outdated(r, w, err);
    if (rc == TSM_OK)
        rc = install(r, w, aside, err);
    if (rc != TSM_OK)
        tsm_fs_remove(r->fs, w->to, NULL);
    tsm_shard_lock_release(&lock);
    return rc;
}

static int restore_file(struct tsm_repair *r, struct tsm_inventory *v,
                        const struct tsm_listed_file *f, struct tsm_err *err)
{
    struct tsm_repair_wish w = {.inventory = v, .file = f};
    struct tsm_err cause;
    char *aside = NULL;
    int rc = fetch_and_install(r, &w, &aside, &cause);
    struct tsm_repaired what = {.kept_as = aside};
    if (rc == TSM_OK) {
        what.warning = f->digest ? NULL : "its digest is not known, so name and size have decided";
        rc = report_file(r, v, f, what, err);
    } else if (rc != TSM_ENOTFOUND) {
        tsm_err_set(err, rc, "%s", cause.msg);
    } else if (r->accept_loss || (is_tail(f) && f->state != TSM_LISTED_MISSING)) {
        rc = TSM_OK;
    } else { /* once it is salvaged, no other backup would fit */
        what.state = TSM_REPAIR_IMPOSSIBLE;
        what.warning = tsm_arena_printf(&v->arena, "%s; try another backup, or add --accept-loss",
                                        cause.msg);
        rc = report_file(r, v, f, what, err);
    }
    tsm_free(aside);
    return rc;
}

static int set_aside(const struct tsm_repair *r, const char *path, struct tsm_err *err)
{
    char *aside = NULL;
    int rc = tsm_fs_exists(r->fs, path) ? tsm_repair_move(r, path, &aside, err) : TSM_OK;
    tsm_free(aside);
    return rc;
}

/* Tombstones that are gone or cut give way to the backup's older ones, if those are longer. */
static int take_older(struct tsm_repair *r, struct tsm_inventory *v,
                      const struct tsm_listed_file *f, struct tsm_err *err)
{
    struct tsm_repair_wish w = {
        .inventory = v, .file = f, .to = tsm_inventory_path(v, TEMPORARY), .older = true};
    struct tsm_fs_stat own = {0}, copy = {0};
    const char *path = tsm_inventory_path(v, f->name);
    bool damaged = false, there;
    int rc = r->find(r->backup, &w, err);
    if (rc == TSM_OK)
        rc = check_content(r, f, w.to, &damaged, err);
    if (rc == TSM_OK)
        rc = tsm_fs_look(r->fs, w.to, &copy, &there, err);
    if (rc == TSM_OK && f->state == TSM_LISTED_CHANGED)
        rc = tsm_fs_look(r->fs, path, &own, &there, err);
    if (rc == TSM_OK && !damaged && copy.size > own.size &&
        (rc = set_aside(r, path, err)) == TSM_OK) {
        /* Not an edit: the file counts as damaged until the loss is accepted. */
        int e = r->fs->rename(r->fs->ctx, w.to, path);
        rc = e ? tsm_err_sys(err, -e, "rename %s to %s", w.to, path)
               : tsm_fs_sync_parent(r->fs, path, err);
        if (rc == TSM_OK && r->lost)
            r->lost(r->ctx, tsm_arena_printf(&v->arena,
                                             "%s: the backup's older copy takes its place", path));
    }
    tsm_fs_remove(r->fs, w.to, NULL);
    return rc == TSM_ENOTFOUND ? TSM_OK : rc;
}

static int restore_older(struct tsm_repair *r, const char *folder, struct tsm_err *err)
{
    struct tsm_shard_lock lock = {0};
    struct tsm_inventory v = {0};
    int rc = lock_files(r, folder, &lock, err);
    if (rc == TSM_OK)
        rc = tsm_delete_lock_take(r->fs, folder, r->holder, &lock.deletes, err);
    if (rc == TSM_OK)
        rc = tsm_inventory_check(r->fs, folder, &v, err);
    for (size_t i = 0; i < v.n && rc == TSM_OK; i++)
        if (is_lost(&v.files[i]) && tsm_inventory_is_tombstone(v.files[i].name))
            rc = take_older(r, &v, &v.files[i], err);
    tsm_shard_lock_release(&lock);
    tsm_inventory_release(&v);
    return rc;
}

/* In the order of the names, so tombstones are back before their data file. */
static int restore_files(struct tsm_repair *r, const char *folder, struct tsm_err *err)
{
    struct tsm_inventory v;
    int rc = check_files(r, folder, &v, err);
    for (size_t i = 0; i < v.n && rc == TSM_OK; i++) {
        struct tsm_listed_file *f = &v.files[i];
        bool damaged = false;
        if (!is_lost(f) && !f->digest)
            rc = check_content(r, f, tsm_inventory_path(&v, f->name), &damaged, err);
        rc = rc == TSM_ENOTFOUND ? TSM_OK : rc; /* a compaction took it */
        f->state = damaged ? TSM_LISTED_CHANGED : f->state;
        if (rc == TSM_OK && is_lost(f))
            rc = restore_file(r, &v, f, err);
    }
    if (rc == TSM_OK && v.damaged && r->accept_loss && !r->dry_run)
        rc = restore_older(r, folder, err);
    tsm_inventory_release(&v);
    return rc;
}

int tsm_repair_listed_first(struct tsm_repair *r, const char *folder, bool *listed,
                            struct tsm_err *err)
{
    struct tsm_inventory v;
    struct tsm_err cause;
    int rc = tsm_survey_begin(r->fs, folder, &v, &cause);
    *listed = v.id || (v.path && r->find && !r->dry_run);
    if (rc == TSM_ECORRUPT)
        rc = recreate_journal(r, &v, cause.msg, err);
    else if (rc != TSM_OK)
        tsm_err_set(err, rc, "%s", cause.msg);
    else if (*listed && !r->dry_run)
        rc = tsm_inventory_recover(r->fs, folder, r->holder, r->lost, r->ctx, err);
    tsm_inventory_release(&v);
    return rc == TSM_OK && *listed && r->find ? restore_files(r, folder, err) : rc;
}

/* ---- what no backup has ---------------------------------------------------------------------- */

static struct tsm_repaired loss_outcome(const struct tsm_repair *r, const struct tsm_listed_file *f)
{
    bool stays = f->state == TSM_LISTED_CHANGED;
    if (!r->accept_loss)
        return (struct tsm_repaired){.state = TSM_REPAIR_IMPOSSIBLE, .warning = TSM_DAMAGE_CURE};
    return (struct tsm_repaired){.state = stays ? TSM_REPAIR_PART : TSM_REPAIR_NOTHING,
                                 .lost_bytes = stays ? 0 : f->size,
                                 .warning = tsm_inventory_is_tombstone(f->name)
                                                ? "values that had been deleted may come back"
                                            : stays ? "it counts as it is from now on"
                                                    : NULL};
}

static int report_losses(struct tsm_repair *r, struct tsm_inventory *v, struct tsm_err *err)
{
    int rc = TSM_OK;
    for (size_t i = 0; i < v->n && rc == TSM_OK; i++)
        if (is_lost(&v->files[i]))
            rc = report_file(r, v, &v->files[i], loss_outcome(r, &v->files[i]), err);
    for (size_t i = 0; i < v->unlisted.n && rc == TSM_OK; i++) {
        struct tsm_repaired what = {
            .path = tsm_inventory_path(v, v->unlisted.names[i]),
            .state = r->accept_loss ? TSM_REPAIR_WHOLE : TSM_REPAIR_IMPOSSIBLE,
            .cause = "the file is not in the inventory",
            .warning = r->accept_loss ? NULL : "move it away, or list it by --accept-loss"};
        rc = report(r, what, err);
    }
    return rc;
}

/* Also the tombstones of a data file: a later file may get the name. */
static int clear_name(const struct tsm_repair *r, struct tsm_inventory *v,
                      const struct tsm_listed_file *f, struct tsm_err *err)
{
    const char *stem = tsm_arena_printf(&v->arena, "%s/%.*s", v->folder, (int)strcspn(f->name, "."),
                                        f->name);
    struct tsm_fs_stat st;
    int rc = set_aside(r, tsm_inventory_path(v, f->name), err);
    if (rc == TSM_OK &&
        tsm_tail_stat(r->fs, tsm_arena_printf(&v->arena, "%s.tsm", stem), &st) == -ENOENT)
        rc = set_aside(r, tsm_arena_printf(&v->arena, "%s.tombstone", stem), err);
    return rc;
}

static bool has_losses(const struct tsm_inventory *v)
{
    bool any = v->unlisted.n > 0;
    for (size_t i = 0; i < v->n; i++)
        any |= is_lost(&v->files[i]);
    return any;
}

/* Looks once more, under the locks. Deletes that files have missed stay due. */
static int accept_losses(struct tsm_repair *r, const char *folder, struct tsm_err *err)
{
    struct tsm_shard_lock lock = {0};
    struct tsm_inventory v = {0};
    int rc = lock_files(r, folder, &lock, err);
    if (rc == TSM_OK)
        rc = tsm_delete_lock_take(r->fs, folder, r->holder, &lock.deletes, err);
    if (rc == TSM_OK)
        rc = check_files(r, folder, &v, err);
    for (size_t i = 0; i < v.n && rc == TSM_OK; i++) {
        struct tsm_listed_file *f = &v.files[i];
        if (!is_lost(f))
            f->state = TSM_LISTED_INTACT;
        else if (f->state != TSM_LISTED_CHANGED)
            rc = clear_name(r, &v, f, err);
    }
    if (rc == TSM_OK)
        rc = tsm_influx_index_reset(r->fs, folder, err);
    if (rc == TSM_OK)
        rc = report_losses(r, &v, err);
    if (rc == TSM_OK && has_losses(&v))
        rc = tsm_inventory_accept_loss(&v, err);
    tsm_shard_lock_release(&lock);
    tsm_inventory_release(&v);
    return rc;
}

/* v is from before the losses were accepted. */
static int catch_up(struct tsm_repair *r, struct tsm_inventory *v, struct tsm_err *err)
{
    struct tsm_err cause;
    uint64_t shard = 0;
    int rc = TSM_OK;
    if (!r->dry_run && tsm_parse_uint(tsm_str_of(strrchr(v->path, '/') + 1), &shard))
        rc = r->catch_up(r->fs, v->folder, shard, r->holder, &cause);
    if (rc == TSM_ECORRUPT)
        return report(r,
                      (struct tsm_repaired){
                          .path = v->folder, .state = TSM_REPAIR_IMPOSSIBLE, .cause = cause.msg},
                      err);
    if (rc != TSM_OK)
        return tsm_err_set(err, rc, "%s", cause.msg);
    struct tsm_inventory now;
    rc = tsm_inventory_check(r->fs, v->folder, &now, err);
    for (size_t i = 0; i < v->n && rc == TSM_OK; i++) {
        const struct tsm_listed_file *f = tsm_inventory_find(&now, v->files[i].name);
        bool due = !r->dry_run && f && f->state == TSM_LISTED_STALE;
        struct tsm_repaired what = {.state = due ? TSM_REPAIR_IMPOSSIBLE : TSM_REPAIR_WHOLE};
        if (v->files[i].state == TSM_LISTED_STALE)
            rc = report_file(r, v, &v->files[i], what, err);
    }
    tsm_inventory_release(&now);
    return rc;
}

int tsm_repair_listed_last(struct tsm_repair *r, const char *folder, struct tsm_err *err)
{
    struct tsm_inventory v;
    int rc = check_files(r, folder, &v, err);
    if (rc == TSM_OK && has_losses(&v))
        rc = r->accept_loss && !r->dry_run ? accept_losses(r, folder, err)
                                           : report_losses(r, &v, err);
    if (rc == TSM_OK && v.nmissed && r->catch_up)
        rc = catch_up(r, &v, err);
    tsm_inventory_release(&v);
    return rc;
}
