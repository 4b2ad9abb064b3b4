/* cluster/health/health.h: whether a write and a query at this node would work. Nothing here
 * waits. */
#ifndef TSM_CLUSTER_HEALTH_H
#define TSM_CLUSTER_HEALTH_H

#include "cluster/data_node.h"

/* TSM_EBUSY: the disk has reached its reserve. The caller holds n->flow. */
int tsm_node_find_room(struct tsm_data_node *n, struct tsm_err *err);
/* The same for a caller that does not. A node that takes no points needs no room. */
int tsm_node_check_room(struct tsm_data_node *n, struct tsm_err *err);
/* Why this node cannot serve the measurements of its own group now. */
int tsm_node_check_ready(struct tsm_data_node *n, struct tsm_err *err);
/* As health() of struct tsm_service. The message also tells of the disk and of other groups. */
int tsm_node_health(void *node, struct tsm_err *err);
/* The same; without `others` the message leaves out the other groups. */
int tsm_node_trouble(struct tsm_data_node *n, bool others, struct tsm_err *err);

#endif
