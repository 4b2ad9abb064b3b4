/*
 * cluster/compactor.h: the daemon compacts its shards by itself.
 *
 * From time to time, and when flushes have piled files up, it plans what is due
 * (store/compact/compaction_plan.h). A node without peers runs that at once. In a group the leader
 * proposes each compaction as an entry `compact`, and all members run it, on the same files.
 * cluster/inventory/files.h finds what came out differently.
 *
 * Queries are slow on files inherited from influxd, which have no summaries. So a node that has
 * begun to lead compacts their shards early, and leaves the others to the regular round.
 *
 * Entry `compact`: 8 bytes the largest size of a file and 8 bytes how much is written a second at
 * most (0: no limit), both big-endian; one line of a plan.
 */
#ifndef TSM_CLUSTER_COMPACTOR_H
#define TSM_CLUSTER_COMPACTOR_H

#include "cluster/data_node_impl.h"
#include "store/compact/compaction_run.h"

struct tsm_compactor;

struct tsm_compactor_options {
    int64_t interval;  /* between two looks at all shards; 0: only what is proposed is run */
    uint64_t io_limit; /* bytes written a second; 0: no limit */
    struct tsm_reserve reserve;
};

struct tsm_compactor *tsm_compactor_new(struct tsm_data_node *n,
                                        const struct tsm_compactor_options *opt);
/* Until the node is open, the planner only takes shards with many deletes. */
int tsm_compactor_start_planner(struct tsm_compactor *c, struct tsm_err *err);
int tsm_compactor_start(struct tsm_compactor *c, struct tsm_err *err); /* to run entries */
/* Abandons what is at work: that changes nothing. NULL is allowed, as below. */
void tsm_compactor_stop(struct tsm_compactor *c);
void tsm_compactor_free(struct tsm_compactor *c);

/* A flush has ended. Any thread. */
void tsm_compactor_flushed(struct tsm_compactor *c);
/* A delete has ended in a shard. After several, that shard is planned out of turn. Any thread. */
void tsm_compactor_deleted(struct tsm_compactor *c, uint64_t shard);

/* By who applies entries: an entry `compact`. own (or NULL) is of a call below. */
void tsm_compactor_add(struct tsm_compactor *c, struct tsm_str body, struct tsm_own *own);

/* A compaction that is proposed to the group. done() is called once, by any thread, when it has
 * been run here; the errors are those of tsm_compaction_execute(). The call stays in place until
 * then. */
struct tsm_compactor_call {
    struct tsm_own own; /* the compactor's */
    void (*done)(struct tsm_compactor_call *call, int code, const char *message);
    struct tsm_compaction_figures figures;
};
/* line: of a plan, without its newline. After an error done() is not called. */
int tsm_compactor_propose(struct tsm_compactor *c, struct tsm_compactor_call *call,
                          struct tsm_str line, uint64_t max_size, uint64_t io_limit,
                          struct tsm_err *err);
/* Whether some compaction of the shard has been added and not run to its end. Any thread. */
bool tsm_compactor_has(struct tsm_compactor *c, uint64_t shard);

#endif
