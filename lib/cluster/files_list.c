/* cluster/files_list.c: what a member knows of the files of each shard. */
#include <inttypes.h>

#include "base/alloc.h"
#include "base/time.h"
#include "cluster/files_impl.h"
#include "store/disk/data_dir.h"
#include "store/disk/shard_lock.h"
#include "base/banned.h"

#define CLOCK_TICK (20 * TSM_MSEC) /* two changes of a folder may have the same time */
#define DIGEST_BYTES (4ull << 30)  /* read of old files for one list */

/* ---- items ----------------------------------------------------------------------------------- */

size_t tsm_files_place(const struct tsm_files *f, uint64_t shard)
{
    size_t lo = 0, hi = f->n;
    while (lo < hi) {
        size_t mid = (lo + hi) / 2;
        if (f->items[mid]->shard < shard)
            lo = mid + 1;
        else
            hi = mid;
    }
    return lo;
}

struct tsm_files_item *tsm_files_find(const struct tsm_files *f, uint64_t shard)
{
    size_t at = tsm_files_place(f, shard);
    return at < f->n && f->items[at]->shard == shard ? f->items[at] : NULL;
}

struct tsm_files_item *tsm_files_take(struct tsm_files *f, struct tsm_str db, struct tsm_str rp,
                                      uint64_t shard)
{
    size_t at = tsm_files_place(f, shard);
    if (at < f->n && f->items[at]->shard == shard)
        return f->items[at];
    struct tsm_files_item *i = tsm_calloc(1, sizeof *i);
    *i = (struct tsm_files_item){
        .shard = shard, .db = tsm_strndup(db.p, db.n), .rp = tsm_strndup(rp.p, rp.n)};
    TSM_GROW(f->items, f->n + 1, f->cap);
    memmove(f->items + at + 1, f->items + at, (f->n++ - at) * sizeof(struct tsm_files_item *));
    f->items[at] = i;
    return i;
}

void tsm_files_free_item(struct tsm_files_item *i)
{
    tsm_snapshot_release(&i->own);
    tsm_names_release(&i->damaged);
    tsm_free(i->agreed);
    tsm_free(i->db);
    tsm_free(i->rp);
    tsm_free(i);
}

/* Whether meta.db has the shard. */
bool tsm_files_is_live(const struct tsm_meta *m, uint64_t shard)
{
    for (size_t i = 0; i < m->ndatabases; i++)
        for (size_t j = 0; j < m->databases[i].nrps; j++) {
            const struct tsm_rp *rp = &m->databases[i].rps[j];
            for (size_t k = 0; k < rp->ngroups; k++)
                for (size_t s = 0; s < rp->groups[k].nshards && !rp->groups[k].deleted_at; s++)
                    if (rp->groups[k].shards[s] == shard)
                        return true;
        }
    return false;
}

static void add_shards(struct tsm_files *f, const struct tsm_meta *m, bool doubt)
{
    for (size_t i = 0; i < m->ndatabases; i++) {
        const struct tsm_database *db = &m->databases[i];
        for (size_t j = 0; j < db->nrps; j++)
            for (size_t k = 0; k < db->rps[j].ngroups; k++) {
                const struct tsm_shard_group *g = &db->rps[j].groups[k];
                for (size_t s = 0; s < g->nshards && !g->deleted_at; s++) {
                    struct tsm_files_item *item = tsm_files_take(f, db->name, db->rps[j].name,
                                                                 g->shards[s]);
                    item->doubt |= doubt && !item->agreed;
                }
            }
    }
}

/* Items are the shards of meta.db. At first all lists are in doubt. */
void tsm_files_follow_meta(struct tsm_files *f)
{
    const struct tsm_meta *m;
    if (tsm_engine_meta(f->node->engine, &m, NULL) != TSM_OK)
        return;
    if (m == f->meta) {
        tsm_meta_unref(m);
        return;
    }
    pthread_mutex_lock(&f->mutex);
    add_shards(f, m, !f->meta);
    size_t kept = 0;
    for (size_t i = 0; i < f->n; i++)
        if (tsm_files_is_live(m, f->items[i]->shard))
            f->items[kept++] = f->items[i];
        else
            tsm_files_free_item(f->items[i]);
    f->n = kept;
    pthread_mutex_unlock(&f->mutex);
    tsm_meta_unref(f->meta);
    f->meta = m;
}

/* ---- lists ----------------------------------------------------------------------------------- */

