/*
 * cluster/replay.h: the two rules by which a replay ends as the first run did, on any kind of node.
 *
 * The catalog: entries are replayed on that of the snapshot (cluster/recovery/folders.h). So an entry may be
 * rejected for anything in the catalog.
 *
 * The files may be newer than an entry. That is harmless while deletes remove whole rows. A change
 * that frees a field's type but keeps its rows is a barrier: it touches no file until a snapshot
 * has all earlier entries, so that these are never replayed after it. So is a delete that
 * may free a type for which a point was rejected since the last snapshot.
 */
#ifndef TSM_CLUSTER_REPLAY_H
#define TSM_CLUSTER_REPLAY_H

#include "cluster/data_node_impl.h"

/* Before the log. TSM_EBUSY: the change is a barrier, and this node cannot take snapshots. */
int tsm_replay_admit(struct tsm_data_node *n, const struct tsm_change *c, struct tsm_err *err);
/* By the applier, before each change. Takes the snapshot, or adds it to n->owed. c NULL: before
 * an entry is tried again, which may be waiting for a barrier. */
int tsm_replay_guard(struct tsm_data_node *n, const struct tsm_change *c, struct tsm_err *err);

#endif
