/* query/exec/groups.c: groups of the rows of subqueries. */
#include "query/exec/groups.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/banned.h"

static struct tsm_group *make(const struct tsm_run *r, uint32_t series, size_t size)
{
    const struct tsm_table_series *s = &r->groups.all[series];
    struct tsm_group *g = tsm_calloc(1, size);
    g->series = series;
    g->head.name = s->name;
    g->head.tags = tsm_calloc(r->groups.ndims + 1, sizeof *g->head.tags);
    for (size_t i = 0; i < r->groups.ndims; i++)
        g->head.tags[i] = (struct tsm_tag){r->groups.dims[i], s->values[i]};
    return g;
}

struct tsm_group *tsm_groups_get(struct tsm_groups *g, uint32_t series, size_t size, bool *fresh)
{
    if (series >= g->nof) {
        size_t n = g->r->groups.cap > series ? g->r->groups.cap : series + 1;
        g->of = tsm_realloc_array(g->of, n, sizeof *g->of);
        memset(g->of + g->nof, 0, (n - g->nof) * sizeof *g->of);
        g->nof = n;
    }
    g->answer = g->r->groups.all[series].outer;
    *fresh = !g->of[series];
    if (*fresh) {
        TSM_GROW(g->all, g->n + 1, g->cap);
        g->of[series] = g->all[g->n++] = make(g->r, series, size);
    }
    return g->of[series];
}

static int compare_answers(const struct tsm_run *r, const struct tsm_group *a,
                           const struct tsm_group *b)
{
    int c = tsm_str_cmp(a->head.name, b->head.name);
    for (size_t i = 0; i < r->groups.ndims && !c; i++)
        if (r->groups.outer[i])
            c = tsm_str_cmp(a->head.tags[i].value, b->head.tags[i].value);
    return r->c->descending ? -c : c;
}

/* Compares by answer, by the tags of GROUP BY, then by those that only top() or bottom() names. */
static int compare(const void *x, const void *y, void *ctx)
{
    const struct tsm_run *r = ctx;
    const struct tsm_plan *p = r->plan;
    const struct tsm_group *a = *(struct tsm_group *const *)x, *b = *(struct tsm_group *const *)y;
    if (r->groups.all[a->series].outer != r->groups.all[b->series].outer)
        return compare_answers(r, a, b);
    for (int round = p->grouped ? 0 : 1; round < 2; round++) {
        for (size_t i = 0; i < p->ndimensions; i++) {
            int c = round == 0 && !p->grouped[i]
                        ? 0
                        : tsm_str_cmp(a->head.tags[i].value, b->head.tags[i].value);
            if (c)
                return c;
        }
    }
    return 0;
}

void tsm_groups_sort(struct tsm_groups *g)
{
    if (g->n > 1)
        qsort_r(g->all, g->n, sizeof *g->all, compare, (void *)(uintptr_t)g->r);
}

void tsm_groups_drop(struct tsm_groups *g, void (*release)(void *ctx, struct tsm_group *group),
                     void *ctx)
{
    for (size_t i = 0; i < g->n; i++) {
        g->of[g->all[i]->series] = NULL;
        release(ctx, g->all[i]);
        tsm_free(g->all[i]->head.tags);
        tsm_free(g->all[i]);
    }
    g->n = 0;
}

void tsm_groups_release(struct tsm_groups *g)
{
    tsm_free(g->all);
    tsm_free(g->of);
    *g = (struct tsm_groups){0};
}
