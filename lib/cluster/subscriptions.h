/*
 * cluster/subscriptions.h: which member sends a write to the subscribers.
 *
 * Every member queues the points that it has stored, also in a replay, but only the leader sends
 * them. Twice a second it logs how far it has come, and that entry `sent` shortens the queues of
 * all. So a restart or the next leader goes on from there, and delivery is at least once. Snapshots
 * carry what is queued, up to a bound, so that no subscriber holds back the log.
 *
 * Below TSM_LEVEL_SENT only the member that has proposed a write queues and sends it.
 *
 * A repeated write is not applied (cluster/state/senders.h), so it is not sent either.
 * Subscriptions change in the same order, by entries. The queues hold the entry itself: it is
 * compressed, and the applier need not write lines.
 */
#ifndef TSM_CLUSTER_SUBSCRIPTIONS_H
#define TSM_CLUSTER_SUBSCRIPTIONS_H

#include "cluster/data_node.h"
#include "cluster/state/entry.h"

/* Sets n->subscribers, before the log is opened. */
void tsm_node_subscriptions_open(struct tsm_data_node *n, const struct tsm_data_node_options *opt);
/* By who applies, when meta.db may have changed. */
void tsm_node_subscriptions_renew(struct tsm_data_node *n);
/* The same after a change, unless it is of a kind that leaves subscriptions alone. */
void tsm_node_subscriptions_changed(struct tsm_data_node *n, const struct tsm_change *c);
/* The same after a snapshot has replaced the state. Its `unsent` replaces the queues. */
[[nodiscard]] int tsm_node_subscriptions_restore(struct tsm_data_node *n, struct tsm_str unsent,
                                                 struct tsm_err *err);
/* A digest of the types of all values, which changes if the engine converts one. */
[[nodiscard]] uint64_t tsm_node_subscriptions_types(const struct tsm_points *points);
/* By who applies a batch. types: that digest before the engine got the points. rejected: for each
 * point; NULL: none is. */
void tsm_node_subscriptions_written(struct tsm_data_node *n, const struct tsm_raft_entry *entry,
                                    const struct tsm_points *points, uint64_t types,
                                    const bool *rejected);

/* The keeper's state, zeroed at first: a new leader sends from this index and monotonic time on. */
struct tsm_taking_over {
    uint64_t term, index;
    int64_t time;
};
void tsm_node_subscriptions_keep(struct tsm_data_node *n, struct tsm_taking_over *t, int64_t now);
/* Before the last snapshot of a clean stop. Takes up to two seconds. */
void tsm_node_subscriptions_stop(struct tsm_data_node *n);

#endif
