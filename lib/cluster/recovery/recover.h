/*
 * cluster/recovery/recover.h: the way back when a majority of a group is lost for good. The data
 * directory of a member that is left becomes that of a group of one.
 */
#ifndef TSM_CLUSTER_RECOVER_H
#define TSM_CLUSTER_RECOVER_H

#include "raft/recover.h"

struct tsm_recovery {
    struct tsm_raft_recovery group;
    int64_t newest; /* when the last points in the log were taken in; 0: not known */
};

/* No daemon has the directory: else TSM_ELOCKED. TSM_ENOTFOUND: no daemon ever had it. TSM_EUSAGE:
 * it is not complete. holder: "tsm-cluster, process 4711". */
int tsm_recover(const struct tsm_fs *fs, const char *dir, const char *holder, bool dry_run,
                struct tsm_recovery *out, struct tsm_err *err);
void tsm_recovery_release(struct tsm_recovery *r); /* accepts a zeroed struct */

#endif
