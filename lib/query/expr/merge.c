/* query/expr/merge.c: merges the points of several series in influxd's order. */
#include "query/expr/merge.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "query/expr/heap.h"
#include "base/banned.h"

struct tsm_merge_item {
    int64_t key; /* the time; when descending, its complement */
    struct tsm_row_ref ref;
};

struct heap {
    struct tsm_merge_item *items;
    size_t n;
    tsm_tie_less *less;
    void *ctx;
};

static inline bool item_less(const struct heap *h, const struct tsm_merge_item *x,
                             const struct tsm_merge_item *y)
{
    if (x->key != y->key)
        return x->key < y->key;
    return h->less && h->less(h->ctx, x->ref, y->ref);
}

TSM_HEAP(heap, struct tsm_merge_item, const struct heap *, item_less)

/* Without ties to compare, the choice between two children needs no branch. */
static inline bool key_less(const struct heap *h, const struct tsm_merge_item *x,
                            const struct tsm_merge_item *y)
{
    (void)h;
    return x->key < y->key;
}

TSM_HEAP(plain, struct tsm_merge_item, const struct heap *, key_less)

/* These two do most of a merge's work. They are inline, although there are several callers. */
static inline struct tsm_merge_item pop(struct heap *h)
{
    struct tsm_merge_item top = h->items[0];
    h->items[0] = h->items[--h->n];
    if (h->less)
        heap_down(h, h->items, 0, h->n);
    else
        plain_down(h, h->items, 0, h->n);
    return top;
}

static inline void push(struct heap *h, struct tsm_merge_item x)
{
    h->items[h->n] = x;
    heap_up(h, h->items, h->n++);
}

static struct tsm_merge_item item_at(const struct tsm_merge_input *in, uint32_t input, uint32_t row,
                                     bool descending)
{
    return (struct tsm_merge_item){descending ? ~in[input].t[row] : in[input].t[row], {input, row}};
}

/* Moves to the next row of the item's input. False: there is none. */
static inline bool step(const struct tsm_merge_input *in, struct tsm_merge_item *x, bool descending)
{
    if (descending ? x->ref.row == 0 : x->ref.row + 1 == in[x->ref.input].n)
        return false;
    *x = item_at(in, x->ref.input, descending ? x->ref.row - 1 : x->ref.row + 1, descending);
    /* The times of each input lie in a different place, so steps would often wait for memory. */
    size_t soon = descending ? (size_t)x->ref.row - 2 : (size_t)x->ref.row + 2;
    if (soon < in[x->ref.input].n)
        __builtin_prefetch(in[x->ref.input].t + soon);
    return true;
}

static void fill_heap(struct heap *h, const struct tsm_merge_input *in, size_t from, size_t to,
                      bool descending)
{
    h->items = tsm_realloc_array(NULL, to - from + 1, sizeof *h->items);
    for (size_t i = from; i < to; i++)
        if (in[i].n)
            h->items[h->n++] = item_at(in, (uint32_t)i, descending ? (uint32_t)in[i].n - 1 : 0,
                                       descending);
    heap_init(h, h->items, h->n);
}

/* The query must end: fills the rest of the result with rows of the input at the top. */
static void abandon(const struct heap *h, const struct tsm_merge_input *in, bool descending,
                    struct tsm_row_ref *out)
{
    struct tsm_row_ref any = h->items[0].ref;
    for (size_t i = 0; i < h->n; i++) {
        const struct tsm_row_ref *r = &h->items[i].ref;
        for (size_t left = descending ? r->row + 1 : in [r->input].n - r->row; left; left--)
            *out++ = any;
    }
}

/* ---- inputs with the same times ---- */

/* While all inputs go from one common time to the next, the heap makes the same exchanges for each
 * time, unless ties are compared. So they are recorded once, as permutations of its positions. */
struct lockstep {
    size_t n;                 /* items in the heap for which they were recorded; 0: none */
    uint32_t *popped;         /* the positions, in the order in which their items are taken */
    uint32_t *moved;          /* per position: where its item was one time before */
    struct tsm_row_ref *refs; /* room for twice n */
};

