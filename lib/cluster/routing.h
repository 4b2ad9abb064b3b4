/*
 * cluster/routing.h: a node answers for the whole cluster, through a proxy of its own.
 *
 * That proxy has no spool, and its catalog is the node's meta.db. The API has checked the client's
 * rights before. While the map has no other group, nothing is routed.
 */
#ifndef TSM_CLUSTER_ROUTING_H
#define TSM_CLUSTER_ROUTING_H

#include "cluster/data_node.h"

struct tsm_node_routing;

/* For a node with a follower. From now on n->service routes; n->backend stays that of the group.
 * n->routing is for tsm_node_routing_close() in any case. */
int tsm_node_routing_open(struct tsm_data_node *n, const char *url, struct tsm_err *err);
/* No request may be under way. */
void tsm_node_routing_close(struct tsm_data_node *n);

#endif
