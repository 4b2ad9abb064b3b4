/* api/sizes.h: provides a node's statistics "shard" and "database". Computing them opens every
 * shard, so a background thread does it, on request and for a small share of the time. */
#ifndef TSM_NET_API_SIZES_H
#define TSM_NET_API_SIZES_H

#include "query/context/backend.h"
#include "query/context/sink.h"

enum tsm_sizes_of { TSM_SIZES_OF_SHARDS, TSM_SIZES_OF_DATABASES, TSM_SIZES_KINDS };

struct tsm_sizes;

/* Creates the cache of statistics. `log`, which may be NULL, receives the errors of counting. */
struct tsm_sizes *tsm_sizes_new(const struct tsm_backend *backend,
                                void (*log)(void *ctx, const char *message), void *log_ctx);
void tsm_sizes_free(struct tsm_sizes *s); /* NULL is allowed */

/* Sends the cached statistics of each readable shard or database to the sink. If they are due for a
 * refresh, first starts one, and waits up to a second for it. Any thread may call. */
int tsm_sizes_emit(struct tsm_sizes *s, enum tsm_sizes_of kind, struct tsm_sink *sink,
                   struct tsm_err *err);

#endif
