/*
 * query/exec/series/filter_spans.c: conditions on fields, applied to summaries.
 *
 * A comparison with a missing value is false. So a row that passes `field > 5` lies within a block
 * of that field whose maximum is above 5. This holds whatever overwrites or deletes other values.
 */
#include "query/exec/series/filter_spans.h"

#include "base/account.h"
#include "base/alloc.h"
#include "base/sort.h"
#include "query/expr/eval.h"
#include "base/banned.h"

struct tsm_demand {
    enum tsm_token op;                  /* AND, OR, or a comparison with the field on its left */
    const struct tsm_demand *lhs, *rhs; /* AND, OR */
    size_t field;                       /* of the plan */
    enum tsm_type type;                 /* of the field */
    enum tsm_type compared;             /* as which it is compared, and the type of the constant */
    union tsm_value constant;           /* a boolean is in u */
};

/* ---- demands --------------------------------------------------------------------------------- */

static const struct tsm_expr *bare(const struct tsm_expr *e)
{
    while (e->kind == TSM_EXPR_PAREN)
        e = e->u.paren;
    return e;
}

/* The operator for swapped sides. */
static enum tsm_token mirrored(enum tsm_token op)
{
    return op == TSM_TOK_LT    ? TSM_TOK_GT
           : op == TSM_TOK_LTE ? TSM_TOK_GTE
           : op == TSM_TOK_GT  ? TSM_TOK_LT
           : op == TSM_TOK_GTE ? TSM_TOK_LTE
                               : op;
}

/* Converts as query/expr/eval_build.c does. False for comparisons with rules of their own. */
static bool set_constant(struct tsm_demand *d, const struct tsm_expr *e)
{
    d->compared = d->type;
    if (e->kind == TSM_EXPR_BOOLEAN) {
        d->constant.u = e->u.boolean;
        return d->type == TSM_BOOLEAN;
    }
    if (e->kind == TSM_EXPR_NUMBER) {
        d->compared = TSM_FLOAT;
        d->constant.f = e->u.number;
        return tsm_type_is_number(d->type);
    }
    if (e->kind != TSM_EXPR_INTEGER)
        return false;
    if (d->type == TSM_FLOAT)
        d->constant.f = (double)e->u.integer;
    else
        d->constant.i = e->u.integer;
    return d->type == TSM_UNSIGNED ? e->u.integer >= 0 : tsm_type_is_number(d->type);
}

static bool set_comparison(struct tsm_demand *d, const struct tsm_plan *p, const struct tsm_expr *e)
{
    const struct tsm_expr *lhs = bare(e->u.binary.lhs), *rhs = bare(e->u.binary.rhs);
    bool swapped = lhs->kind != TSM_EXPR_VAR;
    const struct tsm_expr *var = swapped ? rhs : lhs;
    if (var->kind != TSM_EXPR_VAR)
        return false;
    d->op = swapped ? mirrored(d->op) : d->op;
    d->field = tsm_plan_find_field(p, var->u.var.name, var->u.var.type);
    d->type = tsm_type_of(var->u.var.type);
    return d->field != SIZE_MAX && set_constant(d, swapped ? lhs : rhs);
}

const struct tsm_demand *tsm_demand_new(struct tsm_arena *a, const struct tsm_plan *p,
                                        const struct tsm_expr *filter)
{
    const struct tsm_expr *e = bare(filter);
    if (e->kind != TSM_EXPR_BINARY)
        return NULL;
    struct tsm_demand *d = tsm_arena_calloc(a, sizeof *d);
    d->op = e->u.binary.op;
    if (d->op != TSM_TOK_AND && d->op != TSM_TOK_OR) {
        bool compares = d->op == TSM_TOK_EQ || d->op == TSM_TOK_NEQ || mirrored(d->op) != d->op;
        return compares && set_comparison(d, p, e) ? d : NULL;
    }
    d->lhs = tsm_demand_new(a, p, e->u.binary.lhs);
    d->rhs = tsm_demand_new(a, p, e->u.binary.rhs);
    if (d->lhs && d->rhs)
        return d;
    return d->op == TSM_TOK_OR ? NULL : d->lhs ? d->lhs : d->rhs;
}

/* The sign of value - constant. value: as in a summary. */
static int compare(const struct tsm_demand *d, uint64_t value)
{
    union tsm_value v = {.u = value}, c = d->constant;
    if (d->compared == TSM_INTEGER)
        return (v.i > c.i) - (v.i < c.i);
    if (d->compared != TSM_FLOAT)
        return (v.u > c.u) - (v.u < c.u);
    double f = d->type == TSM_FLOAT ? v.f : d->type == TSM_INTEGER ? (double)v.i : (double)v.u;
    return (f > c.f) - (f < c.f);
}

