/*
 * query/exec/aggregate/top_k.h: top(), bottom() and distinct() need few of an interval's values. The others
 * are dropped while blocks are read, while rows pass, and before they go to another machine.
 * Private to the executor.
 */
#ifndef TSM_QUERY_TOP_K_H
#define TSM_QUERY_TOP_K_H

#include "query/exec/aggregate/top_bottom.h"
#include "query/expr/value_sort.h"

/* One interval of a call that has `best` set, or is distinct. A zeroed struct is empty. */
struct tsm_agg_top_k {
    bool open;   /* it has got values */
    int64_t end; /* for the caller: of their interval */
    struct tsm_agg_best best;
    struct tsm_value_set seen; /* the last values of the state */
};

/* Takes n values that ascend in time. Those that are needed go to `to`, now or when the sieve is
 * closed. text gets copies of their strings. */
void tsm_agg_top_k_add(struct tsm_agg_top_k *s, const struct tsm_agg_call *c, bool descending,
                       const int64_t *t, const void *v, size_t n, struct tsm_agg_state *to,
                       struct tsm_arena *text);
/* Ends the interval. The sieve can take another one. */
void tsm_agg_top_k_close(struct tsm_agg_top_k *s, const struct tsm_agg_call *c,
                         struct tsm_agg_state *to);
void tsm_agg_top_k_release(struct tsm_agg_top_k *s);

/*
 * Shortens a list of values for which tsm_agg_sifts(). The function gives the same points for the
 * short list as for the long one, whatever is appended to both. Within an interval the times lose
 * their order. origins, one for each value, may be NULL.
 *
 * For top() and bottom(), returns the old position of each value; else NULL. The caller frees it.
 */
size_t *tsm_agg_sift(const struct tsm_agg_reducer *k, struct tsm_agg_state *s,
                     struct tsm_agg_origin *origins);

#endif
