/* query/exec/shards/shards_rows_load.c: loads rows and puts them in order. */
#include "query/exec/shards/shards_rows_load.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "base/parallel.h"
#include "query/exec/series/prefetch.h"
#include "query/exec/series/series_field.h"
#include "query/exec/shards/shards_rows_edge.h"
#include "query/exec/ties.h"
#include "store/read/key_blocks.h"
#include "store/read/key_facts.h"
#include "base/banned.h"

enum {
    TASK_INPUTS = 256, /* a task has at most so many series */
    FIRST_ROWS = 1024, /* a store begins with room for so many rows */
    MOST_STEPS = 64,   /* blocks that are read at a time, from the end of a series */
    MANY_FIELDS = 32,  /* then it pays to find the last rows before they are made */
    TAIL_GROWTH = 8,
};

void tsm_raw_loader_init(struct tsm_raw_loader *l, struct tsm_run *r)
{
    *l = (struct tsm_raw_loader){.r = r};
    size_t nf = r->plan->nfields;
    l->wanted = tsm_calloc(nf + 1, sizeof *l->wanted);
    bool twice = r->nsources > 1; /* a merge of shards or sources copies the times and the order */
    for (size_t i = 0; i < r->plan->nunits; i++)
        twice = twice || r->plan->units[i].overlaps;
    l->row_bytes = (twice ? 2 : 1) * (sizeof(int64_t) + sizeof(struct tsm_row_ref));
    for (size_t i = 0; i < r->shape->naux; i++) {
        const struct tsm_aux *a = &r->shape->aux[i];
        if (a->type == TSM_DATA_TAG || a->index == SIZE_MAX)
            continue;
        l->wanted[a->index] = true;
        l->nwanted++;
        l->row_bytes += tsm_value_size(a->vec) + 1 + (a->vec == TSM_STRING ? 32 : 0);
    }
    for (size_t i = 0, n = tsm_tie_strings(r->shape); i < n; i++)
        l->compares_fields = l->compares_fields || r->shape->aux[i].type != TSM_DATA_TAG;
    l->readers = tsm_calloc(r->jobs, sizeof *l->readers);
}

void tsm_raw_loader_release(struct tsm_raw_loader *l)
{
    for (size_t i = 0; l->readers && i < l->r->jobs; i++)
        tsm_row_reader_free(l->readers[i]);
    tsm_free(l->readers);
    tsm_free(l->wanted);
    *l = (struct tsm_raw_loader){0};
}

/* ---- loading --------------------------------------------------------------------------------- */

struct task { /* some inputs, one after the other; they may belong to several segments */
    size_t segment, input, count; /* segment: in `due` */
};

struct loading {
    struct tsm_raw_loader *l;
    struct tsm_raw_segment *segments;
    size_t nsegments, per;        /* per: so many are put in order by one task */
    struct tsm_raw_segment **due; /* those that are being loaded */
    size_t ndue, per_task;        /* per_task: inputs */
    struct task *tasks;
    struct tsm_raw_store **stores; /* per task */
    size_t most;
    char apart[64]; /* all threads write `rows`, and read what is above */
    atomic_size_t rows;
};

static void resize(const struct loading *g, struct tsm_raw_store *st, size_t cap)
{
    const struct tsm_plan *p = g->l->r->plan;
    st->t = tsm_realloc_array(st->t, cap, sizeof *st->t);
    for (size_t f = 0; f < p->nfields; f++) {
        struct tsm_raw_column *c = &st->columns[f];
        if (!g->l->wanted[f])
            continue;
        c->values = tsm_realloc_array(c->values, cap,
                                      tsm_value_size(tsm_type_of(p->fields[f].type)));
        if (c->nulls)
            c->nulls = tsm_realloc(c->nulls, cap);
    }
    st->cap = cap;
}

/* Makes room for n rows. Also for later ones, while there is memory for this in all stores
 * together. */
static void reserve(const struct loading *g, struct tsm_raw_store *st, size_t n)
{
    if (n <= st->cap)
        return;
    size_t cap = st->cap ? 2 * st->cap
                         : tsm_run_batch_rows(g->l->r, g->l->r->plan->nfields, FIRST_ROWS);
    if (!st->cap && g->l->most && g->l->most < cap / g->per_task)
        cap = g->l->most * g->per_task;
    size_t rows = atomic_load(&g->rows), left = rows < g->most ? g->most - rows : 0;
    if (cap > n + left)
        cap = n + left;
    resize(g, st, cap < n ? n : cap);
}

