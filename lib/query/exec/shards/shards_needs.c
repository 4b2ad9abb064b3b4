/*
 * query/exec/shards/shards_needs.c: first(), last() and LIMIT need only a few rows at one end of
 * each group. This file counts a shard's rows, mostly without reading a block, so that further
 * shards can be skipped. Undercounting is always safe.
 */
#include "query/exec/shards/shards_needs.h"

#include "query/exec/series/series_rows.h"
#include "query/plan/plan_units.h"
#include "store/read/key_facts.h"
#include "base/banned.h"

/* Counting the rows that pass a filter reads them twice, and on one thread. */
enum {
    MOST_MISSES = 32,    /* series in a row that have no such row */
    MOST_FILTERED = 256, /* groups of a unit, and rows of a group */
    MOST_FILTERS = 16,   /* each new one has all compiled again */
};

struct counter {
    struct tsm_plan_needs needs; /* first */
    struct tsm_run *r;
    struct tsm_scan *scan;
    struct tsm_row_reader *reader;
    size_t nfilters; /* that the reader knows */
    unsigned misses;
};

/* ---- counting -------------------------------------------------------------------------------- */

static int count_values(struct counter *k, const struct tsm_unit *u, uint32_t key, uint64_t enough,
                        uint64_t *rows, struct tsm_err *err)
{
    const struct tsm_compiled *c = k->r->c;
    int64_t first, last;
    tsm_key_range(u->shard, key, &first, &last);
    if (first > last || last < c->tmin || first > c->tmax)
        return TSM_OK;
    if (!tsm_key_is_cut(u->shard, key))
        *rows = first == last ? 1 : (uint64_t)(first >= c->tmin) + (last <= c->tmax);
    if (*rows >= enough || u->evicted)
        return TSM_OK;
    if (!k->scan)
        k->scan = tsm_scan_new();
    return tsm_scan_count(k->scan, u->shard, key, c->tmin, c->tmax, rows, err);
}

static int count_passing(struct counter *k, const struct tsm_unit *u, size_t s, size_t field,
                         uint64_t enough, uint64_t *rows, struct tsm_err *err)
{
    struct tsm_plan *p = k->r->plan;
    if (u->evicted || u->nsets > MOST_FILTERED || enough > MOST_FILTERED ||
        p->nfilters > MOST_FILTERS || k->misses == MOST_MISSES)
        return TSM_OK;
    if (k->nfilters != p->nfilters) {
        tsm_row_reader_free(k->reader);
        k->reader = tsm_row_reader_new(k->r, tsm_filter_programs(p));
        k->nfilters = p->nfilters;
    }
    p->speculative = 1;
    int code = tsm_row_reader_start(k->reader, u, s, NULL, field, k->r->c->tmin, k->r->c->tmax,
                                    err);
    for (struct tsm_batch b = {.n = 1}; !code && b.n && *rows < enough; *rows += b.n)
        code = tsm_row_reader_next(k->reader, &b, err);
    p->speculative = 0;
    k->misses = code == TSM_ELIMIT ? MOST_MISSES : *rows ? 0 : k->misses + 1;
    return code == TSM_ELIMIT ? TSM_OK : code;
}

static int count(struct tsm_plan_needs *needs, const struct tsm_unit *u, size_t s, size_t field,
                 uint64_t enough, uint64_t *rows, struct tsm_err *err)
{
    struct counter *k = (struct counter *)needs;
    const struct tsm_plan *p = k->r->plan;
    uint32_t key = u->keys[s * p->nfields + field];
    enum tsm_type have = tsm_shard_key_type(u->shard, key),
                  want = tsm_type_of(p->fields[field].type);
    *rows = 0;
    if (have != want && !(tsm_type_is_number(have) && tsm_type_is_number(want)))
        return TSM_OK;
    int code = u->series[s].filter == TSM_NO_FILTER
                   ? count_values(k, u, key, enough, rows, err)
                   : count_passing(k, u, s, field, enough, rows, err);
    if (code != TSM_ECORRUPT)
        return code;
    *rows = 0; /* the unit is read, and that reports the block if the answer needs it */
    return TSM_OK;
}

/* ---- what is needed -------------------------------------------------------------------------- */

static struct tsm_plan_end end_of_rows(struct tsm_run *r)
{
    const struct tsm_shape *s = r->shape;
    size_t *fields = tsm_arena_alloc(&r->arena, (s->naux + 1) * sizeof *fields), n = 0;
    for (size_t i = 0; i < s->naux; i++)
        if (s->aux[i].type != TSM_DATA_TAG && s->aux[i].index != SIZE_MAX)
            fields[n++] = s->aux[i].index;
    return (struct tsm_plan_end){
        r->c->descending, (uint64_t)r->c->stmt->limit + (uint64_t)r->c->stmt->offset, fields, n};
}

static void find_ends(struct tsm_run *r, struct tsm_plan_needs *needs)
{
    const struct tsm_shape *s = r->shape;
    struct tsm_plan_end *ends = tsm_arena_alloc(&r->arena, (s->ncalls + 1) * sizeof *ends);
    needs->ends = ends;
    if (s->ncalls == 0)
        ends[needs->nends++] = end_of_rows(r);
    for (size_t i = 0; i < s->ncalls; i++)
        if (s->calls[i].index != SIZE_MAX)
            ends[needs->nends++] = (struct tsm_plan_end){s->calls[i].fn == TSM_FN_LAST, 1,
                                                         &s->calls[i].index, 1};
}

int tsm_shards_list_needed(struct tsm_run *r, struct tsm_err *err)
{
    struct counter k = {.needs = {.tmin = r->c->tmin, .tmax = r->c->tmax, .count = count}, .r = r};
    if (tsm_needs_only_ends(r))
        find_ends(r, &k.needs);
    r->plan->needs = tsm_strategy_allows(r, TSM_USE_SHARD_PRUNING) ? &k.needs : NULL;
    r->plan->may_project = tsm_strategy_allows(r, TSM_USE_FIELD_PROJECTION);
    int code = tsm_plan_series(r->plan, r->shape->condition, r->slimit, r->soffset, err);
    r->plan->needs = NULL;
    tsm_strategy_note(r, TSM_USE_SHARD_PRUNING, r->plan->pruned);
    tsm_strategy_note(r, TSM_USE_FIELD_PROJECTION, r->plan->projected);
    tsm_row_reader_free(k.reader);
    tsm_scan_free(k.scan);
    return code;
}
