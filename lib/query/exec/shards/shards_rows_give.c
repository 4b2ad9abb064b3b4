/* query/exec/shards/shards_rows_give.c: several threads gather batches; one gives them. */
#include "query/exec/shards/shards_rows_give.h"

#include "base/alloc.h"
#include "base/parallel.h"
#include "base/banned.h"

enum {
    OUT_ROWS = 8192,       /* in one batch for the output */
    OUT_CELLS = 32768,     /* in one batch, which should stay in the processor's cache */
    OUT_PIECES = 128,      /* at most so many batches are made by one task */
    CACHED_SERIES = 8192,  /* the rows of more series than this are far apart in memory, */
    SCATTERED_ROWS = 64,   /* so a batch has only so many: each column visits them all */
    WARM_FIELDS = 32,      /* of such rows are prefetched */
    JOB_MEMORY = 32 << 20, /* of the query, for each job that gathers or prints rows */
};

struct piece { /* what a batch is made from */
    uint32_t segment;
    size_t from, n; /* rows of the segment, in order */
};

struct origin { /* where a row of a piece is */
    const struct tsm_raw_store *store;
    size_t row;
    const struct tsm_str *tags;
    uint32_t number; /* of its series, over all units */
};

struct gathered { /* the batches of a task, with their rows in the order of the answer */
    struct tsm_batch *batches;
    struct origin *origins; /* for the piece that is being gathered */
    char *unused;           /* the part of the memory behind this struct that is still free */
    struct tsm_buf text;    /* of the batches that are printed */
};

struct emitting {
    struct tsm_raw_output *k;
    struct piece *pieces;
    size_t npieces, cappieces;
    size_t *tasks; /* the first piece of each; then npieces */
    size_t ntasks, captasks;
};

static size_t count_columns(const struct tsm_raw_output *k)
{
    return k->r->plan->nfields + k->r->plan->ntags;
}

static size_t aligned(size_t bytes)
{
    return (bytes + 7) / 8 * 8;
}

static void *take_bytes(struct gathered *g, size_t bytes)
{
    void *p = g->unused;
    g->unused += aligned(bytes);
    return p;
}

static struct tsm_row_ref ref_at(const struct tsm_raw_output *k, const struct tsm_raw_segment *seg,
                                 size_t i)
{
    if (seg->order)
        return seg->order[i];
    return (struct tsm_row_ref){0, (uint32_t)(k->r->c->descending ? seg->total - 1 - i : i)};
}

static bool is_scattered(const struct tsm_raw_output *k, const struct tsm_raw_segment *seg)
{
    return k->r->out && k->r->out->prints && !seg->sparse && seg->ninputs > CACHED_SERIES;
}

/* The tags of many series are scattered, so each would wait for memory when it is printed. */
static inline __attribute__((always_inline)) void warm_tags(const struct tsm_str *tags, size_t n)
{
    for (size_t i = 0; i < n; i++)
        __builtin_prefetch(tags[i].p);
}

static void find_origins(const struct tsm_raw_output *k, const struct tsm_raw_segment *seg,
                         const struct piece *piece, struct origin *to)
{
    for (size_t i = 0; i < piece->n; i++) {
        struct tsm_row_ref ref = ref_at(k, seg, piece->from + i);
        const struct tsm_raw_input *in = &seg->inputs[ref.input];
        to[i] = (struct origin){in->store, in->first + ref.row,
                                in->unit->values + (size_t)in->series * k->r->plan->ntags,
                                in->series};
        if (k->series_before)
            to[i].number += k->series_before[in->unit - k->r->plan->units];
    }
    if (!is_scattered(k, seg))
        return;
    for (size_t i = 0; i < piece->n; i++) {
        for (size_t t = 0; t < k->r->plan->ntags; t += 3)
            __builtin_prefetch(&to[i].tags[t]);
        for (size_t f = 0; f < k->r->plan->nfields && f < WARM_FIELDS; f++)
            if (k->wanted[f] && k->r->plan->fields[f].type != TSM_DATA_BOOLEAN)
                __builtin_prefetch((const uint64_t *)to[i].store->columns[f].values + to[i].row);
    }
    for (size_t i = 0; i < piece->n; i++)
        warm_tags(to[i].tags, k->r->plan->ntags);
}