/* Sets the nulls of n new rows; NULL: they have none. */
static void append_nulls(const struct tsm_raw_store *st, struct tsm_raw_column *c,
                         const uint8_t *nulls, size_t n)
{
    if (nulls && !c->nulls)
        c->nulls = memset(tsm_alloc(st->cap), 0, st->n);
    if (nulls)
        memcpy(c->nulls + st->n, nulls, n);
    else if (c->nulls)
        memset(c->nulls + st->n, 0, n);
}

static int count_rows(struct loading *g, size_t n)
{
    return atomic_fetch_add(&g->rows, n) + n > g->most ? TSM_ESTOP : TSM_OK;
}

static int append_sparse(struct loading *g, struct tsm_raw_store *st, const int64_t *t,
                         struct tsm_sparse_input in)
{
    tsm_strategy_note(g->l->r, TSM_USE_SPARSE_ROWS, true);
    tsm_sparse_rows_add(&st->sparse, in);
    TSM_GROW(st->t, st->sparse.n, st->cap);
    memcpy(st->t + st->n, t + in.from, (in.to - in.from) * sizeof *t);
    st->n = st->sparse.n;
    size_t order = 2 * st->cap * (sizeof *t + sizeof(struct tsm_row_ref));
    size_t more = (tsm_sparse_rows_bytes(&st->sparse) + order) / g->l->row_bytes + 1 - st->weight;
    st->weight += more;
    bool full = atomic_fetch_add(&g->rows, more) + more > g->most || st->n > INT32_MAX;
    return full ? TSM_ESTOP : TSM_OK;
}

/* Appends rows [from, to) of a batch. The first ones decide whether the store is sparse. */
static int append_part(struct loading *g, struct tsm_raw_store *st, const struct tsm_batch *b,
                       size_t from, size_t to)
{
    struct tsm_sparse_input in = {b->columns, g->l->wanted, b->present, b->npresent, from, to};
    if (st->sparse.n || (st->n == 0 && tsm_strategy_allows(g->l->r, TSM_USE_SPARSE_ROWS) &&
                         tsm_sparse_rows_are_cheaper(in, g->l->nwanted, g->l->tight)))
        return append_sparse(g, st, b->t, in);
    size_t n = to - from;
    reserve(g, st, st->n + n);
    memcpy(st->t + st->n, b->t + from, n * sizeof *st->t);
    for (size_t f = 0; f < g->l->r->plan->nfields; f++) {
        if (!g->l->wanted[f])
            continue;
        struct tsm_raw_column *c = &st->columns[f];
        struct tsm_cells v = from ? tsm_cells_from(b->columns[f], from) : b->columns[f];
        size_t size = tsm_value_size(v.type);
        if (v.type == TSM_STRING) {
            struct tsm_str *s = (struct tsm_str *)c->values + st->n;
            for (size_t i = 0; i < n; i++)
                s[i] = v.nulls && v.nulls[i] ? tsm_str(NULL, 0)
                                             : tsm_arena_str(&st->text, v.v.s[i]);
        } else {
            memcpy((char *)c->values + st->n * size, v.v.p, n * size);
        }
        append_nulls(st, c, v.nulls, n);
    }
    st->n += n;
    return count_rows(g, n);
}

/* Moves n rows within a store. */
static void move_rows(const struct loading *g, struct tsm_raw_store *st, size_t to, size_t from,
                      size_t n)
{
    const struct tsm_plan *p = g->l->r->plan;
    if (n == 0 || to == from)
        return;
    memmove(st->t + to, st->t + from, n * sizeof *st->t);
    for (size_t f = 0; f < p->nfields; f++) {
        struct tsm_raw_column *c = &st->columns[f];
        size_t size = tsm_value_size(tsm_type_of(p->fields[f].type));
        if (g->l->wanted[f])
            memmove((char *)c->values + to * size, (char *)c->values + from * size, n * size);
        if (c->nulls)
            memmove(c->nulls + to, c->nulls + from, n);
    }
}

static int append_all(struct loading *g, struct tsm_row_reader *reader, struct tsm_raw_store *st,
                      struct tsm_err *err)
{
    for (struct tsm_batch b;;) {
        int code = tsm_row_reader_next(reader, &b, err);
        if (!code && b.n)
            code = append_part(g, st, &b, 0, b.n);
        if (code || b.n == 0)
            return code;
    }
}

/* Appends the first rows of a range, `most` of them if there are so many. */
static int load_first(struct loading *g, struct tsm_row_reader *reader,
                      const struct tsm_raw_input *in, struct tsm_raw_store *st,
                      struct tsm_span range, size_t most, struct tsm_err *err)
{
    int code = tsm_row_reader_start(reader, in->unit, in->series, g->l->wanted, TSM_NO_DRIVER,
                                    range.tmin, range.tmax, err);
    tsm_row_reader_limit(reader, most);
    return code ? code : append_all(g, reader, st, err);
}

