/* store/read/measurement.c: finding what a shard has of a measurement, and keeping it. */
#include "store/read/measurement.h"

#include <pthread.h>
#include <stdlib.h>

#include "base/account.h"
#include "base/alloc.h"
#include "base/finder.h"
#include "base/map.h"
#include "base/names.h"
#include "base/sort.h"
#include "format/tag_list.h"
#include "store/read/measurement_impl.h"
#include "store/read/shard_cache.h"
#include "base/banned.h"

enum { ROUNDS = 1024 }; /* keys between two questions whether the work may go on */

/* How a measurement was found. With the first two, one that is not `indexed` stands for the fact
 * that the indexes are not enough. */
enum way { BY_FILES, BY_FILES_AND_MEMORY, BY_KEYS };

struct item {
    struct tsm_measurement *m;
    enum way way;
};

struct tsm_measurements {
    pthread_mutex_t mutex; /* for the members below */
    struct item *items;
    size_t n, cap;
    struct tsm_finder finder; /* of the items, by name */
    bool lasts;
    struct tsm_account account; /* counts the items, if they last */
    /* Of an unread shard whose keys had to be numbered after all; only the numbers count. */
    struct tsm_shard numbers;
    bool numbered;
};

struct tsm_measurements *tsm_measurements_new(bool lasts)
{
    struct tsm_measurements *all = tsm_calloc(1, sizeof *all);
    pthread_mutex_init(&all->mutex, NULL);
    all->lasts = lasts;
    tsm_account_init(&all->account, NULL, 0);
    return all;
}

static void free_measurement(struct tsm_measurement *m)
{
    struct tsm_derived *d = m->derived;
    if (d) {
        tsm_postings_free(d->postings);
        tsm_series_list_free(d->all);
        tsm_series_list_free(d->bounded);
        for (size_t i = 0; i < m->ntags; i++)
            tsm_arena_release(&d->tags[i].arena);
        pthread_mutex_destroy(&d->mutex);
    }
    tsm_free(d);
    tsm_free(m->series);
    tsm_arena_release(&m->arena);
    tsm_free(m);
}

void tsm_measurements_free(struct tsm_measurements *all)
{
    if (!all)
        return;
    for (size_t i = 0; i < all->n; i++)
        free_measurement(all->items[i].m);
    tsm_free(all->items);
    tsm_finder_release(&all->finder);
    tsm_free(all->numbers.places);
    tsm_free(all->numbers.first);
    pthread_mutex_destroy(&all->mutex);
    tsm_free(all);
}

size_t tsm_measurements_bytes(struct tsm_measurements *all)
{
    return sizeof *all + (size_t)atomic_load(&all->account.held);
}

/* ---- who asks, and who keeps ----------------------------------------------------------------- */

/* Work for somebody whose account does not count it, as the result is kept. */
struct work {
    struct tsm_account *asker;
    struct tsm_account *keeper; /* NULL: nothing is kept, after all */
    unsigned rounds;
};

static struct work begin_work(struct tsm_account *keeper)
{
    return (struct work){.asker = keeper ? tsm_account_enter(keeper) : NULL, .keeper = keeper};
}

static void end_work(struct work *w)
{
    if (w->keeper)
        tsm_account_enter(w->asker);
}

/* Whether the work may go on. */
static int go_on(struct work *w, struct tsm_err *err)
{
    if (++w->rounds % ROUNDS != 0)
        return TSM_OK;
    end_work(w);
    int code = tsm_account_step(err);
    if (w->keeper)
        tsm_account_enter(w->keeper);
    return code;
}

/* ---- the walk over the keys ------------------------------------------------------------------ */

static struct tsm_str series_key(const struct tsm_shard *s, const struct tsm_shard_series *x)
{
    return tsm_shard_key_series(s, x->first, x->key_len);
}

static int compare_series(const void *x, const void *y, void *shard)
{
    return tsm_str_cmp(series_key(shard, x), series_key(shard, y));
}

void tsm_shard_series_sort(const struct tsm_shard *s, struct tsm_shard_series *series, size_t n)
{
    void *shard = (void *)(uintptr_t)s;
    for (size_t i = 1; i < n; i++)
        if (compare_series(&series[i - 1], &series[i], shard) >= 0) {
            qsort_r(series, n, sizeof *series, compare_series, shard);
            break;
        }
}

