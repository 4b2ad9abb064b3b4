/*
 * cluster/reclaim.h: lets a member with a full disk remove the shards that its group has dropped,
 * before it has the disk space for the log entries up to that drop.
 *
 * Shard ids only rise, so a shard that has left a peer's catalog is gone for good. Its files are
 * removed here, repeatedly if older entries refill the shard. The member refuses queries until it
 * has applied as many entries as that peer. No state is stored, as a restarted member waits for its
 * group anyway. The request (raft/peers.h) is "catalog GROUP". The response is the highest log
 * index that the catalog may reflect (8 bytes, big-endian), followed by meta.db.
 */
#ifndef TSM_CLUSTER_RECLAIM_H
#define TSM_CLUSTER_RECLAIM_H

#include "cluster/data_node_impl.h"

/* The state between calls of tsm_node_reclaim(), initially zeroed. */
struct tsm_reclaiming {
    size_t turn;     /* the index of the raft member whose catalog is requested next */
    int64_t tell_at; /* the earliest monotonic time at which to log another error */
};

/* Removes shards that the group has dropped, if the disk is full. Call this periodically. */
void tsm_node_reclaim(struct tsm_data_node *n, struct tsm_reclaiming *r);
/* Handles a peer's "catalog" request. Returns false for other requests, or if nothing was sent. */
bool tsm_reclaim_answer(struct tsm_data_node *n, struct tsm_str question,
                        struct tsm_raft_answer *answer);

/* These callbacks of struct tsm_raft_machine return the free bytes beyond the disk reserve, and
 * whether a log entry carries points. */
uint64_t tsm_node_room(void *node);
bool tsm_node_is_data(const uint8_t *p, size_t len);

#endif
