/*
 * query/exec/shards/shards_rows_best.c: reads blocks in the order of their best value, until no
 * other block can have a row within the LIMIT. A block summary remains a valid bound after
 * overwrites and deletes. Text and computed keys have no such bounds, so all their blocks are read.
 */
#include "query/exec/shards/shards_rows_best.h"

#include <math.h>

#include "base/alloc.h"
#include "base/assert.h"
#include "base/parallel.h"
#include "base/sort.h"
#include "codec/repeats.h"
#include "query/exec/ranking.h"
#include "query/exec/series/series_field.h"
#include "query/exec/shards/shards_rows_key.h"
#include "query/expr/heap.h"
#include "store/read/live.h"
#include "base/banned.h"

enum {
    MEMORY_SHARE = 16, /* of the SELECT's memory, for the rows and for the stretches each */
    MOST_ROWS = 1 << 18,
    MOST_EQUALS = 1 << 14,    /* rows beyond the limit, if the search can skip no block */
    MOST_STRETCHES = 1 << 14, /* are compared at a time */
    /* A search by bounds has one thread. It ends when a condition has passed no row in so many
     * stretches more than it has passed some in: then little is left to sort anyway. A search
     * without bounds ends likewise, when groups are too small for it. */
    PATIENCE = 64,
    SMALL_GROUP = 64, /* rows beyond twice the limit */
    TASK_STRETCHES = 4,
    FEW_STRETCHES = 16, /* they are not worth starting threads */
};

/* The rank of all texts. It is behind that of a stretch without bounds, which is 0. */
#define TEXT_RANK 1

struct text {
    size_t n;
    bool descending;
    char bytes[];
};

struct row {
    uint64_t rank; /* of its value; the lowest is the best */
    int64_t t;
    uint64_t series;   /* see series_number() */
    struct text *text; /* the value, which the row owns, if it is a string; else NULL */
    bool minus_zero, tied;
};

struct stretch {     /* blocks of a series that overlap each other, and no others */
    struct row best; /* none of its rows has a lower rank or time */
    int64_t tmax;
};

struct tsm_best_rows {
    const struct tsm_run *r;
    struct tsm_row_reader *reader;
    struct tsm_row_key key;
    bool bounded; /* the key is a numeric field, so summaries bound it */
    bool descending;
    bool by_time; /* there is no second key, so the earlier one of equal values wins */
    size_t needed, most_rows, most_stretches, most_text;
    int64_t patience;

    bool known;
    struct row *rows;
    size_t n, cap, next_cut;
    size_t text_bytes; /* of the rows */
    size_t seen;       /* rows of the group that have been read */
    struct row cutoff; /* `needed` rows are at least as good, or it is the worst possible one */
    struct stretch *stretches;
    size_t nstretches, capstretches;
    uint32_t *first;                /* room for the rows of a batch: see tsm_find_repeats() */
    int64_t *numbers;               /* likewise */
    struct tsm_best_rows **helpers; /* per thread, during read_in_parallel() */
};

/* ---- order ----------------------------------------------------------------------------------- */

#define COMPARE(x, y) (((x) > (y)) - ((x) < (y)))
#define SIGN ((uint64_t)1 << 63)

static bool is_nan(enum tsm_type type, uint64_t bits)
{
    return type == TSM_FLOAT && isnan((union tsm_value){.u = bits}.f);
}

static int by_time(const void *x, const void *y)
{
    return COMPARE(((const struct row *)x)->t, ((const struct row *)y)->t);
}

static int compare_text(struct tsm_str s, const struct text *with)
{
    int c = COMPARE(tsm_str_cmp(s, tsm_str(with->bytes, with->n)), 0);
    return with->descending ? -c : c;
}

static int compare_values(const struct row *a, const struct row *b)
{
    return a->text && b->text ? compare_text(tsm_str(a->text->bytes, a->text->n), b->text)
                              : COMPARE(a->rank, b->rank);
}

static int by_rank(const void *x, const void *y)
{
    int c = compare_values(x, y);
    return c ? c : by_time(x, y);
}

static int by_series(const void *x, const void *y)
{
    const struct row *a = x, *b = y;
    return a->series != b->series ? COMPARE(a->series, b->series) : by_time(a, b);
}

static inline bool promises_more(const void *ctx, const struct stretch *x, const struct stretch *y)
{
    (void)ctx;
    return by_rank(&x->best, &y->best) < 0;
}

TSM_HEAP(stretches, struct stretch, const void *, promises_more)

static bool reaches_cutoff(const struct tsm_best_rows *b, uint64_t rank, int64_t t)
{
    return rank < b->cutoff.rank || (rank == b->cutoff.rank && t <= b->cutoff.t);
}

