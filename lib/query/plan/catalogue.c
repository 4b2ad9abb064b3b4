/* query/plan/catalogue.c: finds measurements and series in the keys of shards. */
#include "query/plan/catalogue.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/map.h"
#include "base/sort.h"

#include "base/banned.h"

void tsm_str_list_release(struct tsm_str_list *l)
{
    tsm_free(l->items);
    *l = (struct tsm_str_list){0};
}

static void add(struct tsm_str_list *l, struct tsm_str s)
{
    TSM_GROW(l->items, l->n + 1, l->cap);
    l->items[l->n++] = s;
}

/* ---- order ----------------------------------------------------------------------------------- */

/* a string, with the first bytes after the common beginning of all strings as a number */
struct prefixed {
    uint64_t prefix;
    struct tsm_str s;
};

static int compare_prefixed(const void *a, const void *b)
{
    const struct prefixed *x = a, *y = b;
    if (x->prefix != y->prefix)
        return x->prefix < y->prefix ? -1 : 1;
    return tsm_str_cmp(x->s, y->s);
}

static size_t common_length(const struct tsm_str_list *l)
{
    size_t common = l->items[0].n;
    for (size_t i = 1; i < l->n; i++) {
        size_t k = 0, most = l->items[i].n < common ? l->items[i].n : common;
        while (k < most && l->items[i].p[k] == l->items[0].p[k])
            k++;
        common = k;
    }
    return common;
}

static bool is_sorted(const struct tsm_str_list *l,
                      int (*compare)(struct tsm_str x, struct tsm_str y))
{
    for (size_t i = 1; i < l->n; i++)
        if (compare(l->items[i - 1], l->items[i]) > 0)
            return false;
    return true;
}

void tsm_str_list_sort(struct tsm_str_list *l)
{
    if (l->n < 2 || is_sorted(l, tsm_str_cmp))
        return;
    size_t common = common_length(l);
    struct prefixed *all = tsm_realloc_array(NULL, l->n, sizeof *all);
    for (size_t i = 0; i < l->n; i++) {
        struct tsm_str s = l->items[i];
        uint64_t prefix = 0;
        for (size_t k = 0; k < 8; k++)
            prefix = prefix << 8 | (common + k < s.n ? (uint8_t)s.p[common + k] : 0);
        all[i] = (struct prefixed){prefix, s};
    }
    tsm_sort(all, l->n, sizeof *all, compare_prefixed);
    for (size_t i = 0; i < l->n; i++)
        l->items[i] = all[i].s;
    tsm_free(all);
}

/* Compares the tags of two keys that have escapes. */
static int compare_parsed(struct tsm_str x, struct tsm_str y)
{
    struct tsm_arena a = {0};
    struct tsm_series s, t;
    int c = tsm_str_cmp(x, y);
    if (tsm_series_parse(x, &a, &s, NULL) == TSM_OK &&
        tsm_series_parse(y, &a, &t, NULL) == TSM_OK) {
        int d = tsm_str_cmp(s.measurement, t.measurement);
        for (size_t i = 0; i < s.ntags && i < t.ntags && d == 0; i++) {
            d = tsm_str_cmp(s.tags[i].key, t.tags[i].key);
            if (d == 0)
                d = tsm_str_cmp(s.tags[i].value, t.tags[i].value);
        }
        if (d == 0)
            d = (s.ntags > t.ntags) - (s.ntags < t.ntags);
        if (d)
            c = d;
    }
    tsm_arena_release(&a);
    return c;
}

int tsm_series_compare(struct tsm_str x, struct tsm_str y)
{
    size_t n = x.n < y.n ? x.n : y.n, i = 0;
    while (i + 8 <= n && memcmp(x.p + i, y.p + i, 8) == 0)
        i += 8;
    while (i < n && x.p[i] == y.p[i])
        i++;
    if (memchr(x.p, '\\', x.n) || memchr(y.p, '\\', y.n))
        return compare_parsed(x, y);
    if (i == n)
        return (x.n > y.n) - (x.n < y.n);
    /* A name or value that ends here is the smaller one. */
    bool x_ends = x.p[i] == ',' || x.p[i] == '=', y_ends = y.p[i] == ',' || y.p[i] == '=';
    if (x_ends != y_ends)
        return x_ends ? -1 : 1;
    return (uint8_t)x.p[i] < (uint8_t)y.p[i] ? -1 : 1;
}

static int compare_series(const void *a, const void *b)
{
    return tsm_series_compare(*(const struct tsm_str *)a, *(const struct tsm_str *)b);
}

void tsm_series_sort(struct tsm_str_list *series)
{
    if (!is_sorted(series, tsm_series_compare))
        tsm_sort(series->items, series->n, sizeof *series->items, compare_series);
}

