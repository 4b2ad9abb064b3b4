/* backup/folder.c: making a backup in a folder, and a data directory out of it. */
#include "backup/folder.h"

#include <errno.h>
#include <inttypes.h>

#include "backup/intact.h"
#include "backup/layout.h"
#include "backup/nested.h"
#include "backup/pin.h"
#include "backup/renewal.h"
#include "backup/rescue.h"
#include "base/alloc.h"
#include "base/map.h"
#include "meta/meta_new.h"
#include "store/disk/data_dir.h"
#include "base/banned.h"

#define LIST "backup"
#define LOCK "backup.lock"
#define COMING "backup.new"
#define FETCHED "backup.fetched"
#define NEXT_LIST COMING "/" LIST
#define STAGED COMING "/staged"
#define ONLY_CONTENT "is only a part of a backup: name the folder above it"

/* ---- paths ----------------------------------------------------------------------------------- */

static bool look(const struct tsm_fs *fs, const char *dir, const char *name, struct tsm_fs_stat *st)
{
    char *path = tsm_path_join(dir, name);
    bool there = fs->stat(fs->ctx, path, st) == 0;
    tsm_free(path);
    return there;
}

/* Calls a function of sys/fs.h for dir/name. */
static int at(int (*work)(const struct tsm_fs *, const char *, struct tsm_err *),
              const struct tsm_fs *fs, const char *dir, const char *name, struct tsm_err *err)
{
    char *path = tsm_path_join(dir, name);
    int rc = work(fs, path, err);
    tsm_free(path);
    return rc;
}

static char *coming_path(const char *dir, size_t number)
{
    return tsm_asprintf("%s/" COMING "/%zu", dir, number);
}

bool tsm_backup_is_folder(const struct tsm_fs *fs, const char *dir)
{
    struct tsm_fs_stat st;
    return (look(fs, dir, LIST, &st) && !st.is_dir) || tsm_layout_has(fs, dir, COMING) ||
           tsm_layout_has(fs, dir, LOCK);
}

bool tsm_backup_is_pending(const struct tsm_fs *fs, const char *dir)
{
    return tsm_layout_has(fs, dir, NEXT_LIST);
}

/* ---- the manifest ---------------------------------------------------------------------------- */

/* Without a checksum, the copy of meta.db beside the manifest is the witness: it was saved from it,
 * with the next index. Another index means that some program has worked on the folder. */
static bool agrees_with_meta(const struct tsm_fs *fs, const char *dir, const struct tsm_manifest *m)
{
    struct tsm_meta saved;
    struct tsm_buf a = {0}, b = {0};
    if (tsm_meta_load(fs, dir, &saved, NULL) == TSM_OK && saved.index-- == m->meta.index + 1) {
        tsm_meta_encode(&saved, &a);
        tsm_meta_encode(&m->meta, &b);
    }
    bool agrees = tsm_str_eq(tsm_buf_view(&a), tsm_buf_view(&b));
    for (size_t i = 0; i < m->n; i++)
        agrees &= tsm_backup_file_is_live(&m->meta, &m->files[i]) &&
                  tsm_manifest_find(m, &m->files[i]) == &m->files[i];
    tsm_meta_release(&saved);
    tsm_buf_release(&a);
    tsm_buf_release(&b);
    return agrees;
}

int tsm_backup_load(const struct tsm_fs *fs, const char *dir, struct tsm_manifest *m,
                    struct tsm_err *err)
{
    struct tsm_buf bytes = {0};
    char *path = tsm_path_join(dir, tsm_backup_is_pending(fs, dir) ? NEXT_LIST : LIST);
    *m = (struct tsm_manifest){0};
    int rc = tsm_fs_read_file(fs, path, TSM_MANIFEST_MAX, &bytes, err);
    if (rc == TSM_ENOTFOUND && tsm_nested_is_content(fs, dir))
        tsm_err_set(err, rc, "%s: " ONLY_CONTENT, dir);
    else if (rc == TSM_ENOTFOUND)
        tsm_err_set(err, rc, "%s: is no backup%s", dir,
                    tsm_backup_is_folder(fs, dir) ? " yet, or has lost its manifest" : "");
    if (rc == TSM_OK && (rc = tsm_manifest_decode(tsm_buf_view(&bytes), true, m, err)) != TSM_OK)
        tsm_err_wrap(err, rc, "%s", path);
    if (rc == TSM_OK && m->version == 0 && !agrees_with_meta(fs, dir, m)) {
        rc = tsm_err_set(err, TSM_ECORRUPT, "%s: is damaged: it does not agree with meta.db", path);
        tsm_manifest_release(m);
    }
    m->fs = fs;
    tsm_buf_release(&bytes);
    tsm_free(path);
    return rc;
}

