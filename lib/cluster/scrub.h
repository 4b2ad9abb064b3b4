/*
 * cluster/scrub.h: reads all files again from time to time, as disks forget. A damaged file is
 * reported. In a group its sound content comes from another member (cluster/files.h).
 *
 * A round reads one file after the other, with rests in between, by a thread of the lowest
 * priority. DIR/raft/scrubbed has the time of the last round, so a restart does not put it off.
 */
#ifndef TSM_CLUSTER_SCRUB_H
#define TSM_CLUSTER_SCRUB_H

#include "cluster/data_node_impl.h"

/* The thread; it ends when the node closes. */
void *tsm_node_scrub_main(void *node);

#endif
