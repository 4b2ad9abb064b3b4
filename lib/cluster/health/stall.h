/* cluster/health/stall.h: detects storage work that keeps failing while the node runs on. */
#ifndef TSM_CLUSTER_STALL_H
#define TSM_CLUSTER_STALL_H

#include "cluster/data_node_impl.h"

/* Fills in err, for /health, if some storage work keeps failing. Any thread may call this. */
void tsm_node_find_stall(struct tsm_data_node *n, struct tsm_err *err);

/* The schedule for deleting leftovers of dropped shards, initially zeroed. Times are monotonic. */
struct tsm_sweeping {
    int64_t next, next_full;
    int64_t waits_since; /* the time since when leftovers of dropped shards resist removal, or 0 */
};
/* Deletes leftovers of dropped shards, which remained because files were still open. Call it
 * periodically: it works hourly, and after a drop every 5 seconds until nothing is left. */
void tsm_node_sweep(struct tsm_data_node *n, struct tsm_sweeping *s, int64_t now);

#endif
