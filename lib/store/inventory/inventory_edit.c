/* store/inventory/inventory_edit.c: edits an inventory, and recovers interrupted edits. */
#include "store/inventory/inventory_impl.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/base64.h"
#include "base/banned.h"

enum { SHORT_JOURNAL = 8192 };

/* Appends the items durably, and releases them. */
static int commit(struct tsm_inventory *v, const char *reason, struct tsm_buf *items, int rc,
                  struct tsm_err *err)
{
    if (rc == TSM_OK && items->len)
        rc = tsm_inventory_append(v, reason, tsm_buf_view(items), true, err);
    tsm_buf_release(items);
    return rc;
}

static const char *name_of(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash ? slash + 1 : path;
}

/* Whether nobody else has written to the journal since v was loaded. */
static bool is_up_to_date(const struct tsm_inventory *v)
{
    struct tsm_fs_stat st;
    return v->id && v->fs->stat(v->fs->ctx, v->path, &st) == 0 && st.size == v->bytes;
}

/* The inventory of the shard that has this file. */
static int open_around(const struct tsm_fs *fs, const char *path, struct tsm_inventory *v,
                       struct tsm_err *err)
{
    size_t n = (size_t)(name_of(path) - path);
    char *folder = n ? tsm_strndup(path, n > 1 ? n - 1 : n) : tsm_strdup(".");
    int rc = tsm_inventory_load(fs, folder, v, err);
    tsm_free(folder);
    return rc == TSM_OK ? tsm_inventory_begin(v, err) : rc;
}

/* Lists the file as it is now. */
static int put_found(struct tsm_inventory *v, struct tsm_buf *items, const char *name,
                     struct tsm_err *err)
{
    struct tsm_listed_file f = {.name = name};
    int rc = tsm_inventory_measure(v->fs, tsm_inventory_path(v, name), &f, err);
    if (rc == TSM_OK)
        tsm_inventory_put_file(items, "add", &f);
    return rc;
}

/* The same, or the item `otherwise` if there is no such file. */
static int put_if_found(struct tsm_inventory *v, struct tsm_buf *items, const char *name,
                        const char *otherwise, struct tsm_err *err)
{
    int rc = put_found(v, items, name, err);
    if (rc == TSM_ENOTFOUND)
        tsm_buf_printf(items, " %s:%s", otherwise, name);
    return rc == TSM_ENOTFOUND ? TSM_OK : rc;
}

/* Whether the journal has yet to say that the file is damaged, or no longer is. */
static bool lacks_note(const struct tsm_listed_file *f)
{
    return f->state != TSM_LISTED_UNREADABLE &&
           f->noted != (f->state == TSM_LISTED_MISSING || f->state == TSM_LISTED_CHANGED);
}

static void put_notes(const struct tsm_inventory *v, struct tsm_buf *items)
{
    for (size_t i = 0; i < v->n; i++)
        if (lacks_note(&v->files[i]))
            tsm_buf_printf(items, " %s:%s", v->files[i].noted ? "intact" : "damaged",
                           v->files[i].name);
}

/* ---- edits ----------------------------------------------------------------------------------- */

/* The tombstone file that a new data file may bring along; NULL: this is none. */
static const char *companion(struct tsm_inventory_edit *e, const char *name)
{
    return e->verb != TSM_INVENTORY_WRITE || tsm_inventory_is_tombstone(name) ||
                   tsm_inventory_data_file(&e->inventory, name)
               ? NULL
               : tsm_inventory_sibling(&e->inventory, name, ".tombstone");
}

/* A removal is recorded without an fsync. If a power cut took that record, a new file of the same
 * name would count as the old one, with another content and without its tombstones. */
static bool reuses_name(const struct tsm_inventory_edit *e)
{
    const struct tsm_name_list *dropped = &e->inventory.dropped;
    for (size_t i = 0; i < e->n; i++)
        for (size_t k = 0; k < dropped->n; k++)
            if (tsm_inventory_are_siblings(name_of(e->paths[i]), dropped->names[k]))
                return true;
    return false;
}

