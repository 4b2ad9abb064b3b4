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

/* Returns the raft log bytes allowed between flushes, given the bytes that a flush spends on all
 * its keys. The caller applies a minimum. No option affects the result, so that all members flush
 * at the same entries. */
uint64_t tsm_flush_log_bytes(uint64_t overhead);

/* Returns how many flush intervals the memtable may wait, if the user has not set the interval. */
unsigned tsm_flush_intervals(struct tsm_memtable_shape shape);

/* Returns the smallest memory size that any member reports, raised to `least`; 0 if none does. */
uint64_t tsm_flush_memory(const struct tsm_raft_group_member *members, size_t n, uint64_t least);

#endif