static int load_only(struct loading *g, struct tsm_row_reader *reader,
                     const struct tsm_raw_input *in, struct tsm_raw_store *st,
                     struct tsm_span range, struct tsm_err *err)
{
    size_t from = tsm_times_before(in->only, in->nonly, range.tmin), to = from;
    while (to < in->nonly && in->only[to] <= range.tmax)
        to++;
    if (from == to)
        return TSM_OK;
    int code = tsm_row_reader_start(reader, in->unit, in->series, g->l->wanted, TSM_NO_DRIVER,
                                    in->only[from], in->only[to - 1], err);
    tsm_row_reader_only(reader, in->only + from, to - from);
    return code ? code : append_all(g, reader, st, err);
}

/* Of the rows from `first` on, keeps the last `most`. */
static void keep_last(struct loading *g, struct tsm_raw_store *st, size_t first, size_t most)
{
    if (st->n - first <= most)
        return;
    move_rows(g, st, first, st->n - most, most);
    atomic_fetch_sub(&g->rows, st->n - first - most);
    st->n = first + most;
}

/* Appends the last rows of a range. Of wide rows only about the last `tail` are read, and the range
 * shrinks to those. */
static int load_end(struct loading *g, struct tsm_row_reader *reader,
                    const struct tsm_raw_input *in, struct tsm_raw_store *st,
                    struct tsm_span *range, size_t most, size_t tail, struct tsm_err *err)
{
    struct tsm_batch b;
    size_t first = st->n;
    int code = tsm_row_reader_start(reader, in->unit, in->series, g->l->wanted, TSM_NO_DRIVER,
                                    range->tmin, range->tmax, err);
    if (!code && g->l->nwanted >= MANY_FIELDS)
        code = tsm_row_reader_tail(reader, tail, &range->tmin, err);
    while (!code) {
        code = tsm_row_reader_next(reader, &b, err);
        if (code || b.n == 0)
            break;
        size_t n = b.n < most ? b.n : most;
        if (n == most || (st->n - first) / 2 >= most)
            keep_last(g, st, first, most - n);
        code = append_part(g, st, &b, b.n - n, b.n);
    }
    keep_last(g, st, first, most);
    return code;
}

/* See tsm_key_last_block(); here for all fields that make rows. */
static struct tsm_span last_block(const struct tsm_raw_loader *l, const struct tsm_raw_input *in,
                                  int64_t t)
{
    size_t nfields = l->r->plan->nfields;
    const uint32_t *keys = &in->unit->keys[(size_t)in->series * nfields];
    struct tsm_span last = {INT64_MAX, INT64_MIN};
    for (size_t f = 0; f < nfields; f++)
        if (l->wanted[f] && keys[f] != TSM_NO_KEY)
            tsm_key_last_block(in->unit->shard, keys[f], t, &last);
    return last;
}

/* Where the last `steps` blocks of a range begin. last: the very last one. */
static int64_t step_back(const struct tsm_raw_loader *l, const struct tsm_raw_input *in,
                         struct tsm_span range, struct tsm_span last, size_t steps)
{
    while (--steps && last.tmin > range.tmin) {
        last = last_block(l, in, last.tmin - 1);
        if (last.tmin > last.tmax)
            return range.tmin;
    }
    return last.tmin > range.tmin ? last.tmin : range.tmin;
}

/* Appends the last rows of a range. It is read from its end, in parts of more and more blocks. If
 * one row is needed, the first part is a single time, for which summaries have the values. */
static int load_last(struct loading *g, struct tsm_row_reader *reader,
                     const struct tsm_raw_input *in, struct tsm_raw_store *st,
                     struct tsm_span range, size_t most, struct tsm_err *err)
{
    size_t first = st->n, tail = most;
    for (size_t steps = 0;; steps = steps < MOST_STEPS ? steps + steps / 2 + 1 : steps) {
        struct tsm_span last = last_block(g->l, in, range.tmax), part = range;
        if (last.tmin > last.tmax || last.tmax < range.tmin)
            return TSM_OK;
        if (steps == 0 && most == 1 && last.tmax <= range.tmax)
            part = (struct tsm_span){last.tmax, last.tmax};
        else
            part.tmin = step_back(g->l, in, range, last, steps ? steps : 1);
        size_t later = st->n - first;
        int64_t asked = part.tmin;
        int code = load_end(g, reader, in, st, &part, most - later, tail, err);
        if (code)
            return code;
        tail *= part.tmin > asked ? TAIL_GROWTH : 1;
        if (later && st->n > first + later) { /* the new rows belong in front */
            reserve(g, st, st->n + later);
            move_rows(g, st, st->n, first, later);
            move_rows(g, st, first, first + later, st->n - first);
        }
        if (st->n - first == most || part.tmin == range.tmin)
            return TSM_OK;
        range.tmax = part.tmin - 1;
    }
}