static void record_round(struct lockstep *s, size_t n)
{
    struct heap h = {.items = tsm_calloc(n, sizeof *h.items), .n = n};
    s->n = n;
    s->popped = tsm_realloc_array(s->popped, 2 * n, sizeof *s->popped);
    s->moved = s->popped + n;
    s->refs = tsm_realloc_array(s->refs, 2 * n, sizeof *s->refs);
    for (uint32_t i = 0; i < n; i++)
        h.items[i].ref.input = i;
    for (size_t i = 0; i < n; i++) {
        struct tsm_merge_item x = pop(&h);
        s->popped[i] = x.ref.input;
        x.key = 1;
        push(&h, x);
    }
    for (size_t i = 0; i < n; i++)
        s->moved[i] = h.items[i].ref.input;
    tsm_free(h.items);
}

/* Whether all inputs in the heap have the same time, and the same `more` times after it. */
static bool share_times(const struct heap *h, const struct tsm_merge_input *in, bool descending,
                        size_t more)
{
    const int64_t *first = NULL;
    for (size_t i = 0; i < h->n; i++) {
        struct tsm_row_ref r = h->items[i].ref;
        if (more > (descending ? r.row : in[r.input].n - 1 - r.row))
            return false;
        const int64_t *t = in[r.input].t + r.row - (descending ? more : 0);
        if (!first)
            first = t;
        else if (memcmp(first, t, (more + 1) * sizeof *t) != 0)
            return false;
    }
    return true;
}

/* Takes so many rows of each input. */
static void replay(struct lockstep *s, struct heap *h, const struct tsm_merge_input *in,
                   bool descending, size_t rows, struct tsm_row_ref *out)
{
    size_t n = h->n;
    if (s->n != n)
        record_round(s, n);
    struct tsm_row_ref *now = s->refs, *next = now + n;
    for (size_t i = 0; i < n; i++)
        now[i] = h->items[i].ref;
    for (; rows; rows--) {
        struct tsm_row_ref *was = now;
        for (size_t i = 0; i < n; i++) {
            *out++ = was[s->popped[i]];
            next[i] = was[s->moved[i]];
            next[i].row += descending ? UINT32_MAX : 1;
        }
        now = next;
        next = was;
    }
    for (size_t i = 0; i < n; i++)
        h->items[i] = item_at(in, now[i].input, now[i].row, descending);
}

/* Takes rows while the inputs are in lockstep, but not so many that the query could not end in
 * time. Returns their number. */
static size_t take_in_lockstep(struct lockstep *s, struct heap *h, const struct tsm_merge_input *in,
                               bool descending, struct tsm_row_ref *out)
{
    enum { LEAST = 4, ENOUGH = 1 << 20 };
    size_t n = 0;
    for (size_t rows = LEAST; n < ENOUGH && share_times(h, in, descending, rows); rows *= 2) {
        replay(s, h, in, descending, rows, out + n);
        n += rows * h->n;
    }
    return n;
}

/* ---- one heap ---- */

void tsm_merge_rows(const struct tsm_merge_input *in, size_t n, bool descending, tsm_tie_less *less,
                    void *ctx, struct tsm_row_ref *out, struct tsm_query_control *control)
{
    struct heap h = {.less = less, .ctx = ctx};
    struct lockstep lockstep = {0};
    unsigned rounds = 0;
    size_t tied = 0; /* rows that have been taken with the present time */
    fill_heap(&h, in, 0, n, descending);
    while (h.n) {
        if (tsm_control_round(control, &rounds, NULL) != TSM_OK) {
            abandon(&h, in, descending, out);
            break;
        }
        struct tsm_merge_item x = pop(&h);
        int64_t key = x.key;
        *out++ = x.ref;
        if (step(in, &x, descending))
            push(&h, x);
        tied++;
        if (less || h.n == 0 || h.items[0].key == key)
            continue;
        size_t taken = tied >= h.n ? take_in_lockstep(&lockstep, &h, in, descending, out) : 0;
        out += taken;
        rounds += (unsigned)taken;
        tied = 0;
    }
    tsm_free(lockstep.popped);
    tsm_free(lockstep.refs);
    tsm_free(h.items);
}

/* ---- shards and sources ---- */

struct relative { /* the inputs of a merge begin at `base`, or are rows in sequences */
    tsm_tie_less *less;
    void *ctx;
    uint32_t base;
    struct tsm_row_ref *const *sequences;
};

static struct tsm_row_ref absolute(const struct relative *r, struct tsm_row_ref x)
{
    return r->sequences ? r->sequences[x.input][x.row]
                        : (struct tsm_row_ref){r->base + x.input, x.row};
}

