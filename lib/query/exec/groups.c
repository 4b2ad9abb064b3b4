/* query/exec/groups.c: groups of the rows of subqueries. */
#include "query/exec/groups.h"

#include "base/abbreviated.h"
#include "base/alloc.h"
#include "base/banned.h"

static struct tsm_group *make(const struct tsm_run *r, struct tsm_arena *a, uint32_t series,
                              size_t size)
{
    const struct tsm_table_series *s = &r->groups.all[series];
    struct tsm_group *g = tsm_arena_calloc(a, size);
    g->series = series;
    g->head.name = s->name;
    g->head.tags = tsm_arena_calloc(a, (r->groups.ndims + 1) * sizeof *g->head.tags);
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
        g->of[series] = g->all[g->n++] = make(g->r, &g->arena, series, size);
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
static int compare(const void *x, const void *y, const void *run)
{
    const struct tsm_run *r = run;
    const struct tsm_group *a = x, *b = y;
    const struct tsm_plan *p = r->plan;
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

/* The dimension that is compared first, if the groups are answers of one name; else SIZE_MAX. */
static size_t leading_dimension(const struct tsm_groups *g)
{
    const struct tsm_series_table *t = &g->r->groups;
    for (size_t i = 1; i < g->n; i++)
        if (!tsm_str_eq(g->all[i]->head.name, g->all[0]->head.name))
            return SIZE_MAX;
    for (size_t i = 0; i < t->ndims; i++)
        if (t->outer[i])
            return i;
    return SIZE_MAX;
}

struct tsm_group **tsm_groups_sorted(struct tsm_groups *g)
{
    if (g->n < 2)
        return g->all;
    struct tsm_group **sorted = tsm_arena_alloc(&g->arena, g->n * sizeof(struct tsm_group *));
    struct tsm_abbreviated *all = tsm_realloc_array(NULL, g->n, sizeof *all);
    size_t lead = leading_dimension(g);
    for (size_t i = 0; i < g->n; i++) {
        uint64_t start = lead == SIZE_MAX ? 0 : tsm_abbreviate(g->all[i]->head.tags[lead].value);
        all[i] = (struct tsm_abbreviated){g->r->c->descending ? ~start : start, .item = g->all[i]};
    }
    tsm_abbreviated_sort(all, g->n, compare, g->r);
    for (size_t i = 0; i < g->n; i++)
        sorted[i] = all[i].item;
    tsm_free(all);
    return sorted;
}

/* In the order of their allocation, in which the allocator joins free memory fastest. */
void tsm_groups_drop(struct tsm_groups *g, void (*release)(void *ctx, struct tsm_group *group),
                     void *ctx)
{
    for (size_t i = 0; i < g->n; i++) {
        g->of[g->all[i]->series] = NULL;
        release(ctx, g->all[i]);
    }
    tsm_arena_release(&g->arena);
    g->n = 0;
}

void tsm_groups_release(struct tsm_groups *g)
{
    tsm_free(g->all);
    tsm_free(g->of);
    *g = (struct tsm_groups){0};
}
