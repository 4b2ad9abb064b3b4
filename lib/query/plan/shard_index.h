/*
 * query/plan/shard_index.h: which of a statement's shards have which measurements and series. It
 * joins their outlines (store/read/series_digests.h). A shard without one may have anything, so it is
 * always asked. For one thread.
 */
#ifndef TSM_QUERY_SHARD_INDEX_H
#define TSM_QUERY_SHARD_INDEX_H

#include "base/names.h"
#include "query/context/control.h"
#include "store/read/series_digests.h"

struct tsm_shard_index {
    struct tsm_shard **shards;
    size_t n;
    struct tsm_shard **cover; /* see tsm_shard_index_cover() */
    size_t ncover;

    struct tsm_shard_kind *kinds; /* shards with the same keys are of one kind */
    size_t nkinds;
    size_t *kind_of; /* per shard */
    size_t covered;  /* measurements so far */
};

/* Copies the array. The shards must outlive x. budget: the keys it may read for new outlines. */
void tsm_shard_index_init(struct tsm_shard_index *x, struct tsm_shard *const *shards, size_t n,
                          uint64_t budget);
void tsm_shard_index_release(struct tsm_shard_index *x); /* it may be zeroed, and is left so */

/* As tsm_measurement_names(), for all shards. */
int tsm_shard_index_names(struct tsm_shard_index *x, struct tsm_query_control *control,
                          struct tsm_arena *a, struct tsm_name_set *names, struct tsm_err *err);

/* Turns to a measurement. Ascending names are fastest. */
void tsm_shard_index_turn(struct tsm_shard_index *x, struct tsm_str name);
/* What shard i has of it. NULL: nothing, or the shard has no outline. */
const struct tsm_series_digest *tsm_shard_index_at(const struct tsm_shard_index *x, size_t i);

/* Sets x->cover to shards that together have all series, fields and types of a measurement. They
 * keep their order. A shard is only left out if later ones have all that it has. */
void tsm_shard_index_cover(struct tsm_shard_index *x, struct tsm_str name);

#endif