static int save_manifest(const struct tsm_fs *fs, const char *dir, const char *name,
                         const struct tsm_manifest *m, struct tsm_err *err)
{
    struct tsm_buf bytes = {0};
    char *path = tsm_path_join(dir, name);
    tsm_manifest_encode(m, &bytes);
    int rc = tsm_fs_write_file(fs, path, tsm_buf_view(&bytes), err);
    tsm_buf_release(&bytes);
    tsm_free(path);
    return rc;
}

/* ---- getting files --------------------------------------------------------------------------- */

static int get_file(struct tsm_backup_run *r, const struct tsm_backup_file *f, const char *to,
                    struct tsm_err *err)
{
    if (!r->dry_run && tsm_file_kind(f->name) == TSM_KIND_TSM &&
        tsm_pin_link(r->content.opt.fs, f, to)) {
        r->linked++;
        return TSM_OK;
    }
    r->copied++;
    r->copied_bytes += f->size;
    return r->dry_run ? TSM_OK : tsm_content_save(&r->content, f, to, err);
}

/* Lets the run go on after a missing or damaged file, so that it names all of them. */
static int note(struct tsm_backup_run *r, int rc, const struct tsm_err *cause, struct tsm_err *err)
{
    if (rc != TSM_ECORRUPT || !r->fault)
        return rc == TSM_OK ? rc : tsm_err_set(err, rc, "%s", cause->msg);
    r->faults++;
    r->fault(r->ctx, cause->msg);
    return TSM_OK;
}

static int conclude(const struct tsm_backup_run *r, int rc, struct tsm_err *err)
{
    if (rc != TSM_OK || !r->faults)
        return rc;
    return tsm_err_set(err, TSM_ECORRUPT, "%s: %" PRIu64 " file%s missing or damaged", r->from,
                       r->faults, r->faults == 1 ? " is" : "s are");
}

/* ---- making a backup ------------------------------------------------------------------------- */

/* stored: m with the names that it has in the data directory `inner`. */
static int place(const struct tsm_fs *fs, const char *dir, const struct tsm_manifest *m,
                 const char *inner, const struct tsm_manifest *stored, struct tsm_err *err)
{
    int rc = tsm_layout_prepare(fs, inner, stored, err);
    for (size_t i = 0; i < m->n && rc == TSM_OK; i++) {
        char *from = coming_path(dir, i), *to = tsm_backup_file_path(inner, &stored->files[i]);
        int e = tsm_fs_exists(fs, from) ? fs->rename(fs->ctx, from, to) : 0;
        if (e)
            rc = tsm_err_sys(err, -e, "rename %s to %s", from, to);
        tsm_free(from);
        tsm_free(to);
    }
    if (rc == TSM_OK)
        rc = tsm_layout_finish(fs, inner, stored, err);
    if (rc == TSM_OK)
        rc = save_manifest(fs, dir, LIST, m, err);
    if (rc == TSM_OK) /* last, as a newer manifest is the trace of an older release */
        rc = tsm_layout_list(fs, inner, stored, err);
    if (rc == TSM_OK)
        rc = at(tsm_fs_remove_tree, fs, dir, COMING, err);
    return rc == TSM_OK ? tsm_fs_sync_dir(fs, dir, err) : rc;
}

/* Puts the files of the next manifest into their places. May be done again and again. */
static int complete(const struct tsm_fs *fs, const char *dir, const struct tsm_manifest *m,
                    struct tsm_err *err)
{
    if (!m->nested)
        return place(fs, dir, m, dir, m, err);
    struct tsm_manifest stored = {0};
    char *inner = tsm_stored_dir(dir, true);
    int rc = tsm_nested_rename(m, &stored, err);
    if (rc == TSM_OK)
        rc = tsm_nested_make(fs, dir, err);
    if (rc == TSM_OK)
        rc = place(fs, dir, m, inner, &stored, err);
    tsm_manifest_release(&stored);
    tsm_free(inner);
    return rc;
}

static int take_lock(const struct tsm_fs *fs, const char *dir, struct tsm_lock *lock,
                     struct tsm_err *err)
{
    char *path = tsm_path_join(dir, LOCK);
    int rc = tsm_lock_take(fs, path, "tsm-cluster", lock, err);
    tsm_free(path);
    return rc;
}

