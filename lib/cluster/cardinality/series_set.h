/*
 * cluster/cardinality/series_set.h: a set of series, as the hashes of their keys: 10 to 15 bytes
 * for each. A zeroed struct is an empty set. Two series with the same 64 bits count as one.
 */
#ifndef TSM_CLUSTER_SERIES_SET_H
#define TSM_CLUSTER_SERIES_SET_H

#include "format/line.h"

struct tsm_series_set {
    uint64_t *slots; /* 0: free */
    size_t n, cap;
};

/* hash: tsm_hash() of a series key. */
bool tsm_series_set_has(const struct tsm_series_set *s, uint64_t hash);
void tsm_series_set_add(struct tsm_series_set *s, uint64_t hash);
/* The first point from *at on whose series is not in the set, and the hash of that series. False:
 * there is none. Points with an invalid key are skipped. key is working memory. */
bool tsm_series_set_next_new(const struct tsm_series_set *s, const struct tsm_points *points,
                             size_t *at, struct tsm_buf *key, uint64_t *hash);
void tsm_series_set_release(struct tsm_series_set *s); /* it is empty then */

#endif
