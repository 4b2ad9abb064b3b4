/*
 * query/exec/remote/serve.c: answers the question of another machine from the shards of this one. A
 * sink gets the answer, in a form that remote.c reads:
 *
 *   names    a statement for each measurement, whose number is that of its source. Its one series
 *            has the measurement's name, and a row for each field or tag: name, type
 *   rows     one statement; a series for each group. Columns: the time, what the select list shows
 *            (the aux of the shape), and for a subquery the tags that tell its series apart
 *   states   a statement for each state; its number is that of the function, plus that of the
 *            source times the number of functions. Columns: see state.h
 */
#include "query/exec/conflict.h"
#include "query/exec/remote/question.h"
#include "query/exec/source.h"

#include "base/alloc.h"
#include "query/plan/plan_units.h"
#include "base/banned.h"

/* Batches on their way to a sink. */
struct teller {
    struct tsm_operator op; /* first */
    struct tsm_run *r;
    struct tsm_sink *sink;
    const struct tsm_plan_group *group; /* whose series is open; or NULL */
    struct tsm_plan_group *made;        /* by group_of(), last; or NULL */
    uint32_t made_for;                  /* its number among the series of the answer */
    struct tsm_column_head *heads;      /* no names: both ends know the columns */
    struct tsm_arena a;                 /* of a batch */
};

static int begin_series(struct teller *k, const struct tsm_plan_group *g, size_t ncolumns,
                        struct tsm_err *err)
{
    struct tsm_series_head head = {.name = g->name,
                                   .tags = g->tags,
                                   .ntags = k->r->plan->ndimensions,
                                   .columns = k->heads,
                                   .ncolumns = ncolumns};
    return tsm_sink_series_begin(k->sink, &head, err);
}

/* What has been joined from stores comes by the number of its series. */
static const struct tsm_plan_group *group_of(struct teller *k, const struct tsm_batch *b)
{
    if (b->group)
        return b->group;
    const struct tsm_series_table *t = b->state ? &k->r->groups : &k->r->series;
    const struct tsm_table_series *s = &t->all[b->series[0]];
    if (!b->state && k->made && k->made_for == s->outer)
        return k->made;
    struct tsm_arena *a = b->state ? &k->a : &k->r->arena;
    k->made = tsm_arena_calloc(a, sizeof *k->made);
    k->made->name = s->name;
    k->made->tags = tsm_arena_calloc(a, (t->ndims + k->r->plan->ndimensions + 1) *
                                            sizeof *k->made->tags);
    k->made_for = s->outer;
    for (size_t i = 0, n = 0; i < t->ndims; i++)
        if (b->state || t->outer[i])
            k->made->tags[n++] = (struct tsm_tag){t->dims[i], s->values[i]};
    return k->made;
}

static int take_state(struct teller *k, const struct tsm_batch *b, struct tsm_err *err)
{
    struct tsm_sink *s = k->sink;
    int code = tsm_sink_statement_begin(s, b->state - 1 + b->source * (unsigned)k->r->shape->ncalls,
                                        err);
    if (!code)
        code = begin_series(k, group_of(k, b), b->ncolumns, err);
    if (!code)
        code = s->rows(s, &(struct tsm_rows){b->n, b->columns}, err);
    if (!code)
        code = tsm_sink_series_end(s, err);
    tsm_arena_release(&k->a);
    return code ? code : tsm_sink_statement_end(s, NULL, err);
}

/* The values of a dimension of each row's series. */
static struct tsm_cells dimension(struct teller *k, const struct tsm_batch *b, size_t i)
{
    struct tsm_str *values = tsm_arena_alloc(&k->a, b->n * sizeof *values);
    for (size_t row = 0; row < b->n; row++)
        values[row] = k->r->series.all[b->series[row]].values[i];
    return (struct tsm_cells){.type = TSM_STRING, .v.s = values};
}

