/*
 * cluster/follower.h: a node of a cluster with several groups, and the first group, which keeps the
 * map (meta/meta_map.h).
 *
 * Every node tells the first group where it is and how much room it has, and asks for the map. A
 * node of another group proposes what has changed as one entry, so that its group takes over
 * databases, policies, users and the map as of one moment. A group that was away catches up at
 * once.
 */
#ifndef TSM_CLUSTER_FOLLOWER_H
#define TSM_CLUSTER_FOLLOWER_H

#include "cluster/data_node.h"

struct tsm_follower;

/* Begins to tell and to ask. */
int tsm_follower_open(struct tsm_data_node *n, const struct tsm_data_node_options *opt,
                      struct tsm_follower **f, struct tsm_err *err);
void tsm_follower_close(struct tsm_follower *f); /* NULL is allowed */

/* Members of the first group, as they were given. */
const char *tsm_follower_first(const struct tsm_follower *f);
/* Whether this node advertises this URL. f may be NULL. */
bool tsm_follower_has_url(const struct tsm_follower *f, struct tsm_str url);
/* Whether this node belongs to another group than the first one, or does not know it yet. f may be
 * NULL. */
bool tsm_follower_is_elsewhere(const struct tsm_follower *f);
/* Whether the first group has rejected this node, as when a recovery has left it behind. */
bool tsm_follower_is_refused(const struct tsm_follower *f);
/* Takes over all that the first group has acknowledged by now. TSM_EBUSY: it does not answer. */
int tsm_follower_catch_up(struct tsm_follower *f, struct tsm_err *err);
/* Carries out a change. The first group changes the catalog, and this node takes that over. */
int tsm_node_change(void *node, const struct tsm_change *c, struct tsm_err *err);

/* claim.c: sends a change of the map for each database in which this group, the number of its log,
 * has measurements that the map lacks. */
int tsm_node_claim(struct tsm_data_node *n, uint64_t group,
                   int (*send)(void *ctx, const struct tsm_map_edit *e, struct tsm_err *err),
                   void *ctx, struct tsm_err *err);

/* ---- the other side: nodes of the first group ------------------------------------------------ */

/* Applies a change of the map, unless it would change nothing. TSM_EBUSY: the group has members
 * that do not know maps yet. */
int tsm_node_edit_map(struct tsm_data_node *n, const struct tsm_map_edit *e, struct tsm_err *err);

#endif
