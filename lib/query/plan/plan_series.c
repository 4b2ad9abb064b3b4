/* query/plan/plan_series.c: finds the series of each unit that are read, and groups them. */
#include <stdlib.h>

#include "base/alloc.h"
#include "base/sort.h"
#include "query/plan/condition.h"
#include "query/plan/plan_units.h"
#include "query/plan/unit_cache.h"
#include "format/tag_list.h"
#include "base/banned.h"

/* an index into an array of names; sorted by name, it can be compared with another sorted list */
struct by_name {
    struct tsm_str name;
    size_t index;
};

static int compare_by_name(const void *x, const void *y)
{
    const struct by_name *a = x, *b = y;
    int c = tsm_str_cmp(a->name, b->name);
    return c ? c : (a->index > b->index) - (a->index < b->index);
}

struct local_set {                /* a set of the unit, while the sets are being found */
    const struct tsm_str *values; /* of the dimensions */
    uint32_t nseries;
    uint32_t next; /* where arrange() puts its next series; UINT32_MAX: SLIMIT omits the set */
};

struct listing {
    struct tsm_plan *p;
    struct tsm_condition *condition;
    struct tsm_buf text;           /* of the condition, if the plan has a cache */
    struct by_name *tags, *fields; /* of the plan, by name */
    size_t *dimensions;            /* indexes into plan->tags */
    /* per field of the plan: its place among the keys of a series that has all fields of the
     * unit's measurement, or TSM_NO_KEY */
    uint32_t *places;
    struct tsm_tag_list parsed;
    struct tsm_buf group_key;
    int64_t slimit, soffset;
    struct tsm_err *err;
};

static bool numeric(enum tsm_data_type t)
{
    return t == TSM_DATA_FLOAT || t == TSM_DATA_INTEGER || t == TSM_DATA_UNSIGNED;
}

void tsm_unit_find_readable(struct tsm_unit *u, struct tsm_plan *p)
{
    u->readable = tsm_arena_calloc(&p->arena, p->nfields + 1);
    for (size_t f = 0; f < p->nfields; f++) {
        const struct tsm_plan_field *want = &p->fields[f];
        const struct tsm_unit_field *have = tsm_unit_field_find(u, want->name);
        if (have)
            u->readable[f] = have->type == want->type ||
                             (numeric(have->type) && numeric(want->type));
    }
}

/* Gets the values of the plan's tags in this series. */
static int pick_values(struct listing *l, struct tsm_str key, struct tsm_str *values)
{
    if (l->p->ntags == 1) {
        values[0] = tsm_tag_value_in(key, l->tags[0].name, &l->p->arena);
        return TSM_OK;
    }
    int code = tsm_tag_list_parse(&l->parsed, key, &l->p->arena, l->err);
    for (size_t i = 0, t = 0; i < l->p->ntags && !code; i++) {
        const struct by_name *want = &l->tags[i];
        int c = -1;
        while (t < l->parsed.n && (c = tsm_str_cmp(l->parsed.items[t].key, want->name)) < 0)
            t++;
        values[want->index] = c == 0 ? l->parsed.items[t++].value : TSM_STR("");
    }
    return code;
}

enum { KEYS_AT_ONCE = 16 };

/* Looks up the keys of the next series together, so that their cache misses overlap. */
static void fetch_keys(const struct tsm_unit *u, size_t from, struct tsm_str keys[KEYS_AT_ONCE])
{
    for (size_t i = 0; i < KEYS_AT_ONCE && from + i < u->choice->nseries; i++) {
        const struct tsm_shard_series *s = &u->choice->series[from + i];
        keys[i] = tsm_shard_key_series(u->shard, s->first, s->key_len);
        __builtin_prefetch(keys[i].p + keys[i].n / 3);
        __builtin_prefetch(keys[i].p + keys[i].n / 3 * 2);
    }
}

static void find_places(struct listing *l, const struct tsm_unit *u)
{
    for (size_t i = 0; i < l->p->nfields; i++) {
        const struct tsm_unit_field *f = tsm_unit_field_find(u, l->p->fields[i].name);
        l->places[i] = f && u->readable[i] ? (uint32_t)(f - u->fields) : TSM_NO_KEY;
    }
}

/* Moves *at on to the first key of the series whose field is not before `name`, in growing steps.
 * Returns whether it is that field. */