static void gather_tag(const struct origin *rows, size_t n, size_t tag, struct tsm_str *to,
                       uint8_t *nulls)
{
    for (size_t i = 0; i < n; i++) {
        struct tsm_str value = to[i] = rows[i].tags[tag];
        nulls[i] = value.n == 0;
    }
}

static void gather_field(const struct origin *rows, size_t n, size_t field, size_t size, char *to,
                         uint8_t *nulls)
{
    for (size_t i = 0; i < n; i++) {
        struct tsm_raw_column c = rows[i].store->columns[field];
        size_t row = rows[i].row;
        nulls[i] = c.nulls && c.nulls[row];
        if (size == 8)
            memcpy(to + i * 8, (const char *)c.values + row * 8, 8);
        else
            memcpy(to + i * size, (const char *)c.values + row * size, size);
    }
}

static bool any_set(const uint8_t *p, size_t n)
{
    return n && (p[0] || (n > 1 && memchr(p, 1, n)));
}

/* Whether the rows lie in the store in the order of the answer. */
static bool is_in_place(const struct tsm_raw_output *k, const struct tsm_raw_segment *seg)
{
    return !seg->order && !seg->sparse && (!k->r->c->descending || seg->total == 1);
}

/* Sets the column of a field or tag that the select list shows. */
static void gather_column(struct tsm_raw_output *k, const struct tsm_raw_segment *seg,
                          const struct piece *piece, const struct tsm_aux *a, struct gathered *g,
                          struct tsm_cells *v)
{
    size_t size = tsm_value_size(a->vec);
    v->type = a->vec;
    if (a->type != TSM_DATA_TAG && is_in_place(k, seg)) {
        const struct tsm_raw_input *in = &seg->inputs[0];
        const struct tsm_raw_column *c = &in->store->columns[a->index];
        size_t row = in->first + piece->from;
        v->v.p = (const char *)c->values + row * size;
        v->nulls = c->nulls && any_set(c->nulls + row, piece->n) ? c->nulls + row : NULL;
        return;
    }
    char *values = take_bytes(g, piece->n * size);
    uint8_t *nulls = take_bytes(g, piece->n);
    if (a->type == TSM_DATA_TAG)
        gather_tag(g->origins, piece->n, a->index, (struct tsm_str *)values, nulls);
    else
        gather_field(g->origins, piece->n, a->index, size, values, nulls);
    v->v.p = values;
    v->nulls = any_set(nulls, piece->n) ? nulls : NULL;
}

static const int64_t *gather_times(struct tsm_raw_output *k, const struct tsm_raw_segment *seg,
                                   const struct piece *piece, struct gathered *g)
{
    if (is_in_place(k, seg))
        return seg->inputs[0].store->t + seg->inputs[0].first + piece->from;
    int64_t *t = take_bytes(g, piece->n * sizeof *t);
    for (size_t i = 0; i < piece->n; i++)
        t[i] = g->origins[i].store->t[g->origins[i].row];
    return t;
}

/* Sets the number of each row's series. */
static const uint32_t *gather_series(const struct tsm_raw_segment *seg, const struct piece *piece,
                                     struct gathered *g)
{
    uint32_t *series = take_bytes(g, piece->n * sizeof *series);
    for (size_t i = 0; i < piece->n; i++) {
        const struct tsm_raw_input *in =
            &seg->inputs[seg->order ? seg->order[piece->from + i].input : 0];
        series[i] = in->unit->numbers[in->series];
    }
    return series;
}

static void gather_origins(const struct tsm_raw_output *k, size_t n, struct gathered *g,
                           struct tsm_cells *columns)
{
    uint32_t *numbers = take_bytes(g, n * sizeof *numbers);
    for (size_t i = 0; i < n; i++)
        numbers[i] = g->origins[i].number;
    for (size_t i = k->r->plan->nfields; i < count_columns(k); i++)
        columns[i].origins = numbers;
}

/* What gather_piece() takes at most. */
static size_t piece_bytes(const struct tsm_raw_output *k, const struct piece *piece)
{
    bool in_place = is_in_place(k, &k->segments[piece->segment]);
    size_t bytes = aligned(count_columns(k) * sizeof(struct tsm_cells)) +
                   (in_place ? 0 : piece->n * sizeof(int64_t)) +
                   (k->r->nested || k->series_before ? aligned(piece->n * sizeof(uint32_t)) : 0);
    for (size_t i = 0; i < k->r->shape->naux && piece->n > 1; i++) {
        const struct tsm_aux *a = &k->r->shape->aux[i];
        if (a->index != SIZE_MAX && (a->type == TSM_DATA_TAG || !in_place))
            bytes += aligned(piece->n * tsm_value_size(a->vec)) + aligned(piece->n);
    }
    return bytes;
}

