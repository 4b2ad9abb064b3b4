/*
 * net/api/sizes.h: the statistics "shard" and "database" of a node. They take a look at every
 * shard, so a thread counts them: only when somebody asks, and only for a small share of the time.
 */
#ifndef TSM_NET_API_SIZES_H
#define TSM_NET_API_SIZES_H

#include "query/context/backend.h"
#include "query/context/sink.h"

enum tsm_sizes_of { TSM_SIZES_OF_SHARDS, TSM_SIZES_OF_DATABASES, TSM_SIZES_KINDS };

struct tsm_sizes;

/* log, which may be NULL, is told what cannot be counted. */
struct tsm_sizes *tsm_sizes_new(const struct tsm_backend *backend,
                                void (*log)(void *ctx, const char *message), void *log_ctx);
void tsm_sizes_free(struct tsm_sizes *s); /* NULL is allowed */

/* Starts a count if one is due, and waits for it during its first second. Gives the series of the
 * last count that has ended; what could not be counted has none. Any thread. */
int tsm_sizes_give(struct tsm_sizes *s, enum tsm_sizes_of kind, struct tsm_sink *sink,
                   struct tsm_err *err);

#endif