static bool seek_field(const struct tsm_unit *u, const struct tsm_plan_series *s,
                       struct tsm_str name, uint32_t *at)
{
    for (uint32_t from = *at, end = s->nkeys; *at < end;) {
        uint32_t i = *at + (*at - from < end - *at ? *at - from : end - *at) / 2;
        int c = tsm_str_cmp(tsm_shard_key_field(u->shard, s->first + i, s->key_len), name);
        if (c > 0)
            end = i;
        else
            *at = i + (c < 0);
        if (c == 0)
            return true;
    }
    return false;
}

/* Gets the keys of the plan's fields in this series. If it has all fields, no key is read. */
static void pick_keys(struct listing *l, const struct tsm_unit *u, const struct tsm_plan_series *s,
                      uint32_t *keys)
{
    if (s->nkeys == u->measurement->nfields) {
        for (size_t f = 0; f < l->p->nfields; f++)
            keys[f] = l->places[f] == TSM_NO_KEY ? TSM_NO_KEY : s->first + l->places[f];
        return;
    }
    uint32_t at = 0;
    for (size_t i = 0; i < l->p->nfields; i++) {
        const struct by_name *want = &l->fields[i];
        bool found = seek_field(u, s, want->name, &at) && u->readable[want->index];
        keys[want->index] = found ? s->first + at : TSM_NO_KEY;
    }
}

static bool same_group(const struct listing *l, const struct tsm_str *x, const struct tsm_str *y)
{
    for (size_t d = 0; d < l->p->ndimensions; d++)
        if (!tsm_str_eq(x[l->dimensions[d]], y[l->dimensions[d]]))
            return false;
    return true;
}

/* Whether the outermost query does not group by the dimension, or only top() or bottom() names it.
 * SLIMIT does not count such dimensions. */
static bool is_ours(const struct tsm_plan *p, size_t d)
{
    return p->outer ? !p->outer[d] : p->grouped && !p->grouped[d];
}

struct tsm_str tsm_plan_limit_key(struct tsm_arena *a, const struct tsm_tag *tags, size_t n)
{
    struct tsm_buf key = {0};
    for (int part = 0; part < 2; part++) {
        for (size_t i = 0; i < n; i++) {
            if (tags[i].value.n == 0)
                continue;
            if (key.len)
                tsm_buf_byte(&key, '|');
            tsm_buf_str(&key, part == 0 ? tags[i].key : tags[i].value);
        }
    }
    struct tsm_str out = tsm_arena_str(a, tsm_buf_view(&key));
    tsm_buf_release(&key);
    return out;
}

static struct tsm_str make_limit_key(struct listing *l, const struct tsm_str *values)
{
    struct tsm_plan *p = l->p;
    struct tsm_tag *tags = tsm_realloc_array(NULL, p->ndimensions + 1, sizeof *tags);
    size_t n = 0;
    for (size_t d = 0; d < p->ndimensions; d++)
        if (!is_ours(p, d))
            tags[n++] = (struct tsm_tag){p->dimensions[d], values[l->dimensions[d]]};
    struct tsm_str key = tsm_plan_limit_key(&p->arena, tags, n);
    tsm_free(tags);
    return key;
}

struct set_list {
    const struct listing *l;
    struct local_set *items;
    size_t n, cap;
    struct tsm_name_set keys; /* per set: its values, each followed by a zero byte */
    uint32_t *of;             /* per series */
};

/* The number of the set for a series with these values. Those of a new set move to the arena, where
 * they are read much faster than from keys all over a file. */
static uint32_t find_set(struct listing *l, struct set_list *sets, struct tsm_str *values,
                         uint32_t guess)
{
    if (sets->n && same_group(l, sets->items[guess].values, values))
        return guess;
    tsm_buf_reset(&l->group_key);
    for (size_t d = 0; d < l->p->ndimensions; d++) {
        tsm_buf_str(&l->group_key, values[l->dimensions[d]]);
        tsm_buf_byte(&l->group_key, 0);
    }
    struct tsm_str key = tsm_buf_view(&l->group_key);
    uint32_t at = (uint32_t)tsm_name_set_add(&sets->keys, key, 0);
    if (at < sets->n)
        return at;
    TSM_GROW(sets->items, sets->n + 1, sets->cap);
    sets->items[sets->n++] = (struct local_set){.values = values};
    key = sets->keys.items[at].s = tsm_arena_str(&l->p->arena, key);
    for (size_t d = 0; d < l->p->ndimensions; d++) {
        values[l->dimensions[d]].p = key.p;
        key.p += values[l->dimensions[d]].n + 1;
    }
    return at;
}