/* Appends the first row of a range. Summaries have it, if it is the first one of the series. */
static int load_one(struct loading *g, struct tsm_row_reader *reader,
                    const struct tsm_raw_input *in, struct tsm_raw_store *st, struct tsm_span range,
                    struct tsm_err *err)
{
    int64_t lo, hi;
    size_t first = st->n;
    tsm_raw_range(g->l, in, &lo, &hi);
    if (lo > range.tmin && lo < range.tmax) {
        int code = load_first(g, reader, in, st, (struct tsm_span){lo, lo}, 1, err);
        if (code || st->n > first)
            return code;
        range.tmin = lo + 1;
    }
    return load_first(g, reader, in, st, range, 1, err);
}

/* Appends a row from tsm_raw_edges_row(). */
static void append_edge(struct loading *g, const struct tsm_key_edge *e, struct tsm_raw_store *st)
{
    reserve(g, st, st->n + 1);
    st->t[st->n] = e->t;
    for (size_t f = 0; f < g->l->r->plan->nfields; e += g->l->wanted[f++]) {
        struct tsm_raw_column *c = &st->columns[f];
        if (!g->l->wanted[f])
            continue;
        if (e->type == TSM_BOOLEAN)
            ((uint8_t *)c->values)[st->n] = e->value != 0;
        else
            ((uint64_t *)c->values)[st->n] = e->value;
        append_nulls(st, c, NULL, 1);
    }
    st->n++;
    st->uncounted++;
}

/* edge: its only row that is needed, or NULL. */
static int load_input(struct loading *g, struct tsm_row_reader *reader,
                      const struct tsm_raw_segment *seg, struct tsm_raw_input *in,
                      const struct tsm_key_edge *edge, struct tsm_raw_store *st,
                      struct tsm_err *err)
{
    struct tsm_span range = {seg->tmin, seg->tmax};
    size_t most = g->l->most;
    in->store = st;
    in->first = st->n;
    if (!in->only && !edge)
        tsm_row_reader_warm(reader, in->unit, in->series, g->l->r->c->descending);
    int code;
    if (in->only) {
        code = load_only(g, reader, in, st, range, err);
    } else if (edge) {
        code = tsm_control_check(g->l->r->plan->control, g->l->nwanted, err);
        append_edge(g, edge, st);
    } else if (most && g->l->r->c->descending) {
        code = load_last(g, reader, in, st, range, most, err);
    } else {
        code = most == 1 ? load_one(g, reader, in, st, range, err)
                         : load_first(g, reader, in, st, range, most ? most : SIZE_MAX, err);
    }
    in->n = st->n - in->first;
    return code;
}

/* Loads the rows in the segment's range, and the next one after it. */
static int load_ahead(struct loading *g, struct tsm_row_reader *reader,
                      const struct tsm_raw_segment *seg, struct tsm_raw_input *in,
                      struct tsm_raw_store *st, int64_t from, struct tsm_err *err)
{
    struct tsm_batch b;
    int64_t end = g->l->r->c->tmax;
    int code = tsm_row_reader_start(reader, in->unit, in->series, g->l->wanted, TSM_NO_DRIVER, from,
                                    end, err);
    for (bool more = true; more && !code;) {
        code = tsm_row_reader_next(reader, &b, err);
        if (code || b.n == 0)
            break;
        size_t n = 0;
        while (n < b.n && b.t[n] <= seg->tmax)
            n++;
        more = n == b.n;
        code = append_part(g, st, &b, 0, more ? n : n + 1);
    }
    return code;
}

void tsm_raw_range(const struct tsm_raw_loader *l, const struct tsm_raw_input *in, int64_t *tmin,
                   int64_t *tmax)
{
    const struct tsm_plan *p = l->r->plan;
    *tmin = INT64_MAX;
    *tmax = INT64_MIN;
    struct tsm_span all = tsm_shard_span(in->unit->shard, l->r->c->tmin, l->r->c->tmax);
    for (size_t f = 0; f < p->nfields && (*tmin > all.tmin || *tmax < all.tmax); f++) {
        uint32_t key = in->unit->keys[(size_t)in->series * p->nfields + f];
        int64_t lo, hi;
        if (!l->wanted[f] || key == TSM_NO_KEY)
            continue;
        tsm_key_range(in->unit->shard, key, &lo, &hi);
        *tmin = lo < *tmin ? lo : *tmin;
        *tmax = hi > *tmax ? hi : *tmax;
    }
    *tmin = *tmin < l->r->c->tmin ? l->r->c->tmin : *tmin;
    *tmax = *tmax > l->r->c->tmax ? l->r->c->tmax : *tmax;
}