int tsm_inventory_announce(struct tsm_inventory_edit *e, struct tsm_err *err)
{
    struct tsm_inventory *v = &e->inventory;
    struct tsm_buf items = {0};
    TSM_ASSERT(!e->source || e->n == 1);
    TSM_ASSERT(!strpbrk(e->reason, " \n"));
    e->announced = true;
    if (!is_up_to_date(v))
        tsm_inventory_release(v);
    int rc = e->n && !v->id ? open_around(e->fs, e->paths[0], v, err) : TSM_OK;
    if (rc != TSM_OK || !v->id)
        return rc;
    if (e->source)
        rc = tsm_inventory_measure(e->fs, e->source, &e->content, err);
    for (size_t i = 0; i < e->n; i++) {
        const char *name = name_of(e->paths[i]), *beside = companion(e, name);
        TSM_ASSERT(strncmp(e->paths[i], e->paths[0], (size_t)(name - e->paths[i])) == 0);
        tsm_inventory_put_pending(&items, e->verb, name);
        if (beside)
            tsm_inventory_put_pending(&items, e->verb, beside);
    }
    if (e->lossy)
        tsm_buf_puts(&items, " lossy:1");
    /* A flushed file is adopted if a power cut takes its lines, but not on a member with peers,
     * which a daemon may become at any moment. */
    bool durable = e->verb != TSM_INVENTORY_FLUSH || reuses_name(e) ||
                   tsm_fs_exists(e->fs, tsm_arena_printf(&v->arena, "%s/raft", v->dir));
    if (rc == TSM_OK)
        rc = tsm_inventory_append(v, e->reason, tsm_buf_view(&items), durable, err);
    tsm_buf_release(&items);
    return rc;
}

static int record(struct tsm_inventory_edit *e, int rc, struct tsm_err *err)
{
    struct tsm_inventory *v = &e->inventory;
    struct tsm_buf items = {0};
    TSM_ASSERT(e->announced || rc != TSM_OK);
    e->announced = false;
    for (size_t i = 0; i < e->n && v->id && rc == TSM_OK; i++) {
        const char *name = e->content.name = name_of(e->paths[i]), *beside = companion(e, name);
        if (e->verb == TSM_INVENTORY_REMOVE)
            tsm_buf_printf(&items, " drop:%s", name);
        else if (tsm_inventory_is_tombstone(name) && !tsm_inventory_data_file(v, name))
            tsm_buf_printf(&items, " cancel:%s", name);
        else if (e->source)
            tsm_inventory_put_file(&items, e->verb == TSM_INVENTORY_FLUSH ? "flushed" : "add",
                                   &e->content);
        else
            rc = put_found(v, &items, name, err);
        if (rc == TSM_OK && beside)
            rc = put_if_found(v, &items, beside, "cancel", err);
    }
    if (rc == TSM_OK)
        rc = tsm_inventory_append(v, e->reason, tsm_buf_view(&items), false, err);
    tsm_buf_release(&items);
    return rc;
}

int tsm_inventory_record(struct tsm_inventory_edit *e, int rc, struct tsm_err *err)
{
    rc = record(e, rc, err);
    tsm_inventory_release(&e->inventory);
    return rc;
}

static int rename_durably(const struct tsm_fs *fs, const char *from, const char *to,
                          struct tsm_err *err)
{
    int e = fs->rename(fs->ctx, from, to);
    return e < 0 ? tsm_err_sys(err, -e, "rename %s to %s", from, to)
                 : tsm_fs_sync_parent(fs, to, err);
}

int tsm_inventory_edit_file(struct tsm_inventory_edit *e, const char *temporary, const char *path,
                            struct tsm_err *err)
{
    e->verb = temporary ? TSM_INVENTORY_WRITE : TSM_INVENTORY_REMOVE;
    e->source = temporary;
    e->paths = &path;
    e->n = 1;
    int rc = tsm_inventory_announce(e, err);
    if (rc == TSM_OK && temporary)
        rc = rename_durably(e->fs, temporary, path, err);
    else if (rc == TSM_OK && (rc = tsm_fs_remove(e->fs, path, err)) == TSM_OK)
        rc = tsm_fs_sync_parent(e->fs, path, err);
    rc = record(e, rc, err);
    e->paths = NULL;
    e->n = 0;
    return rc;
}

