/*
 * query/exec/shards/shards_fold_blocks.c: reads the blocks of series and folds their values: this
 * is where functions over shards spend their time.
 *
 *   read_series()      one series: which of its fields the functions read
 *   for_each_batch()   its values, a block at a time; or its rows, when a condition asks for fields
 *   feed()             a block goes to the functions that read it: into points of intervals
 *   feed_regular()     the same for a block with regular times, which are not expanded
 *   count_only()       count() over the whole range: the headers of blocks tell
 *   add_ends()         first() and last() over the whole range: two rows at the end
 *
 * Whoever can answer for a block without decoding it does so in read_series(), as count_only()
 * does.
 */
#include <stdckdint.h>

#include "query/exec/series/prefetch.h"
#include "query/exec/shards/shards_fold_scatter.h"
#include "query/exec/aggregate/top_k.h"
#include "query/expr/rank.h"
#include "store/read/key_facts.h"
#include "store/read/skim.h"

#include "base/alloc.h"
#include "base/parallel.h"
#include "base/sort.h"
#include "base/time.h"
#include "base/banned.h"

/* ---- one series ------------------------------------------------------------------------------ */

/* A stretch of time whose values go to one point. */
struct piece {
    struct tsm_window window; /* the time of the point, and the end of the piece */
    size_t slot;              /* among the intervals of the wave, for dense arrays */
    size_t number;            /* in the table of borders */
    bool left_out;            /* by the filter */
};

struct worker {
    struct tsm_agg_wave *w;
    struct tsm_agg_task *task;
    struct tsm_agg_dense *dense; /* of the current member, per call */
    struct tsm_cursor *cursor;
    struct tsm_row_reader *reader;
    struct tsm_calculator *calculator; /* or NULL */
    size_t *starts;                    /* per call: where the series' part of the state begins */
    /* the call whose values are being read; others may read the same values */
    uint32_t first;
    bool by_table;                /* the borders of the wave filter these values */
    struct tsm_agg_top_k *top_ks; /* per call */
    size_t series;                /* its number in the wave */
    size_t done;                  /* series of the task before it */
    unsigned thread;
    size_t contests, outdone; /* keys of the task: see is_outdone() */
    struct tsm_agg_slots slots;
    size_t uncounted;    /* values: see count_skimmed() */
    struct piece recent; /* the last one that was computed, if all intervals have one length */
    struct tsm_err *err;
};

static int account(struct worker *k, size_t bytes)
{
    if (atomic_fetch_add(&k->w->bytes, bytes) + bytes <= k->w->most)
        return TSM_OK;
    atomic_store(&k->w->overflow, true);
    return tsm_memory_error(k->w->a->r, k->err);
}

static int make_room(struct worker *k, const struct tsm_agg_call *c, struct tsm_agg_state *s,
                     size_t n)
{
    size_t grown = tsm_agg_state_reserve(s, n);
    return grown ? account(k, grown * (tsm_agg_state_width(s) + tsm_agg_reduction_bytes(c)))
                 : TSM_OK;
}

/* Returns where the times before `end` stop, from i on. Intervals usually have many rows, so the
 * steps double. */
static size_t run_end(const int64_t *t, size_t i, size_t n, int64_t end)
{
    if (t[n - 1] < end)
        return n;
    size_t step = 1, lo = i;
    while (lo + step < n && t[lo + step] < end) {
        lo += step;
        step *= 2;
    }
    size_t hi = lo + step < n ? lo + step : n - 1; /* t[lo] < end <= t[hi] */
    while (hi - lo > 1) {
        size_t mid = (lo + hi) / 2;
        if (t[mid] < end)
            lo = mid;
        else
            hi = mid;
    }
    return hi;
}

/* These set *p: a returned piece is stored by members and loaded as vectors, which stalls. */
static inline void piece_in_table(const struct worker *k, size_t number, struct piece *p)
{
    const struct tsm_interval_bounds *b = &k->w->borders;
    if (number == b->n) {
        *p = (struct piece){.window.end = INT64_MAX, .slot = SIZE_MAX, .number = number};
        return;
    }
    struct tsm_time_piece x = b->pieces[number];
    *p = (struct piece){{b->times[x.slot], x.end}, x.slot, number, k->by_table && !x.passes};
}

static inline void piece_at(struct worker *k, int64_t t, struct piece *p)
{
    const struct tsm_compiled *c = k->w->a->r->c;
    if (t >= k->recent.window.start && t < k->recent.window.end) {
        *p = k->recent;
    } else if (k->w->borders.pieces) {
        piece_in_table(k, tsm_interval_bounds_find(&k->w->borders, t), p);
    } else {
        *p = (struct piece){.window = tsm_window_at(c, t)};
        if (c->interval && k->w->nwindows != SIZE_MAX) /* the difference may not fit int64_t */
            p->slot = ((uint64_t)t - (uint64_t)k->w->base) / (uint64_t)c->interval;
        if (!tsm_windows_vary(c))
            k->recent = *p;
    }
}