/* Loads an input of a merge that continues: the rows that are due in this slice, and the next
 * one. */
static int load_merged(struct loading *g, struct tsm_row_reader *reader,
                       const struct tsm_raw_segment *seg, size_t i, struct tsm_raw_store *st,
                       struct tsm_err *err)
{
    const struct tsm_raw_merge *m = seg->merge;
    struct tsm_raw_input *in = &seg->inputs[i];
    bool down = g->l->r->c->descending;
    in->store = st;
    in->first = st->n;
    in->n = 0;
    if (m->begun && (m->over[i] || (!g->l->compares_fields &&
                                    (down ? m->due[i] < seg->tmin : m->due[i] > seg->tmax))))
        return TSM_OK;
    int code = TSM_OK;
    if (!down) {
        code = load_ahead(g, reader, seg, in, st, m->begun ? m->due[i] : g->l->r->c->tmin, err);
    } else if (m->begun && m->due[i] < seg->tmin) {
        code = load_first(g, reader, in, st, (struct tsm_span){m->due[i], m->due[i]}, 1, err);
    } else {
        int64_t tmin = g->l->r->c->tmin;
        if (seg->tmin > tmin)
            code = load_last(g, reader, in, st, (struct tsm_span){tmin, seg->tmin - 1}, 1, err);
        if (!code)
            code = load_first(g, reader, in, st, (struct tsm_span){seg->tmin, seg->tmax}, SIZE_MAX,
                              err);
    }
    in->n = st->n - in->first;
    return code;
}

/* Takes the next input of a task that has one. */
static struct tsm_raw_input *take_input(const struct loading *g, struct task *task)
{
    for (; task->input == g->due[task->segment]->ninputs; task->input = 0)
        task->segment++;
    task->count--;
    return &g->due[task->segment]->inputs[task->input++];
}

static void find_edges(const struct loading *g, struct task task, struct tsm_raw_edges *e)
{
    tsm_raw_edges_begin(e, g->l);
    for (bool more = true; more && task.count;) {
        const struct tsm_raw_input *in = take_input(g, &task);
        more = tsm_raw_edges_add(e, g->due[task.segment], in);
    }
    tsm_raw_edges_find(e);
}

static int load_task(void *ctx, size_t number, unsigned thread, void **slot, struct tsm_err *err)
{
    struct loading *g = ctx;
    struct tsm_raw_loader *l = g->l;
    struct tsm_raw_store *st = g->stores[number];
    struct task task = g->tasks[number];
    struct tsm_raw_edges edges = {0};
    (void)slot;
    if (!l->readers[thread])
        l->readers[thread] = tsm_row_reader_new(l->r, l->r->filters);
    int code = TSM_OK;
    while (task.count && !code) {
        if (l->most == 1 && edges.next == edges.ninputs)
            find_edges(g, task, &edges);
        struct tsm_raw_input *in = take_input(g, &task);
        struct tsm_raw_segment *seg = g->due[task.segment];
        const struct tsm_key_edge *edge = l->most == 1 ? tsm_raw_edges_row(&edges, seg) : NULL;
        code = seg->merge ? load_merged(g, l->readers[thread], seg, task.input - 1, st, err)
                          : load_input(g, l->readers[thread], seg, in, edge, st, err);
    }
    tsm_raw_edges_release(&edges);
    if (st->n && !st->sparse.n)
        resize(g, st, st->n);
    return code ? code : count_rows(g, st->uncounted);
}

/* ---- ordering -------------------------------------------------------------------------------- */

struct ties {
    const struct tsm_run *r;
    const struct tsm_raw_segment *seg;
    size_t prefix; /* how many aux are compared */
    bool descending;
};

static bool tie_string(void *ctx, size_t aux, const void *row_ref, unsigned side, struct tsm_str *s)
{
    const struct ties *k = ctx;
    const struct tsm_row_ref *ref = row_ref;
    const struct tsm_raw_input *in = &k->seg->inputs[ref->input];
    const struct tsm_aux *a = &k->r->shape->aux[aux];
    (void)side;
    if (a->type == TSM_DATA_TAG) {
        *s = in->unit->values[(size_t)in->series * k->r->plan->ntags + a->index];
        return s->n != 0;
    }
    size_t row = in->first + ref->row;
    if (in->store->sparse.n)
        return tsm_sparse_rows_string(&in->store->sparse, row, a->index, s);
    const struct tsm_raw_column *c = &in->store->columns[a->index];
    *s = ((const struct tsm_str *)c->values)[row];
    return !c->nulls || !c->nulls[row];
}

