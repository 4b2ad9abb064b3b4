/* query/exec/meter/range_types.c: finds the names on which shards disagree, and their types. */
#include "query/exec/meter/range_types.h"

#include "query/exec/conflict.h"
#include "query/exec/meter/ranges.h"
#include "base/banned.h"

/* Finds the SELECT, r or one below it, that has the same sources as s; or NULL. */
static const struct tsm_run *find_reader(const struct tsm_run *r, const struct tsm_select *s)
{
    if (!r || (r->c->stmt->sources == s->sources && r->c->stmt->nsources == s->nsources))
        return r;
    const struct tsm_run *found = NULL;
    for (size_t i = 0; i < r->nsources && !found; i++)
        found = find_reader(r->inner[i], s);
    return found;
}

/* Searches and the hidden subqueries of meters repeat the sources of a SELECT, and must see the
 * same types. Returns that SELECT, or NULL. */
static const struct tsm_run *find_original(const struct tsm_run *r)
{
    const struct tsm_run *top = r;
    while (top->outer && !top->c->meter)
        top = top->outer;
    const struct tsm_run *found = find_reader(top->outer ? top->outer : top->c->searches,
                                              r->c->stmt);
    return found == r ? NULL : found;
}

/* Lists the names that have more than one type, in ascending order. */
static struct tsm_str *list_disputed(struct tsm_plan *p, size_t *n)
{
    struct tsm_name_set names = {0}, typed = {0}, disputed = {0};
    for (const struct tsm_unit *u = p->units; u < p->units + p->nunits; u++) {
        for (size_t i = 0; i < u->nfields + u->ntags; i++) {
            struct tsm_str name = i < u->nfields ? u->fields[i].name : u->tags[i - u->nfields];
            enum tsm_data_type type = i < u->nfields ? u->fields[i].type : TSM_DATA_TAG;
            size_t nnames = names.n, ntyped = typed.n;
            if (tsm_name_set_add(&typed, name, type) == ntyped &&
                tsm_name_set_add(&names, name, 0) < nnames)
                tsm_name_set_add(&disputed, name, 0);
        }
    }
    struct tsm_str *list = tsm_name_set_list(&disputed, &p->arena, n);
    tsm_name_set_release(&names);
    tsm_name_set_release(&typed);
    tsm_name_set_release(&disputed);
    return list;
}

static enum tsm_data_type winner(enum tsm_data_type x, enum tsm_data_type y)
{
    return tsm_data_type_less(x, y) ? y : x;
}

/* The type of a name over the newest unit of each measurement that has it. One machine's units
 * ascend in time; those of a split measurement are compared by their shards. */
static enum tsm_data_type newest_type(const struct tsm_plan *p, struct tsm_str name)
{
    enum tsm_data_type type = TSM_DATA_UNKNOWN;
    const struct tsm_unit *newest = NULL;
    for (const struct tsm_unit *u = p->units; u < p->units + p->nunits; u++) {
        if (tsm_unit_type(u, name) == TSM_DATA_UNKNOWN)
            continue;
        if (newest && (u->source != newest->source || !tsm_str_eq(u->name, newest->name)))
            type = winner(type, tsm_unit_type(newest, name));
        else if (newest && tsm_conflict_shards_end(u) < tsm_conflict_shards_end(newest))
            continue;
        newest = u;
    }
    return newest ? winner(type, tsm_unit_type(newest, name)) : type;
}

struct use {
    struct tsm_str name;
    bool found;
};

static bool find_name(void *use, const struct tsm_expr *e)
{
    struct use *u = use;
    u->found |= e->kind == TSM_EXPR_VAR && tsm_str_eq(e->u.var.name, u->name);
    return true;
}

static bool find_bitwise(void *use, const struct tsm_expr *e)
{
    if (e->kind != TSM_EXPR_BINARY || e->u.binary.op < TSM_TOK_BITWISE_AND ||
        e->u.binary.op > TSM_TOK_BITWISE_XOR)
        return true;
    tsm_expr_walk(e, find_name, use);
    return false;
}

/* Whether r or an outer SELECT applies a bitwise operator to the name. Floats have no bits. */
static bool needs_bits(const struct tsm_run *r, struct tsm_str name)
{
    struct use u = {.name = name};
    for (; r; r = r->outer) {
        for (size_t i = 0; i < r->c->nfields; i++)
            tsm_expr_walk(r->c->fields[i].expr, find_bitwise, &u);
        tsm_expr_walk(r->c->condition, find_bitwise, &u);
    }
    return u.found;
}

/* in_range: a plan with only the shards of the range. */
static struct tsm_range_type choose(const struct tsm_run *r, struct tsm_plan *in_range,
                                    struct tsm_str name)
{
    struct tsm_plan *p = r->plan;
    struct tsm_range_type t = {name, tsm_plan_type(in_range, name), tsm_plan_type(p, name),
                               r->subqueries};
    for (size_t i = 0; i < in_range->nunits; i++)
        t.mixed |= tsm_unit_field_find(&in_range->units[i], name) &&
                   tsm_unit_type(&in_range->units[i], name) != t.type;
    for (size_t i = 0; i < p->nunits; i++)
        if (r->inner[p->units[i].source]) /* a subquery has chosen its own types */
            t.type = winner(t.type, tsm_unit_type(&p->units[i], name));
    if (t.type == TSM_DATA_UNKNOWN)
        t.type = newest_type(p, name);
    /* An earlier float keeps its fraction, even if the range has integers. */
    if (tsm_data_type_is_number(t.type) && !needs_bits(r, name))
        t.type = winner(t.type, t.widest);
    return t;
}

int tsm_range_types_choose(struct tsm_run *r, const struct tsm_select_source *source,
                           struct tsm_err *err)
{
    struct tsm_plan *p = r->plan;
    const struct tsm_run *original = find_original(r);
    if (original) {
        p->range_types = original->plan->range_types;
        p->nrange_types = original->plan->nrange_types;
    }
    /* The units of measurements come before those of subqueries. */
    if (original || !r->c->strict || p->nunits < 2 || r->inner[p->units->source])
        return TSM_OK;
    struct tsm_period range = tsm_range_asked(r);
    if (range.min == r->c->shard_tmin && range.max == r->c->shard_tmax)
        return TSM_OK;
    size_t n;
    const struct tsm_str *names = list_disputed(p, &n);
    if (!n)
        return TSM_OK;

    struct tsm_compiled c = *r->c;
    struct tsm_plan in_range = {0};
    struct tsm_run probe = {
        .q = r->q, .c = &c, .plan = &in_range, .shape = r->shape, .nsources = r->nsources};
    c.shard_tmin = range.min;
    c.shard_tmax = range.max;
    int code = range.min <= range.max ? source->open(source, &probe, err) : TSM_OK;
    struct tsm_range_type *types = tsm_arena_alloc(&p->arena, n * sizeof *types);
    for (size_t i = 0; i < n; i++)
        types[i] = choose(r, &in_range, names[i]);
    p->range_types = types;
    p->nrange_types = n;
    tsm_plan_release(&in_range);
    tsm_arena_release(&probe.arena);
    return code;
}
