/*
 * query/exec/subquery/subquery_plan.c: flattens a subquery if the order of its rows does not
 * matter.
 */
#include "query/exec/subquery/subquery_plan.h"

#include "base/account.h"
#include "base/alloc.h"
#include "influxql/sql_form.h"
#include "query/exec/formulas.h"
#include "query/exec/source.h"
#include "query/exec/window.h"
#include "query/expr/functions.h"
#include "query/expr/mixed.h"
#include "query/plan/computed.h"
#include "base/banned.h"

/* ---- formulas -------------------------------------------------------------------------------- */

struct planner {
    const struct tsm_run *b; /* the subquery */
    struct tsm_run *f;
    size_t capitems;
    size_t field; /* one that the last column reads; SIZE_MAX: none */
    bool signs;   /* of the last column; see tsm_formula */
    bool refused;
};

/* As subquery.c finds it: for a condition by the name that an answer would show. */
static const struct tsm_out_column *find_column(const struct tsm_run *b, struct tsm_str name,
                                                bool shown)
{
    for (size_t i = 1; i < b->shape->nshown; i++) {
        const struct tsm_out_column *c = &b->shape->columns[i];
        if (tsm_str_eq(shown ? c->head.name : c->name, name))
            return c;
    }
    return NULL;
}

static bool note_field(void *ctx, const struct tsm_expr *e)
{
    struct planner *k = ctx;
    k->refused |= e->kind == TSM_EXPR_BINARY && e->u.binary.op == TSM_OP_EITHER;
    k->signs |= k->b->c->computed &&
                (e->kind == TSM_EXPR_UNSIGNED ||
                 (e->kind == TSM_EXPR_BINARY &&
                  (e->u.binary.op == TSM_TOK_DIV || e->u.binary.op == TSM_TOK_MOD)) ||
                 (e->kind == TSM_EXPR_VAR && e->u.var.type == TSM_DATA_UNSIGNED));
    if (e->kind == TSM_EXPR_VAR && e->u.var.type == TSM_DATA_TAG && k->b->c->computed) {
        tsm_plan_tag(k->f->plan, e->u.var.name);
    } else if (e->kind == TSM_EXPR_VAR) {
        k->field = tsm_plan_find_field(k->f->plan, e->u.var.name, e->u.var.type);
        k->refused = k->refused || k->field == SIZE_MAX;
    }
    return true;
}

/* Accepts a field, or a value that is computed from fields. If the column has no value without one
 * of them, that field can give the times. */
static bool check_column(struct planner *k, const struct tsm_out_column *c, enum tsm_type type)
{
    bool sql = c && tsm_expr_contains(c->expr, tsm_expr_has_sql_arguments);
    k->field = SIZE_MAX;
    k->signs = false;
    if (!c || !tsm_type_converts(c->type, type) ||
        (c->program && !tsm_type_is_number(c->type) && !(sql && c->type == TSM_STRING)) ||
        (c->program && k->b->c->computed && !sql && !tsm_computed_field(c->expr)))
        k->refused = true;
    else
        tsm_expr_walk(c->expr, note_field, k);
    const struct tsm_expr *needed = sql && !k->refused ? tsm_computed_field(c->expr) : NULL;
    if (needed)
        k->field = tsm_plan_find_field(k->f->plan, needed->u.var.name, needed->u.var.type);
    if (sql && k->field == SIZE_MAX && k->f->plan->nfields)
        k->field = 0;
    k->f->formulas->by_row |= sql && (!needed || c->type == TSM_STRING);
    return !k->refused;
}

static size_t add_formula(struct planner *k, struct tsm_formula item)
{
    struct tsm_formulas *all = k->f->formulas;
    TSM_GROW(all->items, all->n + 1, k->capitems);
    all->items[all->n] = item;
    return all->n++;
}

/* What the condition sees of a name that is no column. */
static struct tsm_expr *tag_or_nothing(struct planner *k, struct tsm_str name)
{
    bool is_tag = tsm_names_find(k->b->series.dims, k->b->series.ndims, name) != SIZE_MAX;
    struct tsm_expr *e = tsm_expr_new(&k->f->arena, is_tag ? TSM_EXPR_VAR : TSM_EXPR_STRING);
    if (is_tag) {
        e->u.var.name = name;
        e->u.var.type = TSM_DATA_TAG;
        tsm_plan_tag(k->f->plan, name);
    } else {
        e->u.string = TSM_STR("");
    }
    return e;
}

