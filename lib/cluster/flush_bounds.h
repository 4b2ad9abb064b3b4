/*
 * cluster/flush_bounds.h: how much log, time and memory the points of one flush may take.
 *
 * A flush writes the key, an entry and a summary of each column, however few values it has. So the
 * bounds grow with that overhead.
 */
#ifndef TSM_CLUSTER_FLUSH_BOUNDS_H
#define TSM_CLUSTER_FLUSH_BOUNDS_H

#include "raft/node.h"
#include "store/memory/memtable.h"

/* Bytes of the log, which bound the time of a start after a kill. They depend on no option: members
 * of a group must agree, or a follower would flush by itself and get other files. */
uint64_t tsm_flush_log_bytes(uint64_t overhead, uint64_t level);

/* How many flush intervals these points may wait, unless the user has chosen the interval. */
unsigned tsm_flush_intervals(struct tsm_memtable_shape shape);

/* The least memory of the members that have reported, but at least `least`. 0: none has. */
uint64_t tsm_flush_memory(const struct tsm_raft_group_member *members, size_t n, uint64_t least);

#endif