/* Checks that there is memory for n series, with the keys of their fields and the values of their
 * tags. */
static int have_room(const struct tsm_plan *p, uint64_t n, struct tsm_err *err)
{
    int code = tsm_control_check(p->control, 0, err);
    return code ? code
                : tsm_account_fits_array(n,
                                         sizeof(struct tsm_plan_series) +
                                             p->nfields * sizeof(uint32_t) +
                                             p->ntags * sizeof(struct tsm_str),
                                         err);
}

/* Finds the series that may pass the condition. */
static int choose(const struct listing *l, struct tsm_unit *u, struct tsm_period period)
{
    static const struct tsm_wanted all = {.kind = TSM_WANT_ALL};
    if (!u->measurement)
        return TSM_OK;
    struct tsm_choice **choice = &u->choice;
    int code = TSM_OK;
    u->cached = l->p->cache != NULL;
    if (u->cached)
        choice = tsm_unit_cache_choice(l->p->cache, u, tsm_buf_view(&l->text), period);
    if (!*choice)
        code = tsm_choose_series_in(u->shard, u->measurement,
                                    l->condition ? tsm_condition_wanted(l->condition, l->p) : &all,
                                    period, choice, l->err);
    u->choice = *choice;
    if (!code)
        u->shard = &u->choice->shard;
    return code;
}

/* Lists the series that pass the condition, in the order of their keys, and finds their sets. */
static int select_series(struct listing *l, struct tsm_unit *u, struct tsm_period period,
                         struct set_list *sets)
{
    struct tsm_plan *p = l->p;
    size_t nt = p->ntags, nf = p->nfields;
    int stop = choose(l, u, period);
    if (stop)
        return stop;
    size_t most = u->choice ? u->choice->nseries : 0;
    stop = have_room(p, most, l->err);
    if (stop)
        return stop;
    u->series = tsm_realloc_array(NULL, most + 1, sizeof *u->series);
    u->keys = tsm_realloc_array(NULL, most * nf + 1, sizeof *u->keys);
    u->values = tsm_realloc_array(NULL, most * nt + 1, sizeof *u->values);
    sets->of = tsm_realloc_array(NULL, most + 1, sizeof *sets->of);
    uint32_t set = 0;
    struct tsm_str keys[KEYS_AT_ONCE] = {0};
    if (most)
        find_places(l, u);
    for (size_t i = 0; i < most; i++) {
        const struct tsm_shard_series *found = &u->choice->series[i];
        struct tsm_plan_series s = {found->first, found->nkeys, found->key_len, TSM_NO_FILTER};
        struct tsm_str *values = u->values + u->nseries * nt;
        stop = tsm_control_round(p->control, &p->rounds, l->err);
        if (nt && i % KEYS_AT_ONCE == 0)
            fetch_keys(u, i, keys);
        if (nt && !stop)
            stop = pick_values(l, keys[i % KEYS_AT_ONCE], values);
        if (stop)
            return stop;
        if (l->condition) {
            bool in;
            int code = tsm_condition_ask(l->condition, p, u->name, values, &in, &s.filter, l->err);
            if (code)
                return code;
            if (!in)
                continue;
        }
        pick_keys(l, u, &s, u->keys + u->nseries * nf);
        set = find_set(l, sets, values, set);
        sets->items[set].nseries++;
        sets->of[u->nseries] = set;
        u->series[u->nseries++] = s;
        stop = tsm_control_series(p->control, u->nseries, l->err);
        if (stop)
            return stop;
    }
    return TSM_OK;
}

/* As in influxd, it matters whether any series passes the condition, dead or not: only then are the
 * types of functions checked, and their columns filled. */
