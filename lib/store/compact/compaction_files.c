/* store/compact/compaction_files.c: the files of a shard that compactions remove. */
#include "store/compact/compaction_files.h"

#include "base/alloc.h"
#include "store/disk/data_dir.h"
#include "store/disk/evict.h"
#include "store/inventory/inventory.h"
#include "store/disk/shard_lock.h"
#include "base/banned.h"

int tsm_compaction_lock_deletes(const struct tsm_compaction_run *run, struct tsm_lock *lock,
                                struct tsm_err *err)
{
    return tsm_delete_lock_take(run->fs, run->dir, run->holder ? run->holder : "a compaction", lock,
                                err);
}

int tsm_compaction_check_inventory(const struct tsm_compaction_run *run, struct tsm_err *err)
{
    struct tsm_inventory v;
    int rc = tsm_inventory_check(run->fs, run->dir, &v, err);
    if (rc == TSM_OK)
        rc = tsm_inventory_complete(&v, err);
    tsm_inventory_release(&v);
    return rc;
}

static int remove_beside(const struct tsm_fs *fs, const char *path, struct tsm_err *err)
{
    char *beside = tsm_tombstone_path(path);
    int rc = tsm_fs_remove(fs, beside, err);
    tsm_free(beside);
    return rc;
}

/* A tail would stay without its tombstones. */
static int refuse_evicted(const struct tsm_fs *fs, const char *path, struct tsm_err *err)
{
    struct tsm_fs_stat st;
    bool there;
    char *tail = tsm_tail_path(path);
    int rc = tsm_fs_look(fs, tail, &st, &there, err);
    tsm_free(tail);
    return there ? tsm_err_set(err, TSM_EAWAY, "%s: was evicted", path) : rc;
}

int tsm_compaction_remove_files(const struct tsm_fs *fs, const char *dir, char *const *paths,
                                size_t n, bool disjoint, struct tsm_err *err)
{
    struct tsm_inventory_edit edit = {.fs = fs,
                                      .reason = "compaction",
                                      .verb = TSM_INVENTORY_REMOVE,
                                      .paths = (const char *const *)paths,
                                      .n = n};
    int rc = tsm_inventory_announce(&edit, err);
    for (size_t from = 0, to; from < n && rc == TSM_OK; from = to) {
        to = disjoint ? n : from + 1;
        for (size_t i = from; i < to && rc == TSM_OK; i++)
            rc = refuse_evicted(fs, paths[i], err);
        for (size_t i = from; i < to && rc == TSM_OK; i++)
            rc = tsm_fs_remove(fs, paths[i], err);
        if (rc == TSM_OK)
            rc = tsm_fs_sync_dir(fs, dir, err);
        for (size_t i = from; i < to && rc == TSM_OK; i++)
            rc = remove_beside(fs, paths[i], err);
    }
    if (rc == TSM_OK)
        rc = tsm_fs_sync_dir(fs, dir, err);
    rc = tsm_inventory_record(&edit, rc, err);
    return rc == TSM_OK ? tsm_evict_settle_locked(fs, dir, err) : rc;
}