static bool add_named(void *ctx, const struct tsm_expr *e)
{
    enum { MOST_NAMES = 64 }; /* they are searched one by one */
    struct planner *k = ctx;
    const struct tsm_formulas *all = k->f->formulas;
    k->refused |= tsm_account_work(k->b->shape->nshown, nullptr) != TSM_OK;
    if (e->kind != TSM_EXPR_VAR || k->refused)
        return !k->refused;
    struct tsm_str name = e->u.var.name;
    const struct tsm_out_column *c = find_column(k->b, name, true);
    enum tsm_type type = c ? tsm_type_of(e->u.var.type) : TSM_STRING;
    if (c && type == TSM_NONE)
        type = c->type;
    for (size_t i = 0; i < all->n; i++) {
        if (tsm_str_eq(all->items[i].name, name)) {
            k->refused = all->items[i].type != type;
            return true;
        }
    }
    k->refused = all->n == MOST_NAMES;
    if (!c || check_column(k, c, type))
        add_formula(
            k, (struct tsm_formula){name, c ? c->expr : tag_or_nothing(k, name), type, k->signs});
    return true;
}

static size_t formula_for(struct planner *k, const struct tsm_out_column *c, enum tsm_type type)
{
    const struct tsm_formulas *all = k->f->formulas;
    if (!c->program && c->type == type && !all->condition)
        return SIZE_MAX;
    for (size_t i = 0; i < all->n; i++)
        if (all->items[i].expr == c->expr && all->items[i].type == type)
            return i;
    return add_formula(k, (struct tsm_formula){TSM_STR(""), c->expr, type, k->signs});
}

/* The transforms around a call stay with the outer SELECT. */
static void add_call(struct planner *k, const struct tsm_call *outer)
{
    struct tsm_shape *s = k->f->shape;
    const struct tsm_out_column *c = find_column(k->b, outer->field, false);
    enum tsm_type type = tsm_type_of(outer->arg);
    k->refused = !check_column(k, c, type) || k->field == SIZE_MAX ||
                 tsm_account_work(k->b->shape->nshown, nullptr);
    if (k->refused)
        return;
    k->f->formulas->of_call[s->ncalls] = formula_for(k, c, type);
    s->calls[s->ncalls++] = (struct tsm_call){
        .fn = outer->fn,
        .outer = outer->fn,
        .field = k->f->plan->fields[k->field].name,
        .arg = outer->arg,
        .points = outer->points,
        .out = outer->points,
        .known = true,
        .before = outer->before == TSM_ALL_BEFORE ? TSM_ALL_BEFORE : 0,
        .index = k->field};
}

static bool note_key_input(void *ctx, const struct tsm_expr *e)
{
    struct planner *k = ctx;
    if (e->kind == TSM_EXPR_VAR && e->u.var.type == TSM_DATA_TAG)
        tsm_plan_tag(k->f->plan, e->u.var.name);
    return true;
}

/* Takes the keys of `from` by which the outer SELECT groups. */
static void add_keys(struct planner *k, const struct tsm_run *from)
{
    struct tsm_run *f = k->f;
    for (size_t i = 0; i < from->nkeys; i++) {
        if (tsm_names_find(f->groups.dims, f->groups.ndims, from->keys[i].name) == SIZE_MAX)
            continue;
        tsm_expr_walk(from->keys[i].expr, note_key_input, k);
        f->keys[f->nkeys++] = from->keys[i];
        f->formulas->by_row = true;
    }
}

/* Whether the rows alone tell their intervals, and the keys of r read what is stored. */
static bool can_fold_by_row(const struct tsm_run *f, const struct tsm_run *r)
{
    for (size_t i = 0; i < f->shape->ncalls; i++)
        if (f->shape->calls[i].before ||
            !tsm_function_takes(f->shape->calls[i].fn, tsm_type_of(f->shape->calls[i].arg)))
            return false;
    return !f->c->nparts && (!r->nkeys || r->inner[0]->filtered) &&
           (!f->c->interval || tsm_windows_tile(f->c, f->c->tmin, f->c->tmax));
}