static int select_living(struct listing *l, struct tsm_unit *u, struct set_list *sets)
{
    struct tsm_unit unlisted = *u;
    int code = select_series(l, u, l->p->period ? *l->p->period : TSM_ALWAYS, sets);
    if (code || u->nseries || !u->choice || !u->choice->partial)
        return code;
    tsm_unit_release(u);
    *u = unlisted;
    tsm_free(sets->of);
    sets->of = NULL;
    return select_series(l, u, TSM_ALWAYS, sets);
}

/* Drops the keys that the plan does not read, so that their columns are not copied from memory. A
 * series without any of the plan's fields keeps its first key, which holds its name. Plans that
 * share their copies keep all keys, as they must see the same rows. */
static void project_fields(const struct listing *l, struct tsm_unit *u)
{
    size_t nf = l->p->nfields, cap = 0;
    if (!l->p->may_project || !u->nseries || u->cached || !u->choice->viewed || nf >= u->nfields)
        return;
    uint32_t *kept = NULL, n = 0;
    for (size_t i = 0; i < u->nseries; i++) {
        uint32_t first = n;
        TSM_GROW(kept, n + nf + 1, cap);
        for (size_t f = 0; f < nf; f++) {
            uint32_t *key = &u->keys[i * nf + l->fields[f].index];
            if (*key == TSM_NO_KEY)
                continue;
            if (n == first || kept[n - 1] != *key) /* a field may be read as two types */
                kept[n++] = *key;
            *key = n - 1;
        }
        if (n == first)
            kept[n++] = u->series[i].first;
        u->series[i].first = first;
        u->series[i].nkeys = n - first;
    }
    tsm_choice_project(u->choice, kept, n);
    l->p->projected = true;
    tsm_free(kept);
}

enum { PREFIX = 20 };

struct ordered_set {
    /* The first bytes of the first dimension's value, filled up with zeros. They mostly decide the
     * order of sets, whose values are scattered over memory. */
    uint8_t prefix[PREFIX];
    uint32_t set;
};

static int compare_limit_keys(const void *x, const void *y, void *ctx)
{
    const struct ordered_set *a = x, *b = y;
    const struct tsm_str *keys = ctx;
    return tsm_str_cmp(keys[a->set], keys[b->set]);
}

static int compare_values(const struct listing *l, const struct tsm_str *x, const struct tsm_str *y)
{
    for (size_t d = 0; d < l->p->ndimensions; d++) {
        int c = tsm_str_cmp(x[l->dimensions[d]], y[l->dimensions[d]]);
        if (c)
            return c;
    }
    return 0;
}

static int compare_sets(const void *x, const void *y, void *ctx)
{
    const struct ordered_set *a = x, *b = y;
    const struct set_list *sets = ctx;
    int c = memcmp(a->prefix, b->prefix, PREFIX);
    return c ? c : compare_values(sets->l, sets->items[a->set].values, sets->items[b->set].values);
}

/* Sorts sets whose prefixes agree in the first `depth` bytes, with an in-place radix sort. */
static void sort_sets(struct set_list *sets, struct ordered_set *order, size_t n, size_t depth)
{
    enum { FEW = 4, BUCKETS = 256 };
    if (n <= FEW || depth == PREFIX) {
        qsort_r(order, n, sizeof *order, compare_sets, sets);
        return;
    }
    uint32_t count[BUCKETS] = {0}, next[BUCKETS] = {0};
    uint8_t least = UINT8_MAX;
    for (size_t i = 0; i < n; i++) {
        uint8_t b = order[i].prefix[depth];
        count[b]++;
        least = b < least ? b : least;
    }
    for (uint32_t b = least, from = 0; from < n; from += count[b++])
        next[b] = from;
    for (size_t b = least, from = 0; from < n; from += count[b++]) {
        while (count[b] < n && next[b] < from + count[b]) {
            struct ordered_set *here = &order[next[b]], moved = *here;
            struct ordered_set *there = &order[next[here->prefix[depth]]++];
            *here = *there;
            *there = moved;
        }
        if (count[b] > 1)
            sort_sets(sets, order + from, count[b], depth + 1);
    }
}

/* Applies SLIMIT and SOFFSET. influxd does this in each shard. An offset without a limit leaves
 * nothing, as in influxd. */
