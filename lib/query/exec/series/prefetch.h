/*
 * query/exec/series/prefetch.h: fetches blocks of evicted files before a wave reads them.
 *
 * A scan reads ahead only within its file, so each shard would cost a round trip to the pool. Here
 * the first fetches of many shards wait at the same time. Their threads decode nothing, so they do
 * not count as jobs.
 */
#ifndef TSM_QUERY_PREFETCH_H
#define TSM_QUERY_PREFETCH_H

#include "query/plan/plan.h"

struct tsm_prefetch_span { /* the series [from, to) of a unit, in a range of time */
    const struct tsm_unit *unit;
    uint32_t from, to;
    int64_t tmin, tmax;
};

struct tsm_prefetch {
    const struct tsm_plan *plan;
    /* Calls tsm_ahead_fetch() if the wave reads this field of the span. `a` has the shard, the keys
     * and the times. Runs on any thread. */
    int (*fetch)(void *ctx, const struct tsm_prefetch_span *span, size_t field,
                 const struct tsm_ahead *a, struct tsm_err *err);
    void *ctx;
    struct tsm_prefetch_span *spans; /* private; NULL at first */
};

/* Notes series that the wave will read. Does nothing for a unit without evicted files. */
void tsm_prefetch_add(struct tsm_prefetch *p, struct tsm_prefetch_span span);
/* Fetches, and releases p. Errors are those of tsm_ahead_fetch() and tsm_control_check(). */
int tsm_prefetch_run(struct tsm_prefetch *p, struct tsm_err *err);

#endif
