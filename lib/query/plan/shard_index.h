/*
 * query/plan/shard_index.h: finds which of a statement's shards have which measurements and series,
 * from their series digests (store/read/series_digests.h). A shard without digests may contain
 * anything, so it is never skipped. Not thread-safe.
 */
#ifndef TSM_QUERY_SHARD_INDEX_H
#define TSM_QUERY_SHARD_INDEX_H

#include "base/names.h"
#include "query/context/control.h"
#include "store/read/series_digests.h"

struct tsm_shard_index {
    struct tsm_shard **shards;
    size_t n;
    struct tsm_shard **cover; /* shards that together have all of a measurement's keys */
    size_t ncover;

    struct tsm_shard_kind *kinds; /* groups of shards whose hashes show identical keys */
    size_t nkinds;
    size_t *kind_of; /* each shard's index in kinds */
    size_t covered;  /* the number of calls of tsm_shard_index_cover() so far */
};

/* Initializes x with a copy of the array; the shards must outlive x. `budget` limits the number of
 * keys read to compute the hashes by which shards with the same series are recognized. */
void tsm_shard_index_init(struct tsm_shard_index *x, struct tsm_shard *const *shards, size_t n,
                          uint64_t budget);
void tsm_shard_index_release(struct tsm_shard_index *x); /* accepts and leaves a zeroed x */

/* Adds the measurement names of all shards to `names`, as tsm_measurement_names() does for one. */
int tsm_shard_index_names(struct tsm_shard_index *x, struct tsm_query_control *control,
                          struct tsm_arena *a, struct tsm_name_set *names, struct tsm_err *err);

/* Selects the measurement for tsm_shard_index_at(). Calls in ascending name order are fastest. */
void tsm_shard_index_seek(struct tsm_shard_index *x, struct tsm_str name);
/* Returns the hashes of shard i's series in the measurement last passed to tsm_shard_index_seek().
 * Returns NULL if the shard lacks that measurement, or if its hashes are not available. */
const struct tsm_series_digest *tsm_shard_index_at(const struct tsm_shard_index *x, size_t i);

/* Sets x->cover to shards that together have all series, fields and types of a measurement. They
 * keep their order. A shard is only left out if later ones have all that it has. */
void tsm_shard_index_cover(struct tsm_shard_index *x, struct tsm_str name);

#endif