static int take(struct tsm_operator *o, const struct tsm_batch *b, struct tsm_err *err)
{
    struct teller *k = (struct teller *)o;
    const struct tsm_shape *s = k->r->shape;
    if (b->state)
        return take_state(k, b, err);
    struct tsm_cells *columns = tsm_arena_alloc(&k->a, (s->naux + k->r->series.ndims + 1) *
                                                           sizeof *columns);
    size_t n = 0;
    columns[n++] = (struct tsm_cells){.type = TSM_TIME, .v.i = b->t};
    for (size_t i = 0; i < s->naux; i++) {
        const struct tsm_aux *a = &s->aux[i];
        if (a->index != SIZE_MAX)
            columns[n++] =
                b->columns[a->type == TSM_DATA_TAG ? k->r->plan->nfields + a->index : a->index];
    }
    for (size_t i = 0; i < k->r->series.ndims && k->r->nested; i++)
        columns[n++] = dimension(k, b, i);
    int code = TSM_OK;
    const struct tsm_plan_group *group = group_of(k, b);
    if (group != k->group) {
        if (k->group)
            code = tsm_sink_series_end(k->sink, err);
        if (!code)
            code = begin_series(k, group, n, err);
        k->group = group;
    }
    if (!code)
        code = k->sink->rows(k->sink, &(struct tsm_rows){b->n, columns}, err);
    tsm_arena_release(&k->a);
    return code;
}

static int tell_rows(struct teller *k, const struct tsm_select_source *from, struct tsm_err *err)
{
    int code = tsm_sink_statement_begin(k->sink, 0, err);
    if (!code)
        code = from->rows(from, k->r, &k->op, err);
    if (!code && k->group)
        code = tsm_sink_series_end(k->sink, err);
    return code ? code : tsm_sink_statement_end(k->sink, NULL, err);
}

/* ---- names ----------------------------------------------------------------------------------- */

static int tell_unit(struct teller *k, const struct tsm_unit *u, struct tsm_str shards,
                     struct tsm_err *err)
{
    size_t n = u->nfields + u->ntags;
    struct tsm_str *names = tsm_arena_alloc(&k->a, (n + 1) * sizeof *names);
    int64_t *types = tsm_arena_alloc(&k->a, (n + 1) * sizeof *types);
    for (size_t i = 0; i < n; i++) {
        names[i] = i < u->nfields ? u->fields[i].name : u->tags[i - u->nfields];
        types[i] = i < u->nfields ? u->fields[i].type : TSM_DATA_TAG;
    }
    struct tsm_cells columns[] = {{.type = TSM_STRING, .v.s = names},
                                  {.type = TSM_INTEGER, .v.i = types}};
    struct tsm_tag tag = {TSM_STR("shards"), shards};
    struct tsm_series_head head = {
        .name = u->name, .tags = &tag, .ntags = shards.n != 0, .columns = k->heads, .ncolumns = 2};
    struct tsm_sink *s = k->sink;
    int code = tsm_sink_statement_begin(s, u->source, err);
    if (!code)
        code = tsm_sink_series_begin(s, &head, err);
    if (!code && n)
        code = s->rows(s, &(struct tsm_rows){n, columns}, err);
    if (!code)
        code = tsm_sink_series_end(s, err);
    tsm_arena_release(&k->a);
    return code ? code : tsm_sink_statement_end(s, NULL, err);
}

/* Most shards have the same names as the one before. */
static bool same_names(const struct tsm_unit *x, const struct tsm_unit *y)
{
    if (x->source != y->source || x->nfields != y->nfields || x->ntags != y->ntags ||
        !tsm_str_eq(x->name, y->name))
        return false;
    for (size_t i = 0; i < x->nfields; i++)
        if (x->fields[i].type != y->fields[i].type ||
            !tsm_str_eq(x->fields[i].name, y->fields[i].name))
            return false;
    for (size_t i = 0; i < x->ntags; i++)
        if (!tsm_str_eq(x->tags[i], y->tags[i]))
            return false;
    return true;
}

