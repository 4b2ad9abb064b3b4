/* store/disk/shard_lock.c: the two locks of a shard's folder. */
#include "store/disk/shard_lock.h"

#include "base/alloc.h"
#include "store/disk/data_dir.h"
#include "store/inventory/inventory.h"
#include "sys/ignored_files.h"
#include "base/banned.h"

char *tsm_path_shard_lock(const char *shard_dir)
{
    return tsm_path_join(shard_dir, "lock");
}

int tsm_delete_lock_take(const struct tsm_fs *fs, const char *shard_dir, const char *holder,
                         struct tsm_lock *l, struct tsm_err *err)
{
    return tsm_inventory_lock(fs, shard_dir, holder, TSM_DELETE_LOCK_MS, l, err);
}

int tsm_shard_lock_take(const struct tsm_fs *fs, const char *shard_dir, const char *holder,
                        unsigned milliseconds, struct tsm_shard_lock *l, struct tsm_err *err)
{
    char *path = tsm_path_shard_lock(shard_dir);
    *l = (struct tsm_shard_lock){0};
    int rc = tsm_lock_wait(fs, path, holder, milliseconds, &l->files, err);
    tsm_free(path);
    if (rc == TSM_OK)
        rc = tsm_delete_lock_take(fs, shard_dir, holder, &l->deletes, err);
    if (rc != TSM_OK)
        tsm_shard_lock_release(l);
    return rc;
}

void tsm_shard_lock_release(struct tsm_shard_lock *l)
{
    tsm_lock_release(&l->deletes);
    tsm_lock_release(&l->files);
}

void tsm_shard_lock_release_removed(const char *shard_dir, struct tsm_shard_lock *l)
{
    const struct tsm_fs *fs = l->files.fs;
    tsm_shard_lock_release(l);
    if (fs)
        (void)tsm_fs_rmdir(fs, shard_dir);
}
