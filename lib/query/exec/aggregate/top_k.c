/*
 * query/exec/aggregate/top_k.c: keeps an interval's top values in a heap, distinct ones in a set.
 */
#include "query/exec/aggregate/top_k.h"

#include <math.h>

#include "base/alloc.h"
#include "base/sort.h"
#include "codec/extreme.h"
#include "codec/repeats.h"
#include "codec/scratch.h"
#include "base/banned.h"

static void append(struct tsm_agg_state *to, int64_t t, union tsm_num v)
{
    tsm_agg_state_reserve(to, 1);
    to->t[to->n] = t;
    to->v[to->n++] = v;
}

/* ---- blocks ---------------------------------------------------------------------------------- */

static bool can_improve(const struct tsm_agg_best *b, const int64_t *t, const union tsm_num *v,
                        size_t n)
{
    if (b->n < b->most)
        return true;
    size_t i = b->bottom ? tsm_find_min(b->type, v, n) : tsm_find_max(b->type, v, n);
    return tsm_agg_best_worse(b, &b->points[0], &(struct tsm_agg_best_point){t[i], v[i], 0});
}

static void add_best(struct tsm_agg_best *b, const struct tsm_agg_call *c, const int64_t *t,
                     const union tsm_num *v, size_t n, struct tsm_agg_state *to)
{
    enum { PIECE = 64 }; /* values that are refused at once */
    if (!b->points)
        tsm_agg_best_init(b, c, false);
    for (size_t from = 0, end; from < n; from = end) {
        end = n - from < PIECE ? n : from + PIECE;
        if (!can_improve(b, t + from, v + from, end - from))
            continue;
        for (size_t i = from; i < end; i++)
            if (tsm_agg_best_add(b, t[i], v[i], 0) && c->entered)
                append(to, t[i], v[i]);
    }
}

static void add_distinct(struct tsm_value_set *d, const int64_t *t, const union tsm_num *v,
                         size_t n, struct tsm_agg_state *to)
{
    size_t first = to->n - d->n;
    tsm_agg_state_reserve(to, n);
    tsm_value_set_add(d, t, v, n, to->t + first, to->v + first);
    to->n = first + d->n;
}

/* For strings and booleans. Only a new string is copied. */
static void add_converted(struct tsm_value_set *d, int64_t t, const void *v, size_t i,
                          struct tsm_agg_state *to, struct tsm_arena *text)
{
    size_t had = to->n;
    union tsm_num one = d->type == TSM_STRING ? (union tsm_num){.s = (const struct tsm_str *)v + i}
                                              : tsm_num_at(d->type, v, i, NULL);
    add_distinct(d, &t, &one, 1, to);
    if (to->n > had)
        to->v[had] = tsm_num_at(d->type, v, i, text);
}

/* Adds each of the different strings or booleans once, with the one of its times that counts. */
static void add_words(struct tsm_value_set *d, const int64_t *t, const void *v, size_t n,
                      struct tsm_agg_state *to, struct tsm_arena *text)
{
    struct tsm_scratch room;
    uint32_t *first = tsm_scratch_take(&room, 2 * n * sizeof *first), *last = first + n;
    if (d->type == TSM_STRING) {
        tsm_find_repeats(v, NULL, n, first);
    } else {
        const uint8_t *b = v, *other = memchr(b, !b[0], n);
        for (size_t i = 0; i < n; i++)
            first[i] = b[i] == b[0] ? 0 : (uint32_t)(other - b);
    }
    for (size_t i = 0; i < n && d->latest; i++)
        last[first[i]] = (uint32_t)i;
    for (size_t i = 0; i < n; i++)
        if (first[i] == i)
            add_converted(d, t[d->latest ? last[i] : i], v, i, to, text);
    tsm_scratch_release(&room);
}