int tsm_backup_hold(const struct tsm_fs *fs, const char *dir, struct tsm_lock *lock,
                    struct tsm_err *err)
{
    struct tsm_manifest m = {0};
    int rc = tsm_backup_is_folder(fs, dir) ? take_lock(fs, dir, lock, err) : TSM_OK;
    if (!tsm_backup_is_pending(fs, dir))
        return rc == TSM_ELOCKED ? rc : TSM_OK;
    if (rc == TSM_OK)
        rc = tsm_backup_load(fs, dir, &m, err);
    if (rc == TSM_OK)
        rc = complete(fs, dir, &m, err);
    tsm_manifest_release(&m);
    return rc;
}

/* Whether the folder has a meta.db of the same installation. */
static bool is_related(const struct tsm_manifest *m, const char *dir)
{
    struct tsm_meta meta;
    char *inner = tsm_stored_dir(dir, tsm_nested_is(m->fs, dir));
    bool related = tsm_meta_load(m->fs, inner, &meta, NULL) == TSM_OK &&
                   meta.cluster_id == m->meta.cluster_id;
    tsm_meta_release(&meta);
    tsm_free(inner);
    return related;
}

/* Nothing of others is overwritten: a file named "backup" may be anybody's. */
static int check_target(const struct tsm_backup_run *r, const struct tsm_manifest *m,
                        struct tsm_err *err)
{
    struct tsm_manifest old = {0};
    bool empty;
    int rc = tsm_layout_is_empty(m->fs, r->to, &empty, err);
    if (rc != TSM_OK || empty)
        return rc;
    if (tsm_nested_is_content(m->fs, r->to))
        return tsm_err_set(err, TSM_EEXISTS, "%s: " ONLY_CONTENT, r->to);
    bool ours = tsm_backup_is_folder(m->fs, r->to) &&
                (tsm_layout_has(m->fs, r->to, COMING) || is_related(m, r->to) ||
                 tsm_backup_load(m->fs, r->to, &old, NULL) == TSM_OK);
    tsm_manifest_release(&old);
    if (!ours)
        return tsm_err_set(err, TSM_EEXISTS, "%s: is not empty, and no backup", r->to);
    if (tsm_layout_has(m->fs, r->to, tsm_nested_is(m->fs, r->to) ? TSM_NESTED "/raft" : "raft"))
        return tsm_err_set(err, TSM_EEXISTS,
                           "%s: a daemon has worked on this backup: it is none any more", r->to);
    return TSM_OK;
}

/* Locks the target, and reads what it has. A damaged manifest only costs time: files are read. */
static int open_target(const struct tsm_backup_run *r, struct tsm_lock *lock,
                       struct tsm_manifest *old, struct tsm_err *err)
{
    const struct tsm_fs *fs = r->content.opt.fs;
    int rc = r->dry_run ? TSM_OK : at(tsm_fs_make_dirs, fs, r->to, COMING, err);
    if (rc == TSM_OK && !r->dry_run)
        rc = take_lock(fs, r->to, lock, err);
    if (rc != TSM_OK)
        return rc;
    rc = tsm_backup_load(fs, r->to, old, err);
    if (rc == TSM_ENOTFOUND || rc == TSM_ECORRUPT)
        return TSM_OK;
    bool pending = rc == TSM_OK && !r->dry_run && tsm_backup_is_pending(fs, r->to);
    return pending ? complete(fs, r->to, old, err) : rc;
}

/* A nested backup stays so. The earlier names count, too: the file system may have merged them. */
static int choose_layout(const struct tsm_backup_run *r, struct tsm_manifest *m,
                         struct tsm_manifest *old, struct tsm_err *err)
{
    m->nested = old->nested = old->nested || tsm_nested_is(m->fs, r->to);
    if (m->nested || r->dry_run)
        return TSM_OK;
    char *coming = tsm_path_join(r->to, COMING);
    int rc = tsm_nested_check_fit(m->fs, coming, &m->meta, err);
    if (rc == TSM_OK)
        rc = tsm_nested_check_fit(m->fs, coming, &old->meta, err);
    m->nested = rc == TSM_ELIMIT;
    tsm_free(coming);
    return m->nested ? TSM_OK : rc;
}

/* Whether the backup's file `own` may have been a hard link to an earlier file of the source, which
 * a repair has replaced by f. Then it has shared the damage. */