static int compare_fields(const void *x, const void *y)
{
    const struct tsm_shard_field *a = x, *b = y;
    return tsm_str_cmp(a->name, b->name);
}

struct gather {
    const struct tsm_shard *shard;
    struct tsm_measurement *m;
    struct tsm_share_rule rule;
    struct tsm_name_set fields, tags;
    struct tsm_shard_field *types; /* by number in fields */
    size_t captypes, capseries;
    uint32_t *most; /* by number in tags: values in one file; or NULL */
    size_t capmost;
    struct tsm_tag_list parsed;
};

/* Its tags have been parsed. */
static void add_series(struct gather *g, size_t key, struct tsm_str series)
{
    struct tsm_measurement *m = g->m;
    TSM_GROW(m->series, m->nseries + 1, g->capseries);
    m->series[m->nseries++] = (struct tsm_shard_series){(uint32_t)key, 1, (uint32_t)series.n};
    g->tags.next = g->fields.next = 0;
    for (size_t t = 0; t < g->parsed.n; t++)
        tsm_name_set_add(&g->tags, g->parsed.items[t].key, 0);
}

static void add_field(struct gather *g, size_t key, struct tsm_str field)
{
    size_t n = g->fields.n, f = tsm_name_set_add(&g->fields, field, 0);
    if (f < n)
        return;
    TSM_GROW(g->types, f + 1, g->captypes);
    g->types[f] = (struct tsm_shard_field){field, tsm_shard_key_type(g->shard, key)};
}

/* Looks at the keys [from, to), among which there may be those of other measurements. name: as in
 * the keys. */
static int walk(struct gather *g, struct tsm_str name, size_t from, size_t to, struct work *w,
                struct tsm_err *err)
{
    struct tsm_str last = {0}; /* the series before */
    struct tsm_key_room room = {0};
    int code = TSM_OK;
    for (size_t i = from; i < to && !code; i++) {
        struct tsm_str series, field;
        code = go_on(w, err);
        if (code)
            break;
        if (tsm_key_is_of(tsm_shard_key_in(g->shard, i, &room), last)) {
            g->m->series[g->m->nseries - 1].nkeys++;
        } else {
            last.p = NULL;
            if (!tsm_shard_split(g->shard, i, &series, &field) || !tsm_str_starts(series, name) ||
                (series.n > name.n && series.p[name.n] != ','))
                continue;
            code = tsm_tag_list_parse(&g->parsed, series, &g->m->arena, err);
            uint64_t hidden = code ? 0 : tsm_share_hides(&g->rule, &g->parsed);
            g->m->hidden |= hidden;
            if (code || hidden)
                continue;
            last = series;
            add_series(g, i, series);
        }
        add_field(g, i, tsm_shard_key_field(g->shard, i, last.n));
    }
    tsm_key_room_release(&room);
    return code;
}

static void finish(struct gather *g)
{
    struct tsm_measurement *m = g->m;
    m->nfields = g->fields.n;
    m->fields = tsm_arena_alloc(&m->arena, (m->nfields + 1) * sizeof *m->fields);
    if (g->types)
        memcpy(m->fields, g->types, m->nfields * sizeof *m->fields);
    tsm_sort(m->fields, m->nfields, sizeof *m->fields, compare_fields);
    m->tags = tsm_name_set_list(&g->tags, &m->arena, &m->ntags);
    if (m->series)
        tsm_shard_series_sort(g->shard, m->series, m->nseries);
}

static void add_derived(struct gather *g, struct tsm_account *keeper)
{
    struct tsm_measurement *m = g->m;
    struct tsm_derived *d = m->derived = tsm_calloc(1, sizeof *d + m->ntags * sizeof *d->tags);
    d->account = keeper;
    d->postings = m->series ? tsm_postings_new(keeper) : NULL;
    pthread_mutex_init(&d->mutex, NULL);
    for (size_t i = 0; g->most && i < m->ntags; i++)
        d->tags[i].most = g->most[tsm_name_set_find(&g->tags, m->tags[i], 0)];
}

/* ---- by the indexes -------------------------------------------------------------------------- */

/* False: the field has several types. Only the keys know which one counts. */
static bool add_type(struct gather *g, struct tsm_str field, enum tsm_type type)
{
    size_t n = g->fields.n, f = tsm_name_set_add(&g->fields, field, 0);
    TSM_GROW(g->types, f + 1, g->captypes);
    if (f == n)
        g->types[f] = (struct tsm_shard_field){field, type};
    g->m->nseries = SIZE_MAX;
    return g->types[f].type == type;
}

