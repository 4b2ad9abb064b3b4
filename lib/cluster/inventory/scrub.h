/*
 * cluster/inventory/scrub.h: reads all files periodically to detect and report silent corruption.
 * In a group, a damaged file is repaired from another member (cluster/inventory/files.h).
 *
 * A periodic round runs at the lowest priority, and pauses between files. DIR/raft/scrubbed has the
 * time of the last round, so a restart does not postpone the next one.
 *
 * A round that an administrator requests has its own thread, does not pause, and waits for the
 * repair. Its caller polls, as a long request would block the connection that fetches files.
 */
#ifndef TSM_CLUSTER_SCRUB_H
#define TSM_CLUSTER_SCRUB_H

#include "cluster/data_node.h"

/* This thread function periodically reads all data files to find damage, until the node closes. */
void *tsm_node_scrub_main(void *node);

/* Reads all files of a shard, counts the damaged ones in *found, and tries once to repair them.
 * Returns TSM_ECORRUPT if damage remains, TSM_ENOTFOUND for an unknown shard, and TSM_EBUSY while
 * the files are being replaced. */
int tsm_scrub_shard(struct tsm_data_node *n, uint64_t shard, uint64_t *found, struct tsm_err *err);
/* Schedules a background job that reads all files of the shard, and repairs the damaged ones. */
void tsm_scrub_shard_soon(void *node, uint64_t shard);
/* Appends the state of a check of all data files, as JSON (docs/format/node-requests.md). `round`
 * identifies the check; 0 starts a new one. `member` is the raft address of the node to check, or
 * empty for this node. Returns TSM_EBUSY if that node cannot be asked. */
int tsm_scrub_poll(struct tsm_data_node *n, struct tsm_str member, uint64_t round,
                   struct tsm_buf *out, struct tsm_err *err);

#endif