/* The same for a time behind the piece *p. Mostly it is in the next one. */
static inline void piece_after(struct worker *k, int64_t t, struct piece *p)
{
    const struct tsm_interval_bounds *b = &k->w->borders;
    const struct tsm_compiled *c = k->w->a->r->c;
    int64_t end;
    if (p->number + 1 < b->n && t < b->pieces[p->number + 1].end)
        piece_in_table(k, p->number + 1, p);
    else if (b->pieces || tsm_windows_vary(c) || ckd_add(&end, p->window.end, c->interval) ||
             t >= end)
        piece_at(k, t, p);
    else
        *p = (struct piece){.window = {p->window.end, end}, .slot = p->slot + 1};
}

static int out_of_range(const struct worker *k)
{
    return tsm_err_set(k->err, TSM_ECORRUPT, "a value lies outside of the time range of its key");
}

/* Finds the point of a call to which the values of a piece are added. *fresh: it has no values
 * yet. */
static inline int point_of(struct worker *k, size_t call, const struct piece *piece,
                           struct tsm_partial **p, bool *fresh)
{
    if (k->dense && k->dense[call].p) {
        size_t i = piece->slot - k->dense[call].first;
        if (i >= k->dense[call].n)
            return out_of_range(k);
        *p = &k->dense[call].p[i];
        *fresh = !k->dense[call].present[i];
        k->dense[call].present[i] = 1;
        return TSM_OK;
    }
    struct tsm_agg_state *s = &k->task->states[call];
    int code = piece->slot == SIZE_MAX ? out_of_range(k)
                                       : make_room(k, &k->w->a->calls[call], s, 1);
    if (!code)
        *p = tsm_agg_state_point(s, k->starts[call], piece->window.start, fresh);
    return code;
}

/* Adds values of one interval to a call. */
static int add_run(struct worker *k, size_t call, const struct piece *piece, const int64_t *t,
                   const char *v, size_t n)
{
    const struct tsm_agg_call *c = &k->w->a->calls[call];
    struct tsm_partial *p = NULL;
    bool fresh = false;
    int code = point_of(k, call, piece, &p, &fresh);
    if (code)
        return code;
    const struct tsm_accumulator_row *acc = tsm_accumulator_of(c->fn);
    if (fresh || acc->layout != TSM_LAYOUT_POINT || !k->dense || !k->dense[call].p) {
        acc->add[c->type](p, t, v, n, fresh, &k->task->text);
        return TSM_OK;
    }
    /* values of another series, which may be earlier than the point: folded on their own first */
    struct tsm_partial one;
    acc->add[c->type](&one, t, v, n, true, &k->task->text);
    tsm_join(c->fn, c->type, p, &one, false, &k->task->text);
    return TSM_OK;
}

static int add_values(struct worker *k, size_t call, const int64_t *t, const char *v, size_t n)
{
    struct tsm_agg_state *s = &k->task->states[call];
    const struct tsm_agg_call *c = &k->w->a->calls[call];
    size_t text = k->task->text.bytes;
    int code = make_room(k, c, s, n);
    if (!code)
        tsm_agg_state_keep(s, t, v, n, &k->task->text);
    /* Where slices cannot help, strings may take all that the query has left. */
    if (!code && k->task->text.bytes > text && tsm_agg_can_slice(k->w->a->r, c))
        code = account(k, k->task->text.bytes - text);
    return code;
}

/* Accounts for what a state has grown since it had room for `cap` values. */
static int account_growth(struct worker *k, size_t call, size_t cap)
{
    const struct tsm_agg_state *s = &k->task->states[call];
    size_t each = tsm_agg_state_width(s) + tsm_agg_reduction_bytes(&k->w->a->calls[call]);
    return s->cap > cap ? account(k, (s->cap - cap) * each) : TSM_OK;
}

static int add_sifted(struct worker *k, size_t call, const int64_t *t, const char *v, size_t n)
{
    const struct tsm_compiled *q = k->w->a->r->c;
    const struct tsm_agg_call *c = &k->w->a->calls[call];
    struct tsm_agg_top_k *top_k = &k->top_ks[call];
    struct tsm_agg_state *s = &k->task->states[call];
    size_t cap = s->cap, text = k->task->text.bytes;
    for (size_t i = 0, end; i < n; i = end) {
        if (top_k->open && t[i] >= top_k->end)
            tsm_agg_top_k_close(top_k, c, s);
        if (!top_k->open)
            top_k->end = tsm_window_at(q, t[i]).end;
        end = top_k->end == INT64_MAX ? n : run_end(t, i, n, top_k->end);
        tsm_agg_top_k_add(top_k, c, q->descending, t + i, v + i * tsm_value_size(c->type), end - i,
                          s, &k->task->text);
    }
    int code = account_growth(k, call, cap);
    return code || k->task->text.bytes == text ? code : account(k, k->task->text.bytes - text);
}