static uint64_t series_number(const struct tsm_best_rows *b, const struct tsm_unit *u, uint32_t s)
{
    return (uint64_t)(u - b->r->plan->units) << 32 | s;
}

/* ---- rows ------------------------------------------------------------------------------------ */

static void drop_last_row(struct tsm_best_rows *b)
{
    struct text *text = b->rows[--b->n].text;
    b->text_bytes -= text ? sizeof *text + text->n : 0;
    tsm_free(text);
}

static void begin_group(struct tsm_best_rows *b)
{
    while (b->n)
        drop_last_row(b);
    b->nstretches = b->seen = 0;
    b->next_cut = b->needed;
    b->cutoff = (struct row){.rank = UINT64_MAX, .t = INT64_MAX};
    b->known = b->patience > 0;
}

/* Raises the cutoff, and drops the rows that miss it. There are at least as many as needed. */
static void cut_rows(struct tsm_best_rows *b)
{
    tsm_sort(b->rows, b->n, sizeof *b->rows, by_rank);
    b->cutoff = b->rows[b->needed - 1];
    b->cutoff.t = b->by_time ? b->cutoff.t : INT64_MAX;
    while (by_rank(&b->rows[b->n - 1], &b->cutoff) > 0)
        drop_last_row(b);
    b->next_cut = 2 * b->n;
    b->known = b->known && b->n <= b->most_rows;
}

static void add_row(struct tsm_best_rows *b, struct row row)
{
    TSM_GROW(b->rows, b->n + 1, b->cap);
    b->rows[b->n++] = row;
    if (b->n == b->next_cut)
        cut_rows(b);
}

/* Begins at the better end, so that the values of a counter do not each raise the cutoff. */
static void add_numbers(struct tsm_best_rows *b, const int64_t *t, struct tsm_cells keys, size_t n,
                        uint64_t series)
{
    const uint64_t *v = keys.v.u;
    enum tsm_type type = keys.type;
    bool descending = b->descending;
    bool backwards = tsm_ranking_place(type, descending, v[n - 1]) <
                     tsm_ranking_place(type, descending, v[0]);
    for (size_t k = 0; k < n; k++) {
        size_t i = backwards ? n - 1 - k : k;
        uint64_t rank = tsm_ranking_place(type, descending, v[i]);
        if (reaches_cutoff(b, rank, t[i]) && !is_nan(type, v[i]) && b->known &&
            !(keys.nulls && keys.nulls[i]))
            add_row(b, (struct row){rank, t[i], series, .minus_zero = v[i] == SIGN});
    }
}

static void add_text(struct tsm_best_rows *b, int64_t t, struct tsm_str s, uint64_t series)
{
    b->text_bytes += sizeof(struct text) + s.n;
    struct text *text = tsm_alloc(sizeof *text + s.n);
    text->n = s.n;
    text->descending = b->descending;
    if (s.n)
        memcpy(text->bytes, s.p, s.n);
    add_row(b, (struct row){TEXT_RANK, t, series, .text = text});
    b->known = b->known && b->text_bytes <= b->most_text;
}

/* The same for strings. One that has missed the cutoff is not compared again, as that only rises. */
static void add_texts(struct tsm_best_rows *b, const int64_t *t, struct tsm_cells keys, size_t n,
                      uint64_t series)
{
    const struct tsm_str *s = keys.v.s;
    uint32_t *first = b->first;
    int64_t *until = b->numbers; /* per first: with a later time, this string misses the cutoff */
    bool backwards = !keys.nulls && tsm_str_cmp(s[n - 1], s[0]) * (b->descending ? -1L : 1L) < 0;
    tsm_find_repeats(s, keys.nulls, n, first);
    for (size_t i = 0; i < n; i++)
        until[i] = keys.nulls && keys.nulls[i] ? INT64_MIN : INT64_MAX;
    for (size_t k = 0; k < n; k++) {
        size_t i = backwards ? n - 1 - k : k;
        if (t[i] > until[first[i]] || !b->known)
            continue;
        int c = b->cutoff.text ? compare_text(s[i], b->cutoff.text) : -1;
        until[first[i]] = c < 0 ? INT64_MAX : c > 0 ? INT64_MIN : b->cutoff.t;
        if (t[i] <= until[first[i]])
            add_text(b, t[i], s[i], series);
    }
}

