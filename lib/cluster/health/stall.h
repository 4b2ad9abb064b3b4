/* cluster/health/stall.h: work of a node that keeps failing while the rest goes on. */
#ifndef TSM_CLUSTER_STALL_H
#define TSM_CLUSTER_STALL_H

#include "cluster/data_node_impl.h"

/* Fills in err if there is some, for /health. Any thread. */
void tsm_node_find_stall(struct tsm_data_node *n, struct tsm_err *err);

/* What the keeper remembers between two calls, in monotonic time. A zeroed struct is the start. */
struct tsm_sweeping {
    int64_t next, next_full;
    int64_t waits_since; /* 0: nothing is left */
};
/* Sweeps the directory (store/disk/sweep.h) after a removal until nothing is left, and hourly. */
void tsm_node_sweep(struct tsm_data_node *n, struct tsm_sweeping *s, int64_t now);

#endif
