/*
 * store/memory/series_index.h: finds series in memory by name. A hash table with open addressing,
 * at most 3/4 full.
 *
 * Entries belong to the caller and begin with a struct tsm_series_name, whose text must stay in
 * place as long as the index exists. Nothing is ever removed. Every point of an ingest is looked up
 * here, so finding is inline. When data come in order of time, each point belongs to another
 * series: then the caller prefetches for many points at once.
 *
 * A B-tree needs less memory, but is many times slower. It is only better at prefix scans, which no
 * tool needs in memory. tests/bench/series_index.c measures both.
 */
#ifndef TSM_STORE_SERIES_INDEX_H
#define TSM_STORE_SERIES_INDEX_H

#include "base/str.h"

#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct tsm_series_name {
    const char *p;
    uint32_t n;
    uint32_t note; /* the caller's */
};

struct tsm_series_slot {
    uint64_t hash;
    struct tsm_series_name *entry; /* NULL: free */
};

struct tsm_series_index {
    struct tsm_series_slot *slots;
    size_t mask; /* number of slots - 1 */
    size_t used;
};

void tsm_series_index_init(struct tsm_series_index *x);
void tsm_series_index_release(struct tsm_series_index *x); /* accepts a zeroed index */
/* name must not be in the index. hash is tsm_hash() of it. */
void tsm_series_index_insert(struct tsm_series_index *x, struct tsm_series_name *entry,
                             uint64_t hash);
size_t tsm_series_index_bytes(const struct tsm_series_index *x); /* without the entries */

/* The entry of that name, or NULL. */
static inline struct tsm_series_name *tsm_series_index_find(const struct tsm_series_index *x,
                                                            struct tsm_str name, uint64_t hash)
{
    for (size_t i = hash & x->mask;; i = (i + 1) & x->mask) {
        const struct tsm_series_slot *s = &x->slots[i];
        if (!s->entry)
            return NULL;
        if (s->hash == hash && s->entry->n == name.n && memcmp(s->entry->p, name.p, name.n) == 0)
            return s->entry;
    }
}

/* Probably the entry with this hash, or NULL. Only a hint, for prefetching. */
static inline struct tsm_series_name *tsm_series_index_guess(const struct tsm_series_index *x,
                                                             uint64_t hash)
{
    size_t i = hash & x->mask;
    while (x->slots[i].entry && x->slots[i].hash != hash)
        i = (i + 1) & x->mask;
    return x->slots[i].entry;
}

static inline void tsm_series_index_prefetch(const struct tsm_series_index *x, uint64_t hash)
{
    __builtin_prefetch(&x->slots[hash & x->mask]);
}

#endif