static bool relative_less(void *ctx, struct tsm_row_ref x, struct tsm_row_ref y)
{
    const struct relative *r = ctx;
    return r->less(r->ctx, absolute(r, x), absolute(r, y));
}

/* The results of merges, as the inputs of another one. Each ascends in time. */
struct sequences {
    struct tsm_merge_input *in;
    struct tsm_row_ref **refs;
    int64_t **times;
    size_t n;
    bool descending;
};

static struct sequences new_sequences(size_t n, bool descending)
{
    struct sequences s = {.n = n, .descending = descending};
    s.in = tsm_calloc(n, sizeof *s.in);
    s.refs = tsm_calloc(n, sizeof *s.refs);
    s.times = tsm_calloc(n, sizeof *s.times);
    return s;
}

static void release_sequences(struct sequences *s)
{
    for (size_t i = 0; i < s->n; i++) {
        tsm_free(s->refs[i]);
        tsm_free(s->times[i]);
    }
    tsm_free(s->times);
    tsm_free(s->refs);
    tsm_free(s->in);
}

static int64_t time_of(const struct tsm_merge_item *x, bool descending)
{
    return descending ? ~x->key : x->key;
}

/* Sets sequence i to n rows, and `next` after them unless it is NULL. Sequences and rows are
 * counted in the order of the answer, but influxd's heap always gets shards and sources
 * ascending. */
static void set_sequence(struct sequences *s, size_t i, const struct tsm_merge_input *in,
                         const struct tsm_row_ref *rows, size_t n,
                         const struct tsm_merge_item *next)
{
    size_t all = n + (next != NULL), number = s->descending ? s->n - 1 - i : i;
    struct tsm_row_ref *refs = s->refs[number] = tsm_realloc_array(NULL, all + 1, sizeof *refs);
    int64_t *times = s->times[number] = tsm_realloc_array(NULL, all + 1, sizeof *times);
    for (size_t k = 0; k < n; k++) {
        size_t at = s->descending ? all - 1 - k : k;
        refs[at] = rows[k];
        times[at] = in[rows[k].input].t[rows[k].row];
    }
    if (next) {
        refs[s->descending ? 0 : n] = next->ref;
        times[s->descending ? 0 : n] = time_of(next, s->descending);
    }
    s->in[number] = (struct tsm_merge_input){times, all};
}

enum level { SHARD, RUN, SOURCE };

/* The end of the inputs in [from, to) that are in the same shard, run or source as the first. */
static size_t place_end(const struct tsm_merge_place *p, enum level level, size_t from, size_t to)
{
    size_t i = from + 1;
    while (i < to && p[i].source == p[from].source && (level > RUN || p[i].run == p[from].run) &&
           (level > SHARD || p[i].shard == p[from].shard))
        i++;
    return i;
}

static size_t count_places(const struct tsm_merge_place *p, enum level level, size_t from,
                           size_t to)
{
    size_t n = 0;
    for (; from < to; from = place_end(p, level, from, to))
        n++;
    return n;
}

static size_t count_rows(const struct tsm_merge_input *in, size_t from, size_t to)
{
    size_t n = 0;
    while (from < to)
        n += in[from++].n;
    return n;
}

struct placed { /* the arguments of tsm_merge_places() */
    const struct tsm_merge_input *in;
    const struct tsm_merge_place *places;
    bool descending;
    tsm_tie_less *less;
    void *ctx;
    struct tsm_query_control *control;
};

/* Merges the shards or sources of inputs [from, to). `rows` has one after the other, each in
 * order. */
static void merge_level(const struct placed *m, enum level level, size_t from, size_t to,
                        struct tsm_row_ref *rows)
{
    size_t count = count_places(m->places, level, from, to), total = 0;
    if (count < 2 || tsm_control_ended(m->control))
        return;
    struct sequences s = new_sequences(count, m->descending);
    for (size_t i = 0; i < count; i++) {
        size_t end = place_end(m->places, level, from, to), n = count_rows(m->in, from, end);
        set_sequence(&s, i, m->in, rows + total, n, NULL);
        total += n;
        from = end;
    }
    struct relative r = {m->less, m->ctx, 0, s.refs};
    tsm_merge_rows(s.in, count, m->descending, m->less ? relative_less : NULL, &r, rows,
                   m->control);
    for (size_t i = 0; i < total; i++)
        rows[i] = absolute(&r, rows[i]);
    release_sequences(&s);
}