static void add_rows(struct tsm_best_rows *b, const struct tsm_batch *batch, uint64_t series)
{
    struct tsm_cells keys;
    b->seen += batch->n;
    b->known = tsm_row_key_compute(&b->key, batch, &keys) && !keys.constant;
    if (!b->known)
        return;
    if (keys.type == TSM_BOOLEAN) {
        for (size_t i = 0; i < batch->n; i++)
            b->numbers[i] = keys.v.b[i];
        keys.v.i = b->numbers;
    }
    (keys.type == TSM_STRING ? add_texts : add_numbers)(b, batch->t, keys, batch->n, series);
}

static int read_stretch(struct tsm_best_rows *b, const struct stretch *s, struct tsm_err *err)
{
    const struct tsm_unit *u = &b->r->plan->units[s->best.series >> 32];
    bool any = false;
    int code = tsm_row_reader_start(b->reader, u, (uint32_t)s->best.series, b->key.wanted,
                                    b->key.driver, s->best.t, s->tmax, err);
    while (!code && b->known) {
        struct tsm_batch batch;
        code = tsm_row_reader_next(b->reader, &batch, err);
        if (code || batch.n == 0)
            break;
        add_rows(b, &batch, s->best.series);
        any = true;
    }
    if (code == TSM_ELIMIT)
        b->patience = 0;
    else if (b->bounded && u->series[(uint32_t)s->best.series].filter != TSM_NO_FILTER)
        b->patience += any ? 1 : -1;
    b->known = b->known && b->patience > 0;
    return code == TSM_ELIMIT ? TSM_OK : code;
}

static int read_some(void *ctx, size_t task, unsigned thread, void **slot, struct tsm_err *err)
{
    const struct tsm_best_rows *b = ctx;
    size_t from = task * TASK_STRETCHES;
    int code = TSM_OK;
    (void)slot;
    if (!b->helpers[thread]) {
        struct tsm_best_rows *h = b->helpers[thread] = tsm_best_rows_new(b->r);
        TSM_ASSERT(h); /* as b was made */
        begin_group(h);
        h->cutoff = b->cutoff;
        h->most_text /= b->r->jobs;
        h->most_rows = b->needed + (b->most_rows - b->needed) / b->r->jobs;
    }
    struct tsm_best_rows *h = b->helpers[thread];
    for (size_t i = from; i < from + TASK_STRETCHES && i < b->nstretches && h->known && !code; i++)
        code = read_stretch(h, &b->stretches[i], err);
    return code || h->known ? code : tsm_err_set(err, TSM_ESTOP, "the search gives up");
}

/* Takes over the rows of a helper, and frees it. */
static void join_helper(struct tsm_best_rows *b, struct tsm_best_rows *h)
{
    b->known = b->known && h->known;
    b->patience = h->patience ? b->patience : 0;
    b->seen += h->seen;
    b->text_bytes += h->text_bytes;
    while (h->n)
        add_row(b, h->rows[--h->n]);
    tsm_best_rows_free(h);
}

/* Without bounds the order of the stretches does not matter, so each thread searches some. */
static int read_in_parallel(struct tsm_best_rows *b, struct tsm_err *err)
{
    struct tsm_parallel p = {.jobs = b->r->jobs, .ctx = b, .work = read_some};
    p.ahead = p.tasks = (b->nstretches + TASK_STRETCHES - 1) / TASK_STRETCHES;
    b->helpers = tsm_calloc(p.jobs, sizeof(struct tsm_best_rows *));
    int code = tsm_parallel_run(&p, err);
    for (unsigned i = 0; i < p.jobs; i++)
        if (b->helpers[i])
            join_helper(b, b->helpers[i]);
    tsm_free(b->helpers);
    return code == TSM_ESTOP && !b->known ? TSM_OK : code;
}

static int read_best_first(struct tsm_best_rows *b, struct tsm_err *err)
{
    struct stretch *heap = b->stretches;
    size_t n = b->nstretches;
    int code = TSM_OK;
    stretches_init(NULL, heap, n);
    while (n && !code && b->known && reaches_cutoff(b, heap->best.rank, heap->best.t)) {
        code = read_stretch(b, heap, err);
        heap[0] = heap[--n];
        stretches_down(NULL, heap, 0, n);
    }
    return code;
}

static int read_stretches(struct tsm_best_rows *b, struct tsm_err *err)
{
    bool shared = !b->bounded && b->known && b->r->jobs > 1 && b->nstretches > FEW_STRETCHES &&
                  b->needed <= b->most_rows / b->r->jobs;
    b->r->plan->speculative = 1;
    int code = shared ? read_in_parallel(b, err) : read_best_first(b, err);
    b->r->plan->speculative = 0;
    b->nstretches = 0;
    return code;
}

/* ---- stretches ------------------------------------------------------------------------------- */

