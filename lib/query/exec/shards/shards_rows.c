/*
 * query/exec/shards/shards_rows.c: gives the rows of shards in the order of the answer.
 *
 * One group is given after the other. What is in memory at a time is called a wave: all rows of
 * several small groups, or a slice of time of a large group. The slices of a run of units (plan.h)
 * come in the order of the answer. So do the runs, as their times do not overlap. So the rows of a
 * group are in order.
 */
#include <stdlib.h>

#include "base/alloc.h"
#include "base/parallel.h"
#include "base/time.h"
#include "query/exec/row_fill.h"
#include "query/exec/run.h"
#include "query/exec/shards/shards_rows_best.h"
#include "query/exec/shards/shards_rows_load.h"
#include "base/banned.h"

enum {
    OUT_ROWS = 8192,    /* in one batch for the output */
    OUT_CELLS = 32768,  /* in one batch, which should stay in the processor's cache */
    FIRST_ROWS = 16384, /* aim of the first slice: the answer begins soon */
    GROWTH = 16,        /* of the slices behind it; each reads the blocks at its borders again */
    LEAST_ROWS = 16,    /* in a wave */
    MOST_ROWS_IN_WAVE = 1 << 24,
    SAMPLES = 8,        /* an estimate counts the values of so many series in each set */
    FEW_ROWS = 16,      /* if LIMIT needs no more of each series, its rows are not estimated */
    FEW_IN_WAVE = 8192, /* such rows, so that their series are still in the cache when given */
    OUT_PIECES = 128,   /* at most so many batches are made by one task */
};

struct unit_count {
    uint32_t group;
    uint64_t rows; /* that the unit has had in this group */
};

struct raw {
    struct tsm_run *r;
    struct tsm_operator *next;
    struct tsm_raw_loader loader;
    struct tsm_scan *scan;            /* for estimates */
    size_t most;                      /* rows in a wave */
    struct tsm_raw_segment *segments; /* of the wave */
    size_t nsegments, capsegments;
    size_t estimate;            /* of its rows */
    bool overflow;              /* the wave did not fit into memory */
    struct tsm_best_rows *best; /* NULL: any row may be needed */
    struct tsm_arena times;     /* of the wave's inputs that need only some rows */
    struct tsm_sparse_batch sparse;

    /* What the next operator has got so far. */
    uint32_t group;      /* UINT32_MAX: none yet */
    uint64_t group_rows; /* rows of it */
    /* see is_enough_of_unit(). NULL: they are not counted */
    struct unit_count *per_unit;
    /* per unit and series: number of its rows; see is_enough_of_series(). NULL: they are not
     * counted */
    uint64_t **per_series;
    /* per unit: the series of those before it. NULL: tags get no origins (struct tsm_cells) */
    uint32_t *series_before;
};

/* ---- output ---------------------------------------------------------------------------------- */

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
};

struct emitting {
    struct raw *k;
    struct piece *pieces;
    size_t npieces, cappieces;
    size_t *tasks; /* the first piece of each; then npieces */
    size_t ntasks, captasks;
};

static size_t count_columns(const struct raw *k)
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

static struct tsm_row_ref ref_at(const struct raw *k, const struct tsm_raw_segment *seg, size_t i)
{
    if (seg->order)
        return seg->order[i];
    return (struct tsm_row_ref){0, (uint32_t)(k->r->c->descending ? seg->total - 1 - i : i)};
}

