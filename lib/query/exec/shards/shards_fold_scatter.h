/* query/exec/shards/shards_fold_scatter.h: adds values to dense arrays one by one, if an interval
 * has only a few of them. */
#ifndef TSM_QUERY_SHARDS_FOLD_SCATTER_H
#define TSM_QUERY_SHARDS_FOLD_SCATTER_H

#include "query/exec/shards/shards_fold.h"

struct tsm_agg_scatter { /* where the values of a series go */
    const struct tsm_agg_wave *w;
    const struct tsm_agg_dense *dense; /* per call; or NULL */
    uint32_t first;                    /* the first call that reads the values */
    struct tsm_arena *arena;           /* for sums */
};

/* Adds n values with ascending times to the calls that fold. Returns false, and adds nothing,
 * if these calls or values do not qualify. */
bool tsm_agg_scatter(const struct tsm_agg_scatter *s, const int64_t *t, const void *v, size_t n);
bool tsm_agg_scatter_regular(const struct tsm_agg_scatter *s, const struct tsm_regular *r);

#endif