static bool tie_less(void *ctx, struct tsm_row_ref x, struct tsm_row_ref y)
{
    const struct ties *k = ctx;
    int c = tsm_tie_compare(k->prefix, tie_string, ctx, &x, &y);
    return k->descending ? c > 0 : c < 0;
}

static int compare_tags(const void *x, const void *y, void *ctx)
{
    struct tsm_row_ref a = {*(const uint32_t *)x, 0}, b = {*(const uint32_t *)y, 0};
    return tsm_tie_compare(((const struct ties *)ctx)->prefix, tie_string, ctx, &a, &b);
}

/* If the inputs differ in their tags, these decide the order. Returns the inputs in this order;
 * else NULL. The numbered rows of a text file keep the order of their series. */
static uint32_t *rank_inputs(const struct ties *ties)
{
    const struct tsm_raw_segment *seg = ties->seg;
    struct ties k = *ties;
    for (k.prefix = 0; k.prefix < ties->prefix; k.prefix++)
        if (k.r->shape->aux[k.prefix].type != TSM_DATA_TAG)
            break;
    const bool numbered = seg->inputs[0].unit->numbered;
    k.prefix = numbered ? 0 : k.prefix;
    if (k.prefix == 0 && !numbered)
        return NULL;
    uint32_t *rank = tsm_realloc_array(NULL, seg->ninputs, sizeof *rank);
    for (size_t i = 0; i < seg->ninputs; i++) {
        rank[i] = (uint32_t)i;
        for (size_t a = 0; a < k.prefix; a++) {
            struct tsm_str tag;
            if (!tie_string(&k, a, &(struct tsm_row_ref){(uint32_t)i, 0}, 0, &tag)) {
                tsm_free(rank);
                return NULL;
            }
        }
    }
    bool sorted = true;
    for (size_t i = 1; i < seg->ninputs && sorted && !numbered; i++)
        sorted = compare_tags(&rank[i - 1], &rank[i], &k) < 0;
    if (!sorted)
        qsort_r(rank, seg->ninputs, sizeof *rank, compare_tags, &k);
    for (size_t i = 1; i < seg->ninputs && !sorted; i++) {
        if (compare_tags(&rank[i - 1], &rank[i], &k) == 0) {
            tsm_free(rank);
            return NULL;
        }
    }
    return rank;
}

void tsm_raw_merge_init(struct tsm_raw_merge *m, size_t ninputs)
{
    *m = (struct tsm_raw_merge){0};
    m->due = tsm_calloc(ninputs, sizeof *m->due);
    m->over = tsm_calloc(ninputs, sizeof *m->over);
}

void tsm_raw_merge_release(struct tsm_raw_merge *m)
{
    tsm_merge_end(&m->heap);
    tsm_free(m->due);
    tsm_free(m->over);
}

bool tsm_raw_needs_merge(const struct tsm_run *r, const struct tsm_raw_segment *seg)
{
    struct ties ties = {r, seg, tsm_tie_strings(r->shape), r->c->descending};
    uint32_t *rank = seg->ninputs > 1 ? rank_inputs(&ties) : NULL;
    tsm_free(rank);
    return seg->ninputs > 1 && !rank;
}

static struct tsm_merge_input times_of(const struct tsm_raw_input *in)
{
    return (struct tsm_merge_input){in->store->t ? in->store->t + in->first : NULL, in->n};
}

static struct tsm_merge_place place_of(const struct tsm_raw_input *in)
{
    return (struct tsm_merge_place){in->unit->source, in->unit->run, in->unit};
}

/* Puts the rows of a slice in order, for a merge that continues. */
static void order_slice(const struct tsm_run *r, struct tsm_raw_segment *seg)
{
    struct tsm_raw_merge *m = seg->merge;
    struct ties ties = {r, seg, tsm_tie_strings(r->shape), r->c->descending};
    tsm_tie_less *less = ties.prefix ? tie_less : NULL;
    struct tsm_merge_input *in = tsm_realloc_array(NULL, seg->ninputs, sizeof *in);
    size_t rows = 0;
    for (size_t i = 0; i < seg->ninputs; i++) {
        in[i] = times_of(&seg->inputs[i]);
        rows += in[i].n;
    }
    if (!m->begun) {
        struct tsm_merge_place *places = tsm_realloc_array(NULL, seg->ninputs, sizeof *places);
        for (size_t i = 0; i < seg->ninputs; i++)
            places[i] = place_of(&seg->inputs[i]);
        tsm_merge_begin(&m->heap, in, places, seg->ninputs, ties.descending, less, &ties);
        tsm_free(places);
    }
    m->begun = true;
    seg->order = tsm_realloc_array(NULL, rows + 1, sizeof *seg->order);
    seg->total = tsm_merge_slice(&m->heap, in, ties.descending ? seg->tmin : seg->tmax, less, &ties,
                                 seg->order, r->plan->control);
    tsm_merge_due(&m->heap, m->over, m->due);
    tsm_free(in);
}

