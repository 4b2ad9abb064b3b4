/*
 * cluster/announce.h: tells the other groups of a drop before its client gets the answer.
 *
 * The client may create the name again at once, and write. A node that has not heard of the drop
 * would acknowledge these points for the old database or policy, and then drop them with it.
 * Subscriptions are announced too: from the answer on, they get each write, or none.
 */
#ifndef TSM_CLUSTER_ANNOUNCE_H
#define TSM_CLUSTER_ANNOUNCE_H

#include "cluster/data_node.h"
#include "query/change/change.h"

/* After the first group has applied the change. Waits for at most two seconds: a node that does not
 * answer learns of the drop when it asks for the map. */
void tsm_node_announce(struct tsm_data_node *n, const struct tsm_change *c);

#endif