static struct tsm_batch batch_of(struct tsm_raw_output *k, const struct piece *piece,
                                 struct gathered *g, struct tsm_cells *columns)
{
    const struct tsm_raw_segment *seg = &k->segments[piece->segment];
    struct tsm_batch b = {.n = piece->n, .t = gather_times(k, seg, piece, g), .columns = columns};
    b.group = &k->r->plan->groups[seg->group];
    if (k->r->nested)
        b.series = gather_series(seg, piece, g);
    else if (k->series_before && !is_scattered(k, seg))
        gather_origins(k, piece->n, g, columns);
    return b;
}

/* A single row needs no copy. */
static struct tsm_batch point_at_row(struct tsm_raw_output *k, const struct piece *piece,
                                     struct gathered *g, struct tsm_cells *columns)
{
    static const uint8_t missing = 1;
    const struct origin o = *g->origins;
    struct tsm_cells *tags = columns + k->r->plan->nfields;
    for (const struct tsm_aux *a = k->r->shape->aux, *end = a + k->r->shape->naux; a < end; a++) {
        size_t i = a->index;
        if (i == SIZE_MAX)
            continue;
        bool tag = a->type == TSM_DATA_TAG;
        struct tsm_cells *v = tag ? &tags[i] : &columns[i];
        v->type = a->vec;
        if (tag) {
            v->v.s = &o.tags[i];
            v->nulls = o.tags[i].n ? NULL : &missing;
        } else {
            struct tsm_raw_column c = o.store->columns[i];
            v->v.p = (const char *)c.values + o.row * tsm_value_size(a->vec);
            __builtin_prefetch(v->v.p); /* another thread may have loaded it */
            v->nulls = c.nulls && c.nulls[o.row] ? &missing : NULL;
        }
    }
    return batch_of(k, piece, g, columns);
}

static struct tsm_batch gather_piece(struct tsm_raw_output *k, const struct piece *piece,
                                     struct gathered *g)
{
    const struct tsm_raw_segment *seg = &k->segments[piece->segment];
    struct tsm_cells *columns = take_bytes(g, count_columns(k) * sizeof *columns);
    for (size_t i = 0; i < count_columns(k); i++)
        columns[i] = (struct tsm_cells){.type = TSM_NONE};
    if (k->r->plan->ntags || !is_in_place(k, seg) || piece->n == 1)
        find_origins(k, seg, piece, g->origins);
    if (piece->n == 1)
        return point_at_row(k, piece, g, columns);
    for (size_t i = 0; i < k->r->shape->naux; i++) {
        const struct tsm_aux *a = &k->r->shape->aux[i];
        size_t before = a->type == TSM_DATA_TAG ? k->r->plan->nfields : 0;
        if (a->index != SIZE_MAX)
            gather_column(k, seg, piece, a, g, &columns[before + a->index]);
    }
    return batch_of(k, piece, g, columns);
}

/* The next piece reuses the memory of one that is printed. */
static struct tsm_batch print_piece(struct tsm_raw_output *k, const struct piece *piece,
                                    unsigned thread, struct gathered *g)
{
    struct tsm_printed to = {&g->text, take_bytes(g, (piece->n + 2) * sizeof *to.at)};
    char *unused = g->unused;
    struct tsm_batch b = gather_piece(k, piece, g);
    if (!tsm_print_batch(k->printing, thread, &b, to))
        return b;
    g->unused = unused;
    return (struct tsm_batch){.n = b.n, .group = b.group, .printed = to};
}

