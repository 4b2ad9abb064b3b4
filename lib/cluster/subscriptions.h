/*
 * cluster/subscriptions.h: which member sends a write to the subscribers.
 *
 * The member that has proposed an entry sends its points when it applies them, whether or not the
 * client still waits. A repeated write is not applied (cluster/state/senders.h), so it is not sent
 * either. Subscriptions change in the same order, by entries. The queues hold the entry itself: it
 * is compressed, and the applier need not write lines.
 */
#ifndef TSM_CLUSTER_SUBSCRIPTIONS_H
#define TSM_CLUSTER_SUBSCRIPTIONS_H

#include "cluster/data_node.h"

/* Sets n->subscribers, before any entry is applied. */
void tsm_node_subscriptions_open(struct tsm_data_node *n, const struct tsm_data_node_options *opt);
/* By who applies, when meta.db may have changed. */
void tsm_node_subscriptions_renew(struct tsm_data_node *n);
/* The same after a change, unless it is of a kind that leaves subscriptions alone. */
void tsm_node_subscriptions_changed(struct tsm_data_node *n, const struct tsm_change *c);

#endif