/* False, here and below: the keys have to be walked, for damage, types or hidden series. */
static bool add_file(struct gather *g, const struct tsm_reader *r, bool tagged)
{
    struct tsm_arena a = {0};
    struct tsm_file_schema x;
    bool known = tsm_file_schema(r, g->m->escaped, tagged, &a, &x, NULL) == TSM_OK &&
                 (x.nfields == 0 || tsm_share_has_all(&g->rule, r, &x.m, x.tags, x.ntags));
    for (size_t i = 0; known && i < x.nfields; i++)
        known = add_type(g, x.fields[i].name, x.fields[i].type);
    for (size_t i = 0; known && i < x.ntags; i++) {
        size_t n = g->tags.n, t = tsm_name_set_add(&g->tags, x.tags[i].name, 0);
        TSM_GROW(g->most, t + 1, g->capmost);
        if (t == n || x.tags[i].nvalues > g->most[t])
            g->most[t] = x.tags[i].nvalues;
    }
    tsm_arena_release(&a);
    return known;
}

static bool add_files(struct gather *g)
{
    for (size_t i = 0; i < 2 * g->shard->nfiles; i++)
        if (!add_file(g, g->shard->files[i / 2], i % 2))
            return false;
    return true;
}

static bool add_memory(struct gather *g, const struct tsm_measurement *stored)
{
    struct tsm_name_set fields = {0};
    for (size_t i = 0; i < stored->nfields; i++)
        add_type(g, stored->fields[i].name, stored->fields[i].type);
    for (size_t i = 0; i < stored->ntags; i++)
        tsm_name_set_add(&g->tags, stored->tags[i], 0);
    bool known = tsm_memory_names(tsm_live_memory(g->shard), stored->escaped, &g->rule, &fields,
                                  &g->tags);
    for (size_t i = 0; known && i < fields.n; i++)
        known = add_type(g, fields.items[i].s, fields.items[i].kind);
    tsm_name_set_release(&fields);
    return known;
}

/* ---- finding --------------------------------------------------------------------------------- */

/* For a shard that no daemon keeps. The caller holds the mutex. */
static int number_once(struct tsm_shard *numbered, struct tsm_err *err)
{
    struct tsm_measurements *all = numbered->measurements;
    if (!all->numbered) {
        int code = tsm_shard_number_keys(numbered, err);
        if (code) {
            tsm_free(numbered->places);
            tsm_free(numbered->first);
            return code;
        }
        all->numbers = *numbered;
        all->numbered = true;
    }
    numbered->nkeys = all->numbers.nkeys;
    numbered->places = all->numbers.places;
    numbered->first = all->numbers.first;
    return TSM_OK;
}

/* The same shard with numbers for its keys. */
static int number_keys(const struct tsm_shard *s, struct tsm_shard *numbered, struct tsm_err *err)
{
    *numbered = *s;
    if (!s->unread)
        return TSM_OK;
    numbered->unread = false;
    if (s->table)
        return tsm_key_table_number(s->table, numbered, err);
    pthread_mutex_lock(&s->measurements->mutex);
    int code = number_once(numbered, err);
    pthread_mutex_unlock(&s->measurements->mutex);
    return code;
}

struct question {
    const struct tsm_shard *shard;
    struct tsm_str name, split;
    struct tsm_share_rule rule;
    const struct tsm_measurement *stored; /* for BY_FILES_AND_MEMORY */
};

static struct tsm_measurement *new_measurement(const struct question *q)
{
    struct tsm_measurement *m = tsm_calloc(1, sizeof *m);
    struct tsm_buf escaped = {0};
    tsm_escape_measurement(&escaped, q->name);
    m->name = tsm_arena_str(&m->arena, q->name);
    m->escaped = tsm_arena_str(&m->arena, tsm_buf_view(&escaped));
    m->split = tsm_arena_str(&m->arena, q->split);
    m->own = q->rule.own;
    tsm_buf_release(&escaped);
    return m;
}

