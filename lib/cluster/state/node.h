/* cluster/state/node.h: the operations of a data node for code that does not see its fields. */
#ifndef TSM_CLUSTER_STATE_NODE_H
#define TSM_CLUSTER_STATE_NODE_H

#include <pthread.h>

#include "cluster/state/entry.h"
#include "net/api/service.h"
#include "raft/node.h"
#include "store/engine/engine.h"

/* A write from its arrival to its answer; made of one entry or several. */
struct tsm_write {
    struct tsm_data_node *node;
    uint64_t level; /* of its entries */
    enum tsm_entry_limits limited;
    struct tsm_write_id id;
    struct tsm_map_version map;
    struct tsm_str db, rp;
    const struct tsm_points *points;
    struct tsm_points
        owned; /* points is this, or the caller's who waits, or without some of them: */
    struct tsm_points view; /* shares all but the array of points with one of these */
    struct tsm_point *kept; /* that array, or NULL */
    const char **conflicts; /* for each point why a guard refuses it, or NULL; may be NULL */
    bool parsed;            /* as in struct tsm_write_to */
    bool restores;          /* no limit on series holds */
    bool spooled;           /* it may be many writes, which a proxy has acknowledged */
    struct tsm_series_claim *claim; /* of cluster/cardinality/series_limit.h, or NULL */
    /* Of that, too, or NULL. The write has come again under its id, and `more` of its points did
     * not reach the log the first time. If just so many have no series, rejects them and returns
     * true. Else it may set `cause`. The caller holds the mutex. */
    bool (*reject_again)(struct tsm_write *w, uint64_t more);
    struct tsm_buf text;
    size_t bytes; /* counted as pending */
    tsm_written_fn *done;
    void *done_ctx;
    tsm_reject_fn *reject; /* or NULL */
    void *reject_ctx;
    /* Entries that are not applied and have not failed yet, and 1 while some are still proposed. */
    atomic_uint left;

    pthread_mutex_t mutex; /* entries fail on one thread and are applied on another */
    int code;
    char *message;
    uint64_t rejected, expired;
    char *cause;               /* of the first rejected point that had not expired */
    struct tsm_rejected *list; /* all of them, when the write has an id; causes in the arena */
    size_t nlist, caplist;
    struct tsm_arena causes;
    size_t offered; /* points, before any was left out */
};

struct tsm_sharding *tsm_node_sharding(struct tsm_data_node *n);
void tsm_node_say(struct tsm_data_node *n, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
bool tsm_node_is_closing(struct tsm_data_node *n);
void tsm_node_log(void *node, const char *message);
/* The leader alone looks at the clock: the others do what its entries say. */
bool tsm_node_leads(struct tsm_data_node *n);
uint64_t tsm_node_group_id(struct tsm_data_node *n); /* 0: it has not joined yet */
/* The catalog with all that its group has acknowledged; tsm_meta_unref(). */
int tsm_node_read_meta(struct tsm_data_node *n, const struct tsm_meta **m, struct tsm_err *err);
/* After a change of the catalog: waits until the members that follow have applied it, and the leases
 * on the old catalog have ended (net/api/freshness.h). */
void tsm_node_await_copies(struct tsm_data_node *n);
/* The leader proposes the highest level that all members know (cluster/state/entry.h). */
void tsm_node_raise_level(struct tsm_data_node *n);
/* Waits until readers see nothing of what entries up to this one remove. TSM_EBUSY: not in time. */
int tsm_node_wait_removed(struct tsm_data_node *n, uint64_t index, unsigned timeout_ms,
                          struct tsm_err *err);
/* Takes what has been written into files, and waits for it. */
int tsm_data_node_flush(struct tsm_data_node *n, struct tsm_err *err);
/* Carries out a change in this group. */
int tsm_node_propose_change(struct tsm_data_node *n, const struct tsm_change *c,
                            struct tsm_err *err);
/* Whether a change is about the points of this group, not about what all groups share. */
bool tsm_node_change_is_own(const struct tsm_change *c);
int tsm_node_propose_edit(struct tsm_data_node *n, const struct tsm_map_edit *e,
                          struct tsm_err *err);

#endif