void tsm_agg_top_k_add(struct tsm_agg_top_k *s, const struct tsm_agg_call *c, bool descending,
                       const int64_t *t, const void *v, size_t n, struct tsm_agg_state *to,
                       struct tsm_arena *text)
{
    s->open = true;
    s->seen.type = c->type;
    s->seen.latest = descending;
    s->seen.any_time = c->call->count_distinct && c->fn != TSM_FN_SUM_HLL;
    if (c->best)
        add_best(&s->best, c, t, v, n, to);
    else if (tsm_type_is_number(c->type))
        add_distinct(&s->seen, t, v, n, to);
    else
        add_words(&s->seen, t, v, n, to, text);
}

static int compare_times(const void *x, const void *y)
{
    const struct tsm_agg_best_point *a = x, *b = y;
    return (a->t > b->t) - (a->t < b->t);
}

void tsm_agg_top_k_close(struct tsm_agg_top_k *s, const struct tsm_agg_call *c,
                         struct tsm_agg_state *to)
{
    struct tsm_agg_best *b = &s->best;
    if (b->n && !c->entered) {
        tsm_sort(b->points, b->n, sizeof *b->points, compare_times);
        tsm_agg_state_reserve(to, b->n);
        for (size_t i = 0; i < b->n; i++)
            append(to, b->points[i].t, b->points[i].v);
    }
    b->n = 0;
    tsm_value_set_release(&s->seen);
    s->open = false;
}

void tsm_agg_top_k_release(struct tsm_agg_top_k *s)
{
    tsm_agg_best_release(&s->best);
    tsm_value_set_release(&s->seen);
}

/* ---- lists ----------------------------------------------------------------------------------- */

/* Lists the best of the values [from, to), in the order of the heap's array: adding them to a new
 * heap rebuilds this one, so that later ties end alike. NaN spoils a heap, so then all values are
 * listed. Returns how many there are. */
static size_t list_best(const struct tsm_agg_call *c, const struct tsm_agg_state *s, size_t from,
                        size_t to, size_t *rows)
{
    struct tsm_agg_best b;
    bool has_nan = false;
    tsm_agg_best_init(&b, c, false);
    for (size_t i = from; i < to; i++)
        if (tsm_agg_best_add(&b, s->t[i], s->v[i], i))
            has_nan |= s->type == TSM_FLOAT && isnan(s->v[i].f);
    size_t n = has_nan ? to - from : b.n;
    for (size_t i = 0; i < n; i++)
        rows[i] = has_nan ? from + i : b.points[i].number;
    tsm_agg_best_release(&b);
    return n;
}

/* Moves these elements of an array to its front. */
static void gather(void *array, size_t size, const size_t *rows, size_t n)
{
    if (!array || !rows)
        return;
    char *copy = tsm_realloc_array(NULL, n + 1, size);
    for (size_t i = 0; i < n; i++)
        memcpy(copy + i * size, (char *)array + rows[i] * size, size);
    memcpy(array, copy, n * size);
    tsm_free(copy);
}

size_t *tsm_agg_top_k_prune(const struct tsm_agg_reducer *k, struct tsm_agg_state *s,
                            struct tsm_agg_origin *origins)
{
    size_t *rows = tsm_agg_is_distinct(k->c) ? NULL
                                             : tsm_realloc_array(NULL, s->n + 1, sizeof *rows);
    size_t kept = 0;
    for (size_t i = 0, end; i < s->n; i = end) {
        struct tsm_window w = tsm_window_at(k->r->c, s->t[i]);
        for (end = i + 1; end < s->n && s->t[end] >= w.start && s->t[end] < w.end;)
            end++;
        kept += rows ? list_best(k->c, s, i, end, rows + kept)
                     : tsm_distinct_values(s->type, k->descending, s->t + i, s->v + i, end - i,
                                           s->t + kept, s->v + kept);
    }
    s->n = kept;
    gather(s->t, sizeof *s->t, rows, kept);
    gather(s->v, sizeof *s->v, rows, kept);
    gather(origins, sizeof *origins, rows, kept);
    return rows;
}
