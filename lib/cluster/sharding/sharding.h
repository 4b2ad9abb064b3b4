/*
 * cluster/sharding/sharding.h: a data node's part in a cluster of several groups. Each file of this
 * folder explains its job at its top; docs/design/sharding.md has the whole.
 */
#ifndef TSM_CLUSTER_SHARDING_H
#define TSM_CLUSTER_SHARDING_H

#include "base/job.h"
#include "cluster/state/node.h"
#include "net/client/credential.h"
#include "net/client/target.h"

struct tsm_sharding {
    /* All that this folder sees of the node: */
    struct tsm_data_node *node;
    const struct tsm_fs *fs;
    const char *dir;
    struct tsm_engine *engine;
    struct tsm_raft_node *raft;
    struct tsm_service *service;
    struct tsm_backend *backend;       /* of the node's own group */
    struct tsm_query_control *control; /* ends a query when the node closes */
    const atomic_ullong *level, *index, *statements;
    bool grouped, map_only;
    struct tsm_client_options client; /* for requests to other nodes */

    /* NULL without --map: */
    struct tsm_follower *follower;
    struct tsm_node_routing *routing;
    struct tsm_group_watch *watch;
    struct tsm_type_guard *type_guard;
    struct tsm_reservations *reservations;

    atomic_bool has_asked, stranger;        /* tsm_node_check_founder() */
    atomic_llong next_line, succeeds_since; /* monotonic; of identity.c and successor.c */
    struct tsm_job strays_thread;
    atomic_ullong strays; /* measurements that have some, as of late */
};

/* ---- identity.c ---- */

/* accept() of struct tsm_service. */
int tsm_node_accept(void *node, struct tsm_str addressee, const struct tsm_map_version *by,
                    struct tsm_err *err);
/* TSM_EBUSY: its group was recovered or restored, and does not have the newest map yet. */
int tsm_node_check_current(struct tsm_sharding *n, struct tsm_err *err);
/* Before a node counts as the first group, whose members are `urls`. TSM_ECONFLICT: it is empty,
 * and another one of them has a group. Then it refuses all requests. */
int tsm_node_check_founder(struct tsm_sharding *n, const char *urls, struct tsm_err *err);
/* At the first group, for the edit MEMBER of a node with the map `known`. TSM_EQUERY: the node must
 * not become a new group. */
int tsm_node_check_newcomer(struct tsm_sharding *n, const struct tsm_map_edit *e,
                            const struct tsm_map_version *known, struct tsm_err *err);

/* ---- twin.c ---- */

enum { TSM_HTTP_TWIN = 423 }; /* the answer to such a copy; its text is the original's URL */

/* For an edit TSM_MAP_MEMBER. TSM_ECONFLICT: the node still answers at its old URL, which is the
 * message. TSM_EBUSY: somebody is there, and has not said who. */
int tsm_node_check_twin(struct tsm_sharding *n, const struct tsm_map_edit *e, struct tsm_err *err);

/* ---- successor.c ---- */

/* Gives the cluster its id, or begins or ends a succession, if that is due. */
int tsm_successor_look(struct tsm_sharding *n, struct tsm_err *err);
/* Before the edit MEMBER of another group, whose node has the map `known`: takes over e->meta if
 * that is newer. TSM_EMOVED: the node has to send it. */
int tsm_successor_hear(struct tsm_sharding *n, const struct tsm_map_edit *e,
                       const struct tsm_map_version *known, struct tsm_err *err);
/* For that node: appends its meta.db, with all that its group has acknowledged. */
int tsm_successor_tell(struct tsm_sharding *n, struct tsm_buf *out, struct tsm_err *err);

/* ---- enrolment.c ---- */

/* For a node of the first group, which is ctx. */
tsm_enrol_fn tsm_node_enrol;
/* TSM_EQUERY: no credential has this id. */
int tsm_node_revoke(struct tsm_sharding *n, struct tsm_str id, struct tsm_err *err);

/* Enrols this node when that is due. first NULL: it is of the first group, and needs no
 * password. */
void tsm_node_keep_credential(struct tsm_sharding *n, struct tsm_target *first);
/* Finds out, without a login, whether `group` is the first one. *is stays false if the member that
 * answers is of release 0.3.0. */
int tsm_node_find_first(struct tsm_sharding *n, uint64_t group, struct tsm_target *first, bool *is,
                        struct tsm_err *err);

/* ---- placing.c ---- */

/* Sets the owners of a Place edit, in the arena. They depend on which groups are alive, so they
 * must be in the entry. TSM_EMOVED: a new group has to report its measurements first. */
int tsm_node_choose_owners(struct tsm_sharding *n, struct tsm_map_edit *e, struct tsm_arena *a,
                           struct tsm_err *err);

/* ---- announce.c ---- */

/* Carries out a change in this group. TSM_EBUSY also if it creates a name that is not free yet. */
int tsm_node_change_here(struct tsm_sharding *n, const struct tsm_change *c, struct tsm_err *err);
/* Gives the map to the groups that have a drop to confirm, or to all, for about two seconds. */
void tsm_node_confirm_drops(struct tsm_sharding *n, bool all);

/* ---- follower.c ---- */

/* Begins to tell and to ask. */
int tsm_follower_open(struct tsm_sharding *n, const char *map, const char *url,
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
/* Has the first group edit the map. TSM_EQUERY, TSM_EMOVED: as tsm_meta_edit(). */
int tsm_follower_edit(struct tsm_follower *f, const struct tsm_map_edit *e, struct tsm_err *err);
/* Carries out a change. The first group changes the catalog, and this node takes that over. */
int tsm_node_change(void *node, const struct tsm_change *c, struct tsm_err *err);

/* claim.c: sends a change of the map for each database in which this group, the number of its log,
 * has measurements that the map lacks. */
int tsm_node_claim(struct tsm_sharding *n, uint64_t group,
                   int (*send)(void *ctx, const struct tsm_map_edit *e, struct tsm_err *err),
                   void *ctx, struct tsm_err *err);

/* ---- the other side: nodes of the first group ------------------------------------------------ */

/* Applies a change of the map, unless it would change nothing. TSM_EBUSY: the group has members
 * that do not know maps yet. */
int tsm_node_edit_map(struct tsm_sharding *n, const struct tsm_map_edit *e, struct tsm_err *err);

/* ---- routing.c ---- */

/* For a node with a follower. From now on n->service routes; n->backend stays that of the group.
 * n->routing is for tsm_node_routing_close() in any case. */
int tsm_node_routing_open(struct tsm_sharding *n, const char *url, struct tsm_err *err);
/* No request may be under way. */
void tsm_node_routing_close(struct tsm_sharding *n);

/* ---- type_guard.c ---- */

int tsm_type_guard_open(struct tsm_sharding *n, struct tsm_type_guard **g, struct tsm_err *err);
/* No write may be held any more. NULL is allowed, here and below. */
void tsm_type_guard_close(struct tsm_type_guard *g);
/* Sets w->conflicts or w->code, and calls go_on(), at once or later from the thread. */
void tsm_type_guard_check(struct tsm_type_guard *g, struct tsm_write *w,
                          void (*go_on)(struct tsm_write *w));

/* ---- strays.c ---- */

/* Appends a portion (meta/portion.h) for each measurement with strays, and renews n->strays.
 * A portion that names a policy is of a database or policy that the cluster lacks.
 * TSM_EBUSY: the map does not have this group. */
int tsm_node_find_strays(struct tsm_sharding *n, struct tsm_buf *out, struct tsm_err *err);
/* A thread that does so for the status. */
void *tsm_node_strays_main(void *node);

#endif