static bool has_lost_link(const struct tsm_backup_run *r, const struct tsm_backup_file *f,
                          const struct tsm_fs_stat *own)
{
    const struct tsm_fs *fs = r->content.opt.fs;
    struct tsm_fs_stat st;
    if (r->dry_run || f->fd < 0 || (fs->stat(fs->ctx, f->path, &st) == 0 && st.node == own->node))
        return false;
    char *trial = tsm_path_join(r->to, COMING "/link");
    bool linked = tsm_pin_link(fs, f, trial);
    if (linked)
        fs->unlink(fs->ctx, trial);
    tsm_free(trial);
    return linked;
}

/* A TSM file with its digest in the earlier manifest is read again only on suspicion of damage. */
static bool has_file(const struct tsm_backup_run *r, const struct tsm_manifest *old,
                     const struct tsm_backup_file *f)
{
    const struct tsm_fs *fs = r->content.opt.fs;
    struct tsm_fs_stat st, list;
    const struct tsm_backup_file *same = tsm_manifest_find_same(old, f);
    if (!same && old->n && !tsm_backup_file_is_live(&old->meta, f))
        return false; /* its path may lead into a folder that differs by case, and is to go */
    char *path = tsm_stored_path(r->to, old->nested, f);
    bool there = fs->stat(fs->ctx, path, &st) == 0 && st.size == f->size;
    bool known = there && tsm_file_kind(f->name) == TSM_KIND_TSM && same &&
                 same->mtime == f->mtime && look(fs, r->to, LIST, &list) &&
                 st.mtime <= list.mtime && !has_lost_link(r, f, &st);
    there = there && (known || tsm_content_is_at(fs, f, path));
    tsm_free(path);
    return there;
}

/* When the layout changes, an evicted file comes from the earlier backup: its pool may be lost. */
static int move_file(struct tsm_backup_run *r, struct tsm_manifest *m, struct tsm_backup_file *f,
                     const char *to, struct tsm_err *err)
{
    struct tsm_fs_stat st;
    char *own = tsm_backup_file_path(r->to, f);
    int rc = f->fd < 0 && tsm_content_is_at(m->fs, f, own) ? tsm_pin_open(m, f, own, &st, err)
                                                           : TSM_OK;
    tsm_free(own);
    return rc == TSM_OK ? get_file(r, f, to, err) : rc;
}

/* The empty folder marks the beginning of a backup. */
static int clear_coming(const struct tsm_fs *fs, const char *dir, struct tsm_err *err)
{
    int rc = at(tsm_fs_remove_tree, fs, dir, COMING, err);
    return rc == TSM_OK ? at(tsm_fs_make_dirs, fs, dir, COMING, err) : rc;
}

int tsm_backup_discard(const struct tsm_fs *fs, const char *dir, struct tsm_err *err)
{
    struct tsm_fs_stat st;
    char *next = tsm_path_join(dir, NEXT_LIST);
    bool unneeded = fs->stat(fs->ctx, next, &st) == -ENOENT && tsm_layout_has(fs, dir, COMING);
    tsm_free(next);
    return unneeded ? clear_coming(fs, dir, err) : TSM_OK;
}

static int gather(struct tsm_backup_run *r, struct tsm_manifest *m, const struct tsm_manifest *old,
                  struct tsm_err *err)
{
    int rc = r->dry_run ? TSM_OK : clear_coming(m->fs, r->to, err);
    for (size_t i = 0; i < m->n && rc == TSM_OK; i++, r->files++) {
        struct tsm_backup_file *f = &m->files[i];
        struct tsm_err cause;
        char *to = coming_path(r->to, i);
        r->evicted += f->pool || tsm_file_kind(f->name) == TSM_KIND_TAIL;
        if (m->nested != old->nested)
            rc = note(r, move_file(r, m, f, to, &cause), &cause, err);
        else if (!has_file(r, old, f))
            rc = note(r, get_file(r, f, to, &cause), &cause, err);
        tsm_manifest_close(m, f);
        tsm_free(to);
    }
    return conclude(r, rc, err);
}

static int read_seal(const struct tsm_fs *fs, const char *dir, const char *name, uint64_t *seal,
                     struct tsm_err *err)
{
    struct tsm_buf bytes = {0};
    char *path = tsm_path_join(dir, name);
    int rc = tsm_fs_read_file(fs, path, TSM_MANIFEST_MAX, &bytes, err);
    *seal = tsm_hash(tsm_buf_view(&bytes));
    tsm_buf_release(&bytes);
    tsm_free(path);
    return rc;
}