static void find_origins(const struct raw *k, const struct tsm_raw_segment *seg,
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
static bool is_in_place(const struct raw *k, const struct tsm_raw_segment *seg)
{
    return !seg->order && !seg->sparse && (!k->r->c->descending || seg->total == 1);
}

/* Sets the column of a field or tag that the select list shows. */
static void gather_column(struct raw *k, const struct tsm_raw_segment *seg,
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
    if (a->type == TSM_DATA_TAG && piece->n == 1) {
        static const uint8_t missing = 1;
        v->v.s = &g->origins->tags[a->index];
        v->nulls = v->v.s->n ? NULL : &missing;
        __builtin_prefetch(v->v.s->p);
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

static const int64_t *gather_times(struct raw *k, const struct tsm_raw_segment *seg,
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

static void gather_origins(const struct raw *k, size_t n, struct gathered *g,
                           struct tsm_cells *columns)
{
    uint32_t *numbers = take_bytes(g, n * sizeof *numbers);
    for (size_t i = 0; i < n; i++)
        numbers[i] = g->origins[i].number;
    for (size_t i = k->r->plan->nfields; i < count_columns(k); i++)
        columns[i].origins = numbers;
}

/* What gather_piece() takes at most. */
static size_t piece_bytes(const struct raw *k, const struct piece *piece)
{
    bool in_place = is_in_place(k, &k->segments[piece->segment]);
    size_t bytes = aligned(count_columns(k) * sizeof(struct tsm_cells)) +
                   (in_place ? 0 : piece->n * sizeof(int64_t)) +
                   (k->r->nested || k->series_before ? aligned(piece->n * sizeof(uint32_t)) : 0);
    for (size_t i = 0; i < k->r->shape->naux && !(in_place && piece->n == 1); i++) {
        const struct tsm_aux *a = &k->r->shape->aux[i];
        if (a->index != SIZE_MAX && (a->type == TSM_DATA_TAG || !in_place))
            bytes += aligned(piece->n * tsm_value_size(a->vec)) + aligned(piece->n);
    }
    return bytes;
}

static struct tsm_batch batch_of(struct raw *k, const struct piece *piece, struct gathered *g,
                                 struct tsm_cells *columns)
{
    const struct tsm_raw_segment *seg = &k->segments[piece->segment];
    struct tsm_batch b = {.n = piece->n, .t = gather_times(k, seg, piece, g), .columns = columns};
    b.group = &k->r->plan->groups[seg->group];
    if (k->r->nested)
        b.series = gather_series(seg, piece, g);
    else if (k->series_before)
        gather_origins(k, piece->n, g, columns);
    return b;
}

static struct tsm_batch gather_piece(struct raw *k, const struct piece *piece, struct gathered *g)
{
    const struct tsm_raw_segment *seg = &k->segments[piece->segment];
    struct tsm_cells *columns = take_bytes(g, count_columns(k) * sizeof *columns);
    for (size_t i = 0; i < count_columns(k); i++)
        columns[i] = (struct tsm_cells){.type = TSM_NONE};
    if (k->r->plan->ntags || !is_in_place(k, seg))
        find_origins(k, seg, piece, g->origins);
    for (size_t i = 0; i < k->r->shape->naux; i++) {
        const struct tsm_aux *a = &k->r->shape->aux[i];
        size_t before = a->type == TSM_DATA_TAG ? k->r->plan->nfields : 0;
        if (a->index != SIZE_MAX)
            gather_column(k, seg, piece, a, g, &columns[before + a->index]);
    }
    return batch_of(k, piece, g, columns);
}

static int gather(void *ctx, size_t number, unsigned thread, void **slot, struct tsm_err *err)
{
    struct emitting *e = ctx;
    const struct piece *pieces = &e->pieces[e->tasks[number]];
    size_t n = e->tasks[number + 1] - e->tasks[number];
    size_t bytes = sizeof(struct gathered) + aligned(n * sizeof(struct tsm_batch));
    (void)thread, (void)err;
    size_t rows = 0;
    for (size_t i = 0; i < n; i++) {
        bytes += piece_bytes(e->k, &pieces[i]);
        rows = pieces[i].n > rows ? pieces[i].n : rows;
    }
    struct gathered *g = *slot = tsm_alloc(bytes);
    g->unused = (char *)(g + 1);
    g->batches = take_bytes(g, n * sizeof *g->batches);
    g->origins = tsm_realloc_array(NULL, rows, sizeof *g->origins);
    for (size_t i = 0; i < n; i++)
        g->batches[i] = gather_piece(e->k, &pieces[i], g);
    tsm_free(g->origins);
    return TSM_OK;
}

/* With OFFSET and without LIMIT, influxd reads only OFFSET + 1 rows of each shard. */
static bool is_enough_of_unit(struct raw *k, const struct tsm_raw_segment *seg, size_t row)
{
    const struct tsm_raw_input *in = &seg->inputs[ref_at(k, seg, row).input];
    struct unit_count *c = &k->per_unit[in->unit - k->r->plan->units];
    if (c->group != seg->group)
        *c = (struct unit_count){.group = seg->group};
    return c->rows++ > (uint64_t)k->r->c->stmt->offset;
}

/* How many rows LIMIT and OFFSET need. */
static uint64_t needed_rows(const struct tsm_select *s)
{
    return (uint64_t)s->limit + (uint64_t)s->offset;
}

/* For LIMIT and OFFSET of a subquery with series that the outer query does not distinguish. From
 * each series of a shard, influxd takes one row more than LIMIT and OFFSET need. */
static bool is_enough_of_series(struct raw *k, const struct tsm_raw_segment *seg, size_t row)
{
    const struct tsm_select *s = k->r->c->stmt;
    const struct tsm_raw_input *in = &seg->inputs[seg->order ? seg->order[row].input : 0];
    uint64_t **counts = &k->per_series[in->unit - k->r->plan->units];
    if (!*counts)
        *counts = tsm_calloc(in->unit->nseries + 1, sizeof **counts);
    return (*counts)[in->series]++ > needed_rows(s);
}

static bool is_enough(struct raw *k, const struct tsm_raw_segment *seg, size_t row)
{
    return k->per_series ? is_enough_of_series(k, seg, row) : is_enough_of_unit(k, seg, row);
}

/* Gives the rows of all series or units that have not had enough yet. */
static int emit_counted(struct raw *k, const struct tsm_raw_segment *seg, size_t first,
                        const struct tsm_batch *b, struct tsm_err *err)
{
    struct tsm_cells *columns = tsm_calloc(count_columns(k) + 1, sizeof *columns);
    int code = TSM_OK;
    for (size_t i = 0, end; i < b->n && !code; i = end + 1) {
        for (end = i; end < b->n && !is_enough(k, seg, first + end);)
            end++;
        if (end == i)
            continue;
        struct tsm_batch part = {
            .n = end - i, .t = b->t + i, .columns = columns, .group = b->group};
        part.series = b->series ? b->series + i : NULL;
        for (size_t c = 0; c < count_columns(k); c++)
            columns[c] = tsm_cells_from(b->columns[c], i);
        code = k->next->take(k->next, &part, err);
    }
    tsm_free(columns);
    return code;
}

static int emit_piece(struct raw *k, const struct piece *piece, const struct tsm_batch *b,
                      struct tsm_err *err)
{
    const struct tsm_raw_segment *seg = &k->segments[piece->segment];
    if (seg->group != k->group)
        k->group_rows = 0;
    k->group = seg->group;
    k->group_rows += b->n;
    return k->per_series || k->per_unit ? emit_counted(k, seg, piece->from, b, err)
                                        : k->next->take(k->next, b, err);
}

static int emit(void *ctx, size_t number, void *slot, struct tsm_err *err)
{
    struct emitting *e = ctx;
    const struct tsm_batch *b = ((struct gathered *)slot)->batches;
    int code = TSM_OK;
    for (size_t i = e->tasks[number]; i < e->tasks[number + 1] && !code; i++, b++)
        code = emit_piece(e->k, &e->pieces[i], b, err);
    tsm_free(slot);
    return code;
}

static void drop(void *ctx, void *slot)
{
    (void)ctx;
    tsm_free(slot);
}

static void scatter_row(struct raw *k, const struct tsm_raw_store *st, size_t row, size_t to)
{
    if (st->sparse.n) {
        tsm_sparse_batch_copy(&k->sparse, to, &st->sparse, row);
        return;
    }
    for (size_t f = 0; f < k->r->plan->nfields; f++) {
        struct tsm_raw_column c = st->columns[f];
        size_t size = tsm_value_size(k->sparse.columns[f].type);
        if (k->loader.wanted[f] && !(c.nulls && c.nulls[row]))
            tsm_sparse_batch_set(&k->sparse, f, to, (const char *)c.values + row * size);
    }
}

/* Sparse pieces share one set of columns, so they are gathered one after the other. */
static int emit_sparse(struct raw *k, const struct piece *piece, struct tsm_err *err)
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

/* ---- waves ----------------------------------------------------------------------------------- */

static void clear_wave(struct raw *k)
{
    for (size_t i = 0; i < k->nsegments; i++)
        tsm_free(k->segments[i].inputs);
    k->nsegments = 0;
    k->estimate = 0;
}

/* Cuts the segments into pieces, and gives a task as many of them as make a batch of full size. */
static void make_tasks(struct emitting *e, size_t first, size_t end)
{
    const struct raw *k = e->k;
    size_t naux = k->r->shape->naux, fit = OUT_CELLS / (naux + 1) + OUT_PIECES;
    size_t most = tsm_run_batch_rows(k->r, naux, fit < OUT_ROWS ? fit : OUT_ROWS), rows = most;
    for (size_t i = first; i < end; i++) {
        for (size_t from = 0; from < k->segments[i].total; from += most) {
            size_t left = k->segments[i].total - from, n = left < most ? left : most;
            size_t weight = n + most / OUT_PIECES;
            if (rows + weight > most) {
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

static int emit_segments(struct raw *k, size_t first, size_t end, struct tsm_err *err)
{
    struct emitting e = {.k = k};
    make_tasks(&e, first, end);
    struct tsm_parallel p = {.jobs = k->r->jobs,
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

/* Loads k->segments and gives their rows. k->overflow: they do not fit into memory, and nothing has
 * been given. */
static int run_wave(struct raw *k, struct tsm_err *err)
{
    struct tsm_raw_load load;
    k->overflow = false;
    if (k->nsegments == 0)
        return TSM_OK;
    struct tsm_point_counts before = tsm_points_counted(k->r->plan);
    int code = tsm_raw_load(&k->loader, k->segments, k->nsegments, k->most + k->most / 2, &load,
                            err);
    if (code) {
        k->overflow = code == TSM_ESTOP;
        if (k->overflow)
            tsm_restore_counts(k->r->plan, before);
        return k->overflow ? tsm_memory_error(k->r, err) : code;
    }
    const struct tsm_raw_segment *all = k->segments;
    for (size_t i = 0, end = 0; i < k->nsegments && !code; i = end) {
        while (end < k->nsegments && (all[end].sparse == all[i].sparse || !all[end].total))
            end++;
        code = emit_segments(k, i, end, err);
    }
    tsm_raw_load_release(&load, k->segments, k->nsegments);
    return code;
}

struct part { /* the sets that a segment is made from; usually there is one */
    const struct tsm_unit *unit;
    const struct tsm_plan_set *set;
};

struct series_list { /* in influxd's order */
    uint32_t group;
    struct tsm_raw_input *inputs;
    size_t n;
    struct tsm_span needed; /* no row outside is needed */
};

static struct series_list list_series(const struct raw *k, uint32_t group, const struct part *parts,
                                      size_t nparts)
{
    struct series_list l = {.group = group, .needed = {INT64_MIN, INT64_MAX}};
    for (size_t i = 0; i < nparts; i++)
        l.n += parts[i].set->to - parts[i].set->from;
    l.inputs = tsm_calloc(l.n, sizeof *l.inputs);
    size_t n = 0;
    for (size_t i = 0; i < nparts; i++) {
        uint32_t count = parts[i].set->to - parts[i].set->from;
        for (uint32_t s = 0; s < count; s++) {
            uint32_t series = k->r->c->descending ? parts[i].set->to - 1 - s
                                                  : parts[i].set->from + s;
            l.inputs[n++] = (struct tsm_raw_input){.unit = parts[i].unit, .series = series};
        }
    }
    return l;
}

/* Adds a segment. It takes over the array of the list. */
static struct tsm_raw_segment *add_segment(struct raw *k, struct series_list l, int64_t tmin,
                                           int64_t tmax)
{
    TSM_GROW(k->segments, k->nsegments + 1, k->capsegments);
    struct tsm_raw_segment *seg = &k->segments[k->nsegments++];
    *seg = (struct tsm_raw_segment){.group = l.group, .tmin = tmin, .tmax = tmax};
    seg->inputs = l.inputs;
    seg->ninputs = l.n;
    return seg;
}

static int estimate_rows(struct raw *k, const struct part *part, double *rows, struct tsm_err *err)
{
    const struct tsm_plan *p = k->r->plan;
    const struct tsm_compiled *c = k->r->c;
    uint32_t n = part->set->to - part->set->from, step = n / SAMPLES + 1, sampled = 0;
    uint64_t total = 0;
    for (uint32_t s = part->set->from; s < part->set->to; s += step, sampled++) {
        uint64_t most = 0, count;
        for (size_t f = 0; f < p->nfields; f++) {
            uint32_t key = part->unit->keys[(size_t)s * p->nfields + f];
            if (key == TSM_NO_KEY || !k->loader.wanted[f])
                continue;
            tsm_scan_expect(k->scan, tsm_unit_expected(part->unit, p->nfields, s, f));
            int code = tsm_scan_count(k->scan, part->unit->shard, key, c->tmin, c->tmax, &count,
                                      err);
            if (code)
                return code;
            most = count > most ? count : most;
        }
        total += most;
    }
    if (sampled)
        *rows += (double)total * n / sampled;
    return TSM_OK;
}

/* Whether the group has given all rows that LIMIT and OFFSET allow. The rest need not be read. */
static bool satisfied(const struct raw *k, uint32_t group)
{
    const struct tsm_select *s = k->r->c->stmt;
    if (k->group != group || k->per_series)
        return false;
    return s->limit && k->group_rows >= needed_rows(s);
}

/* Whether is_enough_of_unit() would leave out all further rows of these series. */
static bool are_spent(const struct raw *k, const struct series_list *l)
{
    bool spent = k->per_unit != NULL;
    for (size_t i = 0; i < l->n && spent; i++) {
        const struct unit_count *c = &k->per_unit[l->inputs[i].unit - k->r->plan->units];
        spent = c->group == l->group && c->rows > (uint64_t)k->r->c->stmt->offset;
    }
    return spent;
}

/* How many rows the first slice aims at: few, or what a LIMIT asks for. */
static double first_aim(const struct raw *k)
{
    const struct tsm_select *s = k->r->c->stmt;
    double aim = 2.0 * (double)needed_rows(s);
    if (aim < FIRST_ROWS)
        aim = FIRST_ROWS;
    return aim > (double)k->most ? (double)k->most : aim;
}

/* Reads a large set slice by slice. The width of a slice is estimated as if the rows were spread
 * evenly. If a slice does not fit into memory, it is made smaller and tried again. */
static int run_slices_of(struct raw *k, const struct series_list *l, double rows,
                         struct tsm_raw_merge *merge, struct tsm_err *err)
{
    bool down = k->r->c->descending;
    int64_t tmin = INT64_MAX, tmax = INT64_MIN, lo, hi;
    for (size_t i = 0; i < l->n; i++) {
        tsm_raw_range(&k->loader, &l->inputs[i], &lo, &hi);
        tmin = lo < tmin ? lo : tmin;
        tmax = hi > tmax ? hi : tmax;
    }
    double span = (double)tmax - (double)tmin + 1, aim = first_aim(k);
    if (aim < (double)l->n) /* each slice looks at all series */
        aim = (double)l->n < (double)k->most ? (double)l->n : (double)k->most;
    if (l->needed.tmax < INT64_MAX && rows <= (double)k->most)
        aim = rows + 1; /* a single slice reads no block twice */
    if (down && tmin < l->needed.tmin)
        tmin = l->needed.tmin;
    if (!down && tmax > l->needed.tmax)
        tmax = l->needed.tmax;
    while (tmin <= tmax) {
        double width = span * aim / (rows + 1);
        bool last = width >= (double)tmax - (double)tmin;
        int64_t from = !down || last ? tmin : (int64_t)((uint64_t)tmax - (uint64_t)width),
                to = down || last ? tmax : (int64_t)((uint64_t)tmin + (uint64_t)width);
        struct series_list copy = *l;
        copy.inputs = tsm_realloc_array(NULL, l->n, sizeof *copy.inputs);
        memcpy(copy.inputs, l->inputs, l->n * sizeof *copy.inputs);
        struct tsm_raw_segment *seg = add_segment(k, copy, from, to);
        seg->merge = merge;
        int code = run_wave(k, err);
        clear_wave(k);
        if (k->overflow) {
            if (from == to)
                return code;
            aim /= 4;
            continue;
        }
        if (code || last || satisfied(k, l->group) || are_spent(k, l))
            return code;
        if (down)
            tmax = from - 1;
        else
            tmin = to + 1;
        double weight = (double)k->loader.weight; /* more rows fit if they are sparse */
        double fit = (double)k->most * (weight > 0 && weight < aim ? aim / weight : 1);
        aim = aim * GROWTH > fit ? fit : aim * GROWTH;
    }
    return TSM_OK;
}

static int run_slices(struct raw *k, const struct series_list *l, double rows, struct tsm_err *err)
{
    struct tsm_raw_merge merge;
    struct tsm_raw_segment all = {.inputs = l->inputs, .ninputs = l->n};
    bool needed = tsm_raw_needs_merge(k->r, &all);
    if (needed)
        tsm_raw_merge_init(&merge, l->n);
    int code = run_slices_of(k, l, rows, needed ? &merge : NULL, err);
    if (needed)
        tsm_raw_merge_release(&merge);
    return code;
}

/* Runs the wave that has been collected. If it does not fit into memory, each of its segments is
 * read in slices. */
static int flush_wave(struct raw *k, struct tsm_err *err)
{
    int code = run_wave(k, err);
    if (!k->overflow) {
        clear_wave(k);
        tsm_arena_release(&k->times);
        return code;
    }
    struct tsm_raw_segment *segments = k->segments;
    size_t n = k->nsegments;
    k->segments = NULL;
    k->nsegments = k->capsegments = k->estimate = 0;
    code = TSM_OK;
    for (size_t i = 0; i < n; i++) {
        struct series_list l = {
            segments[i].group, segments[i].inputs, segments[i].ninputs, {INT64_MIN, INT64_MAX}};
        if (!code && !satisfied(k, l.group))
            code = run_slices(k, &l, 2.0 * (double)k->most, err);
        tsm_free(l.inputs);
    }
    tsm_free(segments);
    return code;
}

/* Adds only the best rows of these series to the wave. */
static int add_best(struct raw *k, struct series_list l, size_t rows, struct tsm_err *err)
{
    size_t small = k->most < FIRST_ROWS ? k->most : FIRST_ROWS;
    int code = k->estimate + rows > small ? flush_wave(k, err) : TSM_OK;
    l.n = tsm_best_rows_keep(k->best, l.inputs, l.n, &k->times);
    l.inputs = tsm_realloc_array(l.inputs, l.n, sizeof *l.inputs);
    add_segment(k, l, k->r->c->tmin, k->r->c->tmax);
    k->estimate += rows;
    return code;
}

/* Reads one segment of a group. A small one is added to the wave. */
static int run_whole(struct raw *k, uint32_t group, const struct part *parts, size_t nparts,
                     const struct tsm_span *times, struct tsm_err *err)
{
    const struct tsm_select *s = k->r->c->stmt;
    double rows = 0, needed = 0;
    for (size_t i = 0; i < nparts; i++)
        needed += (double)k->loader.most * (parts[i].set->to - parts[i].set->from);
    bool few = k->loader.most && k->loader.most <= FEW_ROWS && needed <= (double)k->most;
    for (size_t i = 0; i < nparts && !few; i++) {
        int code = estimate_rows(k, &parts[i], &rows, err);
        if (code)
            return code;
    }
    double loaded = few || (k->loader.most && needed < rows) ? needed : rows;
    size_t small = k->most;
    bool soon = (k->group == UINT32_MAX || times) && /* the answer is to begin, or may end */
                parts[0].unit->run == parts[nparts - 1].unit->run;
    if ((s->limit || s->offset || soon) && small > 4 * FIRST_ROWS)
        small = 4 * FIRST_ROWS;
    if (few && !k->r->q->remote && small > FEW_IN_WAVE)
        small = FEW_IN_WAVE;
    if (k->nsegments && (double)k->estimate + loaded > (double)small) {
        int code = flush_wave(k, err);
        if (code || satisfied(k, group))
            return code;
    }
    struct series_list l = list_series(k, group, parts, nparts);
    l.needed = times ? *times : l.needed;
    if (loaded > (double)small && !few) {
        int code = run_slices(k, &l, k->per_series ? loaded : rows, err);
        tsm_free(l.inputs);
        return code;
    }
    k->estimate += (size_t)loaded + 1;
    add_segment(k, l, k->r->c->tmin, k->r->c->tmax)->ends_early = few || rows > (double)small;
    return TSM_OK;
}

/* The same, but only what ORDER BY and LIMIT will keep. Where the heap of a merge orders equal
 * times, it needs all rows before them. */
static int run_parts(struct raw *k, uint32_t group, const struct part *parts, size_t nparts,
                     struct tsm_err *err)
{
    if (!k->best || !tsm_best_rows_known(k->best))
        return run_whole(k, group, parts, nparts, NULL, err);
    struct tsm_best_part best = tsm_best_rows_in(k->best, parts[0].unit, parts[nparts - 1].unit);
    if (best.rows == 0)
        return TSM_OK;
    struct series_list l = list_series(k, group, parts, nparts);
    struct tsm_raw_segment all = {.inputs = l.inputs, .ninputs = l.n};
    if (!best.tied || !tsm_raw_needs_merge(k->r, &all))
        return add_best(k, l, best.rows, err);
    tsm_free(l.inputs);
    return run_whole(k, group, parts, nparts, &best.times, err);
}

/* Reads the parts run by run, until LIMIT is satisfied. That shows only when a wave has run. */
static int run_each_part(struct raw *k, uint32_t group, const struct part *parts, size_t nparts,
                         struct tsm_err *err)
{
    int code = TSM_OK;
    for (size_t i = 0, end; i < nparts && !code && !satisfied(k, group); i = end) {
        for (end = i; end < nparts && parts[end].unit->run == parts[i].unit->run;)
            end++;
        code = run_parts(k, group, &parts[i], end - i, err);
    }
    return code;
}

static int run_group(struct raw *k, uint32_t number, struct tsm_err *err)
{
    const struct tsm_plan *p = k->r->plan;
    const struct tsm_plan_group *g = &p->groups[number];
    struct part *parts = tsm_realloc_array(NULL, g->nsets, sizeof *parts);
    bool several = false; /* several sources name the measurement, so their times may overlap */
    for (size_t i = 0; i < g->nsets; i++) {
        size_t m = g->first_set + (k->r->c->descending ? g->nsets - 1 - i : i);
        const struct tsm_unit *u = &p->units[p->members[m].unit];
        parts[i] = (struct part){u, &u->sets[p->members[m].set]};
        several = several || u->source != parts[0].unit->source;
    }
    int code = k->best ? tsm_best_rows_find(k->best, g, err) : TSM_OK;
    if (!code)
        code = several ? run_parts(k, number, parts, g->nsets, err)
                       : run_each_part(k, number, parts, g->nsets, err);
    tsm_free(parts);
    return code;
}

/* Only an answer makes use of origins, and fill() would change what they stand for. */
static uint32_t *count_series_before(const struct tsm_run *r)
{
    const struct tsm_plan *p = r->plan;
    if (r->nested || !p->ntags || tsm_row_fill_asked(r))
        return NULL;
    uint32_t *before = tsm_calloc(p->nunits + 1, sizeof *before);
    for (size_t i = 0; i < p->nunits; i++) {
        if (__builtin_add_overflow(before[i], p->units[i].nseries, &before[i + 1])) {
            tsm_free(before);
            return NULL;
        }
    }
    return before;
}

int tsm_shards_rows(struct tsm_run *r, struct tsm_operator *next, struct tsm_err *err)
{
    struct raw k = {.r = r, .next = next, .group = UINT32_MAX, .scan = tsm_scan_new()};
    tsm_raw_loader_init(&k.loader, r);
    k.best = tsm_best_rows_new(r);
    k.series_before = count_series_before(r);
    if (tsm_limits_each_series(r)) {
        k.loader.most = needed_rows(r->c->stmt) + 1;
        k.per_series = tsm_calloc(r->plan->nunits + 1, sizeof *k.per_series);
    } else if (r->c->stmt->limit) {
        k.loader.most = needed_rows(r->c->stmt);
        k.loader.of_group = true;
    } else if (r->c->stmt->offset) {
        k.per_unit = tsm_calloc(r->plan->nunits + 1, sizeof *k.per_unit);
    }
    k.most = r->memory / 2 / k.loader.row_bytes;
    if (k.most > MOST_ROWS_IN_WAVE)
        k.most = MOST_ROWS_IN_WAVE;

    int code = k.most < LEAST_ROWS ? tsm_memory_error(r, err) : TSM_OK;
    for (size_t i = 0; i < r->plan->ngroups && !code; i++)
        code = run_group(&k, (uint32_t)(r->c->descending ? r->plan->ngroups - 1 - i : i), err);
    if (!code)
        code = flush_wave(&k, err);
    clear_wave(&k);

    for (size_t i = 0; k.per_series && i < r->plan->nunits; i++)
        tsm_free(k.per_series[i]);
    tsm_free(k.per_series);
    tsm_free(k.per_unit);
    tsm_free(k.series_before);
    tsm_free(k.segments);
    tsm_sparse_batch_release(&k.sparse);
    tsm_best_rows_free(k.best);
    tsm_arena_release(&k.times);
    tsm_scan_free(k.scan);
    tsm_raw_loader_release(&k.loader);
    return code;
}
