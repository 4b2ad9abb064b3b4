/*
 * cluster/successor.h: a node of the first group proposes the steps of meta/succession.h.
 *
 * Groups bring their maps when they report; nobody is asked at an address of the old map. So a
 * restored copy leaves the running cluster alone, and all addresses may have changed.
 */
#ifndef TSM_CLUSTER_SUCCESSOR_H
#define TSM_CLUSTER_SUCCESSOR_H

#include "cluster/data_node.h"

/* Gives the cluster its id, or begins or ends a succession, if that is due. */
int tsm_successor_look(struct tsm_data_node *n, struct tsm_err *err);
/* Before the edit MEMBER of another group, whose node has the map `known`: takes over e->meta if
 * that is newer. TSM_EMOVED: the node has to send it. */
int tsm_successor_hear(struct tsm_data_node *n, const struct tsm_map_edit *e,
                       const struct tsm_map_version *known, struct tsm_err *err);
/* For that node: appends its meta.db, with all that its group has acknowledged. */
int tsm_successor_tell(struct tsm_data_node *n, struct tsm_buf *out, struct tsm_err *err);

#endif