static int gather(void *ctx, size_t number, unsigned thread, void **slot, struct tsm_err *err)
{
    struct emitting *e = ctx;
    const struct piece *pieces = &e->pieces[e->tasks[number]];
    size_t n = e->tasks[number + 1] - e->tasks[number];
    size_t bytes = sizeof(struct gathered) + aligned(n * sizeof(struct tsm_batch));
    (void)err;
    size_t rows = 0, ntags = e->k->r->plan->ntags;
    for (size_t i = 0; i < n; i++) {
        bytes += piece_bytes(e->k, &pieces[i]);
        bytes += e->k->printing ? (pieces[i].n + 2) * sizeof(size_t) : 0;
        const struct tsm_raw_input *in = e->k->segments[pieces[i].segment].inputs;
        warm_tags(in->unit->values + in->series * ntags, ntags);
        __builtin_prefetch(&e->k->r->plan->groups[e->k->segments[pieces[i].segment].group]);
        rows = pieces[i].n > rows ? pieces[i].n : rows;
    }
    struct gathered *g = *slot = tsm_alloc(bytes);
    *g = (struct gathered){.unused = (char *)(g + 1)};
    g->batches = take_bytes(g, n * sizeof *g->batches);
    g->origins = tsm_realloc_array(NULL, rows, sizeof *g->origins);
    for (size_t i = 0; i < n; i++)
        g->batches[i] = e->k->printing ? print_piece(e->k, &pieces[i], thread, g)
                                       : gather_piece(e->k, &pieces[i], g);
    tsm_free(g->origins);
    return TSM_OK;
}

static int emit_piece(struct tsm_raw_output *k, const struct piece *piece,
                      const struct tsm_batch *b, struct tsm_err *err)
{
    const struct tsm_raw_segment *seg = &k->segments[piece->segment];
    if (seg->group != k->group)
        k->group_rows = 0;
    k->group = seg->group;
    k->group_rows += b->n;
    return k->next->take(k->next, b, err);
}

static void drop(void *ctx, void *slot)
{
    (void)ctx;
    tsm_buf_release(&((struct gathered *)slot)->text);
    tsm_free(slot);
}

/* Gives the batches between the first and the last of n at once, if each is a printed group. Those
 * two may go on in other tasks. The first has been given. */
static int emit_inner(struct tsm_select_output *out, const struct tsm_batch *b, size_t n,
                      bool *taken, struct tsm_err *err)
{
    struct tsm_printed_series *all = tsm_realloc_array(NULL, n, sizeof *all);
    bool whole = b[n - 1].group != b[n - 2].group;
    for (size_t i = 1; i + 1 < n && whole; i++) {
        whole = b[i].printed.text && b[i].group != b[i - 1].group &&
                tsm_passes_unchanged(out, b[i].n);
        all[i] = (struct tsm_printed_series){b[i].printed, b[i].n};
    }
    int code = whole ? out->end_series(out, err) : TSM_OK;
    if (whole && !code)
        code = out->unchanged->printed_series(out->unchanged, all + 1, n - 2, taken, err);
    tsm_free(all);
    return code;
}

static int emit(void *ctx, size_t number, void *slot, struct tsm_err *err)
{
    struct emitting *e = ctx;
    const struct tsm_batch *b = ((struct gathered *)slot)->batches;
    const struct piece *pieces = &e->pieces[e->tasks[number]];
    size_t n = e->tasks[number + 1] - e->tasks[number];
    bool taken = false;
    int code = emit_piece(e->k, pieces, b, err);
    if (!code && n > 2 && e->k->printing)
        code = emit_inner(e->k->r->out, b, n, &taken, err);
    for (size_t i = 1; i < n && !taken; i++)
        __builtin_prefetch(b[i].group);
    for (size_t i = taken ? n - 1 : 1; i < n && !code; i++)
        code = emit_piece(e->k, &pieces[i], &b[i], err);
    drop(ctx, slot);
    return code;
}

static void scatter_row(struct tsm_raw_output *k, const struct tsm_raw_store *st, size_t row,
                        size_t to)
{
    if (st->sparse.n) {
        tsm_sparse_batch_copy(&k->sparse, to, &st->sparse, row);
        return;
    }
    for (size_t f = 0; f < k->r->plan->nfields; f++) {
        struct tsm_raw_column c = st->columns[f];
        size_t size = tsm_value_size(k->sparse.columns[f].type);
        if (k->wanted[f] && !(c.nulls && c.nulls[row]))
            tsm_sparse_batch_set(&k->sparse, f, to, (const char *)c.values + row * size);
    }
}

