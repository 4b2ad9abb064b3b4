/*
 * store/read/series_digests.h: the measurements of a shard's files, with a digest of each series.
 *
 * Most shards have the same series as their neighbours. Outlines show that without reading a key.
 * An outline never changes. A daemon keeps it with the open files (store/read/open_files.h), so it
 * ends when these change. It ignores the shard's share.
 */
#ifndef TSM_STORE_SERIES_DIGESTS_H
#define TSM_STORE_SERIES_DIGESTS_H

#include "base/finder.h"
#include "store/read/shard.h"

/* Of a set of keys with their types: the sum of their hashes. */
struct tsm_keys_digest {
    uint64_t low, high;
};

struct tsm_series_digest {
    struct tsm_str name; /* unescaped */
    struct tsm_keys_digest digest;
    const struct tsm_keys_digest *series;
    size_t nseries;
};

/* One allocation, for tsm_free(). */
struct tsm_series_digests {
    struct tsm_keys_digest digest;
    size_t bytes;
    size_t n;
    struct tsm_series_digest measurements[]; /* ascending by name */
};

/* The number of keys that one statement may read for outlines. */
enum { TSM_OUTLINE_BUDGET = 1 << 18 };

/* The outline of a daemon's shard, which lives as long as s. Making it takes its keys from *budget.
 * NULL: the shard itself must be asked. It has values in memory or in a log, too many keys, a field
 * with two types, or damage, which is not reported here. Any thread. */
const struct tsm_series_digests *tsm_series_digests_kept(const struct tsm_shard *s,
                                                         uint64_t *budget);
/* The same for any small shard, and the caller frees it. */
struct tsm_series_digests *tsm_series_digests_new(const struct tsm_shard *s, uint64_t *budget);
/* NULL: there is no such measurement. *hint is 0 at first, and makes ascending names fast. */
const struct tsm_series_digest *tsm_series_digests_find(const struct tsm_series_digests *o,
                                                        struct tsm_str name, size_t *hint);

/* Digests, numbered in the order in which they were added. A zeroed struct is empty. */
struct tsm_digest_set {
    struct tsm_keys_digest *items;
    size_t n, cap;
    struct tsm_finder finder;
};

/* Returns its number, which is the old value of n if it is new. */
size_t tsm_digest_set_add(struct tsm_digest_set *set, struct tsm_keys_digest d);
/* If memory is short, only an equal set of series will be found. */
void tsm_digest_set_add_series(struct tsm_digest_set *set, const struct tsm_series_digest *m);
/* Whether each series of m has been added, with the same fields and types. */
bool tsm_digest_set_has_series(const struct tsm_digest_set *set, const struct tsm_series_digest *m);
void tsm_digest_set_release(struct tsm_digest_set *set);

#endif
