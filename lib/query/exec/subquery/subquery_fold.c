/*
 * query/exec/subquery/subquery_fold.c: buffers the partial aggregates of one result series until it
 * is complete. So each series is computed from partial aggregates or from rows, never from both.
 * Those of shards/shards_by_row.h come in no order, so all of them are buffered.
 */
#include "query/exec/subquery/subquery_fold.h"

#include "base/alloc.h"
#include "base/sort.h"
#include "query/exec/formulas.h"
#include "query/exec/part_groups.h"
#include "query/exec/aggregate/state.h"
#include "query/exec/subquery/subquery_plan.h"
#include "query/exec/window.h"
#include "base/banned.h"

struct point {
    uint32_t group, call;
    int64_t order; /* the start of its interval; the complement if the answer descends */
    struct tsm_partial p;
};

struct relay {
    struct tsm_operator op;     /* first */
    struct tsm_run *r, *folded; /* the outer SELECT; what the source is asked */
    struct tsm_operator *next;
    struct tsm_str *values; /* of the dimensions of r */
    struct point *points;   /* of the present series of the answer */
    size_t n, cap;
    struct tsm_arena text;      /* what they refer to */
    uint32_t answer;            /* its number */
    uint32_t given;             /* those with lower numbers are complete */
    bool failed;                /* `next` has returned an error */
    struct tsm_agg_state state; /* of the batch that is taken or given */
};

static struct tsm_agg_state *empty_state(struct relay *k, size_t call)
{
    const struct tsm_call *c = &k->r->shape->calls[call];
    return tsm_agg_state_reuse(&k->state, c->fn, tsm_type_of(c->arg));
}

/* ---- points go out --------------------------------------------------------------------------- */

static int compare_points(const void *x, const void *y)
{
    const struct point *a = x, *b = y;
    if (a->group != b->group)
        return a->group < b->group ? -1 : 1;
    if (a->call != b->call)
        return a->call < b->call ? -1 : 1;
    return (a->order > b->order) - (a->order < b->order);
}

/* Gives n points of one group and call. */
static int give_state(struct relay *k, const struct point *points, size_t n, struct tsm_err *err)
{
    struct tsm_agg_state *s = empty_state(k, points->call);
    struct tsm_arena a = {0};
    tsm_agg_state_reserve(s, n);
    for (size_t i = 0; i < n; i++) {
        int64_t t = k->r->c->descending ? ~points[i].order : points[i].order;
        bool fresh;
        struct tsm_partial *p = tsm_agg_state_point(s, 0, t, &fresh);
        tsm_join(s->fn, s->type, p, &points[i].p, fresh, &a);
    }
    struct tsm_rows rows = tsm_agg_state_save(s, &a);
    struct tsm_batch b = {.n = rows.n,
                          .columns = rows.columns,
                          .series = &points->group,
                          .state = points->call + 1,
                          .ncolumns = TSM_STATE_COLUMNS};
    int code = k->next->take(k->next, &b, err);
    tsm_arena_release(&a);
    return code;
}

static int give_answer(struct relay *k, struct tsm_err *err)
{
    const struct point *p = k->points;
    size_t sorted = 1;
    int code = TSM_OK;
    while (sorted < k->n && compare_points(&p[sorted - 1], &p[sorted]) <= 0)
        sorted++;
    if (sorted < k->n)
        tsm_sort(k->points, k->n, sizeof *p, compare_points);
    for (size_t i = 0, end = 0; i < k->n && !code; i = end) {
        while (end < k->n && p[end].group == p[i].group && p[end].call == p[i].call)
            end++;
        code = give_state(k, p + i, end - i, err);
    }
    k->n = 0;
    k->given = k->answer + 1;
    k->failed = code != TSM_OK;
    tsm_arena_release(&k->text);
    return code;
}

/* ---- points come in -------------------------------------------------------------------------- */

/* The group of r that has the batch's tags, and no date parts yet. */
static uint32_t group_of(struct relay *k, const struct tsm_batch *b)
{
    const struct tsm_series_table *from = &k->folded->groups;
    for (size_t i = 0; i < k->r->groups.ndims; i++)
        k->values[i] = i >= from->ndims ? TSM_STR("")
                       : b->group       ? b->group->tags[i].value
                                        : from->all[b->series[0]].values[i];
    return tsm_series_number(&k->r->groups,
                             b->group ? b->group->name : from->all[b->series[0]].name, k->values);
}