/* After a series. Without intervals, the series of a member share a top k, unless the answer shows
 * which one a point is from. last: the task has no further series of the member. */
static int close_sieves(struct worker *k, bool last)
{
    const struct tsm_agg *a = k->w->a;
    int code = TSM_OK;
    for (size_t c = 0; c < a->ncalls && !code; c++) {
        if (!k->top_ks[c].open || !(last || a->r->c->interval || a->calls[c].entered))
            continue;
        size_t cap = k->task->states[c].cap;
        tsm_agg_top_k_close(&k->top_ks[c], &a->calls[c], &k->task->states[c]);
        code = account_growth(k, c, cap);
    }
    return code;
}

static struct tsm_agg_scatter scatter_of(const struct worker *k)
{
    return (struct tsm_agg_scatter){k->w, k->dense, k->first, &k->task->text};
}

/* Gives a batch of a series' values to the calls that read them. */
static int feed(struct worker *k, const int64_t *t, const char *v, size_t n)
{
    const struct tsm_agg *a = k->w->a;
    bool folds = false;
    int code = TSM_OK;
    size_t size = 8;
    for (uint32_t c = k->first; c != UINT32_MAX && !code; c = k->w->next[c]) {
        size = tsm_value_size(a->calls[c].type);
        if (k->w->rank)
            tsm_rank_add(k->w->rank, k->thread, k->series, t, (const void *)v, n);
        else if (a->calls[c].best || tsm_agg_is_distinct(&a->calls[c]))
            code = add_sifted(k, c, t, v, n);
        else if (a->calls[c].method == TSM_AGG_VALUES && k->w->keepers[c] == c)
            code = add_values(k, c, t, v, n);
        else if (a->calls[c].method == TSM_AGG_FOLD)
            folds = true;
    }
    struct piece p = {0};
    struct tsm_agg_scatter to = scatter_of(k);
    folds = folds && !code && !tsm_agg_scatter(&to, t, v, n);
    for (size_t i = 0; i < n && folds && !code;) {
        i ? piece_after(k, t[i], &p) : piece_at(k, t[i], &p);
        size_t end = run_end(t, i, n, p.window.end);
        for (uint32_t c = k->first; c != UINT32_MAX && !p.left_out && !code; c = k->w->next[c])
            if (a->calls[c].method == TSM_AGG_FOLD)
                code = add_run(k, c, &p, t + i, v + i * size, end - i);
        i = end;
    }
    return code;
}

/* How many of n values from time t on are before `end`; at least one. */
static size_t regular_run(int64_t t, uint64_t step, size_t n, int64_t end, size_t guess)
{
    uint64_t room = end > t ? (uint64_t)end - (uint64_t)t : 1;
    if ((n - 1) * step < room)
        return n;
    if (guess && guess < n && (guess - 1) * step < room && guess * step >= room)
        return guess;
    return (room - 1) / step + 1;
}

/* Counts values that bypass the cursor. They are collected, since all threads share the count. */
static int count_skimmed(struct worker *k, size_t n, struct tsm_err *err)
{
    enum { MANY = 1 << 14 };
    n += k->uncounted;
    k->uncounted = n < MANY && !tsm_account_alarmed() ? n : 0;
    return k->uncounted ? TSM_OK : tsm_count_points(k->w->a->r->plan, n, err);
}

/* As feed(), if all calls fold. The borders of intervals are computed, not searched. */
static int feed_regular(void *ctx, const struct tsm_regular *r, bool *taken, struct tsm_err *err)
{
    struct worker *k = ctx;
    const struct tsm_agg *a = k->w->a;
    size_t size = tsm_value_size(r->type);
    struct piece p = {0};
    *taken = r->type == a->calls[k->first].type;
    int code = count_skimmed(k, *taken ? r->n : 0, err);
    struct tsm_agg_scatter to = scatter_of(k);
    if (!code && *taken && tsm_agg_scatter_regular(&to, r))
        return TSM_OK;
    for (size_t i = 0, n = 0; *taken && i < r->n && !code; i += n) {
        int64_t t = (int64_t)((uint64_t)r->first + i * r->step);
        const char *v = (const char *)r->v + i * size;
        i ? piece_after(k, t, &p) : piece_at(k, t, &p);
        n = regular_run(t, r->step, r->n - i, p.window.end, n);
        for (uint32_t c = k->first; c != UINT32_MAX && !p.left_out && !code; c = k->w->next[c]) {
            size_t at;
            bool one = tsm_fold_chooses(a->calls[c].fn, r->type, v, n, &at);
            int64_t own = (int64_t)((uint64_t)t + at * r->step);
            code = add_run(k, c, &p, one ? &own : NULL, v + at * size, one ? 1 : n);
        }
    }
    return code;
}

