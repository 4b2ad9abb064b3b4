/*
 * query/exec/aggregate/state.c: the points or values that a function keeps, and their form for the
 * network.
 */
#include "query/exec/aggregate/state.h"

#include "base/alloc.h"
#include "base/banned.h"

/* ---- room ------------------------------------------------------------------------------------ */

static void resize(struct tsm_agg_state *s, size_t cap)
{
    size_t n = cap ? cap : 1;
    if (!s->values || s->timed)
        s->t = tsm_realloc_array(s->t, n - s->omitted, sizeof *s->t);
    if (s->values)
        s->v = tsm_realloc_array(s->v, n, sizeof *s->v);
    else
        s->p = tsm_realloc_array(s->p, n, sizeof *s->p);
    s->cap = cap;
}

void tsm_agg_state_release(struct tsm_agg_state *s)
{
    tsm_free(s->t);
    tsm_free(s->p);
    tsm_free(s->v);
    *s = (struct tsm_agg_state){0};
}

struct tsm_agg_state *tsm_agg_state_reuse(struct tsm_agg_state *s, enum tsm_function fn,
                                          enum tsm_type type)
{
    *s = (struct tsm_agg_state){.fn = fn, .type = type, .t = s->t, .p = s->p, .cap = s->cap};
    return s;
}

size_t tsm_agg_state_grow(struct tsm_agg_state *s, size_t n)
{
    size_t was = s->cap, cap = was + was / 2 + 4;
    resize(s, cap < s->n + n ? s->n + n : cap);
    return s->cap - was;
}

size_t tsm_agg_state_shrink(struct tsm_agg_state *s)
{
    size_t spare = s->cap - s->n;
    if (spare)
        resize(s, s->n);
    return spare;
}

size_t tsm_agg_state_width(const struct tsm_agg_state *s)
{
    return (s->values ? sizeof *s->v : sizeof *s->p) + (!s->values || s->timed ? sizeof *s->t : 0);
}

void tsm_agg_state_keep(struct tsm_agg_state *s, const int64_t *t, const void *v, size_t n,
                        struct tsm_arena *text)
{
    if (s->timed)
        memcpy(s->t + (s->n - s->omitted), t, n * sizeof *t);
    if (tsm_type_is_number(s->type))
        memcpy(s->v + s->n, v, n * sizeof *s->v);
    else
        for (size_t i = 0; i < n; i++)
            s->v[s->n + i] = tsm_num_at(s->type, v, i, text);
    s->n += n;
}

size_t tsm_agg_state_share_times(struct tsm_agg_state *s, size_t n)
{
    size_t at = s->n - s->omitted - n;
    if (n == 0 || at < n || memcmp(s->t + at - n, s->t + at, n * sizeof *s->t) != 0)
        return at;
    s->omitted += n;
    return at - n;
}

/* ---- the state as rows ----------------------------------------------------------------------- */

static enum tsm_layout layout_of(const struct tsm_agg_state *s)
{
    return s->values ? TSM_LAYOUT_WORD
                     : tsm_accumulator_table[tsm_fold_kind(s->fn, s->type)].layout;
}

/* Sets the types of the columns. Returns how many there are. */
static size_t column_types(const struct tsm_agg_state *s, enum tsm_type types[TSM_STATE_COLUMNS])
{
    enum tsm_layout layout = layout_of(s);
    types[0] = TSM_TIME;
    bool packed = layout == TSM_LAYOUT_MOMENTS || layout == TSM_LAYOUT_PRODUCTS;
    types[1] = layout == TSM_LAYOUT_SUM     ? TSM_FLOAT
               : layout == TSM_LAYOUT_COUNT ? TSM_INTEGER
               : packed                     ? TSM_STRING
                                            : s->type;
    types[2] = layout == TSM_LAYOUT_PAIR    ? s->type
               : layout == TSM_LAYOUT_POINT ? TSM_TIME
                                            : TSM_UNSIGNED;
    return s->values ? 2 : 3;
}

static union tsm_num number(const struct tsm_agg_state *s, enum tsm_layout layout, size_t column,
                            size_t i, struct tsm_arena *a)
{
    if (column == 0)
        return (union tsm_num){.i = s->t ? s->t[i] : 0};
    if (s->values)
        return s->v[i];
    bool moments = layout == TSM_LAYOUT_MOMENTS;
    if ((moments || layout == TSM_LAYOUT_PRODUCTS) && column == 2)
        return (union tsm_num){.u = moments ? s->p[i].moments.n : s->p[i].products->n};
    if (moments || layout == TSM_LAYOUT_PRODUCTS) {
        struct tsm_str *packed = tsm_arena_alloc(a, sizeof *packed);
        *packed = moments ? tsm_moments_pack(&s->p[i].moments, a)
                          : tsm_products_pack(s->p[i].products, a);
        return (union tsm_num){.s = packed};
    }
    if (column == 1)
        return s->p[i].v;
    return layout == TSM_LAYOUT_COUNT ? (union tsm_num){.u = 0} : s->p[i].x.hi;
}

enum { MOST_PARTS = 40 }; /* a finite sum never needs more doubles */

/* Splits a point's sum into doubles, at least one. A sum that is too large for a double becomes
 * infinite. */