static bool make_shape(struct tsm_run *f, const struct tsm_run *r)
{
    struct planner k = {.b = r->inner[0], .f = f};
    struct tsm_arena *a = &f->arena;
    size_t ncalls = r->shape->ncalls;
    f->shape = tsm_arena_alloc(a, sizeof *f->shape);
    *f->shape = (struct tsm_shape){.calls = tsm_arena_calloc(a, ncalls * sizeof *f->shape->calls),
                                   .columns = k.b->shape->columns,
                                   .ncolumns = 1,
                                   .condition = k.b->shape->condition};
    f->formulas = tsm_arena_calloc(a, sizeof *f->formulas);
    f->formulas->of_call = tsm_arena_calloc(a, ncalls * sizeof *f->formulas->of_call);
    f->formulas->by_row = r->q->opt->source && r->q->opt->source->by_row;
    f->keys = tsm_arena_alloc(a, (r->nkeys + k.b->nkeys + 1) * sizeof *f->keys);
    add_keys(&k, r);
    add_keys(&k, k.b);
    k.refused = k.b->nkeys && k.b->filter; /* which may take a key for a tag */
    if (k.b->filter) {
        f->formulas->condition = tsm_expr_copy(a, k.b->filter);
        tsm_expr_walk(k.b->filter, add_named, &k);
    }
    f->formulas->nnamed = f->formulas->n;
    for (size_t i = 0; i < ncalls && !k.refused; i++)
        add_call(&k, &r->shape->calls[i]);
    return !k.refused && (!f->formulas->by_row || can_fold_by_row(f, r));
}

/* ---- the SELECT ------------------------------------------------------------------------------ */

static void intersect_range(struct tsm_compiled *c, int64_t tmin, int64_t tmax)
{
    c->tmin = tmin > c->tmin ? tmin : c->tmin;
    c->tmax = tmax < c->tmax ? tmax : c->tmax;
}

static void compile(struct tsm_run *f, const struct tsm_run *r)
{
    const struct tsm_run *b = r->inner[0];
    struct tsm_select *s = tsm_arena_alloc(&f->arena, sizeof *s);
    struct tsm_compiled *c = f->c = tsm_arena_alloc(&f->arena, sizeof *c);
    *s = *b->c->stmt;
    s->location = r->c->stmt->location;
    *c = *b->c;
    c->stmt = s;
    c->interval = r->c->interval;
    c->offset = r->c->offset;
    c->months = r->c->months;
    c->parts = r->c->parts;
    c->nparts = r->c->nparts;
    c->fill = TSM_FILL_NULL;
    c->carry = false;
    intersect_range(c, c->shard_tmin, c->shard_tmax);
    intersect_range(c, b->rows_min, b->rows_max);
    if (b->before ==
        TSM_ALL_BEFORE) { /* only the hidden last() of fill(carry) reads earlier rows */
        c->shard_tmin = c->tmin;
        intersect_range(c, r->c->tmin, r->c->tmax);
    }
}

static void set_dimensions(struct tsm_run *f, const struct tsm_run *r)
{
    f->series = f->groups = (struct tsm_series_table){
        .dims = r->groups.dims, .ndims = r->groups.ndims - r->c->nparts, .outer = r->groups.outer};
    f->plan->dimensions = f->groups.dims;
    f->plan->ndimensions = f->groups.ndims;
    for (size_t i = 0; i < f->groups.ndims; i++)
        f->nested = f->nested || !f->groups.outer[i];
    f->plan->outer = f->nested ? f->groups.outer : NULL;
}

struct tsm_run *tsm_subquery_plan_new(const struct tsm_run *r)
{
    if (!tsm_strategy_allows(r, TSM_USE_SUBQUERY_FLATTENING))
        return NULL;
    const struct tsm_run *b = r->inner[0];
    struct tsm_run *f = tsm_alloc(sizeof *f);
    /* With `parts`, the states of several machines are passed on as they come. */
    *f = (struct tsm_run){
        .q = r->q, .nsources = b->nsources, .jobs = r->jobs, .memory = r->memory, .parts = 1};
    f->plan = tsm_arena_calloc(&f->arena, sizeof *f->plan);
    tsm_plan_copy(f->plan, b->plan);
    compile(f, r);
    set_dimensions(f, r);
    if (make_shape(f, r) && f->c->tmin <= f->c->tmax)
        return f;
    tsm_subquery_plan_free(f);
    return NULL;
}

void tsm_subquery_plan_free(struct tsm_run *f)
{
    if (!f)
        return;
    tsm_free(f->formulas->items);
    tsm_plan_release(f->plan);
    tsm_series_table_release(&f->series);
    tsm_series_table_release(&f->groups);
    tsm_arena_release(&f->arena);
    tsm_free(f);
}