/* Whether the summary of a block is enough: the whole block is in one interval, and all calls can
 * use the summary. */
static bool is_summary_enough(void *ctx, int64_t tmin, int64_t tmax, const struct tsm_summary *s)
{
    struct worker *k = ctx;
    const struct tsm_agg *a = k->w->a;
    if (k->w->rank)
        return tsm_rank_skips(k->w->rank, s);
    if (a->calls[k->first].best) /* that depends on the blocks before it */
        return false;
    struct piece p;
    piece_at(k, tmin, &p);
    bool enough = tmax < p.window.end;
    for (uint32_t c = k->first; c != UINT32_MAX && !p.left_out && enough; c = k->w->next[c])
        enough = tsm_summary_answers(a->calls[c].fn, a->calls[c].type, s);
    return enough;
}

/* Takes the summary of a block that no other block overlaps. */
static int feed_summary(void *ctx, int64_t tmin, int64_t tmax, const struct tsm_summary *s,
                        bool *taken, struct tsm_err *err)
{
    struct worker *k = ctx;
    const struct tsm_agg *a = k->w->a;
    const struct tsm_agg_top_k *top_k = &k->top_ks[k->first];
    bool best = a->calls[k->first].best; /* top() and bottom() need only better points */
    *taken = best ? tmax < top_k->end && tsm_agg_best_beats(&top_k->best, tmin, s)
                  : is_summary_enough(ctx, tmin, tmax, s);
    if (!tsm_strategy_note(a->r, TSM_USE_BLOCK_SUMMARIES, *taken))
        return TSM_OK;
    int code = count_skimmed(k, s->n, err);
    if (best || k->w->rank)
        return code;
    struct piece piece;
    piece_at(k, tmin, &piece);
    for (uint32_t c = k->first; c != UINT32_MAX && !piece.left_out && !code; c = k->w->next[c]) {
        struct tsm_partial *p = NULL;
        bool fresh = false;
        code = point_of(k, c, &piece, &p, &fresh);
        if (!code)
            tsm_fold_summary(a->calls[c].fn, a->calls[c].type, p, s, tmin, tmax, fresh,
                             &k->task->text);
    }
    return code;
}

/* Prepares for the values of a series that the call `first` and those after it read. */
static void begin_reading(struct worker *k, const struct tsm_unit *u, size_t s, uint32_t first)
{
    k->first = first;
    k->by_table = k->w->borders.filters && u->series[s].filter != TSM_NO_FILTER &&
                  k->w->chains[first].folds;
}

/* Whether these values have to be aligned with other fields. */
static bool reads_rows(const struct worker *k, const struct tsm_unit *u, size_t s)
{
    return k->w->a->calls[k->first].formula != SIZE_MAX ||
           (u->series[s].filter != TSM_NO_FILTER && !k->by_table);
}

/* Whether summaries may be used for the calls that read the same values as `first`. */
static bool may_skim(const struct worker *k, const struct tsm_unit *u, size_t s)
{
    const struct tsm_agg_wave *w = k->w;
    uint32_t first = k->first;
    const struct tsm_agg_call *calls = w->a->calls;
    uint32_t key = u->keys[s * w->a->r->plan->nfields + calls[first].field];
    return w->chains[first].skims && !reads_rows(k, u, s) &&
           tsm_shard_key_type(u->shard, key) == calls[first].type;
}

static int for_each_batch(struct worker *k, const struct tsm_unit *u, size_t s, size_t field,
                          int64_t tmin, int64_t tmax,
                          int (*fn)(struct worker *k, const int64_t *t, const char *v, size_t n))
{
    const struct tsm_plan *p = k->w->a->r->plan;
    uint32_t key = u->keys[s * p->nfields + field];
    if (!reads_rows(k, u, s)) {
        tsm_scan_expect(k->cursor->scan, tsm_unit_expected(u, p->nfields, s, field));
        int code = tsm_cursor_start(k->cursor, u->shard, key, tsm_type_of(p->fields[field].type),
                                    tmin, tmax, k->err);
        while (!code && k->cursor->n) {
            code = fn(k, k->cursor->t, k->cursor->v.p, k->cursor->n);
            if (!code)
                code = tsm_cursor_next(k->cursor, k->err);
        }
        return code;
    }
    struct tsm_batch b;
    size_t formula = k->w->a->calls[k->first].formula;
    const bool *wanted = formula == SIZE_MAX ? NULL : tsm_calculator_wanted(k->calculator, formula);
    int code = tsm_row_reader_start(k->reader, u, s, wanted, field, tmin, tmax, k->err);
    while (!code) {
        code = tsm_row_reader_next(k->reader, &b, k->err);
        if (code || b.n == 0)
            break;
        const void *values = b.columns[field].v.p;
        if (formula != SIZE_MAX)
            code = tsm_calculate(k->calculator, formula, &b, &values, k->err);
        if (!code)
            code = fn(k, b.t, values, b.n);
    }
    return code;
}