static size_t sum_parts(const struct tsm_partial *p, double parts[MOST_PARTS])
{
    size_t n = tsm_exact_parts(&p->sum, parts, MOST_PARTS);
    if (n > 0 && n != SIZE_MAX)
        return n;
    parts[0] = tsm_exact_value(&p->sum);
    return 1;
}

static struct tsm_rows save_sums(const struct tsm_agg_state *s, struct tsm_arena *a)
{
    double parts[MOST_PARTS];
    size_t rows = 0, at = 0;
    for (size_t i = 0; i < s->n; i++)
        rows += sum_parts(&s->p[i], parts);
    int64_t *t = tsm_arena_alloc(a, (rows + 1) * sizeof *t);
    double *v = tsm_arena_alloc(a, (rows + 1) * sizeof *v);
    uint64_t *counts = tsm_arena_calloc(a, (rows + 1) * sizeof *counts);
    for (size_t i = 0; i < s->n; i++) {
        size_t n = sum_parts(&s->p[i], parts);
        counts[at] = s->p[i].n;
        for (size_t k = 0; k < n; k++, at++) {
            t[at] = s->t[i];
            v[at] = parts[k];
        }
    }
    struct tsm_cells *cells = tsm_arena_calloc(a, TSM_STATE_COLUMNS * sizeof *cells);
    cells[0] = (struct tsm_cells){.type = TSM_TIME, .v.i = t};
    cells[1] = (struct tsm_cells){.type = TSM_FLOAT, .v.f = v};
    cells[2] = (struct tsm_cells){.type = TSM_UNSIGNED, .v.u = counts};
    return (struct tsm_rows){rows, cells};
}

static int load_sums(struct tsm_agg_state *s, const struct tsm_cells *c, size_t n,
                     struct tsm_arena *a, struct tsm_err *err)
{
    enum tsm_layout layout = layout_of(s);
    for (size_t i = 0; i < n; i++) {
        bool fresh;
        struct tsm_partial *p = tsm_agg_state_point(s, 0, c[0].v.i[i], &fresh);
        if (fresh)
            memset(p, 0, sizeof *p);
        if (fresh && layout == TSM_LAYOUT_PRODUCTS)
            p->products = tsm_products_new(a);
        if (layout == TSM_LAYOUT_SUM) {
            tsm_exact_add(&p->sum, &c[1].v.f[i], 1, a);
            p->n += c[2].v.u[i];
        } else if (layout == TSM_LAYOUT_MOMENTS
                       ? !tsm_moments_join_packed(&p->moments, c[1].v.s[i], c[2].v.u[i], a)
                       : !tsm_products_join_packed(p->products, c[1].v.s[i], c[2].v.u[i], a)) {
            return tsm_err_set(err, TSM_ECORRUPT, "the sums of %s() cannot be read",
                               tsm_function_name(s->fn));
        }
    }
    return TSM_OK;
}

struct tsm_rows tsm_agg_state_save(const struct tsm_agg_state *s, struct tsm_arena *a)
{
    enum tsm_type types[TSM_STATE_COLUMNS];
    size_t ncolumns = column_types(s, types);
    enum tsm_layout layout = layout_of(s);
    if (layout == TSM_LAYOUT_SUM)
        return save_sums(s, a);
    struct tsm_cells *cells = tsm_arena_calloc(a, ncolumns * sizeof *cells);
    for (size_t c = 0; c < ncolumns; c++) {
        void *to = tsm_arena_alloc(a, (s->n + 1) * tsm_value_size(types[c]));
        for (size_t i = 0; i < s->n; i++) {
            union tsm_num v = number(s, layout, c, i, a);
            if (types[c] == TSM_STRING)
                ((struct tsm_str *)to)[i] = *v.s;
            else if (types[c] == TSM_BOOLEAN)
                ((uint8_t *)to)[i] = (uint8_t)v.u;
            else
                ((union tsm_num *)to)[i] = v;
        }
        cells[c] = (struct tsm_cells){.type = types[c], .v.p = to};
    }
    return (struct tsm_rows){s->n, cells};
}

int tsm_agg_state_load(struct tsm_agg_state *s, const struct tsm_rows *rows, size_t ncolumns,
                       struct tsm_arena *text, struct tsm_err *err)
{
    enum tsm_type types[TSM_STATE_COLUMNS];
    const struct tsm_cells *c = rows->columns;
    bool fits = ncolumns == column_types(s, types);
    for (size_t i = 0; i < ncolumns && fits; i++)
        fits = c[i].type == types[i] && !c[i].nulls;
    if (!fits)
        return tsm_err_set(err, TSM_ECORRUPT, "these rows are no state of %s()",
                           tsm_function_name(s->fn));
    tsm_agg_state_reserve(s, rows->n);
    if (s->values) {
        tsm_agg_state_keep(s, c[0].v.i, c[1].v.p, rows->n, text);
        return TSM_OK;
    }
    if (layout_of(s) >= TSM_LAYOUT_SUM)
        return load_sums(s, c, rows->n, text, err);
    for (size_t i = 0; i < rows->n; i++) {
        s->t[s->n] = c[0].v.i[i];
        s->p[s->n++] = (struct tsm_partial){.v = tsm_num_at(types[1], c[1].v.p, i, text),
                                            .x.hi.u = c[2].v.u[i]};
    }
    return TSM_OK;
}
