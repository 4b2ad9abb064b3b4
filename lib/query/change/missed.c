/*
 * query/change/missed.c: replays missed deletes on a tsm_change_place that exposes only one file.
 */
#include "query/change/missed.h"

#include "base/alloc.h"
#include "query/change/change_place.h"
#include "store/inventory/inventory.h"
#include "store/disk/shard_lock.h"
#include "base/banned.h"

struct stale_file {
    const struct tsm_inventory *inventory;
    uint64_t shard;
    const char *name, *holder;
};

static int load_meta(void *ctx, const struct tsm_meta **m, struct tsm_err *err)
{
    const struct stale_file *f = ctx;
    struct tsm_meta loaded;
    int rc = tsm_meta_load(f->inventory->fs, f->inventory->dir, &loaded, err);
    *m = rc == TSM_OK ? tsm_meta_share(&loaded) : NULL;
    return rc;
}

/* Only the file itself: others may have got fields since, which change what a condition means. */
static int open_shard(void *ctx, struct tsm_str db, struct tsm_str rp, uint64_t id,
                      struct tsm_shard **s, struct tsm_err *err)
{
    const struct stale_file *f = ctx;
    (void)db, (void)rp;
    if (id != f->shard)
        return TSM_ENOTFOUND;
    char *path = tsm_asprintf("%s/%.*s.tsm", f->inventory->folder, (int)strcspn(f->name, "."),
                              f->name);
    char *paths[] = {path};
    int rc = tsm_shard_open_files(f->inventory->fs, paths, 1, NULL, s, err);
    tsm_free(path);
    return rc;
}

static void close_shard(void *ctx, struct tsm_shard *s)
{
    (void)ctx;
    tsm_shard_close(s);
}

static int delete_from_file(void *ctx, struct tsm_str db, struct tsm_str rp, uint64_t shard,
                            struct tsm_delete *d, struct tsm_err *err)
{
    const struct stale_file *f = ctx;
    (void)db, (void)rp;
    d->fs = f->inventory->fs;
    d->dir = f->inventory->folder;
    d->only = f->name;
    return shard == f->shard ? tsm_delete_run(d, err) : TSM_OK;
}

static bool is_for(const struct tsm_inventory *v, size_t missed, const char *name)
{
    return tsm_inventory_data_file(v, v->missed[missed].name) == tsm_inventory_data_file(v, name);
}

/* Records that the file has caught up, unless it has missed further deletes in the meantime. */
static int note_applied(const struct stale_file *f, size_t applied, struct tsm_err *err)
{
    const struct tsm_inventory *old = f->inventory;
    struct tsm_inventory v = {0};
    struct tsm_lock lock = {0};
    size_t missed = 0;
    int rc = tsm_delete_lock_take(old->fs, old->folder, f->holder, &lock, err);
    if (rc == TSM_OK)
        rc = tsm_inventory_load(old->fs, old->folder, &v, err);
    for (size_t i = 0; i < v.nmissed; i++)
        missed += is_for(&v, i, f->name);
    if (rc == TSM_OK && missed == applied)
        rc = tsm_inventory_caught_up(&v, f->name, err);
    tsm_lock_release(&lock);
    tsm_inventory_release(&v);
    return rc;
}

static int apply_to_file(struct stale_file *f, struct tsm_err *err)
{
    const struct tsm_inventory *v = f->inventory;
    const struct tsm_change_place place = {.ctx = f,
                                           .holder = f->holder,
                                           .meta = load_meta,
                                           .open_shard = open_shard,
                                           .close_shard = close_shard,
                                           .delete = delete_from_file};
    size_t applied = 0;
    int rc = TSM_OK;
    for (size_t i = 0; i < v->nmissed && rc == TSM_OK; i++) {
        struct tsm_str bytes = v->missed[i].statement;
        struct tsm_change change;
        if (!is_for(v, i, f->name))
            continue;
        rc = tsm_change_decode((const uint8_t *)bytes.p, bytes.n, &change, err);
        if (rc == TSM_OK)
            rc = tsm_change_carry_out(&place, &change, err);
        applied++;
    }
    return rc == TSM_OK ? note_applied(f, applied, err)
                        : tsm_err_wrap(err, rc, "%s/%s: repeat a delete", v->folder, f->name);
}

int tsm_missed_deletes_apply(const struct tsm_fs *fs, const char *folder, uint64_t shard,
                             const char *holder, struct tsm_err *err)
{
    struct tsm_inventory v;
    int rc = tsm_inventory_check(fs, folder, &v, err);
    for (size_t i = 0; i < v.n && rc == TSM_OK; i++) {
        const struct tsm_listed_file *old = tsm_inventory_tombstone(&v, v.files[i].name);
        if (v.files[i].state == TSM_LISTED_STALE && (!old || old->state == TSM_LISTED_INTACT))
            rc = apply_to_file(&(struct stale_file){&v, shard, v.files[i].name, holder}, err);
    }
    tsm_inventory_release(&v);
    return rc;
}