/* ---- first() and last() over the whole range: the two outermost rows ------------------------- */

struct ends {
    struct tsm_partial p[2];
    size_t n;
    bool last; /* keeps the last two rows; if not, the first two */
    bool one;  /* the last row will do */
    enum tsm_type type;
    struct tsm_arena *text;
    const bool *wanted; /* the fields of the formula; NULL: there is none */
    size_t formula;
};

static void push_end(struct ends *e, int64_t t, const char *v, size_t i)
{
    struct tsm_partial p = {.v = tsm_num_at(e->type, v, i, e->text), .x.t = t};
    if (e->n == 2) {
        e->p[0] = e->p[1];
        e->p[1] = p;
    } else {
        e->p[e->n++] = p;
    }
}

static int find_ends(struct worker *k, const struct tsm_unit *u, size_t s, size_t field,
                     struct ends *e, int64_t tmin, int64_t tmax)
{
    const struct tsm_plan *p = k->w->a->r->plan;
    bool filtered = u->series[s].filter != TSM_NO_FILTER || e->wanted;
    int code;
    e->n = 0;
    tsm_scan_expect(k->cursor->scan, tsm_unit_expected(u, p->nfields, s, field));
    if (filtered)
        code = tsm_row_reader_start(k->reader, u, s, e->wanted, field, tmin, tmax, k->err);
    else
        code = tsm_cursor_start(k->cursor, u->shard, u->keys[s * p->nfields + field], e->type, tmin,
                                tmax, k->err);
    while (!code) {
        struct tsm_batch b = {.n = k->cursor->n, .t = k->cursor->t};
        const void *v = k->cursor->v.p;
        if (filtered) {
            code = tsm_row_reader_next(k->reader, &b, k->err);
            v = b.n ? b.columns[field].v.p : NULL;
        }
        if (code || b.n == 0)
            break;
        code = e->wanted ? tsm_calculate(k->calculator, e->formula, &b, &v, k->err) : TSM_OK;
        if (code)
            break;
        for (size_t i = e->last && b.n > 2 ? b.n - 2 : 0; i < b.n && (e->last || e->n < 2); i++)
            push_end(e, b.t[i], v, i);
        if (!e->last && e->n == 2)
            break;
        if (!filtered)
            code = tsm_cursor_next(k->cursor, k->err);
    }
    return code;
}

/* The same, but the last rows are read backwards, a few blocks at a time. */
static int read_ends(struct worker *k, const struct tsm_unit *u, size_t s, size_t field,
                     struct ends *e, int64_t tmin, int64_t tmax)
{
    uint32_t key = u->keys[s * k->w->a->r->plan->nfields + field];
    int64_t lo, hi;
    if (!e->last)
        return find_ends(k, u, s, field, e, tmin, tmax);
    tsm_key_range(u->shard, key, &lo, &hi);
    lo = lo < tmin ? tmin : lo;
    hi = hi > tmax ? tmax : hi;
    if (lo > hi)
        return TSM_OK;
    size_t blocks = tsm_key_blocks(u->shard, key, lo, hi);
    double width = ((double)hi - (double)lo) / (double)(blocks ? blocks : 1);
    for (;;) {
        bool all = width >= (double)hi - (double)lo;
        int code = find_ends(k, u, s, field, e, all ? lo : hi - (int64_t)width, hi);
        if (code || all || e->n + e->one >= 2)
            return code;
        width = 4 * width + 1;
    }
}

/* Adds the row that follows a cut in the order of the answer: see `uncut` of the wave. */
static int add_beyond(struct worker *k, const struct tsm_unit *u, size_t s, size_t call)
{
    const struct tsm_agg_call *c = &k->w->a->calls[call], *all = &k->w->uncut[call];
    struct tsm_agg_state *l = &k->task->states[call];
    struct ends e = {.last = k->w->a->r->c->descending, .type = c->type, .text = &k->task->text};
    if (!c->ordered || (e.last ? c->tmin == all->tmin : c->tmax == all->tmax))
        return TSM_OK;
    int code = e.last ? read_ends(k, u, s, c->field, &e, all->tmin, c->tmin - 1)
                      : read_ends(k, u, s, c->field, &e, c->tmax + 1, all->tmax);
    if (!code)
        code = make_room(k, c, l, 1);
    if (code || e.n == 0)
        return code;
    const struct tsm_partial *p = &e.p[e.last ? e.n - 1 : 0];
    l->t[l->n] = p->x.t;
    l->v[l->n++] = p->v;
    return TSM_OK;
}

static int add_all_beyond(struct worker *k, const struct tsm_unit *u, size_t s)
{
    int code = TSM_OK;
    for (uint32_t c = k->first; c != UINT32_MAX && k->w->uncut && !code; c = k->w->next[c])
        code = add_beyond(k, u, s, c);
    return code;
}