int tsm_inventory_remove_file(const struct tsm_fs *fs, const char *reason, const char *path,
                              struct tsm_err *err)
{
    struct tsm_inventory_edit e = {.fs = fs, .reason = reason};
    int rc = tsm_inventory_edit_file(&e, NULL, path, err);
    tsm_inventory_release(&e.inventory);
    return rc;
}

int tsm_inventory_install_file(const struct tsm_fs *fs, const char *reason, const char *temporary,
                               const char *path, struct tsm_err *err)
{
    struct tsm_inventory_edit e = {.fs = fs, .reason = reason};
    int rc = tsm_inventory_edit_file(&e, temporary, path, err);
    tsm_inventory_release(&e.inventory);
    return rc;
}

int tsm_inventory_rename_file(const struct tsm_fs *fs, const char *reason, const char *from,
                              const char *to, struct tsm_err *err)
{
    struct tsm_inventory v;
    struct tsm_buf before = {0}, after = {0};
    int rc = open_around(fs, from, &v, err);
    const struct tsm_listed_file *old = tsm_inventory_find(&v, name_of(from));
    if (rc == TSM_OK && old) {
        struct tsm_listed_file f = {.name = name_of(to), .size = old->size, .digest = old->digest};
        const char *beside = tsm_inventory_sibling(&v, f.name, ".tombstone");
        tsm_buf_printf(&before, " remove:%s", old->name);
        tsm_buf_printf(&after, " drop:%s", old->name);
        if (tsm_inventory_is_name(f.name)) {
            tsm_buf_printf(&before, " write:%s write:%s", f.name, beside);
            tsm_inventory_put_file(&after, "add", &f);
            rc = put_if_found(&v, &after, beside, "cancel", err);
        }
    }
    rc = commit(&v, reason, &before, rc, err);
    if (rc == TSM_OK)
        rc = rename_durably(fs, from, to, err);
    rc = commit(&v, reason, &after, rc, err);
    tsm_inventory_release(&v);
    return rc;
}

int tsm_inventory_miss(struct tsm_inventory *v, const struct tsm_name_list *files,
                       struct tsm_str statement, struct tsm_err *err)
{
    struct tsm_buf items = {0};
    if (!files->n)
        return TSM_OK;
    tsm_buf_puts(&items, " statement:");
    tsm_base64_encode(&items, statement);
    for (size_t i = 0; i < files->n; i++)
        tsm_buf_printf(&items, " missed:%s", files->names[i]);
    put_notes(v, &items);
    return commit(v, "delete", &items, TSM_OK, err);
}

int tsm_inventory_caught_up(struct tsm_inventory *v, const char *name, struct tsm_err *err)
{
    const char *item = tsm_arena_printf(&v->arena, " applied:%s", name);
    return tsm_inventory_append(v, "delete", tsm_str_of(item), true, err);
}

int tsm_inventory_own_traces(struct tsm_inventory *v, struct tsm_err *err)
{
    return tsm_inventory_has_external_change(v)
               ? tsm_inventory_append(v, "delete", TSM_STR(""), true, err)
               : TSM_OK;
}

int tsm_inventory_confirm(struct tsm_inventory *v, struct tsm_err *err)
{
    return v->lossy ? tsm_inventory_append(v, "agreement", TSM_STR(" lossy:0"), true, err) : TSM_OK;
}

int tsm_inventory_accept_loss(struct tsm_inventory *v, struct tsm_err *err)
{
    struct tsm_buf items = {0};
    int rc = tsm_inventory_begin(v, err);
    tsm_buf_puts(&items, v->lost ? " lossy:1 lost:0" : " lossy:1");
    for (size_t i = 0; i < v->unlisted.n && rc == TSM_OK; i++)
        rc = put_found(v, &items, v->unlisted.names[i], err);
    for (size_t i = 0; i < v->n && rc == TSM_OK; i++)
        if (v->files[i].state == TSM_LISTED_STALE)
            tsm_buf_printf(&items, " applied:%s", v->files[i].name);
        else if (v->files[i].state != TSM_LISTED_INTACT)
            rc = put_if_found(v, &items, v->files[i].name, "drop", err);
    return commit(v, "accepted-loss", &items, rc, err);
}

