/*
 * store/memory/frontier.h: the frontiers of a shard's keys, kept in memory while a writer runs. The
 * frontier of a key is the newest time that has been flushed to files.
 *
 * A table maps the hash of a TSM key (tsm_hash()) to its frontier; the keys are not kept. Two keys
 * with the same hash share the higher frontier of the two. That is harmless: a frontier that is too
 * high sends a point to an out-of-order file, where any point may be. A frontier is never too low.
 * So nothing has to be removed when values are deleted or files are compacted. For a key that is
 * not in the table, the caller reads the indexes of the files.
 *
 * All tables together have a memory limit. When one needs more, the tables of other shards are
 * dropped, the least recently used first, and at last the table itself. The only cost is that
 * indexes are read again.
 */
#ifndef TSM_STORE_FRONTIER_H
#define TSM_STORE_FRONTIER_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

struct tsm_frontier_slot {
    uint64_t hash;
    int64_t newest; /* INT64_MIN: free */
};

struct tsm_frontier;

/* All tables of an engine. A zeroed struct with limit set is ready. Only one thread may use the
 * tables at a time. */
struct tsm_frontiers {
    size_t limit;                      /* bytes */
    _Atomic size_t bytes;              /* any thread may read it */
    struct tsm_frontier *first, *last; /* tables that hold memory, the most recently used first */
};

/* The table of one shard. A zeroed struct with `all` set is empty. When `all` is NULL it stays
 * empty. */
struct tsm_frontier {
    struct tsm_frontiers *all;
    struct tsm_frontier_slot *slots;
    size_t mask, used; /* mask: number of slots - 1 */
    struct tsm_frontier *before, *behind;
};

/* Call this before using a table for a while. */
void tsm_frontier_touch(struct tsm_frontier *f);

static inline bool tsm_frontier_empty(const struct tsm_frontier *f)
{
    return f->used == 0;
}

static inline void tsm_frontier_prefetch(const struct tsm_frontier *f, uint64_t hash)
{
    if (f->slots)
        __builtin_prefetch(&f->slots[hash & f->mask]);
}

/* Points to the frontier of a key, or is NULL. The caller may raise it there. Valid until another
 * function is called. */
int64_t *tsm_frontier_find(const struct tsm_frontier *f, uint64_t hash);

/* Raises the frontier of a key to newest, and adds the key if needed. False when there is no room:
 * the table is then empty. */
bool tsm_frontier_raise(struct tsm_frontier *f, uint64_t hash, int64_t newest);

/* Empties a table and frees its memory. Also call this when the table is no longer needed. */
void tsm_frontier_drop(struct tsm_frontier *f);

#endif