struct listing {
    struct tsm_best_rows *b;
    const struct tsm_shard *shard;
    uint64_t series;
    bool bounded; /* the summaries are those of the values that are compared */
};

static void list_block(void *ctx, struct tsm_span block, const struct tsm_summary *summary)
{
    const struct listing *l = ctx;
    struct tsm_best_rows *b = l->b;
    const struct tsm_compiled *c = b->r->c;
    struct stretch s = {{.t = block.tmin > c->tmin ? block.tmin : c->tmin, .series = l->series},
                        block.tmax < c->tmax ? block.tmax : c->tmax};
    /* A file that was copied in may have any times. Its rows do not come in the order of time. */
    if (b->r->plan->nunits > 1 && (block.tmin < l->shard->start || block.tmax >= l->shard->end))
        b->known = false;
    if (summary && l->bounded) {
        uint64_t best = b->descending ? summary->max : summary->min;
        s.best.rank = is_nan(b->key.type, best)
                          ? 0
                          : tsm_ranking_place(b->key.type, b->descending, best);
    }
    if (!reaches_cutoff(b, s.best.rank, s.best.t))
        return;
    TSM_GROW(b->stretches, b->nstretches + 1, b->capstretches);
    b->stretches[b->nstretches++] = s;
}

/* Joins those from `first` on that overlap, so that no row is found twice. */
static void join_stretches(struct tsm_best_rows *b, size_t first)
{
    if (b->nstretches - first < 2)
        return;
    struct stretch *last = &b->stretches[first];
    tsm_sort(last, b->nstretches - first, sizeof *last, by_time);
    for (const struct stretch *s = last + 1; s < b->stretches + b->nstretches; s++) {
        if (s->best.t > last->tmax) {
            *++last = *s;
            continue;
        }
        last->tmax = s->tmax > last->tmax ? s->tmax : last->tmax;
        last->best.rank = s->best.rank < last->best.rank ? s->best.rank : last->best.rank;
    }
    b->nstretches = (size_t)(last + 1 - b->stretches);
}

static int search_series(struct tsm_best_rows *b, const struct tsm_unit *u, uint32_t s,
                         struct tsm_err *err)
{
    const struct tsm_run *r = b->r;
    size_t first = b->nstretches, driver = b->key.driver;
    size_t end = driver == TSM_NO_DRIVER ? r->plan->nfields : driver + 1;
    for (size_t f = driver == TSM_NO_DRIVER ? 0 : driver; f < end; f++) {
        uint32_t key = u->keys[(size_t)s * r->plan->nfields + f];
        if (key == TSM_NO_KEY || !b->key.wanted[f])
            continue;
        struct listing l = {b, u->shard, series_number(b, u, s),
                            b->bounded && tsm_shard_key_type(u->shard, key) == b->key.type};
        tsm_key_each_block(u->shard, key, (struct tsm_span){r->c->tmin, r->c->tmax}, list_block,
                           &l);
    }
    join_stretches(b, first);
    int code = tsm_live_check(u->shard, err);
    code = code ? code : tsm_control_round(r->plan->control, &r->plan->rounds, err);
    return code || b->nstretches < b->most_stretches ? code : read_stretches(b, err);
}

/* ---- a group --------------------------------------------------------------------------------- */

/* The rows are sorted by rank. A subquery gives them in the order of time instead. Rows that show
 * nothing but the same value cannot be told apart. */
static void mark_ties(struct tsm_best_rows *b)
{
    if (b->r->nested)
        tsm_sort(b->rows, b->n, sizeof *b->rows, by_time);
    bool shows_more = b->r->shape->naux > 1 || !b->key.stored;
    for (struct row *x = b->rows + 1; x < b->rows + b->n; x++)
        x->tied = x->t == x[-1].t &&
                  (compare_values(x, x - 1) ? b->r->nested
                                            : shows_more || x->minus_zero != x[-1].minus_zero);
}

int tsm_best_rows_find(struct tsm_best_rows *b, const struct tsm_plan_group *g, struct tsm_err *err)
{
    const struct tsm_plan *p = b->r->plan;
    const struct tsm_plan_member *members = &p->members[g->first_set];
    int code = TSM_OK;
    begin_group(b);
    for (size_t i = 0; i < g->nsets; i++) /* each stretch would cost a request */
        b->known = b->known && !p->units[members[i].unit].evicted;
    for (size_t i = 0; i < g->nsets && !code; i++) {
        const struct tsm_unit *u = &p->units[members[i].unit];
        const struct tsm_plan_set *set = &u->sets[members[i].set];
        for (uint32_t s = set->from; s < set->to && b->known && !code; s++)
            code = search_series(b, u, s, err);
    }
    code = code ? code : read_stretches(b, err);
    if (!b->bounded && b->known)
        b->patience += b->seen > 2 * b->needed + SMALL_GROUP ? 1 : -1;
    b->known = b->known && !code && b->n >= b->needed; /* else rows without a value count, too */
    if (tsm_strategy_note(b->r, TSM_USE_TOP_N_ROWS, b->known)) {
        cut_rows(b);
        mark_ties(b);
        tsm_sort(b->rows, b->n, sizeof *b->rows, by_series);
    }
    return code;
}

