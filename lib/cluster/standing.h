/* cluster/standing.h: whether a node is the one that others take it for (meta/addressee.h). */
#ifndef TSM_CLUSTER_STANDING_H
#define TSM_CLUSTER_STANDING_H

#include "cluster/data_node.h"

/* accept() of struct tsm_service. */
int tsm_node_accept(void *node, struct tsm_str addressee, const struct tsm_map_version *by,
                    struct tsm_err *err);
/* TSM_EBUSY: its group was recovered or restored, and does not have the newest map yet. */
int tsm_node_check_current(struct tsm_data_node *n, struct tsm_err *err);
/* Before a node counts as the first group, whose members are `urls`. TSM_ECONFLICT: it is empty,
 * and another one of them has a group. Then it refuses all requests. */
int tsm_node_check_founder(struct tsm_data_node *n, const char *urls, struct tsm_err *err);
/* At the first group, for the edit MEMBER of a node with the map `known`. TSM_EQUERY: the node must
 * not become a new group. */
int tsm_node_check_newcomer(struct tsm_data_node *n, const struct tsm_map_edit *e,
                            const struct tsm_map_version *known, struct tsm_err *err);

#endif
