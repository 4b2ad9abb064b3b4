/*
 * cluster/expiry.h: removes the shards that have expired. The source of a swept query first waits
 * for a sweep (query/sweep.h), which the thread of the continuous queries makes.
 */
#ifndef TSM_CLUSTER_EXPIRY_H
#define TSM_CLUSTER_EXPIRY_H

#include "cluster/data_node_impl.h"

/* What the keeper thread remembers between calls. All times are monotonic. */
struct tsm_expiring {
    int64_t next;
    int64_t waits_since, counted_at; /* 0: no shard waits for a sweep. */
    int64_t next_warning, next_notice;
    bool clock_told; /* that it is ahead */
};

/* Does what is due at `now`. Only the leader removes shards. */
void tsm_node_expire(struct tsm_data_node *n, struct tsm_expiring *e, int64_t now);

#endif