/* Sparse pieces share one set of columns, so they are gathered one after the other. */
static int emit_sparse(struct tsm_raw_output *k, const struct piece *piece, struct tsm_err *err)
{
    const struct tsm_raw_segment *seg = &k->segments[piece->segment];
    const struct tsm_plan *p = k->r->plan;
    struct tsm_sparse_batch *s = &k->sparse;
    size_t column = aligned(piece->n * (sizeof(struct tsm_str) + 1)); /* or times and series */
    tsm_sparse_batch_begin(s, p, k->r->shape, piece->n);
    struct gathered g = {.origins = tsm_arena_alloc(&s->cells, piece->n * sizeof *g.origins)};
    g.unused = tsm_arena_alloc(&s->cells, (p->ntags + 1) * column);
    find_origins(k, seg, piece, g.origins);
    for (size_t i = 0; i < piece->n; i++)
        scatter_row(k, g.origins[i].store, g.origins[i].row, i);
    for (struct tsm_aux a = {.type = TSM_DATA_TAG, .vec = TSM_STRING}; a.index < p->ntags;
         a.index++)
        if (s->columns[p->nfields + a.index].type != TSM_NONE)
            gather_column(k, seg, piece, &a, &g, &s->columns[p->nfields + a.index]);
    struct tsm_batch b = batch_of(k, piece, &g, s->columns);
    b.present = s->present;
    b.npresent = s->npresent;
    return emit_piece(k, piece, &b, err);
}

/* Cuts the segments into pieces, and gives a task as many of them as make a batch of full size. */
static void make_tasks(struct emitting *e, size_t first, size_t end)
{
    const struct tsm_raw_output *k = e->k;
    size_t naux = k->r->shape->naux, fit = OUT_CELLS / (naux + 1) + OUT_PIECES;
    size_t most = tsm_run_batch_rows(k->r, naux, fit < OUT_ROWS ? fit : OUT_ROWS), rows = 0;
    for (size_t i = first; i < end; i++) {
        size_t step = is_scattered(k, &k->segments[i]) && most > SCATTERED_ROWS ? SCATTERED_ROWS
                                                                                : most;
        for (size_t from = 0; from < k->segments[i].total; from += step) {
            size_t left = k->segments[i].total - from, n = left < step ? left : step;
            size_t weight = n + most / OUT_PIECES;
            if (!e->tasks || rows + weight > most) {
                TSM_GROW(e->tasks, e->ntasks + 2, e->captasks);
                e->tasks[e->ntasks++] = e->npieces;
                rows = 0;
            }
            rows += weight;
            TSM_GROW(e->pieces, e->npieces + 1, e->cappieces);
            e->pieces[e->npieces++] = (struct piece){(uint32_t)i, from, n};
            e->tasks[e->ntasks] = e->npieces;
        }
    }
}

static int emit_segments(struct tsm_raw_output *k, size_t first, size_t end, struct tsm_err *err)
{
    struct emitting e = {.k = k};
    make_tasks(&e, first, end);
    size_t fit = k->r->memory / JOB_MEMORY;
    unsigned printers = fit < k->r->jobs ? (unsigned)fit : k->r->jobs;
    if (!k->printing && e.ntasks > 1 && tsm_operator_takes_printed(k->next))
        k->printing = tsm_printing_new(k->r, printers);
    /* Finished tasks hold their rows for as long as a slow client takes. */
    struct tsm_parallel p = {.jobs = printers < 2 && k->r->jobs > 1 ? 2 : printers,
                             .tasks = e.ntasks,
                             .ctx = &e,
                             .work = gather,
                             .emit = emit,
                             .drop = drop};
    int code = k->segments[first].sparse ? TSM_OK : tsm_parallel_run(&p, err);
    for (size_t i = 0; k->segments[first].sparse && i < e.npieces && !code; i++)
        code = emit_sparse(k, &e.pieces[i], err);
    tsm_free(e.tasks);
    tsm_free(e.pieces);
    return code;
}

int tsm_raw_give(struct tsm_raw_output *k, const struct tsm_raw_segment *all, size_t n,
                 struct tsm_err *err)
{
    int code = TSM_OK;
    k->segments = all;
    for (size_t i = 0, end = 0; i < n && !code; i = end) {
        while (end < n && (all[end].sparse == all[i].sparse || !all[end].total))
            end++;
        code = emit_segments(k, i, end, err);
    }
    return code;
}