static int promote(const struct tsm_fs *fs, const char *dir, struct tsm_err *err)
{
    struct tsm_lock lock = {0};
    char *from = tsm_path_join(dir, STAGED), *to = tsm_path_join(dir, NEXT_LIST);
    int e = fs->rename(fs->ctx, from, to);
    int rc = e ? tsm_err_sys(err, -e, "rename %s to %s", from, to)
               : tsm_fs_sync_parent(fs, to, err);
    if (rc == TSM_OK)
        rc = tsm_backup_hold(fs, dir, &lock, err);
    tsm_lock_release(&lock);
    tsm_free(from);
    tsm_free(to);
    return rc;
}

int tsm_backup_settle(const struct tsm_fs *fs, const char *dir, uint64_t seal, struct tsm_err *err)
{
    uint64_t found;
    int rc = read_seal(fs, dir, STAGED, &found, err);
    if (rc == TSM_OK && found == seal)
        return promote(fs, dir, err);
    if (rc == TSM_OK || rc == TSM_ENOTFOUND)
        rc = read_seal(fs, dir, tsm_backup_is_pending(fs, dir) ? NEXT_LIST : LIST, &found, err);
    if (rc == TSM_ENOTFOUND || (rc == TSM_OK && found != seal))
        rc = tsm_err_set(err, TSM_ECORRUPT,
                         "%s: is missing, or not the backup that the cluster's manifest names",
                         dir);
    return rc;
}

static int commit(struct tsm_backup_run *r, const struct tsm_manifest *m, struct tsm_err *err)
{
    const char *dir = r->to;
    int rc = at(tsm_fs_sync_dir, m->fs, dir, COMING, err);
    if (rc == TSM_OK) /* an earlier try may have been killed when it had just made the folder */
        rc = at(tsm_fs_sync_way, m->fs, dir, COMING, err);
    if (rc == TSM_OK)
        rc = save_manifest(m->fs, dir, r->staged ? STAGED : NEXT_LIST, m, err);
    if (rc == TSM_OK && r->staged)
        return read_seal(m->fs, dir, STAGED, &r->seal, err);
    return rc == TSM_OK ? complete(m->fs, dir, m, err) : rc;
}

struct target {
    const struct tsm_backup_run *r;
    const struct tsm_manifest *old;
};

static bool target_has(void *ctx, const struct tsm_backup_file *f)
{
    const struct target *t = ctx;
    return has_file(t->r, t->old, f);
}

static void target_say(void *ctx, const char *message)
{
    const struct target *t = ctx;
    if (t->r->fault)
        t->r->fault(t->r->ctx, message);
}

static int choose_files(const struct tsm_backup_run *r, struct tsm_manifest *m,
                        const struct tsm_manifest *old, struct tsm_err *err)
{
    struct target t = {r, old};
    struct tsm_renewal renewal = {.before = old,
                                  .folder = r->to,
                                  .references = r->references,
                                  .has = target_has,
                                  .say = target_say,
                                  .ctx = &t};
    if (!r->take_over && tsm_pin_is_foreign(m, old))
        return tsm_err_set(err, TSM_EEXISTS,
                           "%s: is a backup of another installation than %s: use an empty folder, "
                           "or --take-over",
                           r->to, r->from);
    int rc = r->take_over ? TSM_OK : tsm_renewal_check_replaced(m, old, r->to, err);
    if (rc == TSM_OK)
        rc = tsm_pin_check_complete(m, r->from, old, err);
    if (rc == TSM_OK)
        rc = tsm_renewal_plan(&renewal, m, err);
    return rc == TSM_OK && r->chosen ? r->chosen(r->chosen_ctx, m, err) : rc;
}

int tsm_backup_take(struct tsm_backup_run *r, struct tsm_manifest *m, struct tsm_err *err)
{
    struct tsm_manifest old = {0};
    struct tsm_lock lock = {0};
    const char *scratch = tsm_arena_printf(&m->arena, "%s/" FETCHED, r->to);
    int rc = check_target(r, m, err);
    if (rc == TSM_OK)
        rc = open_target(r, &lock, &old, err);
    bool locked = rc == TSM_OK && !r->dry_run, fetches = rc == TSM_OK && r->fetch;
    if (fetches && (rc = tsm_fs_remove_tree(m->fs, scratch, err)) == TSM_OK)
        rc = r->fetch(r, scratch, err);
    if (rc == TSM_OK)
        rc = choose_layout(r, m, &old, err);
    if (rc == TSM_OK)
        rc = choose_files(r, m, &old, err);
    if (rc == TSM_OK)
        rc = gather(r, m, &old, err);
    int removed = fetches ? tsm_fs_remove_tree(m->fs, scratch, rc == TSM_OK ? err : NULL) : TSM_OK;
    rc = rc == TSM_OK ? removed : rc;
    if (rc == TSM_OK && r->dropping && tsm_renewal_drops(m, &old))
        rc = r->dropping(r->ctx, err);
    if (rc == TSM_OK && !r->dry_run)
        rc = commit(r, m, err);
    if (rc == TSM_ENOSPC && locked)
        (void)tsm_backup_discard(m->fs, r->to, NULL); /* else the next run does */
    tsm_lock_release(&lock);
    tsm_manifest_release(&old);
    r->done = rc == TSM_OK;
    return r->done ? tsm_renewal_result(m, err) : rc;
}