static void order_segment(const struct tsm_run *r, struct tsm_raw_segment *seg)
{
    for (size_t i = 0; i < seg->ninputs && !seg->sparse; i++)
        seg->sparse = seg->inputs[i].n && seg->inputs[i].store->sparse.n;
    if (seg->merge) {
        order_slice(r, seg);
        return;
    }
    size_t active = 0;
    for (size_t i = 0; i < seg->ninputs; i++) {
        seg->total += seg->inputs[i].n;
        /* influxd leaves empty ones out of its heap, too */
        if (seg->inputs[i].n)
            seg->inputs[active++] = seg->inputs[i];
    }
    seg->ninputs = active;
    if (active < 2)
        return;
    bool descending = r->c->descending;
    struct ties ties = {r, seg, tsm_tie_strings(r->shape), descending};
    uint32_t *rank = rank_inputs(&ties);
    struct tsm_merge_input *in = tsm_realloc_array(NULL, active, sizeof *in);
    struct tsm_merge_place *places = tsm_realloc_array(NULL, active, sizeof *places);
    for (size_t i = 0; i < active; i++) {
        const struct tsm_raw_input *x = &seg->inputs[rank ? rank[i] : i];
        in[i] = times_of(x);
        places[i] = place_of(x);
    }
    seg->order = tsm_realloc_array(NULL, seg->total, sizeof *seg->order);
    if (rank) {
        tsm_merge_ranked(in, active, descending, seg->order, r->plan->control);
        bool same = true;
        for (size_t i = 0; i < active && same; i++)
            same = rank[i] == i;
        for (size_t i = 0; i < seg->total && !same; i++)
            seg->order[i].input = rank[seg->order[i].input];
    } else {
        tsm_merge_places(in, places, active, descending, ties.prefix ? tie_less : NULL, &ties,
                         seg->order, r->plan->control);
    }
    tsm_free(places);
    tsm_free(in);
    tsm_free(rank);
}

static int order_task(void *ctx, size_t number, unsigned thread, void **slot, struct tsm_err *err)
{
    struct loading *g = ctx;
    const struct tsm_raw_loader *l = g->l;
    (void)thread;
    (void)slot;
    int code = tsm_control_check(l->r->plan->control, 0, err);
    for (size_t i = number * g->per; i < (number + 1) * g->per && i < g->nsegments && !code; i++) {
        struct tsm_raw_segment *seg = &g->segments[i];
        order_segment(l->r, seg);
        if (l->of_group && seg->order && seg->total > l->most)
            seg->total = l->most;
        if (seg->order)
            code = tsm_control_check(l->r->plan->control, 0, err);
    }
    return code;
}

/* ---- all of it ------------------------------------------------------------------------------- */

static size_t make_tasks(struct loading *g)
{
    size_t n = g->ndue, inputs = 0, count = 0, cap = 0;
    for (size_t i = 0; i < n; i++)
        inputs += g->due[i]->ninputs;
    size_t per = inputs / (g->l->r->jobs * 8) + 1;
    if (per > TASK_INPUTS)
        per = TASK_INPUTS;
    g->per_task = per;
    struct task next = {0};
    for (size_t i = 0; i < n; i++) {
        for (size_t k = 0; k < g->due[i]->ninputs; k++) {
            if (next.count == 0)
                next = (struct task){i, k, 0};
            if (++next.count < per)
                continue;
            TSM_GROW(g->tasks, count + 1, cap);
            g->tasks[count++] = next;
            next.count = 0;
        }
    }
    if (next.count) {
        TSM_GROW(g->tasks, count + 1, cap);
        g->tasks[count++] = next;
    }
    return count;
}

static int prefetch_field(void *ctx, const struct tsm_prefetch_span *span, size_t field,
                          const struct tsm_ahead *a, struct tsm_err *err)
{
    const struct tsm_raw_loader *l = ctx;
    bool read = l->wanted[field] ||
                tsm_filter_reads(l->r->plan, span->unit->series[span->from].filter, field);
    return read ? tsm_ahead_fetch(a, err) : TSM_OK;
}

