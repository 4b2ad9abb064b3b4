/* cluster/recovery/external_changes.h: detects changes that other programs made to meta, data and
 * wal since the daemon last started, and that meta.db does not show. DIR/raft/folders records the
 * state at that start, one fact on each line. */
#ifndef TSM_CLUSTER_EXTERNAL_CHANGES_H
#define TSM_CLUSTER_EXTERNAL_CHANGES_H

#include "meta/meta_db.h"

#define TSM_VISITS_FACTS "raft/folders"

struct tsm_external_changes {
    bool replaced; /* true if meta and data are copies or new, but the raft log is the original */
    bool influxd;  /* true if influxd has opened or written a shard */
    /* True if the meta folder was on the raft log's mount, so no unmount can have hidden it. */
    bool one_disk;
};

/* Records the state of the data directory, to detect later changes by other programs. Call this
 * after importing influxd's WAL. On a full disk the call removes the old record and succeeds. */
int tsm_external_changes_begin(const struct tsm_fs *fs, const char *dir, struct tsm_err *err);
int tsm_external_changes_forget(const struct tsm_fs *fs, const char *dir, struct tsm_err *err);
/* Compares the folders with the recorded state. Without a record, all results are false. */
struct tsm_external_changes tsm_external_changes_find(const struct tsm_fs *fs, const char *dir,
                                                      const struct tsm_meta *m);

#endif