static int load(const struct question *q, enum way way, struct work *w, struct tsm_measurement **m,
                struct tsm_err *err)
{
    struct gather g = {.shard = q->shard, .m = new_measurement(q), .rule = q->rule};
    int code = TSM_OK;
    if (way == BY_KEYS) {
        size_t from, to;
        tsm_shard_measurement(g.shard, q->name, &from, &to);
        code = walk(&g, g.m->escaped, from, to, w, err);
    } else {
        g.m->stored = way == BY_FILES ? g.m : q->stored;
        g.m->indexed = way == BY_FILES ? add_files(&g) : add_memory(&g, q->stored);
    }
    if (!code)
        finish(&g);
    if (!code && w->keeper && way != BY_FILES_AND_MEMORY)
        add_derived(&g, w->keeper);
    tsm_name_set_release(&g.fields);
    tsm_name_set_release(&g.tags);
    tsm_tag_list_release(&g.parsed);
    tsm_free(g.types);
    tsm_free(g.most);
    *m = code ? NULL : g.m;
    if (code)
        free_measurement(g.m);
    return code;
}

static struct tsm_measurement *find_item(const struct tsm_measurements *all,
                                         const struct question *q, enum way way, uint64_t hash)
{
    for (uint32_t at = 0, i; (i = tsm_finder_next(&all->finder, hash, &at)) != TSM_FINDER_NONE;) {
        struct tsm_measurement *m = all->items[i].m;
        if (all->items[i].way == way && tsm_str_eq(m->name, q->name) && m->own == q->rule.own &&
            tsm_str_eq(m->split, q->split))
            return m;
    }
    return NULL;
}

static int answer(const struct question *q, enum way way, const struct tsm_measurement **out,
                  struct tsm_err *err)
{
    const struct tsm_shard *s = q->shard;
    struct tsm_measurements *all = way == BY_FILES && s->table ? s->table->base->measurements
                                                               : s->measurements;
    uint64_t hash = tsm_hash(q->name);
    int code = TSM_OK;
    pthread_mutex_lock(&all->mutex);
    struct tsm_measurement *m = find_item(all, q, way, hash);
    if (!m) {
        struct work w = begin_work(all->lasts ? &all->account : NULL);
        code = load(q, way, &w, &m, err);
        if (!code) {
            TSM_GROW(all->items, all->n + 1, all->cap);
            tsm_finder_add(&all->finder, hash, (uint32_t)all->n);
            all->items[all->n++] = (struct item){m, way};
        }
        end_work(&w);
    }
    pthread_mutex_unlock(&all->mutex);
    *out = m;
    return code;
}

/* numbered: NULL: the indexes are enough. *m may have no series. */
static int find_or_load(const struct tsm_shard *s, struct tsm_str name, struct tsm_shard *numbered,
                        const struct tsm_measurement **m, struct tsm_err *err)
{
    struct question q = {.shard = s, .name = name, .rule = tsm_share_rule(&s->share, name)};
    struct tsm_shard local = {0};
    q.split = q.rule.place ? q.rule.place->tag : TSM_STR("");
    if (s->unread && !numbered) {
        int code = answer(&q, BY_FILES, m, err);
        q.stored = *m;
        if (!code && (*m)->indexed && tsm_memory_has(tsm_live_memory(s), (*m)->escaped))
            code = answer(&q, BY_FILES_AND_MEMORY, m, err);
        if (code || (*m)->indexed)
            return code;
    }
    *m = NULL;
    q.shard = numbered = numbered ? numbered : &local;
    int code = number_keys(s, numbered, err);
    return code ? code : answer(&q, BY_KEYS, m, err);
}

static int find(const struct tsm_shard *s, struct tsm_str name, struct tsm_shard *numbered,
                const struct tsm_measurement **m, struct tsm_err *err)
{
    int code = find_or_load(s, name, numbered, m, err);
    if (*m && !(*m)->nseries)
        *m = NULL;
    return code;
}

int tsm_measurement_hidden(const struct tsm_shard *s, struct tsm_str name, uint64_t *slots,
                           struct tsm_err *err)
{
    const struct tsm_measurement *m = NULL;
    int code = tsm_share_rule(&s->share, name).place ? find_or_load(s, name, NULL, &m, err)
                                                     : TSM_OK;
    *slots = m ? m->hidden : 0;
    return code;
}

int tsm_measurement_find(const struct tsm_shard *s, struct tsm_str name,
                         const struct tsm_measurement **m, struct tsm_err *err)
{
    return find(s, name, NULL, m, err);
}

int tsm_measurement_list(const struct tsm_shard *s, struct tsm_str name, struct tsm_shard *numbered,
                         const struct tsm_measurement **m, struct tsm_err *err)
{
    return find(s, name, numbered, m, err);
}