/* The files of an item as entries have them. */
void tsm_files_encode(const struct tsm_files_item *item, struct tsm_buf *out)
{
    static struct tsm_snapshot_shard none;
    struct tsm_snapshot_shard s = item->own.n ? item->own.shards[0] : none;
    struct tsm_snapshot list = {.shards = &s, .n = 1};
    s.db = tsm_str_of(item->db);
    s.rp = tsm_str_of(item->rp);
    s.shard = item->shard;
    s.files = tsm_calloc(s.n + 1, sizeof *s.files);
    for (size_t i = 0; i < s.n; i++) {
        s.files[i] = item->own.shards[0].files[i];
        s.files[i].mtime = 0;
    }
    tsm_snapshot_encode(&list, out);
    tsm_free(s.files);
}

/* The caller holds the mutex. */
bool tsm_files_is_as_agreed(const struct tsm_files_item *item)
{
    struct tsm_buf own = {0};
    tsm_files_encode(item, &own);
    bool same = item->agreed && own.len == item->nagreed &&
                memcmp(own.data, item->agreed, own.len) == 0;
    tsm_buf_release(&own);
    return same;
}

static int64_t folder_time(const struct tsm_data_node *n, const char *dir)
{
    struct tsm_fs_stat st;
    return n->fs->stat(n->fs->ctx, dir, &st) == 0 ? st.mtime : 1;
}

/* Whether the folder is as it was when it was listed. */
bool tsm_files_is_unchanged(const struct tsm_files *f, const struct tsm_files_item *item)
{
    char *dir = tsm_path_shard(f->node->dir, tsm_str_of(item->db), tsm_str_of(item->rp),
                               item->shard);
    int64_t mtime = folder_time(f->node, dir);
    tsm_free(dir);
    return item->mtime && item->mtime == mtime;
}

/* Lists the files of a shard that have everything up to the mark, and nothing newer: else
 * TSM_ENOTFOUND. */
static int list_files(struct tsm_files *f, const struct tsm_files_item *item, uint64_t mark,
                      struct tsm_snapshot *out, int64_t *mtime, struct tsm_err *err)
{
    struct tsm_data_node *n = f->node;
    struct tsm_str db = tsm_str_of(item->db), rp = tsm_str_of(item->rp);
    struct tsm_engine_fence *fence;
    struct tsm_lock lock = {0};
    int rc = tsm_engine_hold(n->engine, db, rp, item->shard, mark, &fence, err);
    if (rc != TSM_OK)
        return rc;
    char *dir = tsm_path_shard(n->dir, db, rp, item->shard);
    if (tsm_fs_exists(n->fs, dir)) /* a compaction replaces files under this lock */
        rc = tsm_delete_lock_take(n->fs, dir, TSM_FILES_HOLDER, &lock, err);
    *mtime = folder_time(n, dir);
    if (*mtime > tsm_now() - CLOCK_TICK)
        *mtime = 0;
    if (rc == TSM_OK)
        rc = tsm_snapshot_list_shard(n->fs, n->dir, db, rp, item->shard, out, err);
    tsm_lock_release(&lock);
    tsm_engine_lift(n->engine, fence);
    tsm_free(dir);
    return rc;
}

/* Brings item->own up to date. TSM_EBUSY: some digest is not known yet; the next call goes on. */
int tsm_files_examine(struct tsm_files *f, struct tsm_files_item *item, uint64_t mark,
                      struct tsm_err *err)
{
    struct tsm_snapshot now = {0};
    static const struct tsm_snapshot none;
    const struct tsm_snapshot *own = item->unsure ? &none : &item->own,
                              *before = item->unsure ? &none : &f->before;
    uint64_t nothing = 0, budget = item->unsure ? UINT64_MAX : DIGEST_BYTES;
    int64_t mtime = 0;
    int rc = list_files(f, item, mark, &now, &mtime, err);
    if (rc == TSM_OK && now.n &&
        !tsm_snapshot_digest(f->node->fs, f->node->dir, own, &nothing, now.shards) &&
        !tsm_snapshot_digest(f->node->fs, f->node->dir, before, &budget, now.shards)) {
        rc = tsm_err_set(err, TSM_EBUSY, "some files of shard %" PRIu64 " have not been read yet",
                         item->shard);
        mtime = 0;
    }
    if (rc != TSM_OK && rc != TSM_EBUSY) {
        tsm_snapshot_release(&now);
        return rc;
    }
    pthread_mutex_lock(&f->mutex);
    tsm_snapshot_release(&item->own);
    item->own = now;
    item->mtime = mtime;
    pthread_mutex_unlock(&f->mutex);
    return rc;
}

bool tsm_files_is_closing(struct tsm_files *f)
{
    pthread_mutex_lock(&f->mutex);
    bool closing = f->closing;
    pthread_mutex_unlock(&f->mutex);
    return closing;
}

void tsm_files_look(struct tsm_files *f)
{
    if (!f)
        return;
    pthread_mutex_lock(&f->mutex);
    f->look = true;
    pthread_cond_signal(&f->changed);
    pthread_mutex_unlock(&f->mutex);
}
