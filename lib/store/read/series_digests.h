/*
 * store/read/series_digests.h: lists the measurements of a shard's files, with series digests.
 *
 * Most shards have the same series as their neighbours, which the digests show without reading a
 * key. Digests are immutable, and ignore which series the group owns. A daemon caches them with the
 * open files (store/read/open_files.h), and discards them when the files change.
 */
#ifndef TSM_STORE_SERIES_DIGESTS_H
#define TSM_STORE_SERIES_DIGESTS_H

#include "base/finder.h"
#include "store/read/shard.h"

/* The digest of a set of keys is the sum of the hashes of each key with its type. */
struct tsm_keys_digest {
    uint64_t low, high;
};

struct tsm_series_digest {
    struct tsm_str name; /* the measurement's name, unescaped */
    struct tsm_keys_digest digest;
    const struct tsm_keys_digest *series;
    size_t nseries;
};

/* The digests of a shard are a single allocation, which tsm_free() releases. */
struct tsm_series_digests {
    struct tsm_keys_digest digest;
    size_t bytes;
    size_t n;
    struct tsm_series_digest measurements[]; /* sorted by name */
};

/* One statement may read at most this many keys to compute series digests. */
enum { TSM_DIGESTS_BUDGET = 1 << 18 };

/* Returns the daemon's cached hashes of the shard's series, valid as long as s; thread-safe.
 * Computing them subtracts the keys read from *budget. Returns NULL if the shard has values in
 * memory or in a WAL, too many keys, a field with two types, or damage (not reported here): the
 * caller must then read the shard. */
const struct tsm_series_digests *tsm_series_digests_kept(const struct tsm_shard *s,
                                                         uint64_t *budget);
/* Computes uncached digests, which the caller frees, and subtracts the keys read from *budget.
 * Returns NULL if the shard is large or damaged, or has unflushed values or mixed field types. */
struct tsm_series_digests *tsm_series_digests_new(const struct tsm_shard *s, uint64_t *budget);
/* Finds a measurement, or returns NULL. *hint, 0 at first, speeds up lookups in sorted order. */
const struct tsm_series_digest *tsm_series_digests_find(const struct tsm_series_digests *o,
                                                        struct tsm_str name, size_t *hint);

/* This set numbers its digests in insertion order. A zeroed struct is empty. */
struct tsm_digest_set {
    struct tsm_keys_digest *items;
    size_t n, cap;
    struct tsm_finder finder;
};

/* Adds d unless the set has it, and returns its number. A new digest gets the old set->n. */
size_t tsm_digest_set_add(struct tsm_digest_set *set, struct tsm_keys_digest d);
/* Adds the digests of m and of each of its series. If memory is short, only m's own is added. */
void tsm_digest_set_add_series(struct tsm_digest_set *set, const struct tsm_series_digest *m);
/* Returns true if each series of m has been added, with the same fields and types. */
bool tsm_digest_set_has_series(const struct tsm_digest_set *set, const struct tsm_series_digest *m);
void tsm_digest_set_release(struct tsm_digest_set *set);

#endif
