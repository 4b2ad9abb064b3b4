/* query/plan/plan_series.c: finds the series of each unit that are read, and groups them. */
#include <stdlib.h>

#include "base/alloc.h"
#include "base/account.h"
#include "base/huge.h"
#include "base/parallel.h"
#include "base/sort.h"
#include "query/plan/condition.h"
#include "query/plan/kept_order.h"
#include "query/plan/plan_units.h"
#include "query/plan/series_order.h"
#include "query/plan/unit_cache.h"
#include "format/scan_bytes.h"
#include "format/tag_list.h"
#include "store/read/live.h"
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

enum { TASK_SERIES = 2048 };

/* What a task has read from the keys of its series, until the unit is arranged. */
struct scratch {
    struct tsm_arena unescaped; /* values that had escapes */
    struct tsm_arena near;      /* those of dimensions: in keys they are all over a file */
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
    bool plain;              /* no name of a tag looks like several parts of a key */
    struct tsm_unit *unit;   /* at hand */
    struct scratch *scratch; /* per task */
    size_t nscratch;
    const struct tsm_kept_order *kept; /* that the unit has; or NULL */
    struct tsm_err *err;
};

static bool numeric(enum tsm_data_type t)
{
    return t == TSM_DATA_FLOAT || t == TSM_DATA_INTEGER || t == TSM_DATA_UNSIGNED;
}

void tsm_unit_find_readable(struct tsm_unit *u, struct tsm_plan *p)
{
    u->readable = tsm_arena_calloc(&p->arena, p->nfields + 1);
    if (tsm_account_work(p->nfields, nullptr))
        return;
    for (size_t f = 0; f < p->nfields; f++) {
        const struct tsm_plan_field *want = &p->fields[f];
        const struct tsm_unit_field *have = tsm_unit_field_find(u, want->name);
        if (have)
            u->readable[f] = have->type == want->type ||
                             (numeric(have->type) && numeric(want->type));
    }
}

/* Runs tasks of TASK_SERIES each over n series. */
static int run_tasks(const struct listing *l, struct tsm_parallel all, size_t n)
{
    all.jobs = l->p->opt ? l->p->opt->jobs : 1;
    all.tasks = (n + TASK_SERIES - 1) / TASK_SERIES;
    if (all.tasks > 1)
        return tsm_parallel_run(&all, l->err);
    int code = all.work(all.ctx, 0, 0, NULL, l->err);
    return code ? code : all.emit(all.ctx, 0, NULL, l->err);
}

static size_t task_end(size_t task, size_t n)
{
    return (task + 1) * TASK_SERIES < n ? (task + 1) * TASK_SERIES : n;
}

/* Gets the values of the plan's tags without parsing names. False: the key lacks one of the tags,
 * or has an escape before the end of the last one. */
static bool pick_plain_values(const struct listing *l, struct tsm_str key, struct tsm_str *values)
{
    const char *end = key.p + key.n, *p = tsm_find_any(key.p, end, ',', '\\', '\\', '\\', '\\');
    const struct by_name *want = l->tags, *last = want + l->p->ntags;
    while (want < last && p < end && *p++ == ',') {
        size_t n = want->name.n;
        bool found = (size_t)(end - p) > n && p[n] == '=' && memcmp(p, want->name.p, n) == 0;
        const char *from = found ? p + n + 1 : p;
        p = tsm_find_any(from, end, ',', '\\', '\\', '\\', '\\');
        if (found && p > from)
            values[want++->index] = tsm_str(from, (size_t)(p - from));
    }
    return want == last && (p == end || *p == ',');
}

/* Gets the values of the plan's tags in any series. */
static int pick_values(const struct listing *l, struct tsm_str key, struct tsm_str *values,
                       struct tsm_tag_list *parsed, struct tsm_arena *a, struct tsm_err *err)
{
    if (l->p->ntags == 1) {
        values[0] = tsm_tag_value_in(key, l->tags[0].name, a);
        return TSM_OK;
    }
    int code = tsm_tag_list_parse(parsed, key, a, err);
    for (size_t i = 0, t = 0; i < l->p->ntags && !code; i++) {
        const struct by_name *want = &l->tags[i];
        int c = -1;
        while (t < parsed->n && (c = tsm_str_cmp(parsed->items[t].key, want->name)) < 0)
            t++;
        values[want->index] = c == 0 ? parsed->items[t++].value : TSM_STR("");
    }
    return code;
}

