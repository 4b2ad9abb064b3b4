/* cluster/lost_files.h: tells a shard that has lost files from one that never had them. */
#ifndef TSM_CLUSTER_LOST_FILES_H
#define TSM_CLUSTER_LOST_FILES_H

#include "cluster/data_node.h"

/* TSM_EBUSY: the folder lacks a file that the last snapshot or the leader has listed. */
int tsm_node_check_files(struct tsm_data_node *n, struct tsm_str db, struct tsm_str rp,
                         uint64_t shard, struct tsm_err *err);

#endif