static void limit_sets(struct listing *l, const struct set_list *sets, struct ordered_set *order,
                       size_t *n)
{
    int64_t slimit = l->slimit, soffset = l->soffset;
    if (slimit == 0 && soffset == 0)
        return;
    struct tsm_str *keys = tsm_realloc_array(NULL, *n, sizeof *keys);
    for (size_t i = 0; i < *n; i++)
        keys[i] = make_limit_key(l, sets->items[i].values);
    qsort_r(order, *n, sizeof *order, compare_limit_keys, keys);
    /* number of the key; sets that top() or bottom() has split have the same key */
    int64_t number = -1;
    size_t kept = 0;
    for (size_t i = 0; i < *n; i++) {
        number += i == 0 || !tsm_str_eq(keys[order[i].set], keys[order[i - 1].set]);
        if (number >= soffset && number - soffset < slimit)
            order[kept++] = order[i];
    }
    *n = kept;
    tsm_free(keys);
}

/* Puts the series in order, set by set. The sets are in the order of their values. Removes those
 * that SLIMIT leaves out. */
static int arrange(struct listing *l, struct tsm_unit *u, struct set_list *sets,
                   const struct ordered_set *order, size_t n)
{
    struct tsm_plan *p = l->p;
    size_t nt = p->ntags, nf = p->nfields;
    u->nsets = n;
    u->sets = tsm_arena_calloc(&p->arena, n * sizeof *u->sets);
    for (size_t i = 0; i < sets->n; i++)
        sets->items[i].next = UINT32_MAX;
    uint32_t total = 0;
    for (size_t i = 0; i < n; i++) {
        u->sets[i].from = sets->items[order[i].set].next = total;
        total += sets->items[order[i].set].nseries;
        u->sets[i].to = total;
    }
    if (sets->n == 1 && n == 1) /* in place already */
        return TSM_OK;
    int code = have_room(p, total, l->err);
    if (code)
        return code;
    struct tsm_plan_series *series = tsm_alloc(total * sizeof *series);
    uint32_t *keys = tsm_realloc_array(NULL, total * nf + 1, sizeof *keys);
    struct tsm_str *values = tsm_realloc_array(NULL, total * nt + 1, sizeof *values);
    for (size_t i = 0; i < u->nseries; i++) {
        struct local_set *set = &sets->items[sets->of[i]];
        if (set->next == UINT32_MAX)
            continue;
        size_t to = set->next++;
        series[to] = u->series[i];
        memcpy(keys + to * nf, u->keys + i * nf, nf * sizeof *keys);
        memcpy(values + to * nt, u->values + i * nt, nt * sizeof *values);
    }
    tsm_free(u->series);
    tsm_free(u->keys);
    tsm_free(u->values);
    u->series = series;
    u->keys = keys;
    u->values = values;
    u->nseries = total;
    return TSM_OK;
}

static int list_unit(void *listing, struct tsm_unit *u)
{
    struct listing *l = listing;
    struct set_list sets = {.l = l};
    tsm_unit_find_readable(u, l->p);
    int code = select_living(l, u, &sets);
    tsm_name_set_release(&sets.keys);
    if (!code) {
        project_fields(l, u);
        struct ordered_set *order = tsm_realloc_array(NULL, sets.n + 1, sizeof *order);
        size_t n = sets.n;
        bool sorted = true;
        for (size_t i = 0; i < n; i++) {
            struct tsm_str first = l->p->ndimensions ? sets.items[i].values[l->dimensions[0]]
                                                     : TSM_STR("");
            order[i] = (struct ordered_set){.set = (uint32_t)i};
            memcpy(order[i].prefix, first.p, first.n < PREFIX ? first.n : PREFIX);
            sorted = sorted && (i == 0 || compare_sets(&order[i - 1], &order[i], &sets) < 0);
        }
        limit_sets(l, &sets, order, &n);
        if (!sorted || l->slimit || l->soffset)
            sort_sets(&sets, order, n, 0);
        code = arrange(l, u, &sets, order, n);
        tsm_free(order);
    }
    tsm_free(sets.items);
    tsm_free(sets.of);
    return code;
}

/* ---- groups ---------------------------------------------------------------------------------- */

static const struct tsm_str *set_values(const struct tsm_plan *p, const struct tsm_plan_member *m)
{
    const struct tsm_unit *u = &p->units[m->unit];
    return u->values + (size_t)u->sets[m->set].from * p->ntags;
}

