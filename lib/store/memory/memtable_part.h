/* store/memory/memtable_part.h: copies some shards of a memtable into a memtable of their own. */
#ifndef TSM_STORE_MEMTABLE_PART_H
#define TSM_STORE_MEMTABLE_PART_H

#include "store/memory/memtable.h"

struct tsm_memtable_choice {
    const uint8_t *shards; /* by their numbers; 1: it is copied */
    size_t nshards;
    size_t limit; /* bytes of the copy */
    /* The fair lock, if the caller is the memtable's writer. NULL: the memtable is frozen. */
    struct tsm_turn *turn;
};

/* Copies shards of a watched memtable. The copy has the same shard numbers and the same types, but
 * not the values that were overwritten. It is watched, and may be flushed or written to. NULL: it
 * would be too large, or a field has two types. */
struct tsm_memtable *tsm_memtable_part(struct tsm_memtable *m,
                                       const struct tsm_memtable_choice *choice);

#endif