int tsm_inventory_mark_lost(struct tsm_inventory *v, struct tsm_err *err)
{
    return v->lost || v->lossy ? TSM_OK
                               : tsm_inventory_append(v, "damage", TSM_STR(" lost:1"), true, err);
}

int tsm_inventory_replace(const struct tsm_fs *fs, const char *folder, const char *reason,
                          const struct tsm_listed_file *files, size_t n, struct tsm_err *err)
{
    struct tsm_inventory v;
    struct tsm_buf items = {0};
    int rc = tsm_inventory_load(fs, folder, &v, err);
    v.n = v.npending = v.nmissed = v.vanished.n = 0;
    v.lossy = v.lost = false;
    for (size_t i = 0; i < n; i++)
        tsm_inventory_put_file(&items, "add", &files[i]);
    tsm_inventory_apply(&v, tsm_buf_view(&items));
    tsm_buf_reset(&items);
    for (size_t i = 0; i < v.n; i++)
        if (!tsm_inventory_data_file(&v, v.files[i].name))
            tsm_buf_printf(&items, " drop:%s", v.files[i].name);
    tsm_inventory_apply(&v, tsm_buf_view(&items));
    if (rc == TSM_OK)
        rc = tsm_inventory_rewrite(&v, reason, err);
    tsm_buf_release(&items);
    tsm_inventory_release(&v);
    return rc;
}

/* ---- interrupted edits ----------------------------------------------------------------------- */

static bool is_there(struct tsm_inventory *v, const char *name)
{
    return tsm_fs_exists(v->fs, tsm_inventory_path(v, name));
}

/* Whether a data file that was to take the place of the removed one has not arrived. A file that
 * was announced after the removal belongs to a later edit. */
static bool lacks_output(struct tsm_inventory *v, const struct tsm_pending_file *removed)
{
    for (size_t i = 0; i < v->npending; i++)
        if (v->pending[i].verb == TSM_INVENTORY_WRITE &&
            v->pending[i].version <= removed->version &&
            !tsm_inventory_is_tombstone(v->pending[i].name) && !is_there(v, v->pending[i].name))
            return true;
    return false;
}

/* A file that cannot be read is listed without a digest: it must not keep out its own repair. */
static int put_outcome(struct tsm_inventory *v, struct tsm_buf *items,
                       const struct tsm_pending_file *p, bool external, struct tsm_err *err)
{
    struct tsm_fs_stat st = {0};
    bool there;
    int rc = tsm_fs_look(v->fs, tsm_inventory_path(v, p->name), &st, &there, err);
    if (rc != TSM_OK || (!there && p->verb == TSM_INVENTORY_FLUSH)) /* which may still be at work */
        return rc;
    bool orphan = tsm_inventory_is_tombstone(p->name) && !tsm_inventory_data_file(v, p->name) &&
                  !is_there(v, tsm_inventory_sibling(v, p->name, ".tsm"));
    if (p->verb == TSM_INVENTORY_REMOVE && !there && (external || !lacks_output(v, p)))
        tsm_buf_printf(items, " drop:%s", p->name);
    else if ((p->verb == TSM_INVENTORY_REMOVE && !p->unrecorded) || !there || orphan)
        tsm_buf_printf(items, " cancel:%s", p->name);
    else if (put_found(v, items, p->name, NULL) != TSM_OK)
        tsm_inventory_put_file(items, "add",
                               &(struct tsm_listed_file){.name = p->name, .size = st.size});
    return TSM_OK;
}