static int add_ends(struct worker *k, const struct tsm_agg_member *m, size_t s, size_t call)
{
    const struct tsm_unit *u = m->unit;
    const struct tsm_run *r = k->w->a->r;
    const struct tsm_agg_call *c = &k->w->a->calls[call];
    struct ends e = {.last = c->fn == TSM_FN_LAST, .type = c->type, .text = &k->task->text};
    uint32_t key = u->keys[s * r->plan->nfields + c->field];
    int code = TSM_OK;
    bool carried = c->call->before == TSM_ALL_BEFORE;
    int64_t t, tmin = carried || c->tmin > r->c->tmin ? c->tmin : r->c->tmin,
               tmax = carried ? c->tmax : r->c->tmax;
    uint64_t value;
    e.one = carried || r->formulas;
    if (c->formula != SIZE_MAX) {
        e.formula = c->formula;
        e.wanted = tsm_calculator_wanted(k->calculator, c->formula);
        e.n = tsm_calculate_end(k->calculator, c->formula, u, s, tmin, tmax, e.last, e.p);
        code = e.n ? TSM_OK : read_ends(k, u, s, c->field, &e, tmin, tmax);
    } else if (u->series[s].filter == TSM_NO_FILTER &&
               tsm_key_end_as(u->shard, key, c->type, (struct tsm_span){tmin, tmax}, e.last, &t,
                              &value)) {
        /* The row after it is from the same series. It can only be chosen if this one is not. */
        e.p[e.n++] = (struct tsm_partial){.v.u = value, .x.t = t};
    } else if (!carried || !tsm_agg_is_superseded(k->w, m, key, c)) {
        code = read_ends(k, u, s, c->field, &e, tmin, tmax);
    }
    struct tsm_agg_state *l = &k->task->states[call];
    if (!code)
        code = make_room(k, c, l, 2);
    if (code)
        return code;
    for (size_t i = 0; i < e.n; i++) {
        l->t[l->n] = e.p[i].x.t;
        l->p[l->n++] = e.p[i];
    }
    return TSM_OK;
}

/* ---- tasks ----------------------------------------------------------------------------------- */

/* Whether only count() reads a field, without a filter. Then the index and the headers of blocks
 * are enough. */
static bool only_counts(const struct tsm_agg_wave *w, const struct tsm_unit *u, size_t s,
                        uint32_t first)
{
    return w->chains[first].counts && u->series[s].filter == TSM_NO_FILTER;
}

static int count_only(struct worker *k, const struct tsm_unit *u, size_t s, size_t field)
{
    const struct tsm_agg *a = k->w->a;
    const struct tsm_compiled *q = a->r->c;
    uint64_t n;
    int code = tsm_control_check(a->r->plan->control, 0, k->err);
    if (code)
        return code;
    tsm_scan_expect(k->cursor->scan, tsm_unit_expected(u, a->r->plan->nfields, s, field));
    code = tsm_scan_count(k->cursor->scan, u->shard, u->keys[s * a->r->plan->nfields + field],
                          q->tmin > q->shard_tmin ? q->tmin : q->shard_tmin, q->tmax, &n, k->err);
    for (uint32_t c = k->first; c != UINT32_MAX && !code && n; c = k->w->next[c])
        if (a->calls[c].method == TSM_AGG_FOLD)
            code = add_run(k, c, &(struct piece){.window.start = TSM_TIME_MIN}, NULL, NULL,
                           (size_t)n);
    return code;
}

/* Among many series, few have an interval's extreme. The search ends if it seldom pays. */
static bool is_outdone(struct worker *k, const struct tsm_agg_member *m, uint32_t key)
{
    enum { MANY = 32 };
    const struct tsm_agg *a = k->w->a;
    if (!a->r->c->interval || !k->dense || m->n < MANY || k->w->per < MANY ||
        k->contests > 2 * k->outdone + MANY * a->ncalls ||
        !tsm_strategy_allows(a->r, TSM_USE_SERIES_PRUNING))
        return false;
    k->contests++;
    for (uint32_t c = k->first; c != UINT32_MAX; c = k->w->next[c])
        if (!tsm_agg_is_outdone(k->w, m, key, &a->calls[c], &k->dense[c], &k->slots))
            return false;
    k->outdone++;
    return tsm_strategy_note(a->r, TSM_USE_SERIES_PRUNING, true);
}