/* ---- measurements ---------------------------------------------------------------------------- */

int tsm_catalogue_names(struct tsm_shard_index *index, struct tsm_query_control *control,
                        struct tsm_arena *a, struct tsm_str_list *names, struct tsm_err *err)
{
    struct tsm_name_set found = {0};
    int rc = tsm_shard_index_names(index, control, a, &found, err);
    for (size_t i = 0; i < found.n; i++)
        add(names, found.items[i].s);
    tsm_name_set_release(&found);
    tsm_str_list_sort(names);
    return rc;
}

/* ---- series ---------------------------------------------------------------------------------- */

int tsm_series_walk_start(struct tsm_series_walk *w, const struct tsm_shard *shard,
                          struct tsm_str measurement, const struct tsm_wanted *wanted,
                          struct tsm_err *err)
{
    static const struct tsm_wanted all = {.kind = TSM_WANT_ALL};
    const struct tsm_measurement *m;
    tsm_series_walk_release(w);
    int rc = tsm_measurement_find(shard, measurement, &m, err);
    return rc == TSM_OK && m ? tsm_choose_series(shard, m, wanted ? wanted : &all, &w->choice, err)
                             : rc;
}

bool tsm_series_walk_next(struct tsm_series_walk *w)
{
    if (!w->choice || w->at == w->choice->nseries)
        return false;
    w->series = tsm_choice_key(w->choice, w->at++);
    return true;
}

void tsm_series_walk_release(struct tsm_series_walk *w)
{
    tsm_choice_free(w->choice);
    *w = (struct tsm_series_walk){0};
}

/* Joins two lists, which must be in order and without duplicates. *l gets the result; *more is
 * freed. */
static void join(struct tsm_str_list *l, struct tsm_str_list *more)
{
    struct tsm_str_list all = {0};
    size_t x = 0, y = 0;
    if (l->n == 0) {
        all = *l;
        *l = *more;
        *more = all;
        tsm_str_list_release(more);
        return;
    }
    all.cap = l->n + more->n;
    all.items = tsm_realloc_array(NULL, all.cap, sizeof *all.items);
    while (x < l->n && y < more->n) {
        int c = tsm_series_compare(l->items[x], more->items[y]);
        all.items[all.n++] = c <= 0 ? l->items[x] : more->items[y];
        x += c <= 0;
        y += c >= 0;
    }
    while (x < l->n)
        all.items[all.n++] = l->items[x++];
    while (y < more->n)
        all.items[all.n++] = more->items[y++];
    tsm_str_list_release(l);
    tsm_str_list_release(more);
    *l = all;
}

int tsm_catalogue_series(struct tsm_shard *const *shards, size_t n, struct tsm_str measurement,
                         const struct tsm_wanted *wanted, struct tsm_query_control *control,
                         struct tsm_str_list *series, struct tsm_err *err)
{
    struct tsm_series_walk w = {0};
    unsigned rounds = 0;
    int rc = TSM_OK;
    series->n = 0;
    for (size_t i = 0; i < n && rc == TSM_OK; i++) {
        struct tsm_str_list more = {0};
        rc = tsm_series_walk_start(&w, shards[i], measurement, wanted, err);
        while (rc == TSM_OK && tsm_series_walk_next(&w)) {
            add(&more, w.series);
            rc = tsm_control_round(control, &rounds, err);
        }
        tsm_series_sort(&more);
        if (rc == TSM_OK)
            rc = tsm_account_fits((series->n + more.n) * sizeof *more.items, err);
        if (rc == TSM_OK)
            join(series, &more);
        tsm_str_list_release(&more);
    }
    tsm_series_walk_release(&w);
    return rc;
}

/* ---- fields ---------------------------------------------------------------------------------- */

int tsm_catalogue_fields(struct tsm_shard *const *shards, size_t n, struct tsm_str measurement,
                         struct tsm_query_control *control, const struct tsm_name_set *names,
                         struct tsm_name_set *fields, struct tsm_err *err)
{
    int rc = TSM_OK;
    tsm_name_set_release(fields);
    for (size_t i = 0; i < n && names->n && rc == TSM_OK; i++) {
        const struct tsm_measurement *m;
        rc = tsm_measurement_find(shards[i], measurement, &m, err);
        for (size_t f = 0; rc == TSM_OK && m && f < m->nfields; f++)
            if (tsm_name_set_find(names, m->fields[f].name, 0) != SIZE_MAX)
                tsm_name_set_add(fields, m->fields[f].name, 0);
        if (rc == TSM_OK)
            rc = tsm_control_check(control, 0, err);
    }
    return rc;
}
