/* backup/rescue.c: takes what is intact out of a damaged backup, and names the rest. */
#include "backup/rescue.h"

#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "backup/layout.h"
#include "backup/pin.h"
#include "base/alloc.h"
#include "base/map.h"
#include "base/time.h"
#include "format/file_verify.h"
#include "meta/meta_new.h"
#include "meta/meta_rules.h"
#include "store/disk/data_dir.h"
#include "store/disk/log.h"
#include "store/inspect/repair.h"
#include "store/inventory/listing.h"
#include "store/read/sources.h"
#include "base/banned.h"

void tsm_rescue_say(struct tsm_rescue *r, const char *fmt, ...)
{
    char message[2048];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(message, sizeof message, fmt, ap);
    va_end(ap);
    r->damaged = true;
    r->say(r->ctx, message);
}

int tsm_rescue_offer(int rc, struct tsm_err *err)
{
    if (rc == TSM_ECORRUPT && err) {
        size_t n = strlen(err->msg);
        snprintf(err->msg + n, sizeof err->msg - n, "; " TSM_RESCUE_HINT);
    }
    return rc;
}

/* ---- getting the files ----------------------------------------------------------------------- */

static void add_found(struct tsm_manifest *m, const struct tsm_shard_source *s, const char *folder,
                      const char *name, uint64_t digest)
{
    struct tsm_backup_file f = {
        .db = s->db, .rp = s->rp, .shard = s->id, .name = name, .digest = digest};
    if (s->id && tsm_file_kind(name) != TSM_KIND_OTHER)
        tsm_manifest_add(m, &f)->path = tsm_arena_printf(&m->arena, "%s/%s", folder, name);
}

static int find_in(struct tsm_manifest *m, const struct tsm_shard_source *s, const char *folder,
                   struct tsm_err *err)
{
    struct tsm_inventory v = {0};
    struct tsm_shard_listing l = {0};
    bool failed = folder == s->path && tsm_inventory_load(m->fs, folder, &v, NULL) != TSM_OK;
    if (failed || v.lost || v.nmissed)
        tsm_manifest_add_gap(m, &(struct tsm_backup_file){.db = s->db,
                                                          .rp = s->rp,
                                                          .shard = s->id,
                                                          .name = TSM_WHOLE_SHARD,
                                                          .fault = TSM_FAULT_UNCHECKED});
    for (size_t i = 0; i < v.n; i++)
        add_found(m, s, folder, v.files[i].name, v.files[i].digest);
    int rc = tsm_inventory_list(m->fs, folder, TSM_LIST_LOCKED, &l, err);
    for (size_t i = 0; i < l.entries.n; i++)
        if (!tsm_inventory_find(&v, l.entries.names[i]))
            add_found(m, s, folder, l.entries.names[i], 0);
    tsm_shard_listing_release(&l);
    tsm_inventory_release(&v);
    return rc == TSM_ENOTFOUND ? TSM_OK : rc;
}

int tsm_rescue_find(const struct tsm_fs *fs, const char *dir, struct tsm_manifest *m,
                    struct tsm_err *err)
{
    struct tsm_sources all = {0};
    m->fs = fs;
    int rc = tsm_is_data_dir(fs, dir)
                 ? tsm_sources_add(fs, dir, TSM_STR(""), TSM_STR(""), &all, err)
                 : TSM_OK;
    for (size_t i = 0; i < all.n && rc == TSM_OK; i++) {
        rc = find_in(m, &all.items[i], all.items[i].path, err);
        if (rc == TSM_OK && all.items[i].wal)
            rc = find_in(m, &all.items[i], all.items[i].wal, err);
    }
    tsm_manifest_sort(m);
    tsm_sources_release(&all);
    return rc;
}

