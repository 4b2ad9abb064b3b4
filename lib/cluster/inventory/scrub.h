/*
 * cluster/inventory/scrub.h: reads all files again from time to time, as disks forget. A damaged file is
 * reported. In a group its sound content comes from another member (cluster/inventory/files.h).
 *
 * A round reads one file after the other, with rests in between, by a thread of the lowest
 * priority. DIR/raft/scrubbed has the time of the last round, so a restart does not put it off.
 *
 * A round that an administrator asks for has its own thread, takes no rests, and waits for the
 * repair. Its caller polls, because members fetch files over the connection that carries questions.
 */
#ifndef TSM_CLUSTER_SCRUB_H
#define TSM_CLUSTER_SCRUB_H

#include "cluster/data_node.h"

/* The thread; it ends when the node closes. */
void *tsm_node_scrub_main(void *node);

/* Reads all files of a shard, and tries once to restore the damaged ones, which *found counts.
 * TSM_ECORRUPT: damage remains. TSM_ENOTFOUND: there is no such shard. TSM_EBUSY. */
int tsm_scrub_shard(struct tsm_data_node *n, uint64_t shard, uint64_t *found, struct tsm_err *err);
/* Has the same done in the background. */
void tsm_scrub_shard_soon(void *node, uint64_t shard);
/* Appends the state of a round as JSON (docs/format/node-requests.md). Round 0 asks for a new one.
 * member: a raft address, or empty for this node. TSM_EBUSY: the member cannot be asked. */
int tsm_scrub_poll(struct tsm_data_node *n, struct tsm_str member, uint64_t round,
                   struct tsm_buf *out, struct tsm_err *err);

#endif