static int read_series(struct worker *k, const struct tsm_agg_member *m, size_t s)
{
    const struct tsm_unit *u = m->unit;
    const struct tsm_agg *a = k->w->a;
    int code = TSM_OK;
    for (size_t c = 0; c < a->ncalls; c++)
        k->starts[c] = k->task->states[c].n;
    for (size_t c = 0; c < a->ncalls && !code; c++) {
        size_t field = a->calls[c].field;
        uint32_t key = a->calls[c].method == TSM_AGG_NONE
                           ? TSM_NO_KEY
                           : u->keys[s * a->r->plan->nfields + field];
        if (key == TSM_NO_KEY)
            continue;
        tsm_agg_warm(k->w, m, s, field, k->done);
        if (a->calls[c].method == TSM_AGG_ENDS)
            code = add_ends(k, m, s, c);
        if (code || !k->w->chains[c].batches)
            continue;
        begin_reading(k, u, s, (uint32_t)c);
        if (only_counts(k->w, u, s, k->first)) {
            tsm_strategy_note(a->r, TSM_USE_INDEX_COUNT, true);
            code = count_only(k, u, s, field);
            continue;
        }
        bool skims = may_skim(k, u, s);
        if (skims && is_outdone(k, m, key))
            continue;
        struct tsm_agg_span read = tsm_agg_span_of(a, &a->calls[c], m->group);
        struct tsm_skim skim = {feed_summary, is_summary_enough, k,
                                a->calls[c].method == TSM_AGG_FOLD ? feed_regular : NULL};
        if (skims && !k->w->uncut) {
            struct tsm_span left = {read.min, read.max};
            code = tsm_skim_key(&skim, u->shard, key, &left, k->err);
            if (code || left.tmin > left.tmax)
                continue;
            read.min = left.tmin;
        }
        tsm_scan_skim(k->cursor->scan, skims ? &skim : NULL);
        if (a->r->c->descending)
            code = add_all_beyond(k, u, s);
        if (!code)
            code = for_each_batch(k, u, s, field, read.min, read.max, feed);
        if (!code && !a->r->c->descending)
            code = add_all_beyond(k, u, s);
        tsm_scan_skim(k->cursor->scan, NULL);
    }
    return code;
}

/* The arrays of a member have only the intervals that its shard can reach. */
static int make_dense(struct worker *k, size_t member)
{
    struct tsm_agg_wave *w = k->w;
    const struct tsm_agg_member *m = &w->members[k->task->first_member + member];
    int code = TSM_OK;
    if (!k->task->dense)
        return TSM_OK;
    k->dense = k->task->dense + member * w->a->ncalls;
    for (size_t c = 0; c < w->a->ncalls && !code; c++) {
        struct tsm_agg_dense *d = &k->dense[c];
        if (!tsm_agg_is_dense(w, &w->a->calls[c]))
            continue;
        d->first = m->first_window;
        d->n = m->nwindows;
        d->p = tsm_calloc(d->n + 1, sizeof *d->p);
        d->present = tsm_calloc(d->n + 1, 1);
        code = account(k, d->n * (sizeof *d->p + 1 + tsm_agg_reduction_bytes(&w->a->calls[c])));
    }
    return code;
}

/* Gives back memory that a state did not need. */
static void shrink(struct tsm_agg_wave *w, const struct tsm_agg_call *c, struct tsm_agg_state *s)
{
    atomic_fetch_sub(&w->bytes, tsm_agg_state_shrink(s) *
                                    (tsm_agg_state_width(s) + tsm_agg_reduction_bytes(c)));
}

/* Notes where the states have the series that was read last, which has this number in the task. */
static void note_parts(struct worker *k, size_t series)
{
    const struct tsm_agg *a = k->w->a;
    for (size_t c = 0, at = series * a->ncalls; c < a->ncalls; c++, at++) {
        struct tsm_agg_state *s = &k->task->states[c];
        k->task->ends[at] = s->n;
        if (!s->values || !s->timed || k->w->uncut || tsm_agg_prunes_top_k(&a->calls[c]))
            continue;
        if (!k->task->times)
            k->task->times = tsm_calloc(k->w->per * a->ncalls, sizeof *k->task->times);
        k->task->times[at] = tsm_agg_state_share_times(s, s->n - k->starts[c]);
    }
}