static int tell_names(struct teller *k, struct tsm_err *err)
{
    const struct tsm_plan *p = k->r->plan;
    int code = TSM_OK;
    struct tsm_buf shards = {0};
    for (size_t i = 0; i < p->nunits && !code; i++) {
        tsm_conflict_note_shard(&shards, &p->units[i]);
        if (i + 1 < p->nunits && same_names(&p->units[i], &p->units[i + 1]))
            continue;
        code = tell_unit(k, &p->units[i], tsm_buf_view(&shards), err);
        tsm_buf_reset(&shards);
    }
    tsm_buf_release(&shards);
    return code;
}

/* The question may be about a range of measurements alone. */
static void leave_out_others(const struct tsm_run *r)
{
    struct tsm_plan *p = r->plan;
    size_t n = 0;
    for (size_t i = 0; i < p->nunits && r->last.n; i++)
        if (tsm_str_cmp(p->units[i].name, r->first) >= 0 &&
            tsm_str_cmp(p->units[i].name, r->last) <= 0)
            p->units[n++] = p->units[i];
    p->nunits = r->last.n ? n : p->nunits;
}

static void leave_out_shards(struct tsm_plan *p, const uint64_t *without, size_t nwithout)
{
    size_t n = 0;
    for (size_t i = 0; i < p->nunits; i++) {
        bool out = false;
        for (size_t k = 0; k < nwithout && !out; k++)
            out = p->units[i].shard->id == without[k];
        if (!out)
            p->units[n++] = p->units[i];
    }
    p->nunits = n;
}

/* Loose files have no databases. */
static void forget_databases(const struct tsm_run *r)
{
    for (size_t i = 0; i < r->nsources; i++)
        r->c->stmt->sources[i].database = r->c->stmt->sources[i].rp = (struct tsm_str){0};
}

/* ---- all of it ------------------------------------------------------------------------------- */

static int answer(const struct tsm_select_source *from, struct tsm_query_ctx *q,
                  const uint64_t *without, size_t n, struct tsm_str question, struct tsm_sink *sink,
                  struct tsm_err *err)
{
    struct tsm_run *r;
    enum tsm_question kind = TSM_ASK_NAMES;
    int code = tsm_question_read(question, q, &kind, &r, err);
    struct teller k = {.op = {.take = take}, .r = r, .sink = sink};
    if (!code && q->loose)
        forget_databases(r);
    if (!code)
        code = from->open(from, r, err);
    leave_out_others(r);
    if (!code && n)
        code = tsm_plan_complete(r->plan, err);
    leave_out_shards(r->plan, without, n);
    k.heads = tsm_calloc(r->shape->naux + r->series.ndims + 4, sizeof *k.heads);
    if (!code && kind == TSM_ASK_NAMES)
        code = tell_names(&k, err);
    if (!code && kind == TSM_ASK_ROWS)
        code = tell_rows(&k, from, err);
    if (!code && kind == TSM_ASK_STATES)
        code = from->states(from, r, &k.op, err);
    tsm_free(k.heads);
    tsm_arena_release(&k.a);
    tsm_question_free(r);
    return code;
}

int tsm_source_answer_rest(struct tsm_query_ctx *q, const uint64_t *without, size_t n,
                           struct tsm_str question, struct tsm_sink *sink, struct tsm_err *err)
{
    return answer(tsm_source_shards(), q, without, n, question, sink, err);
}

int tsm_source_answer(const struct tsm_query_options *opt, struct tsm_str question,
                      struct tsm_sink *sink, struct tsm_err *err)
{
    struct tsm_query_ctx q;
    tsm_query_ctx_init(&q, opt);
    int code = tsm_strategy_begin(&q, err);
    if (!code)
        code = answer(opt->source ? opt->source : tsm_source_shards(), &q, NULL, 0, question, sink,
                      err);
    code = tsm_query_ctx_check(&q, code, err);
    if (opt->skipped)
        tsm_buf_str(opt->skipped, tsm_buf_view(&q.incomplete));
    tsm_query_ctx_release(&q);
    return code;
}
