/*
 * cluster/strays.h: strays are points that a group holds, and that the map gives to another one.
 * The copies of an unfinished move are not among them. Queries do not show strays, and only
 * `tsm-cluster strays` removes them (move/strays.h).
 */
#ifndef TSM_CLUSTER_STRAYS_H
#define TSM_CLUSTER_STRAYS_H

#include "cluster/data_node.h"

/* Appends a portion (meta/portion.h) for each measurement with strays, and renews n->strays.
 * A portion that names a policy is of a database or policy that the cluster lacks.
 * TSM_EBUSY: the map does not have this group. */
int tsm_node_find_strays(struct tsm_data_node *n, struct tsm_buf *out, struct tsm_err *err);
/* A thread that does so for the status. */
void *tsm_node_strays_main(void *node);

#endif