/* Of a tail only the head is needed, which has a checksum of its own. */
static int copy_local(struct tsm_rescue *r, struct tsm_manifest *m, struct tsm_backup_file *f,
                      const char *to, struct tsm_err *err)
{
    struct tsm_fs_stat st;
    struct tsm_map_file map;
    int rc = tsm_pin_open(m, f, f->path, &st, err);
    if (rc != TSM_OK)
        return rc == TSM_ENOTFOUND || f->fd == -EIO ? TSM_ECORRUPT : rc;
    f->size = st.size;
    if ((rc = tsm_pin_map(r->fs, f, &map, err)) != TSM_OK)
        return rc;
    struct tsm_str bytes = tsm_str((const char *)map.data, map.size);
    uint64_t digest = tsm_hash(bytes); /* From now on, bad sectors read as zeros. */
    bool changed = f->digest && f->digest != digest;
    enum tsm_file_kind kind = tsm_file_kind(f->name);
    if (kind != TSM_KIND_TAIL && (changed || kind != TSM_KIND_TSM || !tsm_pin_link(r->fs, f, to)))
        rc = tsm_fs_write_file(r->fs, to, bytes, err);
    tsm_map_close(&map);
    if (changed)
        tsm_rescue_say(r, "%s: is not what was backed up", f->path);
    f->fault = changed && kind != TSM_KIND_TAIL ? TSM_FAULT_CHANGED : TSM_FAULT_NONE;
    return rc;
}

static int fetch_file(struct tsm_rescue *r, struct tsm_content *c, struct tsm_manifest *m,
                      struct tsm_backup_file *f, struct tsm_err *err)
{
    struct tsm_backup_file whole = *f;
    bool is_tail = tsm_file_kind(f->name) == TSM_KIND_TAIL;
    if (is_tail)
        whole.name = tsm_arena_printf(&m->arena, "%.*s.tsm", (int)strcspn(f->name, "."), f->name);
    if (is_tail && f > m->files && f[-1].shard == f->shard && f[-1].name &&
        strcmp(f[-1].name, whole.name) == 0) { /* A killed eviction has left both. */
        f->name = NULL;
        return TSM_OK;
    }
    char *to = tsm_backup_file_path(r->dir, &whole);
    int rc = f->path ? copy_local(r, m, f, to, err) : TSM_OK;
    if (rc == TSM_OK && is_tail && (rc = tsm_pin_evicted(m, f, &whole, err)) == TSM_ECORRUPT)
        tsm_err_set(err, rc, "%s: no longer tells which object in the pool has its file", f->path);
    tsm_manifest_close(m, f);
    if (is_tail)
        *f = whole;
    if (rc == TSM_OK && (is_tail || !f->path) && !tsm_content_is_at(r->fs, f, to))
        rc = tsm_content_save(c, f, to, err);
    tsm_free(to);
    return rc;
}

int tsm_rescue_fetch(struct tsm_rescue *r, struct tsm_content *c, struct tsm_manifest *m,
                     struct tsm_err *err)
{
    struct tsm_err cause;
    int rc = tsm_layout_prepare(r->fs, r->dir, m, err);
    c->keep_damaged = true;
    for (size_t i = 0; i < m->n && rc == TSM_OK; i++) {
        int code = fetch_file(r, c, m, &m->files[i], &cause);
        if (code == TSM_ECORRUPT) {
            m->files[i].fault = TSM_FAULT_CHANGED;
            tsm_rescue_say(r, "%s", cause.msg);
        } else if (code != TSM_OK) {
            rc = tsm_err_set(err, code, "%s", cause.msg);
        }
    }
    c->keep_damaged = false;
    tsm_manifest_sort(m);
    return rc;
}

/* ---- repairing them -------------------------------------------------------------------------- */

/* A lost file may have had points at any time of its shard. */
static void name_loss(struct tsm_rescue *r, const struct tsm_meta *meta,
                      const struct tsm_backup_file *f, bool deletes)
{
    struct tsm_database *db;
    struct tsm_rp *rp;
    struct tsm_shard_group *g;
    char from[TSM_TIME_TEXT_MAX + 1] = "the beginning", to[TSM_TIME_TEXT_MAX + 1] = "the end";
    bool known = tsm_meta_find_shard(meta, f->shard, &db, &rp, &g);
    if (known) {
        from[tsm_format_rfc3339(from, g->start)] = '\0';
        to[tsm_format_rfc3339(to, g->end)] = '\0';
    }
    struct tsm_str name = known ? db->name : f->db, policy = known ? rp->name : f->rp;
    tsm_rescue_say(r,
                   "database '%.*s', policy '%.*s', from %s to %s: points of shard %" PRIu64
                   " may be missing or show older%s values",
                   (int)name.n, name.p, (int)policy.n, policy.p, from, to, f->shard,
                   deletes ? " or deleted" : "");
}

static void on_lost(void *ctx, const char *line)
{
    tsm_rescue_say(ctx, "%s", line);
}