static int run_task(void *ctx, size_t number, unsigned thread, void **slot, struct tsm_err *err)
{
    struct tsm_agg_wave *w = ctx;
    struct tsm_agg *a = w->a;
    struct tsm_agg_task *task = &w->tasks[number];
    (void)slot;
    tsm_agg_begin_thread(a, thread);
    size_t from = number * w->per, to = from + w->per < w->nseries ? from + w->per : w->nseries;
    size_t m = tsm_agg_member_of(w, from);
    task->first_member = m;
    task->nmembers = tsm_agg_member_of(w, to - 1) - m + 1;
    task->states = tsm_calloc(a->ncalls, sizeof *task->states);
    tsm_agg_states_init(a, task->states);
    task->ends = tsm_realloc_array(NULL, (to - from) * a->ncalls, sizeof *task->ends);
    if (w->nwindows != SIZE_MAX)
        task->dense = tsm_calloc(task->nmembers * a->ncalls, sizeof *task->dense);
    struct worker k = {.w = w,
                       .task = task,
                       .thread = thread,
                       .cursor = &a->cursors[thread],
                       .reader = a->readers[thread],
                       .calculator = a->calculators[thread],
                       .err = err};
    k.starts = tsm_calloc(a->ncalls, sizeof *k.starts);
    k.top_ks = tsm_calloc(a->ncalls, sizeof *k.top_ks);
    int code = make_dense(&k, 0);
    for (size_t c = 0; c < a->ncalls && !code && !task->dense; c++)
        if (a->calls[c].method == TSM_AGG_FOLD) /* most series have a point or more */
            code = make_room(&k, &a->calls[c], &task->states[c], to - from);
    for (size_t i = from; i < to && !code; i++) {
        while (i >= w->members[m].base + w->members[m].n) {
            m++;
            code = code ? code : make_dense(&k, m - task->first_member);
        }
        const struct tsm_agg_member *mb = &w->members[m];
        k.series = i;
        k.done = i - from;
        if (!code)
            code = read_series(&k, mb, mb->from + (i - mb->base));
        if (!code)
            code = close_sieves(&k, i + 1 == to || i + 1 == mb->base + mb->n);
        if (!code)
            note_parts(&k, i - from);
    }
    for (size_t c = 0; c < a->ncalls; c++) {
        tsm_strategy_note(a->r, TSM_USE_BLOCK_AGGREGATION, a->calls[c].method == TSM_AGG_FOLD);
        tsm_strategy_note(a->r, TSM_USE_BUFFERED_AGGREGATION, task->states[c].v != NULL);
        tsm_strategy_note(a->r, TSM_USE_TOP_K, k.top_ks[c].best.points != NULL);
        shrink(w, &a->calls[c], &task->states[c]);
        tsm_agg_top_k_release(&k.top_ks[c]);
    }
    tsm_free(k.top_ks);
    tsm_free(k.starts);
    return code ? code : tsm_count_points(a->r->plan, k.uncounted, err);
}

/* Fetches the blocks that read_series() will read. The first series that has the field stands for
 * all. first() and last() read too little for this. */
static int prefetch_field(void *ctx, const struct tsm_prefetch_span *span, size_t field,
                          const struct tsm_ahead *ahead, struct tsm_err *err)
{
    struct tsm_agg_wave *w = ctx;
    const struct tsm_plan *p = w->a->r->plan;
    const struct tsm_unit *u = span->unit;
    int code = TSM_OK;
    for (uint32_t c = 0; c < w->a->ncalls && !code; c++) {
        const struct tsm_agg_call *call = &w->a->calls[c];
        if (!w->chains[c].batches)
            continue;
        size_t s = span->from;
        while (s < span->to && u->keys[s * p->nfields + call->field] == TSM_NO_KEY)
            s++;
        if (s == span->to ||
            (call->field != field && !tsm_filter_reads(p, u->series[s].filter, field) &&
             !tsm_formula_reads(w->a->r, call->formula, field)))
            continue;
        struct worker k = {.w = w};
        begin_reading(&k, u, s, c);
        struct tsm_ahead a = *ahead;
        a.tmin = call->tmin > a.tmin ? call->tmin : a.tmin;
        a.tmax = call->tmax < a.tmax ? call->tmax : a.tmax;
        a.is_enough = only_counts(w, u, s, c) || may_skim(&k, u, s) ? is_summary_enough : NULL;
        a.ctx = &k;
        if (a.tmin <= a.tmax)
            code = tsm_ahead_fetch(&a, err);
    }
    return code;
}

int tsm_agg_prefetch(struct tsm_agg_wave *w, struct tsm_err *err)
{
    struct tsm_prefetch p = {.plan = w->a->r->plan, .fetch = prefetch_field, .ctx = w};
    tsm_agg_chain_calls(w);
    for (size_t i = 0; i < w->nmembers; i++) {
        const struct tsm_agg_member *m = &w->members[i];
        for (size_t c = 0; c < w->a->ncalls && m->unit->evicted; c++) {
            if (!w->leads[c])
                continue;
            struct tsm_agg_span read = tsm_agg_span_of(w->a, &w->a->calls[c], m->group);
            tsm_prefetch_add(&p, (struct tsm_prefetch_span){m->unit, m->from, m->from + m->n,
                                                            read.min, read.max});
        }
    }
    return tsm_prefetch_run(&p, err);
}

int tsm_agg_load(struct tsm_agg_wave *w, struct tsm_err *err)
{
    int code = tsm_agg_find_windows(w, err);
    if (code)
        return code;
    w->per = tsm_agg_series_per_task(w);
    w->ntasks = (w->nseries + w->per - 1) / w->per;
    w->tasks = tsm_calloc(w->ntasks + 1, sizeof *w->tasks);
    struct tsm_parallel p = {.jobs = w->a->r->jobs,
                             .tasks = w->ntasks,
                             .ahead = w->ntasks + 1,
                             .ctx = w,
                             .work = run_task};
    code = tsm_agg_prefetch(w, err);
    return code ? code : tsm_parallel_run(&p, err);
}
