/* query/exec/subquery/join_shared.c: keeps the rows of a side with USING, and looks them up. */
#include "query/exec/subquery/join_side.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "query/plan/using.h"
#include "base/banned.h"

static int compare_keys(const void *x, const void *y, void *join)
{
    const struct tsm_join_key *a = x, *b = y;
    if (a->series != b->series)
        return a->series < b->series ? -1 : 1;
    return tsm_join_compare(join, a, b);
}

int tsm_join_shared_read(struct tsm_join_side *s, const struct tsm_join_side *first,
                         struct tsm_str alias, struct tsm_err *err)
{
    if (!s->total && first->total)
        return tsm_err_set(err, TSM_EQUERY,
                           "the side %.*s with USING has rows at many times, but the first side "
                           "has only totals: give both the same GROUP BY time()",
                           (int)alias.n, alias.p);
    if (!s->total && !tsm_using_has_time(s->using))
        return tsm_err_set(err, TSM_EQUERY,
                           "the side %.*s of the join has rows at many times: add time to USING",
                           (int)alias.n, alias.p);
    int code = s->runner(s->run, s->share, err);
    if (!code && s->n)
        qsort_r(s->keys, s->n, sizeof *s->keys, compare_keys, s->join);
    return code;
}

/* Extends `partners` to the series that the join has gained. The join groups by all listed tags. */
static void add_partners(struct tsm_join_side *s)
{
    const struct tsm_series_table *all = &s->join->series;
    struct tsm_str *values = tsm_calloc(s->listed.ndims + 1, sizeof *values);
    TSM_GROW(s->partners, all->n, s->cappartners);
    for (; s->npartners < all->n; s->npartners++) {
        const struct tsm_table_series *series = &all->all[s->npartners];
        for (size_t i = 0; i < s->listed.ndims; i++)
            values[i] = series->values[tsm_names_find(all->dims, all->ndims, s->listed.dims[i])];
        s->partners[s->npartners] = tsm_series_number(&s->listed, series->name, values);
    }
    tsm_free(values);
}

static bool matches(const struct tsm_join_side *s, size_t i, struct tsm_join_key key)
{
    return i < s->n && s->keys[i].series == key.series && s->keys[i].t == key.t;
}

unsigned tsm_join_shared_find(struct tsm_join_side *s, struct tsm_join_key key, uint32_t *row)
{
    if (key.series >= s->npartners)
        add_partners(s);
    key.series = s->partners[key.series];
    key.t = s->total ? tsm_join_timeless(s->join) : key.t;
    bool is_next = matches(s, s->at, key);
    size_t lo = is_next ? s->at : 0, hi = is_next ? s->at : s->n;
    while (lo < hi) {
        size_t mid = (lo + hi) / 2;
        if (compare_keys(&s->keys[mid], &key, s->join) < 0)
            lo = mid + 1;
        else
            hi = mid;
    }
    if (!matches(s, lo, key))
        return 0;
    *row = s->keys[lo].row;
    s->at = lo + 1;
    return matches(s, s->at, key) ? 2 : 1;
}