/* Sets a data file aside together with its tombstones. path is that of either. */
static int set_aside(struct tsm_repair *repair, const char *path, struct tsm_err *err)
{
    static const char *const endings[] = {".tsm", ".tombstone"};
    int rc = TSM_OK;
    for (size_t i = 0; i < sizeof endings / sizeof *endings && rc == TSM_OK; i++) {
        char *file = tsm_asprintf("%.*s%s", (int)(strrchr(path, '.') - path), path, endings[i]),
             *aside = NULL;
        if (tsm_fs_exists(repair->fs, file) &&
            (rc = tsm_repair_move(repair, file, &aside, err)) == TSM_OK)
            tsm_rescue_say(repair->ctx, "%s: set aside", aside);
        tsm_free(aside);
        tsm_free(file);
    }
    return rc;
}

/* The warning about a data file is that a key may be wrong. Tombstones would miss such a key. */
static int on_repaired(void *ctx, const struct tsm_repaired *what, struct tsm_err *err)
{
    struct tsm_rescue *r = ctx;
    tsm_rescue_say(r, "%s: %s; salvaged: %s", what->path, what->cause,
                   tsm_repair_state_name(what->state));
    if (what->warning)
        tsm_rescue_say(r, "%s: %s", what->path, what->warning);
    if (!what->warning || tsm_file_kind(what->path) != TSM_KIND_TSM)
        return TSM_OK;
    char *tombstones = tsm_tombstone_path(what->path);
    bool unsafe = tsm_fs_exists(r->fs, tombstones);
    tsm_free(tombstones);
    return unsafe ? set_aside(&(struct tsm_repair){.fs = r->fs, .ctx = r}, what->path, err)
                  : TSM_OK;
}

/* Tombstones are not salvaged, as deleted points would come back. Nor is a changed data file whose
 * own checksums do not show where it is wrong. */
static int mend_file(struct tsm_rescue *r, const struct tsm_meta *meta,
                     const struct tsm_backup_file *f, struct tsm_err *err)
{
    struct tsm_repair repair = {.fs = r->fs, .report = on_repaired, .lost = on_lost, .ctx = r};
    enum tsm_file_kind kind = tsm_file_kind(f->name);
    char *path = tsm_backup_file_path(r->dir, f);
    int rc = kind == TSM_KIND_TOMBSTONE
                 ? tsm_file_first_fault(r->fs, path, TSM_VERIFY_TOMBSTONES, err)
                 : tsm_repair_unshared(&repair, path, err);
    bool lost = rc == TSM_ECORRUPT || (f->fault && (!repair.damaged || kind == TSM_KIND_LOG));
    rc = rc == TSM_ECORRUPT || rc == TSM_ENOTFOUND ? TSM_OK : rc;
    if (rc == TSM_OK && lost && kind != TSM_KIND_LOG)
        rc = set_aside(&repair, path, err);
    if (rc == TSM_OK && (lost || repair.lossy))
        name_loss(r, meta, f, kind == TSM_KIND_LOG);
    tsm_free(path);
    return rc;
}

/* Notes what the repairs have left of a file. */
static int measure(const struct tsm_rescue *r, struct tsm_backup_file *f, struct tsm_err *err)
{
    struct tsm_listed_file now = {.size = f->size, .digest = f->digest};
    struct tsm_fs_stat st;
    bool there = false;
    char *path = tsm_backup_file_path(r->dir, f);
    int rc = tsm_fs_look(r->fs, path, &st, &there, err);
    if (rc == TSM_OK && there && (f->fault || !f->digest))
        rc = tsm_inventory_measure(r->fs, path, &now, err);
    f->name = there ? f->name : NULL;
    f->size = now.size;
    f->digest = now.digest;
    tsm_free(path);
    return rc;
}

/* ---- the catalog ----------------------------------------------------------------------------- */

static void widen(struct tsm_shard_group *g, int64_t tmin, int64_t tmax)
{
    g->start = tmin < g->start ? tmin : g->start;
    g->end = tmax >= g->end ? tmax + (tmax < INT64_MAX) : g->end;
}