static int prefetch(const struct loading *g, bool first, struct tsm_err *err)
{
    struct tsm_raw_loader *l = g->l;
    struct tsm_prefetch p = {.plan = l->r->plan, .fetch = prefetch_field, .ctx = l};
    if (!l->r->q->remote || (l->most && !l->of_group)) /* then each series ends early */
        return TSM_OK;
    for (size_t i = 0; i < g->ndue; i++) {
        const struct tsm_raw_segment *seg = g->due[i];
        for (size_t k = 0; k < seg->ninputs && !(first && seg->ends_early); k++) {
            const struct tsm_raw_input *in = &seg->inputs[k];
            tsm_prefetch_add(&p, (struct tsm_prefetch_span){in->unit, in->series, in->series + 1,
                                                            seg->tmin, seg->tmax});
        }
    }
    return tsm_prefetch_run(&p, err);
}

/* Finds segments [from, to) of each group, unless those before them have all rows that it needs. */
static void find_due(struct loading *g, size_t from, size_t to)
{
    size_t number = 0, rows = 0;
    g->ndue = 0;
    for (size_t i = 0; i < g->nsegments; i++, number++) {
        struct tsm_raw_segment *seg = &g->segments[i];
        if (i && seg->group != seg[-1].group)
            number = rows = 0;
        for (size_t k = 0; number < from && k < seg->ninputs; k++)
            rows += seg->inputs[k].n;
        if (number >= from && number < to && (from == 0 || rows < g->l->most))
            g->due[g->ndue++] = seg;
    }
}

static int load_due(struct loading *g, bool first, struct tsm_raw_load *load, struct tsm_err *err)
{
    size_t n = make_tasks(g);
    load->stores = tsm_realloc_array(load->stores, load->nstores + n + 1, sizeof *load->stores);
    g->stores = load->stores + load->nstores;
    load->nstores += n;
    for (size_t i = 0; i < n; i++) {
        g->stores[i] = tsm_calloc(1, sizeof *g->stores[i]);
        g->stores[i]->columns = tsm_calloc(load->nfields + 1, sizeof *g->stores[i]->columns);
    }
    struct tsm_parallel p = {
        .jobs = g->l->r->jobs, .tasks = n, .ahead = n + 1, .ctx = g, .work = load_task};
    int code = prefetch(g, first, err);
    if (!code)
        code = tsm_parallel_run(&p, err);
    tsm_free(g->tasks);
    g->tasks = NULL;
    return code;
}

int tsm_raw_load(struct tsm_raw_loader *l, struct tsm_raw_segment *segments, size_t n, size_t most,
                 struct tsm_raw_load *load, struct tsm_err *err)
{
    struct loading g = {.l = l, .segments = segments, .nsegments = n, .most = most};
    int code = TSM_OK;
    *load = (struct tsm_raw_load){.nfields = l->r->plan->nfields};
    g.due = tsm_realloc_array(NULL, n + 1, sizeof *g.due);
    /* With LIMIT the rows of a group come from 1 segment, then from 4, 16 and so on. */
    for (size_t from = 0, to = l->of_group ? 1 : n; from < n && !code; from = to, to *= 4) {
        find_due(&g, from, to);
        if (g.ndue == 0)
            break;
        code = load_due(&g, from == 0, load, err);
    }
    tsm_free(g.due);
    l->tight = code == TSM_ESTOP;
    l->weight = 0;
    for (size_t i = 0; i < load->nstores && !l->weight; i++)
        l->weight = load->stores[i]->sparse.n ? atomic_load(&g.rows) : 0;
    g.per = n / ((size_t)l->r->jobs * 64) + 1;
    bool merges = false; /* otherwise starting threads costs more than the work */
    for (size_t i = 0; i < n && !merges; i++)
        merges = segments[i].ninputs > 1;
    struct tsm_parallel p = {.jobs = merges ? l->r->jobs : 1,
                             .tasks = (n + g.per - 1) / g.per,
                             .ahead = n / g.per + 2,
                             .ctx = &g,
                             .work = order_task};
    if (!code)
        code = tsm_parallel_run(&p, err);
    if (code)
        tsm_raw_load_release(load, segments, n);
    return code;
}

void tsm_raw_load_release(struct tsm_raw_load *load, struct tsm_raw_segment *segments, size_t n)
{
    for (size_t i = 0; i < load->nstores; i++) {
        struct tsm_raw_store *st = load->stores[i];
        for (size_t f = 0; f < load->nfields; f++) {
            tsm_free(st->columns[f].values);
            tsm_free(st->columns[f].nulls);
        }
        tsm_free(st->columns);
        tsm_free(st->t);
        tsm_sparse_rows_release(&st->sparse);
        tsm_arena_release(&st->text);
        tsm_free(st);
    }
    tsm_free(load->stores);
    for (size_t i = 0; i < n; i++) {
        tsm_free(segments[i].order);
        segments[i].order = NULL;
        segments[i].total = 0;
    }
    *load = (struct tsm_raw_load){0};
}
