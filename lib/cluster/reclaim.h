/*
 * cluster/reclaim.h: a member with a full disk frees the shards that its group has dropped, before
 * it has room for the entries up to that drop.
 *
 * Shard ids only rise, so a shard that another member's catalog has had and no longer has is gone
 * for good. Its files are removed here, again and again if older entries refill it. The member
 * answers no query until it has applied as much as the other one. After a restart it waits for its
 * group anyway, so nothing of this is stored. It asks (raft/peers.h):
 *
 *   "catalog GROUP"   8 bytes, big-endian: the last entry that it may reflect; then meta.db
 */
#ifndef TSM_CLUSTER_RECLAIM_H
#define TSM_CLUSTER_RECLAIM_H

#include "cluster/data_node_impl.h"

/* Of the thread that calls tsm_node_reclaim(); begins as zeros. */
struct tsm_reclaiming {
    size_t turn;     /* the member to ask next */
    int64_t tell_at; /* monotonic: when to log the next error */
};

/* To be called now and then. Does nothing while the disk has room. */
void tsm_node_reclaim(struct tsm_data_node *n, struct tsm_reclaiming *r);
/* False: it is another question, or there is no answer now. */
bool tsm_reclaim_answer(struct tsm_data_node *n, struct tsm_str question,
                        struct tsm_raft_answer *answer);

/* As struct tsm_raft_machine wants them. */
uint64_t tsm_node_room(void *node);
bool tsm_node_is_data(const uint8_t *p, size_t len);

#endif