static int recover_locked(const struct tsm_fs *fs, const char *folder, bool external,
                          struct tsm_err *err)
{
    struct tsm_inventory v;
    struct tsm_buf items = {0};
    int rc = tsm_inventory_check_as(fs, folder, external, &v, err);
    put_notes(&v, &items);
    for (size_t i = 0; i < v.npending && rc == TSM_OK; i++)
        rc = put_outcome(&v, &items, &v.pending[i], external, err);
    tsm_buf_str(&items, tsm_buf_view(&v.adoption));
    if (rc == TSM_OK && items.len) /* the journal must not be ahead of the disk */
        rc = tsm_fs_sync_dir(fs, folder, err);
    /* Also without items, as each line records the traces. */
    bool durable = items.len || tsm_inventory_series_changed(&v);
    if (rc == TSM_OK && (durable || external || v.touched || tsm_inventory_traces_differ(&v)))
        rc = tsm_inventory_append(&v, external || v.adoption.len ? "adoption" : "recovery",
                                  tsm_buf_view(&items), durable, err);
    tsm_buf_release(&items);
    tsm_inventory_release(&v);
    return rc;
}

int tsm_inventory_lock(const struct tsm_fs *fs, const char *folder, const char *holder,
                       unsigned milliseconds, struct tsm_lock *lock, struct tsm_err *err)
{
    struct tsm_inventory v;
    *lock = (struct tsm_lock){0};
    int rc = tsm_inventory_load(fs, folder, &v, err);
    const char *path = tsm_arena_printf(&v.arena, "%s%sdelete.lock", folder,
                                        tsm_inventory_separator(folder));
    bool external = tsm_inventory_has_external_change(&v) &&
                    !tsm_inventory_is_replicated(fs, v.dir);
    /* A program that has reached the folder by another path counts as an older release. */
    if (v.path)
        holder = tsm_arena_printf(&v.arena, "%s" TSM_LOCK_MARK, holder);
    if (rc == TSM_OK)
        rc = tsm_lock_wait(fs, path, holder, milliseconds, lock, err);
    if (rc == TSM_OK && (rc = recover_locked(fs, folder, external, err)) == TSM_ENOSPC)
        rc = TSM_OK; /* a drop or a backup needs no room, and an edit fails by itself */
    if (rc != TSM_OK)
        tsm_lock_release(lock);
    tsm_inventory_release(&v);
    return rc;
}

/* ---- upkeep ---------------------------------------------------------------------------------- */

static int log_vanished(struct tsm_inventory *v, void (*warn)(void *ctx, const char *message),
                        void *ctx, struct tsm_err *err)
{
    if (!warn || !v->vanished.n)
        return TSM_OK;
    for (size_t i = 0; i < v->vanished.n; i++)
        warn(ctx, tsm_arena_printf(&v->arena, "%s/%s: another program has removed or replaced it",
                                   v->folder, v->vanished.names[i]));
    return tsm_inventory_append(v, "adoption", TSM_STR(" logged"), false, err);
}

/* A flush that has failed, or is at work, has changed nothing while its file is absent. */
static bool has_open_edit(struct tsm_inventory *v)
{
    for (size_t i = 0; i < v->npending; i++)
        if (v->pending[i].verb != TSM_INVENTORY_FLUSH || is_there(v, v->pending[i].name))
            return true;
    return false;
}

bool tsm_inventory_is_exact(struct tsm_inventory *v)
{
    for (size_t i = 0; i < v->n; i++)
        if (!v->files[i].digest)
            return false;
    return !v->adoption.len && !has_open_edit(v);
}

bool tsm_inventory_needs_recovery(struct tsm_inventory *v)
{
    if (!v->id)
        return tsm_fs_exists(v->fs, v->folder);
    for (size_t i = 0; i < v->n; i++)
        if (lacks_note(&v->files[i]))
            return true;
    /* An old lock file gets the mark, as an older release may write the same text again. */
    return has_open_edit(v) || v->adoption.len || v->vanished.n || v->touched ||
           v->traces[TSM_TRACE_LOCK] || tsm_inventory_traces_differ(v);
}

