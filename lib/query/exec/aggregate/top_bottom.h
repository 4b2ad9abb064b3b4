/*
 * query/exec/aggregate/top_bottom.h: top() and bottom(): the n best points of an interval.
 */
#ifndef TSM_QUERY_BEST_H
#define TSM_QUERY_BEST_H

#include "query/exec/aggregate/aggregate.h"

struct tsm_agg_best_point {
    int64_t t;
    union tsm_num v;
    size_t number; /* the caller's */
};

struct tsm_agg_best {
    struct tsm_agg_best_point *points; /* a heap with the worst point first, as in influxd */
    size_t n, most, cap;
    enum tsm_type type;
    bool bottom;
    bool descending; /* the order of the answer */
};

void tsm_agg_best_init(struct tsm_agg_best *b, const struct tsm_agg_call *c, bool descending);
void tsm_agg_best_release(struct tsm_agg_best *b);
/* Adds a point if it is among the best so far. Returns whether it is. */
bool tsm_agg_best_add(struct tsm_agg_best *b, int64_t t, union tsm_num v, size_t number);
/* Whether no point would be added of a block that begins at tmin. Only for numbers. */
bool tsm_agg_best_beats(const struct tsm_agg_best *b, int64_t tmin, const struct tsm_summary *s);
/* Whether x is worse than y. */
bool tsm_agg_best_worse(const struct tsm_agg_best *b, const struct tsm_agg_best_point *x,
                        const struct tsm_agg_best_point *y);
/* Puts the points in the order of the answer. */
void tsm_agg_best_sort(struct tsm_agg_best *b);

/* For top() and bottom() with tags: joins the results of n groups to one. There is a group for each
 * set of these tags' values. */
void tsm_agg_combine_best(const struct tsm_run *r, const struct tsm_agg_call *c,
                          const struct tsm_agg_result *in, size_t n, struct tsm_agg_result *out);

#endif
