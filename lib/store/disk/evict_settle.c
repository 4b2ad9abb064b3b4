/* store/disk/evict_settle.c: names that have both a tail and a whole file. */
#include "store/disk/evict.h"

#include "base/alloc.h"
#include "store/disk/data_dir.h"
#include "store/disk/shard_lock.h"
#include "base/banned.h"

static int remove_own_tail(const struct tsm_fs *fs, const char *path, const char *tail_path,
                           struct tsm_err *err)
{
    struct tsm_map_file whole = {0}, m = {0};
    struct tsm_tail t;
    int rc = tsm_map_open(fs, path, &whole, err);
    if (rc == TSM_OK)
        rc = tsm_map_open(fs, tail_path, &m, err);
    if (rc == TSM_OK && (!tsm_tail_get_head(m.data, m.size, &t) || t.object.size != whole.size ||
                         t.object.digest != tsm_map_digest(&whole)))
        rc = tsm_err_set(err, TSM_ECORRUPT, "%s: has the name of an evicted file", path);
    tsm_map_close(&m);
    tsm_map_close(&whole);
    return rc == TSM_OK ? tsm_evict_undo(fs, path, err) : rc == TSM_ENOTFOUND ? TSM_OK : rc;
}

int tsm_evict_settle(const struct tsm_fs *fs, const char *shard_dir, const char *holder,
                     struct tsm_err *err)
{
    struct tsm_names names;
    int rc = tsm_fs_list(fs, shard_dir, &names, err);
    for (size_t i = 0; i < names.n && rc == TSM_OK; i++) {
        struct tsm_shard_lock lock = {0};
        char *path = tsm_path_join(shard_dir, names.names[i]), *tail = tsm_tail_path(path);
        if (tsm_fs_exists(fs, tail)) {
            rc = tsm_shard_lock_take(fs, shard_dir, holder, TSM_DELETE_LOCK_MS, &lock, err);
            if (rc == TSM_OK)
                rc = remove_own_tail(fs, path, tail, err);
        }
        tsm_shard_lock_release(&lock);
        tsm_free(tail);
        tsm_free(path);
    }
    tsm_names_release(&names);
    return rc == TSM_ENOTFOUND ? TSM_OK : rc;
}