int tsm_shard_number(struct tsm_shard *s, struct tsm_err *err)
{
    struct tsm_shard numbered;
    if (!s->unread)
        return TSM_OK;
    int code = number_keys(s, &numbered, err);
    if (code)
        return code;
    *s = numbered;
    if (s->live)
        s->views = tsm_live_views_new(s->nkeys);
    return TSM_OK;
}

/* ---- names ----------------------------------------------------------------------------------- */

struct naming {
    struct tsm_name_set *names;
    struct tsm_arena *arena;
};

static void add_escaped(void *naming, struct tsm_str name)
{
    const struct naming *n = naming;
    tsm_name_set_add(n->names, tsm_unescape(name, TSM_MEASUREMENT_SPECIALS, n->arena), 0);
}

/* Adds a measurement of a file, unless tombstones leave nothing of it. */
static bool add_if_left(const struct tsm_shard *s, const struct tsm_reader *r,
                        const struct tsm_index_measurement *x, struct naming *n)
{
    const struct tsm_measurement *m = NULL;
    if (r->tombstones.n && (tsm_reader_check_keys(r, x->first_key, x->first_key + 1, NULL) ||
                            tsm_reader_key_is_deleted(r, x->first_key))) {
        struct question q = {s, tsm_unescape(x->name, TSM_MEASUREMENT_SPECIALS, n->arena),
                             TSM_STR(""), .rule.own = UINT64_MAX};
        if (answer(&q, BY_FILES, &m, NULL) != TSM_OK || !m->indexed ||
            !tsm_str_eq(m->escaped, x->name))
            return false;
    }
    if (!m || m->nseries)
        add_escaped(n, x->name);
    return true;
}

static bool names_by_index(const struct tsm_shard *s, struct tsm_arena *a,
                           struct tsm_name_set *names)
{
    struct naming n = {names, a};
    struct tsm_index_measurement m;
    for (size_t i = 0; i < s->nfiles; i++)
        for (uint32_t k = 0; k < s->files[i]->series.nmeasurements; k++)
            if (!tsm_tag_index_measurement(&s->files[i]->series, k, &m) ||
                !add_if_left(s, s->files[i], &m, &n))
                return false;
    tsm_memory_measurements(tsm_live_memory(s), add_escaped, &n);
    return true;
}

/* After each one that is found, the search jumps over the rest of its keys. */
static int names_by_keys(const struct tsm_shard *s, struct tsm_arena *a, struct tsm_name_set *names,
                         struct tsm_err *err)
{
    struct tsm_buf jump = {0};
    int code = TSM_OK;
    for (size_t i = 0; i < s->nkeys && !code;) {
        struct tsm_str series, field;
        struct tsm_series parsed;
        code = tsm_account_check(err);
        if (!tsm_shard_split(s, i, &series, &field) ||
            tsm_series_parse(series, a, &parsed, NULL) != TSM_OK) {
            i++;
            continue; /* damaged: verify tells it */
        }
        tsm_name_set_add(names, parsed.measurement, 0);
        tsm_buf_reset(&jump);
        tsm_escape_measurement(&jump, parsed.measurement);
        bool tagged = series.n > jump.len, exact;
        tsm_buf_byte(&jump, tagged ? ',' + 1 : '#' + 1);
        size_t next = tsm_shard_seek(s, tsm_buf_view(&jump), &exact);
        i = next > i ? next : i + 1;
    }
    tsm_buf_release(&jump);
    return code;
}

static int all_names(const struct tsm_shard *s, struct tsm_arena *a, struct tsm_name_set *names,
                     struct tsm_err *err)
{
    if (s->unread && names_by_index(s, a, names))
        return TSM_OK;
    struct tsm_shard numbered;
    int code = number_keys(s, &numbered, err);
    return code == TSM_OK ? names_by_keys(&numbered, a, names, err) : code;
}

int tsm_measurement_names(const struct tsm_shard *s, struct tsm_arena *a,
                          struct tsm_name_set *names, struct tsm_err *err)
{
    struct tsm_name_set held = {0};
    int code = all_names(s, a, s->share.db ? &held : names, err);
    for (size_t i = 0; i < held.n && !code; i++) {
        struct tsm_share_rule rule = tsm_share_rule(&s->share, held.items[i].s);
        const struct tsm_measurement *m = NULL;
        if (rule.place && rule.own)
            code = find(s, held.items[i].s, NULL, &m, err);
        if (m || !rule.place)
            tsm_name_set_add(names, held.items[i].s, 0);
    }
    tsm_name_set_release(&held);
    return code;
}

