/*
 * cluster/recovery/salvage.h: verifies and repairs the log of tsm-raftd, while no tsm-raftd has it.
 * This goes on where store/inspect/verify.h and store/inspect/repair.h end.
 *
 * What a damaged log still has goes to files, as at a start. Then the log becomes DIR/raft.bad, and
 * a new one begins.
 */
#ifndef TSM_CLUSTER_SALVAGE_H
#define TSM_CLUSTER_SALVAGE_H

#include "store/inspect/repair.h"
#include "store/inspect/verify.h"

/* dir: a data directory. Does nothing when it has no such log, or when a daemon has it: the daemon
 * has checked it. */
int tsm_raft_verify(struct tsm_verify *v, const char *dir, struct tsm_err *err);
/* After an error the log is where it was. */
int tsm_raft_repair(struct tsm_repair *r, const char *dir, unsigned jobs, struct tsm_err *err);

#endif
