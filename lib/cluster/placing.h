/* cluster/placing.h: a node of the first group chooses the groups for new measurements. */
#ifndef TSM_CLUSTER_PLACING_H
#define TSM_CLUSTER_PLACING_H

#include "cluster/data_node.h"
#include "meta/meta_map.h"

/* Sets the owners of a Place edit, in the arena. They depend on which groups are alive, so they
 * must be in the entry. TSM_EMOVED: a new group has to report its measurements first. */
int tsm_node_choose_owners(struct tsm_data_node *n, struct tsm_map_edit *e, struct tsm_arena *a,
                           struct tsm_err *err);

#endif
