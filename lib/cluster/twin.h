/*
 * cluster/twin.h: a copy of the only node of a group. No other member can refuse it
 * (raft/addresses.h), so the first group does: before the map gets a new URL for such a node, it
 * asks at the old one.
 */
#ifndef TSM_CLUSTER_TWIN_H
#define TSM_CLUSTER_TWIN_H

#include "cluster/data_node.h"

enum { TSM_HTTP_TWIN = 423 }; /* the answer to such a copy; its text is the original's URL */

/* For an edit TSM_MAP_MEMBER. TSM_ECONFLICT: the node still answers at its old URL, which is the
 * message. TSM_EBUSY: somebody is there, and has not said who. */
int tsm_node_check_twin(struct tsm_data_node *n, const struct tsm_map_edit *e, struct tsm_err *err);

#endif