enum { KEYS_AT_ONCE = 16 };

/* Prefetches the key of a chosen series, for use KEYS_AT_ONCE series later. */
static struct tsm_str fetch_key(const struct tsm_unit *u, size_t i)
{
    const struct tsm_shard_series *s = &u->choice->series[i];
    struct tsm_str key = tsm_shard_key_series(u->shard, s->first, s->key_len);
    for (size_t third = 0; third <= 3; third++)
        __builtin_prefetch(key.p + key.n * third / 3);
    return key;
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
static void pick_keys(const struct listing *l, const struct tsm_unit *u,
                      const struct tsm_plan_series *s, uint32_t *keys)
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

/* Copies the short values of dimensions. before: those of the series before it, or NULL. */
static void bring_near(const struct listing *l, struct tsm_str *values,
                       const struct tsm_str *before, struct tsm_arena *near)
{
    enum { SHORT = 48, DIMENSIONS = 3 };
    for (size_t d = 0; d < l->p->ndimensions && d < DIMENSIONS; d++) {
        size_t t = l->dimensions[d];
        if (before && tsm_str_eq(values[t], before[t]))
            values[t] = before[t];
        else if (values[t].n <= SHORT)
            values[t] = tsm_arena_str(near, values[t]);
    }
}

/* Reads the tags and finds the keys of some of the chosen series, each in its own place. */
static int read_task(void *ctx, size_t task, unsigned thread, void **slot, struct tsm_err *err)
{
    const struct listing *l = ctx;
    const struct tsm_unit *u = l->unit;
    size_t nt = l->p->ntags, from = task * TASK_SERIES, to = task_end(task, u->choice->nseries);
    struct tsm_str keys[KEYS_AT_ONCE] = {0};
    struct tsm_tag_list parsed = {0};
    struct scratch own = {0};
    unsigned rounds = 0;
    bool plain = l->plain;
    int code = TSM_OK;
    (void)thread, (void)slot;
    for (size_t i = from; nt && i < to && i < from + KEYS_AT_ONCE; i++)
        keys[i % KEYS_AT_ONCE] = fetch_key(u, i);
    for (size_t i = from; i < to && !code; i++) {
        const struct tsm_shard_series *s = &u->choice->series[i];
        struct tsm_str *values = u->values + i * nt;
        u->series[i] = (struct tsm_plan_series){s->first, s->nkeys, s->key_len, TSM_NO_FILTER};
        pick_keys(l, u, &u->series[i], u->keys + i * l->p->nfields);
        code = tsm_control_round(l->p->control, &rounds, err);
        if (code || !nt)
            continue;
        if (i % KEYS_AT_ONCE == 0)
            plain = l->plain;
        plain = plain && pick_plain_values(l, keys[i % KEYS_AT_ONCE], values);
        if (!plain)
            code = pick_values(l, keys[i % KEYS_AT_ONCE], values, &parsed, &own.unescaped, err);
        if (i + KEYS_AT_ONCE < to)
            keys[i % KEYS_AT_ONCE] = fetch_key(u, i + KEYS_AT_ONCE);
        if (!code && l->nscratch > 1)
            bring_near(l, values, i > from ? values - nt : NULL, &own.near);
    }
    l->scratch[task] = own;
    tsm_tag_list_release(&parsed);
    return code;
}

static void copy_series(const struct tsm_plan *p, const struct tsm_unit *to, size_t at,
                        const struct tsm_unit *from, size_t i)
{
    size_t nt = p->ntags, nf = p->nfields;
    to->series[at] = from->series[i];
    memcpy(to->keys + at * nf, from->keys + i * nf, nf * sizeof *to->keys);
    memcpy(to->values + at * nt, from->values + i * nt, nt * sizeof *to->values);
}

/* Moves the values that are not in the key of series i to the plan's arena. */
static void keep_unescaped(struct tsm_plan *p, const struct tsm_unit *u, size_t i)
{
    struct tsm_str key = tsm_plan_series_key(u, &u->series[i]), *v = u->values + i * p->ntags;
    for (size_t t = 0; t < p->ntags; t++)
        if ((uintptr_t)v[t].p - (uintptr_t)key.p >= key.n)
            v[t] = v[t].n ? tsm_arena_str(&p->arena, v[t]) : TSM_STR("");
}

/* Keeps the series of a task that pass the condition. They move to places that no task writes. */
static int select_task(void *ctx, size_t task, void *slot, struct tsm_err *err)
{
    struct listing *l = ctx;
    struct tsm_plan *p = l->p;
    struct tsm_unit *u = l->unit;
    size_t n = u->nseries, to = task_end(task, u->choice->nseries);
    int code = TSM_OK;
    (void)slot;
    for (size_t i = task * TASK_SERIES; i < to && !code; i++) {
        bool in = true;
        code = tsm_control_round(p->control, &p->rounds, err);
        if (l->condition && !code)
            code = tsm_condition_ask(l->condition, p, u->name, u->values + i * p->ntags, &in,
                                     &u->series[i].filter, err);
        if (code || !in)
            continue;
        if (l->scratch[task].unescaped.bytes)
            keep_unescaped(p, u, i);
        if (n != i)
            copy_series(p, u, n, u, i);
        code = tsm_control_series(p->control, ++n, err);
    }
    u->nseries = n;
    tsm_arena_release(&l->scratch[task].unescaped);
    return code;
}

static void release_scratch(struct listing *l)
{
    for (size_t i = 0; i < l->nscratch; i++) {
        tsm_arena_release(&l->scratch[i].unescaped);
        tsm_arena_release(&l->scratch[i].near);
    }
    tsm_free(l->scratch);
    l->scratch = NULL;
    l->nscratch = 0;
}

/* Gives a unit new arrays for n series. */
static int make_arrays(const struct listing *l, struct tsm_unit *u, size_t n)
{
    int code = have_room(l->p, n, l->err);
    if (code)
        return code;
    u->series = tsm_alloc_huge(n + 1, sizeof *u->series);
    u->keys = tsm_alloc_huge(n * l->p->nfields + 1, sizeof *u->keys);
    u->values = tsm_alloc_huge(n * l->p->ntags + 1, sizeof *u->values);
    return TSM_OK;
}

static int take_task(void *ctx, size_t task, unsigned thread, void **slot, struct tsm_err *err)
{
    const struct listing *l = ctx;
    const struct tsm_unit *u = l->unit;
    (void)thread, (void)slot;
    for (size_t i = task * TASK_SERIES, to = task_end(task, l->kept->nseries); i < to; i++) {
        struct tsm_shard_series s = l->kept->series[i];
        u->series[i] = (struct tsm_plan_series){s.first, s.nkeys, s.key_len, TSM_NO_FILTER};
        pick_keys(l, u, &u->series[i], u->keys + i * l->p->nfields);
    }
    return tsm_control_check(l->p->control, 0, err);
}

/* TSM_ESTOP: a series does not pass the condition. */
static int confirm_task(void *ctx, size_t task, void *slot, struct tsm_err *err)
{
    const struct listing *l = ctx;
    const struct tsm_unit *u = l->unit;
    size_t to = task_end(task, l->kept->nseries);
    bool in = true;
    int code = TSM_OK;
    (void)slot;
    for (size_t i = task * TASK_SERIES; i < to && in && !code; i++) {
        if (l->condition)
            code = tsm_condition_ask(l->condition, l->p, u->name, l->kept->values + i * l->p->ntags,
                                     &in, &u->series[i].filter, err);
        code = code || !in ? code : tsm_control_series(l->p->control, i + 1, err);
    }
    return code || in ? code : TSM_ESTOP;
}

/* Gives the unit the order that an earlier query has left, if all its series pass this condition,
 * too. Otherwise l->kept is NULL. */
static int take_kept(struct listing *l, struct tsm_unit *u)
{
    struct tsm_plan *p = l->p;
    const struct tsm_kept_order *k = l->kept = tsm_kept_order_find(p, u);
    int code = k ? have_room(p, k->nseries, l->err) : TSM_OK;
    if (code || !k)
        return code;
    u->series = tsm_alloc_huge(k->nseries + 1, sizeof *u->series);
    u->keys = tsm_alloc_huge(k->nseries * p->nfields + 1, sizeof *u->keys);
    code = run_tasks(l, (struct tsm_parallel){.ctx = l, .work = take_task, .emit = confirm_task},
                     k->nseries);
    if (code) {
        tsm_free(u->series);
        tsm_free(u->keys);
        u->series = NULL;
        u->keys = NULL;
        l->kept = NULL;
        return code == TSM_ESTOP ? TSM_OK : code;
    }
    u->nseries = k->nseries;
    u->values = k->values;
    u->nsets = k->nsets;
    u->sets = memcpy(tsm_arena_alloc(&p->arena, k->nsets * sizeof *u->sets), k->sets,
                     k->nsets * sizeof *u->sets);
    u->borrows_values = p->kept_order = true;
    return TSM_OK;
}

/* Lists the series that pass the condition: in the order of their keys, or in that of l->kept. */
static int select_series(struct listing *l, struct tsm_unit *u, struct tsm_period period)
{
    int code = choose(l, u, period);
    size_t n = !code && u->choice ? u->choice->nseries : 0;
    l->unit = u;
    l->kept = NULL;
    if (n) {
        find_places(l, u);
        code = take_kept(l, u);
    }
    code = code || l->kept ? code : make_arrays(l, u, n);
    if (code || !n || l->kept)
        return code;
    l->nscratch = (n + TASK_SERIES - 1) / TASK_SERIES;
    l->scratch = tsm_calloc(l->nscratch, sizeof *l->scratch);
    return run_tasks(l, (struct tsm_parallel){.ctx = l, .work = read_task, .emit = select_task}, n);
}

/* As in influxd, it matters whether any series passes the condition, dead or not: only then are the
 * types of functions checked, and their columns filled. */
static int select_living(struct listing *l, struct tsm_unit *u)
{
    struct tsm_unit unlisted = *u;
    int code = select_series(l, u, l->p->period ? *l->p->period : TSM_ALWAYS);
    if (code || u->nseries || !u->choice || !u->choice->partial)
        return code;
    tsm_unit_release(u);
    *u = unlisted;
    release_scratch(l);
    return select_series(l, u, TSM_ALWAYS);
}

/* Keeps the columns of other fields from being copied from memory. Plans that share their copies
 * need all columns, as they must see the same rows. */
static void project_fields(const struct listing *l, const struct tsm_unit *u)
{
    size_t nf = l->p->nfields;
    if (!l->p->may_project || u->cached || !u->choice->viewed || nf >= u->nfields)
        return;
    tsm_live_project(u->shard, u->keys, u->nseries * nf);
    l->p->projected = true;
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

struct arranging {
    const struct listing *l;
    struct tsm_unit from; /* has the arrays in the order of keys */
    const struct tsm_abbreviated *order;
    size_t n;
};

static int move_task(void *ctx, size_t task, unsigned thread, void **slot, struct tsm_err *err)
{
    enum { AHEAD = 8 };
    const struct arranging *a = ctx;
    const struct tsm_plan *p = a->l->p;
    const struct tsm_unit *u = a->l->unit,
                          to = {.series = u->series, .keys = u->keys, .values = u->values};
    size_t end = to.series == a->from.series ? 0 : task_end(task, a->n);
    (void)thread, (void)slot;
    for (size_t i = task * TASK_SERIES; i < end; i++) {
        size_t soon = a->order[i + AHEAD < end ? i + AHEAD : i].number;
        __builtin_prefetch(a->from.series + soon);
        __builtin_prefetch(a->from.keys + soon * p->nfields);
        for (size_t t = 0; t < p->ntags; t += 3)
            __builtin_prefetch(a->from.values + soon * p->ntags + t);
        copy_series(p, &to, i, &a->from, a->order[i].number);
        __builtin_prefetch(to.values[i * p->ntags + a->l->dimensions[0]].p);
    }
    return tsm_control_check(p->control, 0, err);
}

/* Adds the series of a task to their sets. The values of a set move to the arena, where they lie in
 * the order of the answer. */
static int add_to_sets(void *ctx, size_t task, void *slot, struct tsm_err *err)
{
    const struct arranging *a = ctx;
    struct tsm_plan *p = a->l->p;
    struct tsm_unit *u = a->l->unit;
    (void)slot, (void)err;
    for (size_t i = task * TASK_SERIES; i < task_end(task, a->n); i++) {
        if (a->order[i].first)
            u->sets[u->nsets++] = (struct tsm_plan_set){.from = (uint32_t)i};
        u->sets[u->nsets - 1].to = (uint32_t)i + 1;
        for (size_t d = 0; d < p->ndimensions; d++) {
            struct tsm_str *v = &u->values[i * p->ntags + a->l->dimensions[d]];
            *v = a->order[i].first ? tsm_arena_str(&p->arena, *v) : *(v - p->ntags);
        }
    }
    return TSM_OK;
}

/* Puts the series in order, set by set. The sets are in the order of their values. */
static int arrange(struct listing *l, struct tsm_unit *u)
{
    struct tsm_plan *p = l->p;
    if (!p->ndimensions) {
        u->nsets = 1;
        u->sets = tsm_arena_calloc(&p->arena, sizeof *u->sets);
        u->sets->to = (uint32_t)u->nseries;
        return TSM_OK;
    }
    struct tsm_abbreviated *order = tsm_order_series(p, u, l->dimensions);
    size_t nsets = 0, n = u->nseries;
    struct arranging a = {l, *u, order, n};
    bool moves = n != u->choice->nseries;
    for (size_t i = 0; i < n; i++) {
        nsets += order[i].first;
        moves |= order[i].number != i;
    }
    u->sets = tsm_arena_alloc(&p->arena, nsets * sizeof *u->sets);
    int code = moves ? make_arrays(l, u, n) : TSM_OK;
    if (!code)
        code = run_tasks(
            l, (struct tsm_parallel){.ctx = &a, .work = move_task, .emit = add_to_sets}, n);
    if (u->series != a.from.series) {
        tsm_free(a.from.series);
        tsm_free(a.from.keys);
        tsm_free(a.from.values);
    }
    tsm_free(order);
    return code;
}

static int list_unit(void *listing, struct tsm_unit *u)
{
    struct listing *l = listing;
    tsm_unit_find_readable(u, l->p);
    int code = select_living(l, u);
    if (!code && u->nseries) {
        project_fields(l, u);
        code = l->kept ? TSM_OK : arrange(l, u);
    }
    if (!code && u->nseries && !l->kept)
        tsm_kept_order_offer(l->p, u);
    release_scratch(l);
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
        if (i + KEYS_AT_ONCE < n && p->ndimensions)
            __builtin_prefetch(set_values(p, &all[i + KEYS_AT_ONCE]) + l->dimensions[0]);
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

int tsm_plan_series(struct tsm_plan *p, const struct tsm_expr *condition, struct tsm_err *err)
{
    struct listing l = {.p = p, .err = err};
    l.dimensions = tsm_arena_alloc(&p->arena, p->ndimensions * sizeof *l.dimensions);
    for (size_t d = 0; d < p->ndimensions; d++)
        l.dimensions[d] = tsm_plan_tag(p, p->dimensions[d]);
    if (condition)
        l.condition = tsm_condition_new(p, condition);
    if (condition && p->cache)
        tsm_expr_print_again(&l.text, condition);

    l.tags = tsm_arena_alloc(&p->arena, p->ntags * sizeof *l.tags);
    l.plain = true;
    for (size_t i = 0; i < p->ntags; i++) {
        struct tsm_str t = p->tags[i];
        l.tags[i] = (struct by_name){t, i};
        l.plain &= t.n && tsm_find_any(t.p, t.p + t.n, ',', '=', '\\', '\\', '\\') == t.p + t.n;
    }
    tsm_sort(l.tags, p->ntags, sizeof *l.tags, compare_by_name);
    l.fields = tsm_arena_alloc(&p->arena, p->nfields * sizeof *l.fields);
    for (size_t i = 0; i < p->nfields; i++)
        l.fields[i] = (struct by_name){p->fields[i].name, i};
    tsm_sort(l.fields, p->nfields, sizeof *l.fields, compare_by_name);

    l.places = tsm_arena_alloc(&p->arena, p->nfields * sizeof *l.places);

    int code = tsm_plan_list_units(p, list_unit, &l, err);
    if (!code)
        code = make_groups(&l);
    tsm_buf_release(&l.text);
    return code;
}
