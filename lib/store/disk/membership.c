/* store/disk/membership.c: writes and checks the marker file DIR/raft/peers. */
#include "store/disk/membership.h"

#include "base/alloc.h"
#include "store/disk/data_dir.h"
#include "store/inventory/inventory.h"
#include "base/banned.h"

#define PEERS "raft/peers"

int tsm_membership_record(const struct tsm_fs *fs, const char *dir, bool has_peers,
                          struct tsm_err *err)
{
    struct tsm_fs_stat st;
    bool had;
    char *path = tsm_path_join(dir, PEERS);
    int rc = tsm_fs_look(fs, path, &st, &had, err);
    if (rc == TSM_OK && has_peers != had)
        rc = had ? tsm_fs_remove(fs, path, err) : tsm_fs_write_file(fs, path, TSM_STR(""), err);
    tsm_free(path);
    return rc;
}

/* Release 0.5.0 leaves only the inventory's mark. That one alone would not do: it is missing below
 * feature version 5, just after a join, and after a run without the raft options. */
int tsm_membership_check(const struct tsm_fs *fs, const char *dir, struct tsm_err *err)
{
    char *path = tsm_path_join(dir, PEERS);
    bool has_peers = tsm_fs_exists(fs, path) || tsm_inventory_is_replicated(fs, dir);
    tsm_free(path);
    return has_peers ? tsm_err_set(err, TSM_ELOCKED,
                                   "%s belongs to a member of a group: start its tsm-raftd, "
                                   "or send the change to a running member with -H",
                                   dir)
                     : TSM_OK;
}