static int find_times(struct tsm_rescue *r, const struct tsm_backup_file *f,
                      struct tsm_shard_group *g, struct tsm_err *err)
{
    const struct tsm_damage damage = {.skip = true, .report = on_lost, .ctx = r};
    struct tsm_shard *s = NULL;
    char *folder = tsm_path_shard(r->dir, f->db, f->rp, f->shard),
         *wal = tsm_path_wal(r->dir, f->db, f->rp, f->shard);
    int rc = tsm_data_make_shard(r->fs, folder, err);
    if (rc == TSM_OK)
        rc = tsm_shard_open(r->fs, folder, wal, &damage, &s, err);
    for (size_t i = 0; rc == TSM_OK && i < s->nfiles; i++)
        if (s->files[i]->nkeys)
            widen(g, s->files[i]->tmin, s->files[i]->tmax);
    for (size_t i = 0; rc == TSM_OK && s->log && i < s->log->n; i++) {
        const struct tsm_values *v = &s->log->items[i].values;
        widen(g, v->t[0], v->t[v->n - 1]);
    }
    tsm_shard_close(s);
    tsm_free(folder);
    tsm_free(wal);
    return rc;
}

/* The shard gets just the times of its points: its former duration is not known. */
static int add_shard(struct tsm_rescue *r, struct tsm_meta *meta, const struct tsm_backup_file *f,
                     struct tsm_err *err)
{
    struct tsm_shard_group times = {.start = INT64_MAX, .end = INT64_MIN};
    struct tsm_rp_spec spec = {
        .name = f->rp, .make_default = r->no_catalog && tsm_str_eq(f->rp, TSM_STR("autogen"))};
    const struct tsm_database *db = tsm_meta_database(meta, f->db);
    int rc = find_times(r, f, &times, err);
    if (rc == TSM_OK && (!db || !tsm_meta_rp(db, f->rp)))
        rc = db ? tsm_meta_create_rp(meta, f->db, &spec, err)
                : tsm_meta_create_database(meta, f->db, &spec, err);
    if (rc != TSM_OK || times.start >= times.end)
        return rc;
    struct tsm_rp *rp = tsm_meta_rp(tsm_meta_database(meta, f->db), f->rp);
    struct tsm_shard_group *g = tsm_meta_add_whole_group(meta, rp, times.start);
    meta->max_shard_id = g->shards[0] = f->shard;
    g->start = times.start;
    g->end = times.end;
    tsm_meta_sort_groups(rp);
    return TSM_OK;
}

static int complete_catalog(struct tsm_rescue *r, struct tsm_manifest *m, struct tsm_err *err)
{
    int rc = TSM_OK;
    if (r->no_catalog) {
        m->meta.cluster_id = tsm_meta_new_cluster_id();
        if (tsm_guard_is_needless(r->fs, r->dir, NULL) != TSM_OK)
            m->meta.dense = TSM_DENSE_NONE;
        tsm_rescue_say(r, "the catalog is lost, and is rebuilt with infinite retention: users, "
                          "continuous queries and subscriptions are missing, and default policies "
                          "may differ");
    }
    for (size_t i = 0; i < m->n && rc == TSM_OK; i++)
        if (m->files[i].shard > m->meta.max_shard_id)
            rc = add_shard(r, &m->meta, &m->files[i], err);
    return rc;
}

int tsm_rescue_mend(struct tsm_rescue *r, struct tsm_manifest *m, struct tsm_err *err)
{
    /* A shard's folder keeps its number taken, even if all its points are lost. */
    uint64_t last = m->n ? m->files[m->n - 1].shard : 0;
    const char *journals = tsm_arena_printf(&m->arena, "%s/" TSM_INVENTORY_FOLDER, r->dir);
    int rc = TSM_OK;
    for (size_t i = 0; i < m->n && rc == TSM_OK; i++)
        if (m->files[i].fault || !m->files[i].digest)
            rc = mend_file(r, &m->meta, &m->files[i], err);
    for (size_t i = 0; i < m->n && rc == TSM_OK; i++)
        rc = measure(r, &m->files[i], err);
    tsm_manifest_sort(m);
    if (r->damaged) /* so that no renewal takes the losses for deletes */
        m->lineages = TSM_STR("");
    for (size_t i = 0; i < m->ngaps; i++)
        name_loss(r, &m->meta, &m->gaps[i], true);
    if (rc == TSM_OK) /* The repairs have begun some. */
        rc = tsm_fs_remove_tree(r->fs, journals, err);
    if (rc == TSM_OK)
        rc = complete_catalog(r, m, err);
    if (last > m->meta.max_shard_id)
        m->meta.max_shard_id = last;
    return rc;
}
