/* tsm-raftd/start.h: opens the data directory for serving, and says why that takes time. */
#ifndef TSM_RAFTD_START_H
#define TSM_RAFTD_START_H

#include "cli/options.h"
#include "cluster/data_node.h"

/* tsm_data_node_open(), but waits some seconds for a tool that has the directory. TSM_OK with
 * *node NULL: SIGTERM or SIGINT has ended the wait. */
int start_node(const struct tsm_program *p, const struct tsm_data_node_options *o,
               struct tsm_data_node **node, struct tsm_err *err);

#endif