/* ---- tags ------------------------------------------------------------------------------------ */

struct listed {
    const struct tsm_shard *shard;
    const struct tsm_measurement *m;
};

static struct tsm_str listed_key(const void *ctx, size_t i)
{
    const struct listed *l = ctx;
    return series_key(l->shard, &l->m->series[i]);
}

static struct tsm_posted posted(const struct listed *l)
{
    const struct tsm_measurement *m = l->m;
    return (struct tsm_posted){
        m->derived->postings, (uint32_t)m->nseries, listed_key, l, m->tags, m->ntags};
}

int tsm_measurement_select(const struct tsm_shard *s, const struct tsm_measurement *m,
                           const struct tsm_wanted *w, struct tsm_series_numbers *found,
                           struct tsm_err *err)
{
    struct listed l = {s, m};
    *found = (struct tsm_series_numbers){.others = true};
    if (!m->derived)
        return TSM_OK;
    struct tsm_posted p = posted(&l);
    return tsm_postings_select(&p, w, found, err);
}

/* Adds a copy, as the texts of one file are freed before the next one is read. */
static void keep_value(void *naming, struct tsm_str value)
{
    const struct naming *k = naming;
    size_t n = k->names->n;
    if (tsm_name_set_add(k->names, value, 0) == n)
        k->names->items[n].s = tsm_arena_str(k->arena, value);
}

/* Leaves the values NULL after an error. The caller holds the mutex of m->derived. */
static void unite_values(const struct tsm_shard *s, const struct tsm_measurement *m, size_t tag)
{
    struct tsm_derived_tag *t = &m->derived->tags[tag];
    struct work w = begin_work(m->derived->account);
    struct tsm_name_set values = {0};
    struct naming keep = {&values, &t->arena};
    int code = TSM_OK;
    for (size_t i = 0; i < s->nfiles && !code; i++) {
        struct tsm_arena texts = {0};
        code = tsm_file_tag_values(s->files[i], m->escaped, m->tags[tag], keep_value, &keep,
                                   &texts);
        tsm_arena_release(&texts);
        end_work(&w);
        code = code ? code : tsm_account_check(NULL);
        w = begin_work(w.keeper);
    }
    if (code)
        tsm_arena_release(&t->arena);
    else
        t->values = tsm_name_set_list(&values, &t->arena, &t->nvalues);
    tsm_name_set_release(&values);
    end_work(&w);
}

/* m: of the files. */
static bool stored_values(const struct tsm_shard *s, const struct tsm_measurement *m, size_t tag,
                          tsm_text_fn *each, void *ctx, struct tsm_arena *a)
{
    struct tsm_derived *d = m->derived;
    for (size_t i = 0; !d && i < s->nfiles; i++)
        if (tsm_file_tag_values(s->files[i], m->escaped, m->tags[tag], each, ctx, a) != TSM_OK)
            return false;
    if (!d)
        return true;
    pthread_mutex_lock(&d->mutex);
    if (!d->tags[tag].values)
        unite_values(s, m, tag);
    struct tsm_derived_tag t = d->tags[tag];
    pthread_mutex_unlock(&d->mutex);
    for (size_t v = 0; v < t.nvalues; v++) {
        if (tsm_account_step(NULL) != TSM_OK)
            return false;
        each(ctx, t.values[v]);
    }
    return t.values != NULL;
}

bool tsm_measurement_values(const struct tsm_shard *s, const struct tsm_measurement *m, size_t tag,
                            void (*each)(void *ctx, struct tsm_str value), void *ctx,
                            struct tsm_arena *a)
{
    if (m->indexed) {
        size_t own = tsm_names_find(m->stored->tags, m->stored->ntags, m->tags[tag]);
        if (own != SIZE_MAX && !stored_values(s, m->stored, own, each, ctx, a))
            return false;
        tsm_memory_values(tsm_live_memory(s), m->escaped, m->tags[tag], each, ctx);
        return true;
    }
    if (s->unread || !m->derived)
        return false;
    struct listed l = {s, m};
    struct tsm_posted p = posted(&l);
    tsm_postings_values(&p, m->tags[tag], each, ctx);
    return true;
}
