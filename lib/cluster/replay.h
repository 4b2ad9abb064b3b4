/*
 * cluster/replay.h: two rules make a replay of the raft log give the same result as the first run.
 *
 * 1. Entries are replayed on the snapshot's catalog (cluster/recovery/folders.h), so the rejection
 * of an entry may safely depend on the catalog.
 *
 * 2. Files may be newer than a replayed entry, which is harmless while deletes remove whole rows. A
 * change that frees a field's type but keeps its rows is a barrier: it touches no file until a
 * snapshot covers all earlier entries, so that these are never replayed after it. A delete is also
 * a barrier if it may free a type for which a point was rejected since the last snapshot.
 */
#ifndef TSM_CLUSTER_REPLAY_H
#define TSM_CLUSTER_REPLAY_H

#include "cluster/data_node_impl.h"

/* Checks a change before it is proposed. Returns TSM_EBUSY if the change needs a snapshot first (a
 * barrier), and this node cannot take snapshots. */
int tsm_replay_admit(struct tsm_data_node *n, const struct tsm_change *c, struct tsm_err *err);
/* Takes the snapshot that change c needs before it is applied, or queues one in n->owed. The
 * applier passes NULL for c before it retries an entry, which may be waiting for a queued
 * snapshot. */
int tsm_replay_guard(struct tsm_data_node *n, const struct tsm_change *c, struct tsm_err *err);

#endif
