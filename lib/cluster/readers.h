/*
 * cluster/readers.h: before a file is evicted, each member reads from its object, with its own
 * credentials and its own mounts. The leader asks the others (raft/peers.h):
 *
 *   "read OBJECT URL"   answers with "+", or with "-" and the cause
 */
#ifndef TSM_CLUSTER_READERS_H
#define TSM_CLUSTER_READERS_H

#include "cluster/data_node_impl.h"

/* The error names the first member that cannot read. silent gets a space and the address of each
 * member that is down, or too old for the question. */
int tsm_readers_ask(struct tsm_data_node *n, struct tsm_str pool, struct tsm_str object,
                    struct tsm_buf *silent, struct tsm_err *err);
/* False: it is another question. */
bool tsm_readers_answer(const struct tsm_fs *fs, struct tsm_str question,
                        struct tsm_raft_answer *answer);
/* Whether this member can read from the object of the tail at this path. */
int tsm_readers_try_tail(const struct tsm_fs *fs, const char *path, struct tsm_err *err);

#endif
