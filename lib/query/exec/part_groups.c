/* query/exec/part_groups.c: the value of such a dimension is a text that sorts like the number. */
#include "query/exec/part_groups.h"

#include "base/alloc.h"
#include "base/banned.h"

enum { DIGITS = 16, AT_ONCE = 256 };
#define SIGN ((uint64_t)1 << 63)

static bool *more_marks(struct tsm_run *r, const bool *marks, size_t n, bool value)
{
    bool *all = tsm_arena_alloc(&r->arena, n + r->c->nparts);
    for (size_t i = 0; i < n + r->c->nparts; i++)
        all[i] = i < n ? marks[i] : value;
    return all;
}

static void add_to(struct tsm_run *r, struct tsm_series_table *t)
{
    struct tsm_str *dims = tsm_arena_alloc(&r->arena, (t->ndims + r->c->nparts) * sizeof *dims);
    for (size_t i = 0; i < t->ndims + r->c->nparts; i++) /* no tag has a line break */
        dims[i] = i < t->ndims ? t->dims[i]
                               : tsm_str_of(tsm_arena_printf(&r->arena, "\xff\xff\xff\n%02zu",
                                                             i - t->ndims));
    t->outer = more_marks(r, t->outer, t->ndims, false);
    t->dims = dims;
    t->ndims += r->c->nparts;
}

void tsm_parts_add_dimensions(struct tsm_run *r)
{
    struct tsm_plan *p = r->plan;
    add_to(r, &r->series);
    add_to(r, &r->groups);
    if (p->grouped)
        p->grouped = more_marks(r, p->grouped, p->ndimensions, true);
    p->dimensions = r->groups.dims;
    p->ndimensions = r->groups.ndims;
    p->outer = r->groups.outer;
}

static uint32_t number_of(struct tsm_run *r, uint32_t tags, int64_t (*parts)[AT_ONCE], size_t row)
{
    struct tsm_series_table *t = &r->groups;
    char texts[TSM_DATE_PARTS][DIGITS];
    struct tsm_str *values = tsm_realloc_array(NULL, t->ndims, sizeof *values);
    memcpy(values, t->all[tags].values, t->ndims * sizeof *values);
    for (size_t p = 0; p < r->c->nparts; p++) {
        for (size_t i = 0; i < DIGITS; i++)
            texts[p][i] = (char)('a' + (((uint64_t)parts[p][row] ^ SIGN) >> (60 - 4 * i) & 15));
        values[t->ndims - r->c->nparts + p] = tsm_str(texts[p], DIGITS);
    }
    uint32_t number = tsm_series_number(t, t->all[tags].name, values);
    tsm_free(values);
    return number;
}

void tsm_parts_number(struct tsm_run *r, const int64_t *t, size_t n, uint32_t *series)
{
    const struct tsm_compiled *c = r->c;
    int64_t parts[TSM_DATE_PARTS][AT_ONCE] = {{0}};
    for (size_t from = 0; from < n; from += AT_ONCE) {
        size_t m = n - from < AT_ONCE ? n - from : AT_ONCE;
        uint32_t tags = 0, number = 0;
        for (size_t p = 0; p < c->nparts; p++)
            tsm_date_parts(c->calendar, c->parts[p].u.part.which, t + from, m, parts[p]);
        for (size_t i = 0; i < m; i++) {
            bool same = i && series[from + i] == tags;
            for (size_t p = 0; p < c->nparts && same; p++)
                same = parts[p][i] == parts[p][i - 1];
            tags = series[from + i];
            series[from + i] = number = same ? number : number_of(r, tags, parts, i);
        }
    }
}

void tsm_parts_values(const struct tsm_run *r, size_t part, const uint32_t *series, size_t n,
                      int64_t *out)
{
    const struct tsm_series_table *t = &r->series;
    for (size_t row = 0; row < n; row++) {
        struct tsm_str text = t->all[series[row]].values[t->ndims - r->c->nparts + part];
        uint64_t v = 0;
        for (size_t i = 0; i < text.n; i++)
            v = v << 4 | (uint64_t)(text.p[i] - 'a');
        out[row] = (int64_t)(v ^ SIGN);
    }
}