int tsm_inventory_recover(const struct tsm_fs *fs, const char *folder, const char *holder,
                          void (*warn)(void *ctx, const char *message), void *ctx,
                          struct tsm_err *err)
{
    struct tsm_inventory v;
    struct tsm_lock lock = {0};
    struct tsm_buf notes = {0};
    int rc = tsm_inventory_check(fs, folder, &v, err);
    if (!tsm_fs_exists(fs, folder)) { /* then it has no lock either */
        put_notes(&v, &notes);
        rc = commit(&v, "recovery", &notes, rc, err);
    } else if (rc == TSM_OK && !v.id) {
        if (v.bytes && warn)
            warn(ctx,
                 tsm_arena_printf(
                     &v.arena, "%s: the inventory is unreadable, and starts anew from the folder",
                     v.path));
        rc = tsm_inventory_begin(&v, err);
        if (rc == TSM_OK && v.traces[TSM_TRACE_LOCK])
            rc = tsm_inventory_lock(fs, folder, holder, 0, &lock, err);
    } else if (rc == TSM_OK &&
               (tsm_inventory_needs_recovery(&v) || tsm_inventory_series_changed(&v))) {
        tsm_inventory_release(&v);
        rc = tsm_inventory_lock(fs, folder, holder, 0, &lock, err);
        if (rc == TSM_OK)
            rc = tsm_inventory_load(fs, folder, &v, err);
        if (rc == TSM_OK)
            rc = log_vanished(&v, warn, ctx, err);
    }
    tsm_lock_release(&lock);
    tsm_inventory_release(&v);
    /* Whoever holds the lock has done the same. */
    return rc == TSM_ELOCKED || rc == TSM_ENOTFOUND ? TSM_OK : rc;
}

int tsm_inventory_record_digest(struct tsm_inventory *v, const struct tsm_listed_file *f,
                                const char *holder, struct tsm_err *err)
{
    struct tsm_inventory now = {0};
    struct tsm_listed_file read = {.name = f->name};
    struct tsm_buf item = {0};
    struct tsm_lock lock = {0};
    int rc = tsm_inventory_measure(v->fs, tsm_inventory_path(v, f->name), &read, err);
    if (rc == TSM_OK)
        rc = tsm_inventory_lock(v->fs, v->folder, holder, 0, &lock, err);
    if (rc == TSM_OK)
        rc = tsm_inventory_load(v->fs, v->folder, &now, err);
    const struct tsm_listed_file *same = tsm_inventory_find(&now, f->name);
    tsm_inventory_put_file(&item, "add", &read);
    if (rc == TSM_OK && same && !same->digest && same->size == read.size)
        rc = tsm_inventory_append(&now, "adoption", tsm_buf_view(&item), false, err);
    tsm_lock_release(&lock);
    tsm_buf_release(&item);
    tsm_inventory_release(&now);
    return rc;
}

static bool is_long(const struct tsm_inventory *v)
{
    struct tsm_buf all = {0};
    if (v->id && v->bytes > SHORT_JOURNAL)
        tsm_inventory_put_all(&all, v);
    bool is = all.len && v->bytes > SHORT_JOURNAL + 2 * all.len;
    tsm_buf_release(&all);
    return is;
}

int tsm_inventory_shorten(const struct tsm_fs *fs, const char *folder, struct tsm_err *err)
{
    struct tsm_inventory v;
    struct tsm_lock lock = {0};
    int rc = tsm_inventory_load(fs, folder, &v, err);
    bool due = rc == TSM_OK && is_long(&v) && tsm_fs_exists(fs, folder);
    tsm_inventory_release(&v);
    if (!due)
        return rc;
    rc = tsm_inventory_lock(fs, folder, "a flush", 0, &lock, err);
    if (rc == TSM_OK)
        rc = tsm_inventory_load(fs, folder, &v, err);
    if (rc == TSM_OK && v.id)
        rc = tsm_inventory_rewrite(&v, "summary", err);
    tsm_lock_release(&lock);
    tsm_inventory_release(&v);
    return rc == TSM_ELOCKED || rc == TSM_ENOSPC ? TSM_OK : rc;
}