static void add_points(struct relay *k, uint32_t group, uint32_t call,
                       const struct tsm_agg_state *s)
{
    const struct tsm_compiled *c = k->r->c;
    uint32_t *groups = c->nparts ? tsm_realloc_array(NULL, s->n + 1, sizeof *groups) : NULL;
    for (size_t i = 0; groups && i < s->n; i++)
        groups[i] = group;
    if (groups)
        tsm_parts_number(k->r, s->t, s->n, groups);
    TSM_GROW(k->points, k->n + s->n, k->cap);
    for (size_t i = 0; i < s->n; i++) {
        int64_t t = c->nparts ? tsm_window_at(c, s->t[i]).start : s->t[i];
        k->points[k->n++] = (struct point){groups ? groups[i] : group, call, c->descending ? ~t : t,
                                           s->p[i]};
    }
    tsm_free(groups);
}

static int take_state(struct tsm_operator *o, const struct tsm_batch *b, struct tsm_err *err)
{
    enum { SHARE = 8 }; /* of the memory; the points are copied on their way */
    struct relay *k = (struct relay *)o;
    if (k->folded->unsorted)
        return tsm_needs_rows(err);
    uint32_t group = group_of(k, b), answer = k->r->groups.all[group].outer;
    bool complete = k->n && answer != k->answer && !tsm_folds_by_row(k->folded);
    int code = complete ? give_answer(k, err) : TSM_OK;
    if (code)
        return code;
    if ((k->n + b->n) * sizeof *k->points + k->text.bytes > k->r->memory / SHARE)
        return tsm_needs_rows(err);
    struct tsm_agg_state *s = empty_state(k, b->state - 1);
    k->answer = answer;
    code = tsm_agg_state_load(s, &(struct tsm_rows){b->n, b->columns}, b->ncolumns, &k->text, err);
    if (!code)
        add_points(k, group, b->state - 1, s);
    return code;
}

/* ---- rows for the rest ----------------------------------------------------------------------- */

static bool is_given(const struct relay *k, uint32_t group)
{
    return k->r->groups.all[group].outer < k->given;
}

static int take_rows(struct tsm_operator *o, const struct tsm_batch *b, struct tsm_err *err)
{
    struct relay *k = (struct relay *)o;
    size_t ncolumns = k->r->plan->nfields; /* nothing stands beside the points */
    struct tsm_cells *columns = tsm_calloc(ncolumns, sizeof *columns);
    int code = TSM_OK;
    for (size_t i = 0, end; i < b->n && !code; i = end + 1) {
        for (end = i; end < b->n && !is_given(k, b->series[end]);)
            end++;
        if (end == i)
            continue;
        for (size_t c = 0; c < ncolumns; c++)
            columns[c] = tsm_cells_from(b->columns[c], i);
        struct tsm_batch rest = {
            .n = end - i, .t = b->t + i, .columns = columns, .series = b->series + i};
        code = k->next->take(k->next, &rest, err);
    }
    tsm_free(columns);
    return code;
}

int tsm_subquery_fold(struct tsm_run *r, const struct tsm_select_source *source,
                      tsm_subquery_rows *rows, struct tsm_operator *next, struct tsm_err *err)
{
    struct relay k = {
        .op.take = take_state, .r = r, .folded = tsm_subquery_plan_new(r), .next = next};
    struct tsm_err cause = {0};
    if (!k.folded)
        return rows(r, next, err);
    k.values = tsm_calloc(r->groups.ndims + 1, sizeof *k.values);
    int code = source->states(source, k.folded, &k.op, &cause);
    r->unsorted |= !code && tsm_folds_by_row(k.folded);
    tsm_subquery_plan_free(k.folded);
    if (!code)
        code = give_answer(&k, &cause);
    tsm_free(k.values);
    tsm_free(k.points);
    tsm_agg_state_release(&k.state);
    tsm_arena_release(&k.text);
    tsm_strategy_note(r, TSM_USE_SUBQUERY_FLATTENING, k.given != 0);
    k.op.take = take_rows;
    if (code == TSM_ELIMIT && !k.failed)
        return rows(r, k.given ? &k.op : next, err);
    if (code)
        *err = cause;
    return code;
}