bool tsm_best_rows_known(const struct tsm_best_rows *b)
{
    return b->known;
}

/* The first row of this series or a later one. */
static const struct row *first_of(const struct tsm_best_rows *b, uint64_t series)
{
    const struct row *x = b->rows;
    for (size_t n = b->n; n; n /= 2)
        if (x[n / 2].series < series)
            x += n-- / 2 + 1;
    return x;
}

struct tsm_best_part tsm_best_rows_in(const struct tsm_best_rows *b, const struct tsm_unit *x,
                                      const struct tsm_unit *y)
{
    const struct row *row = first_of(b, series_number(b, x < y ? x : y, 0)),
                     *end = first_of(b, series_number(b, (x < y ? y : x) + 1, 0));
    struct tsm_best_part part = {(size_t)(end - row), {INT64_MAX, INT64_MIN}, false};
    for (; row < end; row++) {
        part.times.tmin = row->t < part.times.tmin ? row->t : part.times.tmin;
        part.times.tmax = row->t > part.times.tmax ? row->t : part.times.tmax;
        part.tied |= row->tied;
    }
    return part;
}

size_t tsm_best_rows_keep(const struct tsm_best_rows *b, struct tsm_raw_input *inputs, size_t n,
                          struct tsm_arena *times)
{
    size_t kept = 0;
    for (size_t i = 0; i < n; i++) {
        struct tsm_raw_input in = inputs[i];
        uint64_t series = series_number(b, in.unit, in.series);
        const struct row *rows = first_of(b, series);
        in.nonly = (uint32_t)(first_of(b, series + 1) - rows);
        if (in.nonly == 0)
            continue;
        int64_t *t = tsm_arena_alloc(times, in.nonly * sizeof *t);
        for (size_t k = 0; k < in.nonly; k++)
            t[k] = rows[k].t;
        in.only = t;
        inputs[kept++] = in;
    }
    return kept;
}

/* ---- the SELECT ------------------------------------------------------------------------------ */

static size_t fitting(const struct tsm_run *r, size_t size, size_t most)
{
    size_t fit = r->memory / MEMORY_SHARE / size;
    return fit < most ? fit : most;
}

struct tsm_best_rows *tsm_best_rows_new(const struct tsm_run *r)
{
    struct tsm_row_key key;
    const struct tsm_top_rows top = tsm_top_rows_of(r);
    const uint64_t needed = top.needed;
    size_t most_rows = fitting(r, 2 * sizeof(struct row), MOST_ROWS);
    if (!needed || needed > most_rows || !tsm_row_key_init(&key, r, top.aux))
        return NULL;
    bool bounded = key.stored && tsm_type_is_number(key.type);
    if (!bounded && most_rows > needed + MOST_EQUALS)
        most_rows = needed + MOST_EQUALS;
    struct tsm_best_rows *b = tsm_alloc(sizeof *b);
    *b = (struct tsm_best_rows){
        .r = r,
        .reader = tsm_row_reader_new(r, r->filters),
        .key = key,
        .bounded = bounded,
        .descending = top.descending,
        .by_time = top.by_time,
        .needed = (size_t)needed,
        .most_rows = most_rows,
        .most_stretches = fitting(r, sizeof(struct stretch), MOST_STRETCHES),
        .most_text = r->memory / MEMORY_SHARE,
        .patience = PATIENCE,
        .first = key.type == TSM_STRING ? tsm_alloc(TSM_BATCH_ROWS * sizeof *b->first) : NULL,
        .numbers = tsm_type_is_number(key.type) ? NULL
                                                : tsm_alloc(TSM_BATCH_ROWS * sizeof *b->numbers),
    };
    return b;
}

void tsm_best_rows_free(struct tsm_best_rows *b)
{
    if (!b)
        return;
    while (b->n)
        drop_last_row(b);
    tsm_row_key_release(&b->key);
    tsm_row_reader_free(b->reader);
    tsm_free(b->rows);
    tsm_free(b->stretches);
    tsm_free(b->first);
    tsm_free(b->numbers);
    tsm_free(b);
}
