/* cluster/lost_files.c: compares the folder of a shard with earlier lists of it. */
#include "cluster/lost_files.h"

#include "backup/pin.h"
#include "base/alloc.h"
#include "cluster/files_impl.h"
#include "store/disk/data_dir.h"
#include "store/disk/shard_lock.h"
#include "base/banned.h"

/* The tail of an evicted file stands for that file. */
static bool has_file(const struct tsm_snapshot_shard *s, struct tsm_str name)
{
    for (size_t i = 0; s && i < s->n; i++) {
        struct tsm_str own = s->files[i].name;
        if (memcmp(own.p, name.p, own.n < name.n ? own.n : name.n) == 0)
            return true;
    }
    return false;
}

/* Whether s has a file like `name`, but with this end. */
static bool has_sibling(const struct tsm_snapshot_shard *s, struct tsm_str name, const char *end)
{
    struct tsm_buf other = {0};
    const char *dot = memchr(name.p, '.', name.n);
    tsm_buf_printf(&other, "%.*s%s", (int)(dot ? (size_t)(dot - name.p) : name.n), name.p, end);
    bool has = has_file(s, tsm_buf_view(&other));
    tsm_buf_release(&other);
    return has;
}

/* NULL is a shard without files. compacted: a file with tombstones is not wanted, because a
 * compaction removes it without a replacement if it has no value left. */
static bool has_all(const struct tsm_snapshot_shard *s, const struct tsm_snapshot_shard *wanted,
                    bool compacted)
{
    for (size_t i = 0; wanted && i < wanted->n; i++) {
        struct tsm_str name = wanted->files[i].name;
        if (!has_file(s, name) && (!compacted || !has_sibling(wanted, name, ".tombstone") ||
                                   has_sibling(s, name, ".tsm")))
            return false;
    }
    return true;
}

/* A delete may have removed files since then, and a new file may have replaced some. */
static bool lacks_own(struct tsm_data_node *n, uint64_t stored, uint64_t shard,
                      const struct tsm_snapshot_shard *here, bool compacted)
{
    bool lacks = false;
    pthread_mutex_lock(&n->mutex);
    bool holds = n->known.index == stored && atomic_load(&n->deleted) <= stored;
    for (size_t i = 0; holds && i < n->known.n; i++)
        if (n->known.shards[i].shard == shard)
            lacks = !has_all(here, &n->known.shards[i], compacted) &&
                    has_all(&n->known.shards[i], here, false);
    pthread_mutex_unlock(&n->mutex);
    return lacks;
}

/* An outdated list does no harm: the caller turns to another member, at last to the leader. */
static bool lacks_agreed(struct tsm_files *f, uint64_t shard, const struct tsm_snapshot_shard *here)
{
    struct tsm_snapshot list = {0};
    if (!f || tsm_node_leads(f->node))
        return false;
    pthread_mutex_lock(&f->mutex);
    const struct tsm_files_item *item = tsm_files_find(f, shard);
    bool lacks = item && item->agreed &&
                 (tsm_snapshot_decode((const uint8_t *)item->agreed, item->nagreed, &list, NULL) !=
                      TSM_OK ||
                  !has_all(here, list.shards, false));
    pthread_mutex_unlock(&f->mutex);
    tsm_snapshot_release(&list);
    return lacks;
}

int tsm_node_check_files(struct tsm_data_node *n, struct tsm_str db, struct tsm_str rp,
                         uint64_t shard, struct tsm_err *err)
{
    struct tsm_snapshot here = {0};
    uint64_t stored = atomic_load(&n->stored);
    char *folder = tsm_path_shard(n->dir, db, rp, shard), *lock = tsm_path_shard_lock(folder);
    int rc = tsm_pin_check_links(n->fs, folder, err);
    if (rc == TSM_OK)
        rc = tsm_snapshot_list_shard(n->fs, n->dir, db, rp, shard, &here, err);
    /* Any compaction leaves its lock file. An empty mount point has none. */
    if (rc == TSM_OK && (lacks_own(n, stored, shard, here.shards, tsm_fs_exists(n->fs, lock)) ||
                         lacks_agreed(n->files, shard, here.shards)))
        rc = tsm_err_set(err, TSM_EBUSY, "%s: files are missing; is a disk not mounted?", folder);
    tsm_snapshot_release(&here);
    tsm_free(lock);
    tsm_free(folder);
    return rc;
}
