/*
 * cluster/sharding/sharding.h: a data node's part in a cluster of several groups. Each file of this
 * folder explains its job at its top; docs/design/sharding.md has the whole.
 */
#ifndef TSM_CLUSTER_SHARDING_H
#define TSM_CLUSTER_SHARDING_H

#include "base/job.h"
#include "cluster/state/node.h"
#include "client/credential.h"
#include "client/target.h"

struct tsm_sharding {
    /* The parts of the data node that the sharding code may use: */
    struct tsm_data_node *node;
    const struct tsm_fs *fs;
    const char *dir;
    struct tsm_engine *engine;
    struct tsm_raft_node *raft;
    struct tsm_service *service;
    struct tsm_backend *backend;       /* the query backend for the node's own group */
    struct tsm_query_control *control; /* ends a query when the node closes */
    const atomic_ullong *level, *index, *statements;
    bool grouped, map_only;
    bool needs_whole; /* It has no --map, not even "none": see tsm_node_check_whole(). */
    struct tsm_client_options client; /* the options for requests to other nodes */

    /* The next four pointers are NULL if the node runs without --map. */
    struct tsm_follower *follower;
    struct tsm_node_routing *routing;
    struct tsm_group_watch *watch;
    struct tsm_type_guard *type_guard;
    struct tsm_reservations *reservations;

    /* has_asked is set once this node has checked whether it may create the metadata group.
     * stranger is set if the group already exists without it; the node then refuses all
     * requests. */
    atomic_bool has_asked, stranger;
    atomic_bool superseded; /* its metadata group was recovered or restored without it */
    /* The monotonic times at which the next refused request may be logged, and at which a restored
     * metadata group began to collect the other groups' maps. */
    atomic_llong next_line, succeeds_since;
    /* The metadata group's time less tsm_uptime(), or 0; and whether that group has yet to answer.
     * Its own members have neither. */
    atomic_llong first_clock;
    atomic_bool first_unheard;
    struct tsm_job strays_thread;
    atomic_ullong strays; /* the last count of local measurements with other groups' points */
};

/* ---- identity.c ---- */

/* Fails if a request is addressed to another cluster or group, or needs a newer cluster map than
 * this restored node has. `by` is the sender's map version, or NULL to skip the map check. */
int tsm_node_accept(void *node, struct tsm_str addressee, const struct tsm_map_version *by,
                    struct tsm_err *err);
/* Returns TSM_EBUSY if the node's group was recovered or restored, and lacks the newest map. */
int tsm_node_check_current(struct tsm_sharding *n, struct tsm_err *err);
/* Returns TSM_EBUSY if the catalog shows that other groups have a part of the data. */
int tsm_node_check_whole(struct tsm_engine *engine, struct tsm_err *err);
/* Returns `code` if n->superseded is set. */
int tsm_node_check_superseded(struct tsm_sharding *n, int code, struct tsm_err *err);
/* Keeps an empty node from creating a second metadata group (the raft group that stores the cluster
 * map). `urls` lists that group's members. If this node is empty and one of them is in another raft
 * group, returns TSM_ECONFLICT, and the node refuses all requests from then on. */
int tsm_node_check_founder(struct tsm_sharding *n, const char *urls, struct tsm_err *err);
/* Checks, at the metadata group, a node's request e (TSM_MAP_MEMBER) to be listed in the cluster
 * map. `known` is that node's map version. Returns TSM_EQUERY if it must not become a new group. */
int tsm_node_check_newcomer(struct tsm_sharding *n, const struct tsm_map_edit *e,
                            const struct tsm_map_version *known, struct tsm_err *err);

/* ---- twin.c ---- */

/* The HTTP status that rejects a copy of a running node. The text is the original's URL. */
enum { TSM_HTTP_TWIN = 423 };

/* Checks that the only node of a group, when it reports a new URL, is not a copy of a running node.
 * Returns TSM_ECONFLICT, with the old URL as message, if the node still responds there, or
 * TSM_EBUSY if a server there accepts the request but does not respond. */
int tsm_node_check_twin(struct tsm_sharding *n, const struct tsm_map_edit *e, struct tsm_err *err);

/* ---- successor.c ---- */

/* When due, gives the cluster its id, or begins or ends a succession: the phase in which a restored
 * metadata group collects the newest map from the other groups. */
int tsm_successor_look(struct tsm_sharding *n, struct tsm_err *err);
/* Lets a restored metadata group adopt a newer catalog from the report e of another group's node.
 * `known` is that node's map version. Returns TSM_EMOVED if the node must report again with its
 * catalog in e->meta. */
int tsm_successor_hear(struct tsm_sharding *n, const struct tsm_map_edit *e,
                       const struct tsm_map_version *known, struct tsm_err *err);
/* Appends this node's meta.db, with all acknowledged changes, for a restored metadata group. */
int tsm_successor_tell(struct tsm_sharding *n, struct tsm_buf *out, struct tsm_err *err);

/* ---- enrolment.c ---- */

/* Registers the hash of a secret with which a machine logs in to the cluster's nodes. ctx is the
 * struct tsm_sharding of a node in the metadata group. */
tsm_enrol_fn tsm_node_enrol;
/* Revokes a credential. Returns TSM_EQUERY if no credential has this id. */
int tsm_node_revoke(struct tsm_sharding *n, struct tsm_str id, struct tsm_err *err);

/* Registers this node's login secret with the metadata group, if that is due. `first` is the client
 * for that group. A member of that group passes NULL, and needs no password. */
