/*
 * query/exec/aggregate/state.h: what a function keeps of the values that it has seen, which is
 * called its state.
 *
 * A function with an accumulator (query/expr/functions.h) keeps one point
 * per interval. The others keep values. One machine can begin an aggregate, and another one can
 * continue it: save() turns a state into rows, which go over the network like those of an answer
 * (query/context/rows_stream.h). load() reads them.
 *
 *   column 0   the start of the interval; or the time of the value
 *   column 1   the value; for spread() the smallest one
 *   column 2   only for points: the time of the value (min, max, first, last), or the largest value
 *              (spread); else 0
 *
 * For mean(), and for sum() of floats, the exact sum is a list of doubles (base/exact.h). Such a
 * point has one row for each double. Column 2 of the first row is then the number of values.
 * stddev() and corr() have their packed sums in column 1 (query/expr/moments.h and products.h), and
 * that number in column 2.
 */
#ifndef TSM_QUERY_STATE_H
#define TSM_QUERY_STATE_H

#include "query/context/sink.h"
#include "query/expr/functions.h"

struct tsm_agg_state {
    enum tsm_function fn;
    enum tsm_type type; /* of the values that come in */
    bool values;        /* all values are kept; if not, points */
    bool timed;         /* values are kept with their times; points always have them */

    int64_t *t;
    struct tsm_partial *p; /* points; or */
    union tsm_num *v;      /* values */
    size_t n, cap;
    size_t omitted; /* t lacks so many times: see tsm_agg_state_share_times() */
};

enum { TSM_STATE_COLUMNS = 3 };

void tsm_agg_state_release(struct tsm_agg_state *s); /* a zeroed one is allowed */
/* Empties a zeroed state, or one of points, for the points of fn. It keeps its room. Returns s. */
struct tsm_agg_state *tsm_agg_state_reuse(struct tsm_agg_state *s, enum tsm_function fn,
                                          enum tsm_type type);

size_t tsm_agg_state_grow(struct tsm_agg_state *s, size_t n); /* only for the next one */
/* Makes room for n more entries. Returns how many entries of room were added. */
static inline size_t tsm_agg_state_reserve(struct tsm_agg_state *s, size_t n)
{
    return s->n + n <= s->cap ? 0 : tsm_agg_state_grow(s, n);
}
/* Gives back unused room. Returns how many entries that was. */
size_t tsm_agg_state_shrink(struct tsm_agg_state *s);
size_t tsm_agg_state_width(const struct tsm_agg_state *s); /* bytes of an entry */

/* Finds the point of an interval: the last one, if it is for this interval and not one of the first
 * `from`. Otherwise a new one, for which there must be room. *fresh: the point is new, and has no
 * value yet. */
static inline struct tsm_partial *tsm_agg_state_point(struct tsm_agg_state *s, size_t from,
                                                      int64_t interval, bool *fresh)
{
    *fresh = s->n == from || s->t[s->n - 1] != interval;
    if (*fresh)
        s->t[s->n++] = interval;
    return &s->p[s->n - 1];
}

/* Keeps n values. There must be room for them. v points to values of the type. text gets copies of
 * strings. */
void tsm_agg_state_keep(struct tsm_agg_state *s, const int64_t *t, const void *v, size_t n,
                        struct tsm_arena *text);

/* The last n values are those of one series. If the times before theirs are the same, these serve
 * for both. Returns where the times are in s->t. Only tsm_agg_state_keep() may add to s then. */
size_t tsm_agg_state_share_times(struct tsm_agg_state *s, size_t n);

/* Turns the state into rows. They are valid as long as the arena and the state's strings. */
struct tsm_rows tsm_agg_state_save(const struct tsm_agg_state *s, struct tsm_arena *a);
/* Adds rows made by tsm_agg_state_save() to a state. TSM_ECORRUPT: they are from a state of another
 * function or type. */
int tsm_agg_state_load(struct tsm_agg_state *s, const struct tsm_rows *rows, size_t ncolumns,
                       struct tsm_arena *text, struct tsm_err *err);

#endif
