/*
 * cluster/recovery/external_changes.h: what others have done to meta, data and wal since the daemon started, where
 * meta.db does not show it. DIR/raft/folders has the facts of that start, one on each line.
 */
#ifndef TSM_CLUSTER_EXTERNAL_CHANGES_H
#define TSM_CLUSTER_EXTERNAL_CHANGES_H

#include "meta/meta_db.h"

#define TSM_VISITS_FACTS "raft/folders"

struct tsm_external_changes {
    bool replaced; /* meta and data are copies or new, but the log is the original */
    bool influxd;  /* it has opened or written a shard */
    bool one_disk; /* meta was on the mount of the log, so it is not gone by an unmount */
};

/* Call it after the logs of influxd were taken over. A full disk is no error: no facts stay. */
int tsm_external_changes_begin(const struct tsm_fs *fs, const char *dir, struct tsm_err *err);
int tsm_external_changes_forget(const struct tsm_fs *fs, const char *dir, struct tsm_err *err);
/* All false without facts. */
struct tsm_external_changes tsm_external_changes_find(const struct tsm_fs *fs, const char *dir,
                                                      const struct tsm_meta *m);

#endif