static bool may_pass(const struct tsm_demand *d, const struct tsm_summary *s)
{
    int min = compare(d, s->min), max = compare(d, s->max);
    switch (d->op) {
    case TSM_TOK_LT:
        return min < 0;
    case TSM_TOK_LTE:
        return min <= 0;
    case TSM_TOK_GT:
        return max > 0;
    case TSM_TOK_GTE:
        return max >= 0;
    case TSM_TOK_EQ:
        return min <= 0 && max >= 0;
    default:
        return min != 0 || max != 0;
    }
}

/* ---- spans ----------------------------------------------------------------------------------- */

static void push(struct tsm_spans *to, struct tsm_span x)
{
    TSM_GROW(to->items, to->n + 1, to->cap);
    to->items[to->n++] = x;
}

static struct tsm_span common(struct tsm_span x, struct tsm_span y)
{
    return (struct tsm_span){x.tmin > y.tmin ? x.tmin : y.tmin, x.tmax < y.tmax ? x.tmax : y.tmax};
}

static int by_beginning(const void *x, const void *y)
{
    const struct tsm_span *a = x, *b = y;
    return (a->tmin > b->tmin) - (a->tmin < b->tmin);
}

static void sort_spans(struct tsm_spans *x)
{
    for (size_t i = 1; i < x->n; i++)
        if (x->items[i - 1].tmin > x->items[i].tmin) {
            tsm_sort(x->items, x->n, sizeof *x->items, by_beginning);
            return;
        }
}

/* Sorts spans, and joins those that overlap. With `barriers`, which are sorted, also joins those
 * between which none of these begins: each span costs a start of all scans. */
static void join(struct tsm_spans *x, const struct tsm_spans *barriers)
{
    size_t n = 0, b = 0;
    sort_spans(x);
    for (size_t i = 0; i < x->n; i++) {
        struct tsm_span next = x->items[i], *last = &x->items[n ? n - 1 : 0];
        while (barriers && b < barriers->n && barriers->items[b].tmin <= last->tmax)
            b++;
        bool open = barriers && (b == barriers->n || barriers->items[b].tmin >= next.tmin);
        if (n == 0 || (next.tmin > last->tmax && !open))
            x->items[n++] = next;
        else if (next.tmax > last->tmax)
            last->tmax = next.tmax;
    }
    x->n = n;
}

struct sorting {                /* the blocks of a key */
    const struct tsm_demand *d; /* NULL: any value may pass */
    struct tsm_span range;
    struct tsm_spans *passing, *failing;
};

static void sort_block(void *ctx, struct tsm_span block, const struct tsm_summary *summary)
{
    struct sorting *k = ctx;
    bool passes = !k->d || !summary || may_pass(k->d, summary);
    push(passes ? k->passing : k->failing, common(block, k->range));
}

static void spans_of_key(const struct tsm_demand *d, const struct tsm_shard *shard, uint32_t key,
                         struct tsm_span range, struct tsm_spans *out, struct tsm_spans *room)
{
    if (key == TSM_NO_KEY)
        return;
    struct sorting k = {tsm_shard_key_type(shard, key) == d->type ? d : NULL, range, out, room};
    room->n = 0;
    tsm_key_each_block(shard, key, range, sort_block, &k);
    sort_spans(room);
    join(out, room);
}

static void intersect(struct tsm_spans *x, const struct tsm_spans *y)
{
    struct tsm_spans both = {0};
    for (size_t i = 0, k = 0; i < x->n && k < y->n;) {
        struct tsm_span part = common(x->items[i], y->items[k]);
        if (part.tmin <= part.tmax)
            push(&both, part);
        if (x->items[i].tmax < y->items[k].tmax)
            i++;
        else
            k++;
    }
    tsm_free(x->items);
    *x = both;
}

void tsm_filter_spans(const struct tsm_demand *d, const struct tsm_shard *shard,
                      const uint32_t *keys, struct tsm_span range, struct tsm_spans *out,
                      struct tsm_spans *room)
{
    out->n = 0;
    if (range.tmin > range.tmax)
        return;
    if (!d || tsm_account_step(nullptr)) { /* The caller's next check reports the end. */
        push(out, range);
        return;
    }
    if (!d->lhs) {
        spans_of_key(d, shard, keys[d->field], range, out, room);
        return;
    }
    struct tsm_spans other = {0};
    tsm_filter_spans(d->lhs, shard, keys, range, out, room);
    if (d->op == TSM_TOK_OR || out->n)
        tsm_filter_spans(d->rhs, shard, keys, range, &other, room);
    if (d->op == TSM_TOK_AND) {
        intersect(out, &other);
    } else {
        for (size_t i = 0; i < other.n; i++)
            push(out, other.items[i]);
        join(out, NULL);
    }
    tsm_free(other.items);
}
