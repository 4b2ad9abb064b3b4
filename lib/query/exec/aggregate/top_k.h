/*
 * query/exec/aggregate/top_k.h: drops the values that cannot affect top(), bottom() or distinct(),
 * while blocks or rows are read and before values go to another node. Private to the executor.
 */
#ifndef TSM_QUERY_TOP_K_H
#define TSM_QUERY_TOP_K_H

#include "query/exec/aggregate/top_bottom.h"
#include "query/expr/value_sort.h"

/* The state of top(), bottom() or distinct() for one GROUP BY interval. Zero it before use. */
struct tsm_agg_top_k {
    bool open;   /* values were added since the last tsm_agg_top_k_close() */
    int64_t end; /* the end of the current interval, maintained by the caller */
    struct tsm_agg_best best;
    struct tsm_value_set seen; /* for distinct(): the values already output in this interval */
};

/* Feeds n values in ascending time order to top(), bottom() or distinct(). Those that can affect
 * the result are added to `to`, now or at the interval's end. Strings are copied to `text`. */
void tsm_agg_top_k_add(struct tsm_agg_top_k *s, const struct tsm_agg_call *c, bool descending,
                       const int64_t *t, const void *v, size_t n, struct tsm_agg_state *to,
                       struct tsm_arena *text);
/* Appends the interval's remaining candidates to `to`, and resets s for the next interval. */
void tsm_agg_top_k_close(struct tsm_agg_top_k *s, const struct tsm_agg_call *c,
                         struct tsm_agg_state *to);
void tsm_agg_top_k_release(struct tsm_agg_top_k *s);

/* Removes the values from s that cannot affect the call's result, whatever is appended later. The
 * call must satisfy tsm_agg_prunes_top_k(). Within an interval the values lose their time order.
 * origins is NULL or has one element per value, and is compacted likewise. Returns the old index of
 * each kept value, in an array to be freed, or NULL for distinct(). */
size_t *tsm_agg_top_k_prune(const struct tsm_agg_reducer *k, struct tsm_agg_state *s,
                            struct tsm_agg_origin *origins);

#endif
