/*
 * query/exec/shards/shards_fold_scatter.c: folds series that have about one value in an interval.
 * Searching for the end of each interval would cost several times as much as adding its value, so
 * each value's interval is computed from its time.
 */
#include "query/exec/shards/shards_fold_scatter.h"

#include "base/banned.h"

enum { SPARSE = 4, CHUNK = 256 }; /* values: in an interval, on average; at a time */

static void add_sums(const struct tsm_agg_dense *d, const uint32_t *slots, const double *v,
                     size_t n, struct tsm_arena *a)
{
    struct tsm_partial *points = d->p; /* zeroed, which is the sum of nothing */
    uint8_t *present = d->present;
    for (size_t i = 0; i < n; i++) {
        size_t slot = slots[i];
        tsm_exact_add_one(&points[slot].sum, v[i], a);
        points[slot].n++;
        present[slot] = 1;
    }
}

static void add_each(const struct tsm_agg_call *c, const struct tsm_agg_dense *d,
                     const uint32_t *slots, const int64_t *t, const union tsm_num *v, size_t n,
                     struct tsm_arena *a)
{
    const struct tsm_accumulator_row *acc = tsm_accumulator_of(c->fn);
    for (size_t i = 0; i < n; i++) {
        struct tsm_partial *p = &d->p[slots[i]];
        bool fresh = !d->present[slots[i]];
        d->present[slots[i]] = 1;
        if (acc->layout == TSM_LAYOUT_POINT) /* p may be a later point of another series */
            tsm_join(c->fn, c->type, p, &(struct tsm_partial){.v = v[i], .x.t = t[i]}, fresh, a);
        else
            acc->add[c->type](p, t + i, v + i, 1, fresh, a);
    }
}

/* Whether the times from tmin to tmax lie within the arrays of all calls, and fill them thinly. */
static bool qualifies(const struct tsm_agg_scatter *s, int64_t tmin, int64_t tmax, size_t n)
{
    const struct tsm_agg_wave *w = s->w;
    uint64_t interval = (uint64_t)w->a->r->c->interval, base = (uint64_t)w->base;
    if (!s->dense || !interval || w->borders.pieces || tmin < w->base ||
        ((uint64_t)tmax - (uint64_t)tmin) / interval < n / SPARSE)
        return false;
    uint64_t from = ((uint64_t)tmin - base) / interval, to = ((uint64_t)tmax - base) / interval;
    for (uint32_t c = s->first; c != UINT32_MAX; c = w->next[c]) {
        const struct tsm_agg_dense *d = &s->dense[c];
        if (w->a->calls[c].method == TSM_AGG_FOLD &&
            (!d->p || !tsm_type_is_number(w->a->calls[c].type) || from < d->first ||
             to - d->first >= d->n))
            return false;
    }
    return tsm_strategy_allows(w->a->r, TSM_USE_INTERVAL_SCATTER);
}

/* For at most CHUNK values. */
static void scatter(const struct tsm_agg_scatter *s, const int64_t *t, const union tsm_num *v,
                    size_t n)
{
    const struct tsm_agg_wave *w = s->w;
    uint64_t interval = (uint64_t)w->a->r->c->interval, inverse = UINT64_MAX / interval;
    uint32_t slots[CHUNK];
    const struct tsm_agg_dense *done = NULL; /* the slots are those of this array */
    tsm_strategy_note(w->a->r, TSM_USE_INTERVAL_SCATTER, true);
    for (uint32_t c = s->first; c != UINT32_MAX; c = w->next[c]) {
        const struct tsm_agg_call *call = &w->a->calls[c];
        const struct tsm_agg_dense *d = &s->dense[c];
        if (call->method != TSM_AGG_FOLD)
            continue;
        for (size_t i = done && done->first == d->first ? n : 0; i < n; i++) {
            /* The product is the quotient, or one less. */
            uint64_t since = (uint64_t)t[i] - (uint64_t)w->base,
                     slot = (uint64_t)((unsigned __int128)since * inverse >> 64);
            slots[i] = (uint32_t)slot + (since - slot * interval >= interval) - d->first;
        }
        done = d;
        if (call->type == TSM_FLOAT && tsm_fold_kind(call->fn, TSM_FLOAT) == TSM_ACC_EXACT_SUM)
            add_sums(d, slots, &v->f, n, s->arena);
        else
            add_each(call, d, slots, t, v, n, s->arena);
    }
}

bool tsm_agg_scatter(const struct tsm_agg_scatter *s, const int64_t *t, const void *v, size_t n)
{
    if (n < SPARSE || !qualifies(s, t[0], t[n - 1], n))
        return false;
    for (size_t i = 0; i < n; i += CHUNK)
        scatter(s, t + i, (const union tsm_num *)v + i, n - i < CHUNK ? n - i : CHUNK);
    return true;
}

bool tsm_agg_scatter_regular(const struct tsm_agg_scatter *s, const struct tsm_regular *r)
{
    uint64_t next = (uint64_t)r->first;
    int64_t t[CHUNK];
    if (r->n < SPARSE || !qualifies(s, r->first, (int64_t)(next + (r->n - 1) * r->step), r->n))
        return false;
    for (size_t i = 0, some; i < r->n; i += some) {
        some = r->n - i < CHUNK ? r->n - i : CHUNK;
        for (size_t k = 0; k < some; k++, next += r->step)
            t[k] = (int64_t)next;
        scatter(s, t, (const union tsm_num *)r->v + i, some);
    }
    return true;
}
