/* store/read/key_filter.h: hides keys of an open shard, so no scan reads or prefetches them. */
#ifndef TSM_STORE_KEY_FILTER_H
#define TSM_STORE_KEY_FILTER_H

#include "format/series_key.h"
#include "store/read/shard.h"

/* Returns 1 to keep a key, 0 to hide it, or an error. */
typedef int tsm_keep_fn(void *ctx, const struct tsm_series *series, struct tsm_str field,
                        struct tsm_err *err);

/* Hides the keys that keep() rejects or that another Raft group owns, and renumbers the rest. Call
 * it right after tsm_source_open(). Malformed keys stay, so that readers report them. */
int tsm_shard_filter_keys(struct tsm_shard *s, tsm_keep_fn *keep, void *ctx, struct tsm_err *err);

#endif