void tsm_merge_places(const struct tsm_merge_input *in, const struct tsm_merge_place *places,
                      size_t n, bool descending, tsm_tie_less *less, void *ctx,
                      struct tsm_row_ref *out, struct tsm_query_control *control)
{
    struct placed m = {in, places, descending, less, ctx, control};
    for (size_t from = 0, at = 0, to; from < n; from = to) {
        struct relative r = {less, ctx, (uint32_t)from, NULL};
        to = place_end(places, SHARD, from, n);
        tsm_merge_rows(in + from, to - from, descending, less ? relative_less : NULL, &r, out + at,
                       control);
        size_t end = at + count_rows(in, from, to);
        for (size_t i = at; i < end && from; i++)
            out[i].input += (uint32_t)from;
        at = end;
    }
    for (size_t from = 0, at = 0, to; from < n; from = to) {
        to = place_end(places, RUN, from, n);
        merge_level(&m, SHARD, from, to, out + at);
        at += count_rows(in, from, to);
    }
    merge_level(&m, SOURCE, 0, n, out);
}

/* ---- slices ---- */

static struct tsm_merge_heap begin_heap(const struct tsm_merge_input *in, size_t from, size_t to,
                                        bool descending, tsm_tie_less *less, void *ctx)
{
    struct heap heap = {.less = less, .ctx = ctx};
    fill_heap(&heap, in, from, to, descending);
    return (struct tsm_merge_heap){
        .items = heap.items, .n = heap.n, .descending = descending, .from = from, .to = to};
}

static const struct tsm_merge_item *top_of(const struct tsm_merge_heap *h)
{
    return h->n ? h->items : NULL;
}

void tsm_merge_begin(struct tsm_merge_heap *h, const struct tsm_merge_input *in,
                     const struct tsm_merge_place *places, size_t n, bool descending,
                     tsm_tie_less *less, void *ctx)
{
    size_t count = count_places(places, SHARD, 0, n);
    if (count < 2) {
        *h = begin_heap(in, 0, n, descending, less, ctx);
        return;
    }
    struct tsm_merge_heap *shards = tsm_calloc(count, sizeof *shards);
    struct sequences s = new_sequences(count, descending);
    for (size_t i = 0, from = 0; i < count; from = shards[i++].to) {
        shards[i] = begin_heap(in, from, place_end(places, SHARD, from, n), descending, less, ctx);
        set_sequence(&s, i, in, NULL, 0, top_of(&shards[i]));
    }
    struct relative r = {less, ctx, 0, s.refs};
    *h = begin_heap(s.in, 0, count, descending, less ? relative_less : NULL, &r);
    h->shards = shards;
    h->nshards = count;
    release_sequences(&s);
}

static size_t take_slice(struct tsm_merge_heap *h, const struct tsm_merge_input *in, int64_t bound,
                         tsm_tie_less *less, void *ctx, struct tsm_row_ref *out,
                         struct tsm_query_control *control)
{
    struct heap heap = {h->items, h->n, less, ctx};
    int64_t last = h->descending ? ~bound : bound;
    size_t given = 0;
    /* the rows that are due are the first ones of the new slice */
    for (size_t i = 0; i < heap.n; i++) {
        struct tsm_row_ref *ref = &heap.items[i].ref;
        ref->row = h->descending && in[ref->input].n ? (uint32_t)in[ref->input].n - 1 : 0;
    }
    unsigned rounds = 0;
    while (heap.n && heap.items[0].key <= last &&
           tsm_control_round(control, &rounds, NULL) == TSM_OK) {
        struct tsm_merge_item x = pop(&heap);
        out[given++] = x.ref;
        if (step(in, &x, h->descending))
            push(&heap, x);
    }
    h->n = heap.n;
    return given;
}

size_t tsm_merge_slice(struct tsm_merge_heap *h, const struct tsm_merge_input *in, int64_t bound,
                       tsm_tie_less *less, void *ctx, struct tsm_row_ref *out,
                       struct tsm_query_control *control)
{
    if (!h->shards)
        return take_slice(h, in, bound, less, ctx, out, control);
    struct sequences s = new_sequences(h->nshards, h->descending);
    for (size_t i = 0; i < h->nshards; i++) {
        size_t n = take_slice(&h->shards[i], in, bound, less, ctx, out, control);
        set_sequence(&s, i, in, out, n, top_of(&h->shards[i]));
    }
    struct relative r = {less, ctx, 0, s.refs};
    size_t given = take_slice(h, s.in, bound, less ? relative_less : NULL, &r, out, control);
    for (size_t i = 0; i < given; i++)
        out[i] = absolute(&r, out[i]);
    release_sequences(&s);
    return given;
}

