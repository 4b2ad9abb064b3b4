/* cli/compact_dense.c: what tsm-compact does for dense files before and after its compactions. */
#include "base/alloc.h"
#include "cli/compact.h"
#include "cli/dense.h"
#include "store/compact/size_as.h"
#include "store/disk/data_dir.h"
#include "store/inventory/listing.h"
#include "sys/space.h"
#include "base/banned.h"

/* ---- room for the way back ------------------------------------------------------------------- */

/* Shards may be on several disks. These are told apart by their sizes. */
struct disk {
    uint64_t total, room;
    uint64_t growth;  /* of all files there */
    uint64_t largest; /* of the dense ones: it is there until its TSM form is complete */
    const char *shard;
};

struct disks {
    struct disk *items;
    size_t n, cap;
};

static int find_disk(const struct tsm_fs *fs, const char *shard, struct disks *all,
                     struct disk **disk, struct tsm_err *err)
{
    struct disk d = {.shard = shard};
    int e = tsm_fs_free_space(fs, shard, &d.room, &d.total);
    size_t at = 0;
    while (at < all->n && all->items[at].total != d.total)
        at++;
    TSM_GROW(all->items, at + 1, all->cap);
    if (at == all->n)
        all->items[all->n++] = d;
    *disk = &all->items[at];
    return e < 0 ? tsm_err_sys(err, -e, "room on the disk of %s", shard) : TSM_OK;
}

/* A file that cannot be opened is left to the plan, which reports it. */
static int add_shard(const struct tsm_compact *c, const char *shard, struct disks *all,
                     struct tsm_err *err)
{
    struct tsm_shard_listing l;
    struct disk *disk = NULL;
    int rc = tsm_inventory_list(c->fs, shard, TSM_LIST_UNCHECKED, &l, err);
    if (rc == TSM_OK)
        rc = find_disk(c->fs, shard, all, &disk, err);
    for (size_t i = 0; disk && i < l.n && rc == TSM_OK && !tsm_compact_is_over(c); i++) {
        struct tsm_reader *r = NULL;
        if (l.files[i].whole &&
            tsm_reader_open_unread(c->fs, l.files[i].path, &r, NULL) == TSM_OK && r->dense &&
            tsm_reader_check_keys(r, 0, r->nkeys, NULL) == TSM_OK) {
            uint64_t size = tsm_size_as(r, false);
            disk->growth += size > r->size ? size - r->size : 0;
            disk->largest = r->size > disk->largest ? r->size : disk->largest;
        }
        tsm_reader_close(r);
    }
    tsm_shard_listing_release(&l);
    return rc == TSM_ENOTFOUND ? TSM_OK : rc;
}

static int check_disk(const struct tsm_compact *c, const struct disk *d, struct tsm_err *err)
{
    char need[TSM_AMOUNT_MAX], room[TSM_AMOUNT_MAX], kept[TSM_AMOUNT_MAX];
    uint64_t reserve = tsm_reserve_bytes(c->reserve, d->total), bytes = d->growth + d->largest;
    if (!bytes || (d->room >= reserve && d->room - reserve >= bytes))
        return TSM_OK;
    tsm_amount(need, (double)bytes);
    tsm_amount(room, (double)d->room);
    tsm_amount(kept, (double)reserve);
    return tsm_err_set(err, TSM_ENOSPC,
                       "--dense none: TSM files need about %sB more on the disk of %s; %sB are "
                       "free, %sB of them are the reserve. Nothing has changed",
                       need, d->shard, room, kept);
}

/* The choice holds for all shards, whichever this run converts. */
static int check_room(const struct tsm_compact *c, struct tsm_err *err)
{
    struct tsm_sources s = {0};
    struct disks all = {0};
    int rc = tsm_sources_add(c->fs, c->common.data, TSM_STR(""), TSM_STR(""), &s, err);
    for (size_t i = 0; i < s.n && rc == TSM_OK; i++)
        rc = add_shard(c, s.items[i].path, &all, err);
    for (size_t i = 0; i < all.n && rc == TSM_OK; i++)
        rc = check_disk(c, &all.items[i], err);
    tsm_free(all.items);
    tsm_sources_release(&s);
    return rc;
}

/* ---- the choice ------------------------------------------------------------------------------ */

int tsm_compact_begin_dense(struct tsm_compact *c, struct tsm_err *err)
{
    struct tsm_meta m;
    const char *dir = c->common.data;
    if (!tsm_is_data_dir(c->fs, dir)) /* the compactions say so */
        return TSM_OK;
    int rc = tsm_meta_load(c->fs, dir, &m, err);
    enum tsm_dense before = m.dense;
    tsm_meta_release(&m);
    c->keep_format = rc != TSM_OK;
    if (rc != TSM_OK) /* retention says so, and the rest can be done without it */
        return c->dense_option ? rc : TSM_OK;
    c->dense = c->dense_option ? tsm_dense_after(before, tsm_dense_option(c->dense_option))
                               : before;
    if (c->plan || c->dry_run)
        return TSM_OK;
    if (c->dense_option && c->dense == TSM_DENSE_NONE)
        rc = check_room(c, err);
    if (rc == TSM_OK && c->dense != before)
        rc = tsm_dense_choose(&c->common, c->holder, c->stop, c->dense, err);
    return rc;
}

void tsm_compact_end_dense(struct tsm_compact *c)
{
    struct tsm_err err = {0};
    const char *dir = c->common.data;
    if (c->dense != TSM_DENSE_NONE || c->keep_format || c->plan || c->dry_run ||
        atomic_load(c->stop))
        return;
    int rc = tsm_guard_is_needless(c->fs, dir, &err);
    if (rc == TSM_OK)
        rc = tsm_dense_choose(&c->common, c->holder, c->stop, TSM_DENSE_OFF, &err);
    if (rc == TSM_OK || !c->dense_option)
        return;
    c->totals.skipped++;
    tsm_compact_say(
        c, "influxd cannot open the directory yet: %s%s", err.msg,
        tsm_str_of(c->common.database).n ? "; -b or TSM_DB limits this run to one database" : "");
}