/* ---- reading a backup ------------------------------------------------------------------------ */

static int open_file(const char *dir, struct tsm_manifest *m, size_t i, bool pending,
                     struct tsm_err *err)
{
    struct tsm_backup_file *f = &m->files[i];
    struct tsm_fs_stat st;
    char *coming = coming_path(dir, i), *path = tsm_stored_path(dir, m->nested, f);
    int rc = pending ? tsm_pin_open(m, f, coming, &st, err) : TSM_ENOTFOUND;
    if (rc == TSM_ENOTFOUND)
        rc = tsm_pin_open(m, f, path, &st, err);
    if (rc == TSM_ENOTFOUND || (rc == TSM_OK && (st.size != f->size || !f->digest)))
        rc = tsm_err_set(err, TSM_ECORRUPT, "%s: is missing, or not what was backed up", path);
    if (rc != TSM_OK)
        tsm_manifest_close(m, f);
    tsm_free(coming);
    tsm_free(path);
    return rc;
}

int tsm_backup_seed(struct tsm_backup_run *r, struct tsm_err *err)
{
    struct tsm_manifest m;
    struct tsm_err cause;
    int rc = tsm_backup_load(r->content.opt.fs, r->from, &m, err);
    if (rc == TSM_OK)
        rc = tsm_fs_make_dirs(m.fs, r->to, err);
    for (size_t i = 0; i < m.n && rc == TSM_OK; i++) {
        struct tsm_backup_file *f = &m.files[i];
        char *folder = tsm_stored_folder(r->to, m.nested, f), *to = tsm_path_join(folder, f->name);
        if (open_file(r->from, &m, i, false, &cause) != TSM_OK ||
            tsm_content_read(&r->content, f, NULL, NULL, &cause) != TSM_OK)
            rc = note(r, tsm_err_wrap(&cause, TSM_ECORRUPT, "an earlier generation is damaged"),
                      &cause, err);
        else if ((rc = tsm_fs_make_dirs(m.fs, folder, err)) == TSM_OK)
            rc = get_file(r, f, to, err);
        tsm_manifest_close(&m, f);
        tsm_free(folder);
        tsm_free(to);
    }
    if (rc == TSM_OK)
        rc = save_manifest(m.fs, r->to, LIST, &m, err);
    tsm_manifest_release(&m);
    return rc;
}

int tsm_backup_copy(struct tsm_backup_run *r, struct tsm_err *err)
{
    struct tsm_manifest m;
    struct tsm_lock lock = {0};
    struct tsm_err cause;
    int rc = tsm_backup_load(r->content.opt.fs, r->from, &m, err);
    if (rc == TSM_OK && (rc = clear_coming(m.fs, r->to, err)) == TSM_OK)
        rc = take_lock(m.fs, r->to, &lock, err);
    r->content.keep_damaged = true;
    for (size_t i = 0; i < m.n && rc == TSM_OK; i++) {
        char *to = coming_path(r->to, i);
        rc = open_file(r->from, &m, i, false, &cause);
        rc = note(r, rc == TSM_OK ? get_file(r, &m.files[i], to, &cause) : rc, &cause, err);
        tsm_manifest_close(&m, &m.files[i]);
        tsm_free(to);
    }
    if (rc == TSM_OK)
        rc = commit(r, &m, err);
    tsm_lock_release(&lock);
    tsm_manifest_release(&m);
    return rc;
}

static int check_file(struct tsm_backup_run *r, struct tsm_manifest *m,
                      const struct tsm_backup_file *f, bool objects, struct tsm_err *err)
{
    struct tsm_backup_file evicted;
    int rc = tsm_content_read(&r->content, f, NULL, NULL, err);
    if (rc != TSM_OK || tsm_file_kind(f->name) != TSM_KIND_TAIL)
        return rc;
    rc = tsm_pin_evicted(m, f, &evicted, err);
    if (rc != TSM_OK || tsm_manifest_find_same(m, &evicted))
        return rc;
    r->evicted++;
    return objects ? tsm_intact_check_object(&r->content, &evicted, err) : rc;
}