static int compare_groups(const struct listing *l, const struct tsm_plan_member *a,
                          const struct tsm_plan_member *b)
{
    int c = tsm_str_cmp(l->p->units[a->unit].name, l->p->units[b->unit].name);
    return c ? c : compare_values(l, set_values(l->p, a), set_values(l->p, b));
}

static int compare_members(const void *x, const void *y, void *listing)
{
    const struct tsm_plan_member *a = x, *b = y;
    int c = compare_groups(listing, a, b);
    return c ? c : (a->unit > b->unit) - (a->unit < b->unit);
}

static int make_groups(struct listing *l)
{
    struct tsm_plan *p = l->p;
    size_t total = 0;
    for (size_t u = 0; u < p->nunits; u++)
        total += p->units[u].nsets;
    int code = tsm_account_fits_array(
        total, sizeof *p->groups + sizeof *p->members + p->ndimensions * sizeof(struct tsm_tag),
        l->err);
    if (code)
        return code;
    struct tsm_plan_member *all = tsm_arena_alloc(&p->arena, (total + 1) * sizeof *all);
    bool sorted = true;
    size_t n = 0;
    for (size_t u = 0; u < p->nunits; u++) {
        for (size_t s = 0; s < p->units[u].nsets; s++) {
            all[n] = (struct tsm_plan_member){(uint32_t)u, (uint32_t)s};
            /* the sets of a unit ascend */
            sorted = sorted && (n == 0 || s > 0 || compare_members(&all[n - 1], &all[n], l) < 0);
            n++;
        }
    }
    if (!sorted)
        qsort_r(all, n, sizeof *all, compare_members, l);

    p->groups = tsm_arena_calloc(&p->arena, (n + 1) * sizeof *p->groups);
    p->members = all;
    p->nmembers = n;
    struct tsm_plan_group *g = NULL;
    for (size_t i = 0; i < n; i++) {
        if (i == 0 || all[i - 1].unit == all[i].unit ||
            compare_groups(l, &all[i - 1], &all[i]) != 0) {
            g = &p->groups[p->ngroups++];
            g->name = p->units[all[i].unit].name;
            g->first_set = i;
            g->tags = tsm_arena_alloc(&p->arena, p->ndimensions * sizeof *g->tags);
            for (size_t d = 0; d < p->ndimensions; d++)
                g->tags[d] = (struct tsm_tag){p->dimensions[d],
                                              set_values(p, &all[i])[l->dimensions[d]]};
        }
        g->nsets++;
        p->units[all[i].unit].sets[all[i].set].group = (uint32_t)(p->ngroups - 1);
    }
    return TSM_OK;
}

int tsm_plan_series(struct tsm_plan *p, const struct tsm_expr *condition, int64_t slimit,
                    int64_t soffset, struct tsm_err *err)
{
    struct listing l = {.p = p, .slimit = slimit, .soffset = soffset, .err = err};
    l.dimensions = tsm_arena_alloc(&p->arena, p->ndimensions * sizeof *l.dimensions);
    for (size_t d = 0; d < p->ndimensions; d++)
        l.dimensions[d] = tsm_plan_tag(p, p->dimensions[d]);
    if (condition)
        l.condition = tsm_condition_new(p, condition);
    if (condition && p->cache)
        tsm_expr_print_again(&l.text, condition);

    l.tags = tsm_arena_alloc(&p->arena, p->ntags * sizeof *l.tags);
    for (size_t i = 0; i < p->ntags; i++)
        l.tags[i] = (struct by_name){p->tags[i], i};
    tsm_sort(l.tags, p->ntags, sizeof *l.tags, compare_by_name);
    l.fields = tsm_arena_alloc(&p->arena, p->nfields * sizeof *l.fields);
    for (size_t i = 0; i < p->nfields; i++)
        l.fields[i] = (struct by_name){p->fields[i].name, i};
    tsm_sort(l.fields, p->nfields, sizeof *l.fields, compare_by_name);

    l.places = tsm_arena_alloc(&p->arena, p->nfields * sizeof *l.places);

    int code = tsm_plan_list_units(p, list_unit, &l, err);
    if (!code)
        code = make_groups(&l);
    tsm_tag_list_release(&l.parsed);
    tsm_buf_release(&l.group_key);
    tsm_buf_release(&l.text);
    return code;
}
