/* query/exec/formulas.c: evaluates formulas as project.c and subquery.c would, but omits nulls. */
#include "query/exec/formulas.h"

#include <math.h>

#include "base/alloc.h"
#include "codec/vector.h"
#include "base/banned.h"

struct column {
    const struct tsm_expr_program *program;
    struct tsm_program_space *space;
    bool *wanted; /* per field of the plan */
    uint64_t *converted;
    size_t cap;
};

struct tsm_calculator {
    const struct tsm_run *r;
    struct tsm_arena arena;
    struct column *columns;  /* per formula */
    struct tsm_cells *cells; /* the same */
    const struct tsm_expr_program *condition;
    struct tsm_program_space *space;
    uint8_t *mask;
    int64_t *t; /* of the rows that are kept */
    char *values;
    size_t cap;
};

/* ---- what is read ---------------------------------------------------------------------------- */

struct marking {
    const struct tsm_plan *plan;
    bool *wanted;
};

static bool mark_field(void *ctx, const struct tsm_expr *e)
{
    const struct marking *m = ctx;
    size_t field = e->kind == TSM_EXPR_VAR
                       ? tsm_plan_find_field(m->plan, e->u.var.name, e->u.var.type)
                       : SIZE_MAX;
    if (field != SIZE_MAX)
        m->wanted[field] = true;
    return true;
}

/* The caller frees the result. */
static bool *find_wanted(const struct tsm_run *r, size_t formula)
{
    struct marking m = {r->plan, tsm_calloc(r->plan->nfields + 1, sizeof *m.wanted)};
    tsm_expr_walk(r->formulas->items[formula].expr, mark_field, &m);
    for (size_t i = 0; i < r->formulas->nnamed; i++)
        tsm_expr_walk(r->formulas->items[i].expr, mark_field, &m);
    return m.wanted;
}

bool tsm_formula_reads(const struct tsm_run *r, size_t formula, size_t field)
{
    if (formula == SIZE_MAX)
        return false;
    bool *wanted = find_wanted(r, formula), reads = wanted[field];
    tsm_free(wanted);
    return reads;
}

static size_t named_input(void *ctx, const struct tsm_expr *e, enum tsm_type *type)
{
    const struct tsm_formulas *f = ctx;
    *type = TSM_NONE;
    for (size_t i = 0; i < f->nnamed && e->kind == TSM_EXPR_VAR; i++) {
        if (tsm_str_eq(f->items[i].name, e->u.var.name)) {
            *type = f->items[i].type;
            return i;
        }
    }
    return 0;
}

struct tsm_calculator *tsm_calculator_new(const struct tsm_run *r)
{
    struct tsm_formulas *f = r->formulas;
    struct tsm_calculator *c = tsm_calloc(1, sizeof *c);
    c->r = r;
    c->columns = tsm_arena_calloc(&c->arena, (f->n + 1) * sizeof *c->columns);
    c->cells = tsm_arena_calloc(&c->arena, (f->n + 1) * sizeof *c->cells);
    for (size_t i = 0; i < f->n; i++) {
        c->columns[i].program = tsm_program_new(&c->arena, f->items[i].expr, TSM_RULES_ARGUMENT,
                                                tsm_row_input, r->plan);
        c->columns[i].space = tsm_program_space_new();
        c->columns[i].wanted = find_wanted(r, i);
    }
    if (f->condition)
        c->condition = tsm_program_new(&c->arena, f->condition, TSM_RULES_SUBQUERY, named_input, f);
    c->space = tsm_program_space_new();
    return c;
}

void tsm_calculator_free(struct tsm_calculator *c)
{
    if (!c)
        return;
    for (size_t i = 0; i < c->r->formulas->n; i++) {
        tsm_program_space_free(c->columns[i].space);
        tsm_free(c->columns[i].wanted);
        tsm_free(c->columns[i].converted);
    }
    tsm_program_space_free(c->space);
    tsm_free(c->mask);
    tsm_free(c->t);
    tsm_free(c->values);
    tsm_arena_release(&c->arena);
    tsm_free(c);
}