/* Pins the files of a database (empty: of all), and reads them; with `objects` evicted ones,
 * too. */
static int open_backup(struct tsm_backup_run *r, struct tsm_manifest *m, struct tsm_str database,
                       bool objects, struct tsm_err *err)
{
    struct tsm_err cause;
    bool pending = tsm_backup_is_pending(m->fs, r->from);
    int rc = TSM_OK;
    for (size_t i = 0; i < m->n && rc == TSM_OK; i++)
        if (!database.n || tsm_str_eq(database, m->files[i].db))
            rc = note(r, open_file(r->from, m, i, pending, &cause), &cause, err);
    for (size_t i = 0; i < m->n && rc == TSM_OK; i++)
        if (m->files[i].fd >= 0)
            rc = note(r, check_file(r, m, &m->files[i], objects, &cause), &cause, err);
    return conclude(r, rc, err);
}

static int report_gaps(struct tsm_backup_run *r, const struct tsm_manifest *m,
                       struct tsm_str database, struct tsm_err *err)
{
    struct tsm_err cause;
    int rc = TSM_OK;
    for (size_t i = 0; i < m->ngaps && rc == TSM_OK; i++)
        if ((!database.n || tsm_str_eq(database, m->gaps[i].db)) &&
            tsm_backup_file_is_live(&m->meta, &m->gaps[i])) {
            r->gaps++;
            rc = note(r, tsm_renewal_gap(r->from, &m->gaps[i], &cause), &cause, err);
        }
    return conclude(r, rc, err);
}

int tsm_backup_verify(struct tsm_backup_run *r, struct tsm_str database, struct tsm_err *err)
{
    struct tsm_manifest m;
    int rc = tsm_backup_load(r->content.opt.fs, r->from, &m, err);
    if (rc == TSM_OK)
        rc = open_backup(r, &m, database, true, err);
    if (rc == TSM_OK)
        rc = report_gaps(r, &m, database, err);
    for (size_t i = 0; i < m.n; i++) {
        r->files += m.files[i].fd >= 0;
        r->copied_bytes += m.files[i].fd >= 0 ? m.files[i].size : 0;
    }
    tsm_manifest_release(&m);
    return rc;
}

static int restore_files(struct tsm_backup_run *r, const struct tsm_manifest *m,
                         struct tsm_err *err)
{
    int rc = TSM_OK;
    for (size_t i = 0; i < m->n && rc == TSM_OK; i++, r->files++) {
        const struct tsm_backup_file *f = &m->files[i];
        struct tsm_err cause;
        char *path = tsm_backup_file_path(r->to, f);
        rc = note(r, get_file(r, f, path, &cause), &cause, err);
        tsm_free(path);
    }
    return conclude(r, rc, err);
}

/* The manifest, with the paths of its files. The folder's meta.db and inventories can stand in. */
static int load_remains(struct tsm_rescue *rescue, const char *dir, struct tsm_manifest *m,
                        struct tsm_err *err)
{
    const struct tsm_fs *fs = rescue->fs;
    struct tsm_err cause;
    bool pending = tsm_backup_is_pending(fs, dir), nested = tsm_nested_is(fs, dir);
    int rc = tsm_backup_load(fs, dir, m, &cause);
    for (size_t i = 0; i < m->n; i++) {
        char *coming = coming_path(dir, i), *path = tsm_stored_path(dir, m->nested, &m->files[i]);
        bool waits = pending && tsm_fs_exists(fs, coming);
        m->files[i].path = tsm_arena_str(&m->arena, tsm_str_of(waits ? coming : path)).p;
        tsm_free(coming);
        tsm_free(path);
    }
    if (rc == TSM_OK)
        return rc;
    if (!tsm_backup_is_folder(fs, dir) || tsm_nested_is_content(fs, dir))
        return tsm_err_set(err, rc, "%s", cause.msg);
    tsm_rescue_say(rescue, "%s; the files are taken as they are found%s", cause.msg,
                   nested ? ", with the names that they have in '" TSM_NESTED "'" : "");
    char *inner = tsm_stored_dir(dir, nested);
    rescue->no_catalog = tsm_meta_load(fs, inner, &m->meta, &cause) != TSM_OK;
    if (rescue->no_catalog)
        tsm_rescue_say(rescue, "%s", cause.msg);
    rc = tsm_rescue_find(fs, inner, m, err);
    tsm_free(inner);
    return rc;
}