void tsm_node_keep_credential(struct tsm_sharding *n, struct tsm_target *first);
/* Sets *is to whether `group` is the id of the metadata group, whose members `first` reaches. Needs
 * no login. */
int tsm_node_find_first(struct tsm_sharding *n, uint64_t group, struct tsm_target *first, bool *is,
                        struct tsm_err *err);

/* ---- placing.c ---- */

/* Chooses the groups that will store new measurements, if the map edit e names none, and puts them
 * in e->owners, allocated in `a`. The log entry must carry the choice, which depends on which
 * groups are up. Returns TSM_EMOVED if a new group has to report its measurements first. */
int tsm_node_choose_owners(struct tsm_sharding *n, struct tsm_map_edit *e, struct tsm_arena *a,
                           struct tsm_err *err);

/* ---- announce.c ---- */

/* Executes a change of the catalog or a delete in this node's own raft group. Returns TSM_EBUSY if,
 * among other causes, it reuses a name whose drop another group has not confirmed yet. */
int tsm_node_change_here(struct tsm_sharding *n, const struct tsm_change *c, struct tsm_err *err);
/* Sends the cluster map to the groups that have not confirmed the drop of a database or policy, or
 * with `all` to every other group, and records confirmations. Stops after about 2 seconds. */
void tsm_node_confirm_drops(struct tsm_sharding *n, bool all);

/* ---- follower.c ---- */

/* Starts to report this node to the metadata group at `map`, and to poll for the cluster map. */
int tsm_follower_open(struct tsm_sharding *n, const char *map, const char *url,
                      struct tsm_follower **f, struct tsm_err *err);
void tsm_follower_close(struct tsm_follower *f); /* f may be NULL. */

/* Returns the URLs of the metadata group's members, as given by --map. */
const char *tsm_follower_first(const struct tsm_follower *f);
/* Returns true if this node advertises this URL. f may be NULL. */
bool tsm_follower_has_url(const struct tsm_follower *f, struct tsm_str url);
/* Returns true if this node is outside the metadata group, or does not know yet. f may be NULL. */
bool tsm_follower_is_elsewhere(const struct tsm_follower *f);
/* Returns true if the metadata group has rejected this node, as when a recovery left it out. */
bool tsm_follower_is_refused(const struct tsm_follower *f);
/* Whether no address of --map has answered for half a minute. f may be NULL. */
bool tsm_follower_is_lost(const struct tsm_follower *f);
/* Returns TSM_EBUSY if the cluster map has lacked a member of this node's group for some seconds,
 * unless that is the metadata group. f may be NULL. */
int tsm_follower_check_members(const struct tsm_follower *f, struct tsm_err *err);
/* Updates this node's catalog and cluster map with all changes that the metadata group has
 * acknowledged. Returns TSM_EBUSY if that group is down. */
int tsm_follower_catch_up(struct tsm_follower *f, struct tsm_err *err);
/* Asks the metadata group to edit the cluster map. Returns TSM_EQUERY if the edit is refused, or
 * TSM_EMOVED if it is refused for now and a retry may succeed. */
int tsm_follower_edit(struct tsm_follower *f, const struct tsm_map_edit *e, struct tsm_err *err);
/* Executes a change. Catalog changes go to the metadata group, and this node adopts the result. */
int tsm_node_change(void *node, const struct tsm_change *c, struct tsm_err *err);

/* Calls send() with a map edit for each database in which this group has measurements that the map
 * lacks. `group` is the id of this group's raft log. The code is in claim.c. */
int tsm_node_claim(struct tsm_sharding *n, uint64_t group,
                   int (*send)(void *ctx, const struct tsm_map_edit *e, struct tsm_err *err),
                   void *ctx, struct tsm_err *err);

/* ---- for nodes of the metadata group ---- */

/* Applies an edit of the cluster map through the raft log, skipping member reports and placements
 * that the map already has. Returns TSM_EBUSY if some members do not support maps yet. */
int tsm_node_edit_map(struct tsm_sharding *n, const struct tsm_map_edit *e, struct tsm_err *err);

/* ---- routing.c ---- */

/* Makes the node's API route requests to the groups that own the data; n->backend stays local. Call
 * tsm_follower_open() first, and tsm_node_routing_close() even after a failure. */
int tsm_node_routing_open(struct tsm_sharding *n, const char *url, struct tsm_err *err);
/* Stops and frees the routing. No request may be in progress. */
void tsm_node_routing_close(struct tsm_sharding *n);

/* ---- type_guard.c ---- */

int tsm_type_guard_open(struct tsm_sharding *n, struct tsm_type_guard **g, struct tsm_err *err);
/* Frees the checker of field types, which may be NULL. No write may still be waiting for it. */
void tsm_type_guard_close(struct tsm_type_guard *g);
/* Checks a write's field types across groups, sets w->conflicts or w->code, and calls go_on(), at
 * once or later from the guard's thread. If g is NULL, the write passes unchecked. */
void tsm_type_guard_check(struct tsm_type_guard *g, struct tsm_write *w,
                          void (*go_on)(struct tsm_write *w));

/* ---- strays.c ---- */

/* Finds strays: points stored in this group that the cluster map does not assign to it. Appends a
 * packed struct tsm_portion for each such measurement, with a policy only if the cluster lacks that
 * policy. Updates n->strays. Returns TSM_EBUSY if this group is not in the map. */
int tsm_node_find_strays(struct tsm_sharding *n, struct tsm_buf *out, struct tsm_err *err);
/* This thread function periodically counts, for the node's status, the measurements that have
 * points in this group although the cluster map does not assign those points to it. */
void *tsm_node_strays_main(void *node);

#endif