void tsm_merge_due(const struct tsm_merge_heap *h, bool *over, int64_t *due)
{
    for (size_t k = 0; k < (h->shards ? h->nshards : 1); k++) {
        const struct tsm_merge_heap *s = h->shards ? &h->shards[k] : h;
        for (size_t i = s->from; i < s->to; i++)
            over[i] = true;
        for (size_t i = 0; i < s->n; i++) {
            over[s->items[i].ref.input] = false;
            due[s->items[i].ref.input] = time_of(&s->items[i], s->descending);
        }
    }
}

void tsm_merge_end(struct tsm_merge_heap *h)
{
    for (size_t i = 0; i < h->nshards; i++)
        tsm_free(h->shards[i].items);
    tsm_free(h->shards);
    tsm_free(h->items);
    *h = (struct tsm_merge_heap){0};
}

void tsm_merge_windows(const struct tsm_merge_input *in, size_t n, bool descending,
                       struct tsm_row_ref *out, struct tsm_query_control *control)
{
    /* one point for each window, so the input always goes back */
    tsm_merge_rows(in, n, descending, NULL, NULL, out, control);
}

/* ---- distinct ranks -------------------------------------------------------------------------- */

static bool rank_less(void *ctx, struct tsm_row_ref x, struct tsm_row_ref y)
{
    bool descending = *(bool *)ctx;
    return descending ? x.input > y.input : x.input < y.input;
}

/* The distinct times of all inputs, if they have mostly the same times. NULL: their times differ so
 * much that merging them would take as long as sorting. */
static int64_t *shared_times(const struct tsm_merge_input *in, size_t n, size_t total,
                             size_t *count, struct tsm_query_control *control)
{
    size_t cap = 0, len = 0, work = 0, limit = 8 * total + 4096;
    int64_t *d = NULL, *spare = NULL;
    size_t capspare = 0;
    for (size_t i = 0; i < n; i++) {
        const int64_t *t = in[i].t;
        size_t k = in[i].n;
        if (k == 0 || (k == len && memcmp(d, t, k * sizeof *t) == 0))
            continue;
        work += len + k;
        if (work > limit || tsm_control_ended(control)) {
            tsm_free(d);
            tsm_free(spare);
            return NULL;
        }
        TSM_GROW(spare, len + k, capspare);
        size_t a = 0, b = 0, m = 0;
        while (a < len || b < k) {
            if (b == k || (a < len && d[a] < t[b]))
                spare[m++] = d[a++];
            else {
                a += a < len && d[a] == t[b];
                spare[m++] = t[b++];
            }
        }
        int64_t *swap = d;
        d = spare;
        spare = swap;
        size_t c = cap;
        cap = capspare;
        capspare = c;
        len = m;
    }
    tsm_free(spare);
    *count = len;
    return d ? d : tsm_alloc(1);
}

void tsm_merge_ranked(const struct tsm_merge_input *in, size_t n, bool descending,
                      struct tsm_row_ref *out, struct tsm_query_control *control)
{
    size_t total = 0, count;
    for (size_t i = 0; i < n; i++)
        total += in[i].n;
    int64_t *times = shared_times(in, n, total, &count, control);
    if (!times) {
        tsm_merge_rows(in, n, descending, rank_less, &descending, out, control);
        return;
    }
    /* A counting sort by the number of the time. Ascending first; the descending order is its
     * reverse. */
    uint32_t *at = tsm_calloc(count + 1, sizeof *at);
    for (size_t i = 0; i < n; i++) {
        for (size_t k = 0, d = 0; k < in[i].n; k++, d++) {
            while (times[d] < in[i].t[k])
                d++;
            at[d + 1]++;
        }
    }
    for (size_t d = 0; d < count; d++)
        at[d + 1] += at[d];
    for (size_t i = 0; i < n; i++) {
        for (size_t k = 0, d = 0; k < in[i].n; k++, d++) {
            while (times[d] < in[i].t[k])
                d++;
            size_t to = at[d]++;
            out[descending ? total - 1 - to : to] = (struct tsm_row_ref){(uint32_t)i, (uint32_t)k};
        }
    }
    tsm_free(at);
    tsm_free(times);
}
