/* tsm-raftd/start.h: opens the data directory for serving, and logs the cause of any delay. */
#ifndef TSM_RAFTD_START_H
#define TSM_RAFTD_START_H

#include "cli/options.h"
#include "cluster/data_node.h"

/* Opens the node's data directory, and waits up to 10 seconds if a tool has locked it. Returns
 * TSM_OK with *node NULL if SIGTERM or SIGINT has ended the wait. */
int start_node(const struct tsm_program *p, const struct tsm_data_node_options *o,
               struct tsm_data_node **node, struct tsm_err *err);

#endif
