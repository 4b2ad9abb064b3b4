/*
 * api/key_cache.h: hashes of series keys that are known to be valid.
 *
 * Checking a series key costs more than parsing its line, and clients write the same series again
 * and again. A slot that two keys want has the last one. If the hash of an invalid key collides
 * with that of a valid one, the key gets through here, and the service refuses it.
 *
 * api/otlp.c keeps hashes of a key together with a time in the same cache.
 */
#ifndef TSM_NET_API_KEY_CACHE_H
#define TSM_NET_API_KEY_CACHE_H

#include <stdatomic.h>
#include <stdint.h>

enum { TSM_KEY_SLOTS = 1 << 20 };

/* A zeroed struct is an empty cache. Any thread may use it. */
struct tsm_key_cache {
    atomic_ullong slots[TSM_KEY_SLOTS];
};

/* The slots are far apart in memory: fetches the one of a hash that will be asked for soon. */
static inline void tsm_key_cache_prefetch(const struct tsm_key_cache *c, uint64_t hash)
{
    __builtin_prefetch((const void *)&c->slots[hash & (TSM_KEY_SLOTS - 1)]);
}

static inline bool tsm_key_cache_has(struct tsm_key_cache *c, uint64_t hash)
{
    return atomic_load_explicit(&c->slots[hash & (TSM_KEY_SLOTS - 1)], memory_order_relaxed) ==
           hash;
}

static inline void tsm_key_cache_add(struct tsm_key_cache *c, uint64_t hash)
{
    atomic_store_explicit(&c->slots[hash & (TSM_KEY_SLOTS - 1)], hash, memory_order_relaxed);
}

#endif