static int rescue_as(struct tsm_backup_run *r,
                     void (*adapt)(const void *ctx, struct tsm_manifest *m), const void *ctx,
                     struct tsm_err *err)
{
    const struct tsm_fs *fs = r->content.opt.fs;
    struct tsm_rescue rescue = {.fs = fs, .dir = r->to, .say = r->fault, .ctx = r->ctx};
    struct tsm_manifest m;
    struct tsm_lock lock = {0};
    int rc = load_remains(&rescue, r->from, &m, err);
    if (rc == TSM_OK && adapt && !rescue.no_catalog)
        adapt(ctx, &m);
    if (rc == TSM_OK)
        rc = tsm_layout_check_new(fs, r->to, err);
    if (rc == TSM_OK)
        rc = tsm_nested_check_restore(fs, r->to, TSM_RESTORING, &m.meta, err);
    if (rc == TSM_OK)
        rc = tsm_layout_begin_restore(fs, r->to, &lock, err);
    if (rc == TSM_OK)
        rc = tsm_rescue_fetch(&rescue, &r->content, &m, err);
    if (rc == TSM_OK)
        rc = tsm_rescue_mend(&rescue, &m, err);
    if (rc == TSM_OK && adapt && rescue.no_catalog)
        adapt(ctx, &m);
    if (rc == TSM_OK)
        rc = tsm_layout_list(fs, r->to, &m, err);
    if (rc == TSM_OK)
        rc = tsm_layout_finish_restore(fs, r->to, &m, err);
    rc = tsm_layout_end_restore(r->to, &lock, rc, err);
    r->done = rc == TSM_OK;
    r->files = m.n;
    if (r->done)
        rc = report_gaps(r, &m, tsm_str("", 0), err);
    if (r->done && (rescue.damaged || r->faults))
        rc = tsm_err_set(err, TSM_ECORRUPT, "%s: is damaged; %s has all that is intact", r->from,
                         r->to);
    tsm_manifest_release(&m);
    return rc;
}

int tsm_backup_restore(struct tsm_backup_run *r, struct tsm_err *err)
{
    return tsm_backup_restore_as(r, NULL, NULL, err);
}

int tsm_backup_restore_as(struct tsm_backup_run *r,
                          void (*adapt)(const void *ctx, struct tsm_manifest *m), const void *ctx,
                          struct tsm_err *err)
{
    const struct tsm_fs *fs = r->content.opt.fs;
    struct tsm_manifest m;
    struct tsm_lock lock = {0};
    if (r->rescue)
        return rescue_as(r, adapt, ctx, err);
    int rc = tsm_backup_load(fs, r->from, &m, err);
    if (rc == TSM_OK)
        rc = tsm_layout_check_new(fs, r->to, err);
    if (rc == TSM_OK)
        rc = open_backup(r, &m, tsm_str("", 0), r->references || r->dry_run, err);
    if ((rc == TSM_ENOTFOUND || rc == TSM_EIO) && tsm_backup_is_folder(fs, r->from) &&
        !tsm_nested_is_content(fs, r->from)) /* a lost manifest, or a bad sector */
        tsm_rescue_offer(TSM_ECORRUPT, err);
    if (rc == TSM_OK && adapt)
        adapt(ctx, &m);
    if (rc == TSM_OK && !r->references)
        rc = tsm_pin_resolve(&m, err);
    if (rc == TSM_OK && !r->dry_run)
        rc = tsm_nested_check_restore(fs, r->to, TSM_RESTORING, &m.meta, err);
    if (rc == TSM_OK && !r->dry_run)
        rc = tsm_layout_begin_restore(fs, r->to, &lock, err);
    if (rc == TSM_OK && !r->dry_run)
        rc = tsm_layout_prepare(fs, r->to, &m, err);
    if (rc == TSM_OK)
        rc = restore_files(r, &m, err);
    if (rc == TSM_OK && !r->dry_run)
        rc = tsm_layout_list(fs, r->to, &m, err);
    if (rc == TSM_OK && !r->dry_run)
        rc = tsm_layout_finish_restore(fs, r->to, &m, err);
    rc = tsm_layout_end_restore(r->to, &lock, rc, err);
    r->done = rc == TSM_OK;
    if (r->done)
        rc = report_gaps(r, &m, tsm_str("", 0), err);
    tsm_manifest_release(&m);
    return rc;
}