const bool *tsm_calculator_wanted(const struct tsm_calculator *c, size_t formula)
{
    return c->columns[formula].wanted;
}

/* ---- a batch --------------------------------------------------------------------------------- */

static bool has_nan(const struct tsm_cells *v, size_t n)
{
    if (tsm_vector_pays(n) && !tsm_vector_has_nan(v->v.f, n))
        return false;
    for (size_t i = 0; i < n; i++)
        if (isnan(v->v.f[i]) && !(v->nulls && v->nulls[i]))
            return true;
    return false;
}

static int compute(struct tsm_calculator *c, size_t formula, const struct tsm_batch *b,
                   struct tsm_err *err)
{
    struct column *column = &c->columns[formula];
    struct tsm_cells *v = &c->cells[formula];
    enum tsm_type want = c->r->formulas->items[formula].type;
    int code = tsm_program_run(column->program, column->space, b->t, b->columns, b->n, v, err);
    if (code)
        return code;
    size_t n = v->constant ? 1 : b->n;
    if (!tsm_type_converts(v->type, want) || (v->type == TSM_FLOAT && has_nan(v, n)))
        return tsm_needs_rows(err);
    if (v->constant && v->type == TSM_STRING) /* a missing tag is an empty one */
        v->nulls = NULL;
    if ((v->type == TSM_FLOAT) != (want == TSM_FLOAT)) {
        TSM_GROW(column->converted, n, column->cap);
        tsm_convert_numbers(v->type, v->v.p, n, want, column->converted);
        v->v.p = column->converted;
    }
    v->type = want;
    return TSM_OK;
}

static void make_room(struct tsm_calculator *c, size_t n)
{
    if (n <= c->cap)
        return;
    c->cap = n;
    c->mask = tsm_realloc(c->mask, n);
    c->t = tsm_realloc_array(c->t, n, sizeof *c->t);
    c->values = tsm_realloc_array(c->values, n, sizeof(struct tsm_str));
}

/* Copies the rows that pass and have a value. Returns how many there are. */
static size_t keep_rows(struct tsm_calculator *c, const struct tsm_batch *b,
                        const struct tsm_cells *v)
{
    const uint8_t *mask = c->condition ? c->mask : NULL, *nulls = v->nulls;
    const char *from = v->v.p;
    size_t size = tsm_value_size(v->type), kept = 0;
    for (size_t i = 0; i < b->n; i++) {
        c->t[kept] = b->t[i];
        if (size == 8)
            memcpy(c->values + kept * 8, from + i * 8, 8);
        else
            memcpy(c->values + kept * size, from + i * size, size);
        kept += (mask ? mask[i] != 0 : 1) & (nulls ? nulls[i] == 0 : 1);
    }
    return kept;
}

int tsm_calculate(struct tsm_calculator *c, size_t formula, struct tsm_batch *b,
                  const void **values, struct tsm_err *err)
{
    const struct tsm_cells *v = &c->cells[formula];
    size_t nnamed = c->r->formulas->nnamed, passing = b->n;
    int code = formula < nnamed ? TSM_OK : compute(c, formula, b, err);
    make_room(c, b->n);
    for (size_t i = 0; i < nnamed && !code; i++)
        code = compute(c, i, b, err);
    if (!code && c->condition)
        code = tsm_program_filter(c->condition, c->space, b->t, c->cells, b->n, c->mask, &passing,
                                  err);
    if (code || v->constant)
        return code ? code : tsm_needs_rows(err);
    *values = v->v.p;
    if (passing == b->n && !v->nulls)
        return TSM_OK;
    b->n = passing ? keep_rows(c, b, v) : 0;
    b->t = c->t;
    *values = c->values;
    return TSM_OK;
}
