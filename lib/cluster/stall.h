/* cluster/stall.h: work of a node that keeps failing while the rest goes on. */
#ifndef TSM_CLUSTER_STALL_H
#define TSM_CLUSTER_STALL_H

#include "cluster/data_node_impl.h"

/* Fills in err if there is some, for /health. Any thread. */
void tsm_node_find_stall(struct tsm_data_node *n, struct tsm_err *err);

#endif
