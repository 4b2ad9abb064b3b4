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
#include "store/read/shard_cache.h"
#include "store/read/shard_keys.h"
#include "store/read/tag_lookup.h"
#include "store/read/tag_order.h"
#include "base/banned.h"

enum {
    ROUNDS = 1024, /* keys between two questions whether the work may go on */
    OFTEN = 2,     /* questions for a tag after which its order is worth its making */
};

struct tsm_kept_order {
    struct tsm_tag_order *order; /* NULL: not made yet */
    unsigned asked;
};

struct tsm_measurements {
    pthread_mutex_t mutex; /* for the members below, and for all orders */
    struct tsm_measurement **items;
    size_t n, cap;
    struct tsm_finder finder; /* of the items, by name */
    size_t bytes;
    bool lasts;
    /* Of an unread shard whose keys had to be numbered after all; only the numbers count. */
    struct tsm_shard numbers;
    bool numbered;
};

struct tsm_measurements *tsm_measurements_new(bool lasts)
{
    struct tsm_measurements *all = tsm_calloc(1, sizeof *all);
    pthread_mutex_init(&all->mutex, NULL);
    all->lasts = lasts;
    return all;
}

static void free_measurement(struct tsm_measurement *m)
{
    for (size_t i = 0; m->orders && i < m->ntags; i++)
        tsm_tag_order_free(m->orders[i].order);
    tsm_free(m->orders);
    tsm_free(m->series);
    tsm_free(m->extras);
    tsm_arena_release(&m->arena);
    tsm_free(m);
}

void tsm_measurements_free(struct tsm_measurements *all)
{
    if (!all)
        return;
    for (size_t i = 0; i < all->n; i++)
        free_measurement(all->items[i]);
    tsm_free(all->items);
    tsm_finder_release(&all->finder);
    tsm_free(all->numbers.places);
    tsm_free(all->numbers.first);
    pthread_mutex_destroy(&all->mutex);
    tsm_free(all);
}

size_t tsm_measurements_bytes(struct tsm_measurements *all)
{
    pthread_mutex_lock(&all->mutex);
    size_t bytes = all->bytes;
    pthread_mutex_unlock(&all->mutex);
    return bytes;
}

bool tsm_measurements_last(const struct tsm_measurements *all)
{
    return all->lasts;
}

/* ---- who asks, and who keeps ----------------------------------------------------------------- */

/* Work for somebody whose account does not count it, as the result is kept. */
struct work {
    struct tsm_account *asker;
    bool lasts;
    unsigned rounds;
};

static struct work begin_work(const struct tsm_measurements *all)
{
    struct work w = {.lasts = all->lasts};
    if (w.lasts)
        w.asker = tsm_account_enter(NULL);
    return w;
}

static void end_work(struct work *w)
{
    if (w->lasts)
        tsm_account_enter(w->asker);
}

/* Whether the work may go on. */
static int go_on(struct work *w, struct tsm_err *err)
{
    if (++w->rounds % ROUNDS != 0)
        return TSM_OK;
    end_work(w);
    int code = tsm_account_step(err);
    if (w->lasts)
        tsm_account_enter(NULL);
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
    if (m->nfields)
        memcpy(m->fields, g->types, m->nfields * sizeof *m->fields);
    tsm_sort(m->fields, m->nfields, sizeof *m->fields, compare_fields);
    m->tags = tsm_name_set_list(&g->tags, &m->arena, &m->ntags);
    m->orders = tsm_calloc(m->ntags + 1, sizeof *m->orders);
    if (m->series)
        tsm_shard_series_sort(g->shard, m->series, m->nseries);
}

static int end_load(struct gather *g, int code, struct tsm_measurement **m, struct tsm_buf *escaped)
{
    if (!code)
        finish(g);
    tsm_name_set_release(&g->fields);
    tsm_name_set_release(&g->tags);
    tsm_tag_list_release(&g->parsed);
    tsm_buf_release(escaped);
    tsm_free(g->types);
    *m = code ? NULL : g->m;
    if (code)
        free_measurement(g->m);
    return code;
}

static int load(const struct tsm_shard *s, struct tsm_str name, struct work *w,
                struct tsm_measurement **m, struct tsm_err *err)
{
    size_t from, to;
    struct gather g = {
        .shard = s, .m = tsm_calloc(1, sizeof *g.m), .rule = tsm_share_rule(&s->share, name)};
    g.m->name = tsm_arena_str(&g.m->arena, name);
    tsm_shard_measurement(s, name, &from, &to);
    struct tsm_buf escaped = {0};
    tsm_escape_measurement(&escaped, name);
    return end_load(&g, walk(&g, tsm_buf_view(&escaped), from, to, w, err), m, &escaped);
}

/* ---- by the indexes of the files ------------------------------------------------------------- */

static int damaged(const struct tsm_reader *r, struct tsm_err *err)
{
    return tsm_err_set(err, TSM_ECORRUPT, "%s: the index of series is damaged", r->path);
}

/* As for damage, the keys are walked instead. */
static int has_foreign(struct tsm_err *err)
{
    return tsm_err_set(err, TSM_ECORRUPT, "series of another group");
}

static int add_type(struct gather *g, struct tsm_str field, enum tsm_type type, struct tsm_err *err)
{
    size_t n = g->fields.n, f = tsm_name_set_add(&g->fields, field, 0);
    TSM_GROW(g->types, f + 1, g->captypes);
    if (f == n)
        g->types[f] = (struct tsm_shard_field){field, type};
    else if (g->types[f].type != type)
        return tsm_err_set(err, TSM_ECORRUPT, "a field with two types");
    return TSM_OK;
}

/* Adds what a file has of the measurement, with or without tags. TSM_ECORRUPT, too, when a field
 * has several types: only the keys know which one counts. */
static int add_indexed(struct gather *g, const struct tsm_reader *r, struct tsm_str escaped,
                       bool tagged, struct tsm_err *err)
{
    struct tsm_index_measurement m;
    struct tsm_index_field *fields;
    struct tsm_index_tag *tags;
    size_t nfields, ntags;
    if (!tsm_tag_index_find(&r->series, escaped, tagged, &m))
        return damaged(r, err);
    if (m.nseries == 0)
        return TSM_OK;
    if (!tsm_tag_index_names(&r->series, &m, &g->m->arena, &fields, &nfields, &tags, &ntags))
        return damaged(r, err);
    if (!tsm_share_has_all(&g->rule, r, &m, tags, ntags))
        return has_foreign(err);
    for (size_t i = 0; i < nfields; i++) {
        int code = add_type(g, fields[i].name, fields[i].type, err);
        if (code)
            return code;
    }
    for (size_t i = 0; i < ntags; i++)
        tsm_name_set_add(&g->tags, tags[i].name, 0);
    g->m->nseries = SIZE_MAX;
    return TSM_OK;
}

static struct tsm_str extra_key(const struct tsm_shard *s, const struct tsm_shard_series *x)
{
    return tsm_str(s->live->extras[x->first].key.p, x->key_len);
}

/* Adds a key that only memory has, if it is one of the measurement. */
static int add_extra(struct gather *g, uint32_t key, struct tsm_str escaped, struct tsm_err *err)
{
    const struct tsm_extra_key *x = &g->shard->live->extras[key];
    struct tsm_measurement *m = g->m;
    struct tsm_str series, field;
    if (!tsm_str_starts(x->key, escaped) || !tsm_key_split(x->key, &series, &field) ||
        !tsm_str_eq(tsm_series_measurement(series), escaped))
        return TSM_OK;
    int code = add_type(g, field, x->type, err);
    struct tsm_shard_series *last = m->nextras ? &m->extras[m->nextras - 1] : NULL;
    if (last && last->first + last->nkeys == key && tsm_str_eq(extra_key(g->shard, last), series)) {
        last->nkeys++;
        return code;
    }
    TSM_GROW(m->extras, m->nextras + 1, g->capseries);
    m->extras[m->nextras++] = (struct tsm_shard_series){key, 1, (uint32_t)series.n};
    if (!code)
        code = tsm_tag_list_parse(&g->parsed, series, &g->m->arena, err);
    if (!code && tsm_share_hides(&g->rule, &g->parsed))
        code = has_foreign(err);
    g->tags.next = 0;
    for (size_t t = 0; t < g->parsed.n && !code; t++)
        tsm_name_set_add(&g->tags, g->parsed.items[t].key, 0);
    g->m->nseries = SIZE_MAX;
    return code;
}

static int load_indexed(const struct tsm_shard *s, struct tsm_str name, struct tsm_measurement **m,
                        struct tsm_err *err)
{
    struct gather g = {
        .shard = s, .m = tsm_calloc(1, sizeof *g.m), .rule = tsm_share_rule(&s->share, name)};
    struct tsm_buf escaped = {0};
    int code = TSM_OK;
    g.m->indexed = true;
    g.m->name = tsm_arena_str(&g.m->arena, name);
    tsm_escape_measurement(&escaped, name);
    for (size_t i = 0; i < s->nfiles && code == TSM_OK; i++)
        for (int tagged = 0; tagged < 2 && code == TSM_OK; tagged++)
            code = add_indexed(&g, s->files[i], tsm_buf_view(&escaped), tagged, err);
    for (size_t i = 0; s->live && i < s->live->nextras && code == TSM_OK; i++)
        code = add_extra(&g, (uint32_t)i, tsm_buf_view(&escaped), err);
    return end_load(&g, code, m, &escaped);
}

/* The same shard with numbers for its keys. The caller holds the mutex. */
static int number_keys(const struct tsm_shard *s, struct tsm_shard *numbered, struct tsm_err *err)
{
    struct tsm_measurements *all = s->measurements;
    *numbered = *s;
    if (!s->unread)
        return TSM_OK;
    numbered->unread = false;
    if (s->table)
        return tsm_key_table_number(s->table, numbered, err);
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

/* ---- finding --------------------------------------------------------------------------------- */

/* numbered: NULL: the indexes are enough. *out may have no series. */
static int find_or_load(const struct tsm_shard *s, struct tsm_str name, struct tsm_shard *numbered,
                        const struct tsm_measurement **out, struct tsm_err *err)
{
    struct tsm_measurements *all = s->measurements;
    struct tsm_measurement *m = NULL;
    struct tsm_shard local;
    struct tsm_share_rule rule = tsm_share_rule(&s->share, name);
    struct tsm_str split = rule.place ? rule.place->tag : TSM_STR("");
    pthread_mutex_lock(&all->mutex);
    int code = numbered ? number_keys(s, numbered, err) : TSM_OK;
    uint64_t hash = tsm_hash(name);
    for (uint32_t at = 0, i;
         !code && !m && (i = tsm_finder_next(&all->finder, hash, &at)) != TSM_FINDER_NONE;)
        if (tsm_str_eq(all->items[i]->name, name) && (!numbered || !all->items[i]->indexed) &&
            all->items[i]->own == rule.own && tsm_str_eq(all->items[i]->split, split))
            m = all->items[i];
    if (!code && !m) {
        struct work w = begin_work(all);
        code = s->unread && !numbered ? load_indexed(s, name, &m, err) : TSM_ECORRUPT;
        if (code == TSM_ECORRUPT) {
            code = number_keys(s, &local, err);
            if (!code)
                code = load(&local, name, &w, &m, err);
        }
        if (!code) {
            m->own = rule.own;
            m->split = split.n ? tsm_arena_str(&m->arena, split) : TSM_STR("");
            TSM_GROW(all->items, all->n + 1, all->cap);
            tsm_finder_add(&all->finder, hash, (uint32_t)all->n);
            all->items[all->n++] = m;
            all->bytes += sizeof *m + m->arena.bytes;
            all->bytes += (m->indexed ? m->nextras : m->nseries) * sizeof *m->series;
        }
        end_work(&w);
    }
    pthread_mutex_unlock(&all->mutex);
    *out = m;
    return code;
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
    pthread_mutex_lock(&s->measurements->mutex);
    int code = number_keys(s, &numbered, err);
    pthread_mutex_unlock(&s->measurements->mutex);
    if (code)
        return code;
    *s = numbered;
    if (s->live)
        s->views = tsm_live_views_new(s->nkeys);
    return TSM_OK;
}

/* ---- names ----------------------------------------------------------------------------------- */

static bool names_by_index(const struct tsm_shard *s, struct tsm_arena *a,
                           struct tsm_name_set *names)
{
    struct tsm_index_measurement m;
    for (size_t i = 0; i < s->nfiles; i++)
        for (uint32_t k = 0; k < s->files[i]->series.nmeasurements; k++) {
            if (!tsm_tag_index_measurement(&s->files[i]->series, k, &m))
                return false;
            tsm_name_set_add(names, tsm_unescape(m.name, TSM_MEASUREMENT_SPECIALS, a), 0);
        }
    for (size_t i = 0; s->live && i < s->live->nextras; i++) {
        struct tsm_str series, field;
        if (tsm_key_split(s->live->extras[i].key, &series, &field))
            tsm_name_set_add(
                names, tsm_unescape(tsm_series_measurement(series), TSM_MEASUREMENT_SPECIALS, a),
                0);
    }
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
    pthread_mutex_lock(&s->measurements->mutex);
    int code = number_keys(s, &numbered, err);
    pthread_mutex_unlock(&s->measurements->mutex);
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

/* ---- the order by a tag ---------------------------------------------------------------------- */

/* The series that a measurement lists, as an index of tags. */
struct listed {
    struct tsm_tag_source source; /* first */
    const struct tsm_shard *shard;
    const struct tsm_measurement *m;
    const struct tsm_tag_order *order; /* of the tag that is being read */
    bool *asked;                       /* per tag: a condition counts once, however often it asks */
};

static struct tsm_str listed_key(const void *ctx, size_t i)
{
    const struct listed *l = ctx;
    return l->m->indexed ? extra_key(l->shard, &l->m->extras[i])
                         : series_key(l->shard, &l->m->series[i]);
}

/* Makes the order when the tag is asked for often, and the result lasts. NULL: there is none. */
static const struct tsm_tag_order *find_order(const struct listed *l, size_t tag, bool counts)
{
    const struct tsm_measurement *m = l->m;
    struct tsm_measurements *all = l->shard->measurements;
    struct tsm_kept_order *kept = &m->orders[tag];
    pthread_mutex_lock(&all->mutex);
    if (!kept->order && all->lasts && counts && ++kept->asked >= OFTEN) {
        struct work w = begin_work(all);
        kept->order = tsm_tag_order_new(m->tags[tag], m->indexed ? m->nextras : m->nseries,
                                        listed_key, l);
        all->bytes += tsm_tag_order_bytes(kept->order);
        end_work(&w);
    }
    const struct tsm_tag_order *order = kept->order;
    pthread_mutex_unlock(&all->mutex);
    return order;
}

static uint32_t turn_to_tag(struct tsm_tag_source *s, struct tsm_str name)
{
    struct listed *l = (struct listed *)s;
    size_t tag = tsm_names_find(l->m->tags, l->m->ntags, name);
    if (tag == SIZE_MAX)
        return 0;
    l->order = find_order(l, tag, !l->asked[tag]);
    l->asked[tag] = true;
    return l->order ? l->order->nvalues : TSM_TAG_UNKNOWN;
}

static int give_value(struct tsm_tag_source *s, uint32_t v, struct tsm_str *text,
                      struct tsm_err *err)
{
    (void)err;
    *text = ((struct listed *)s)->order->values[v];
    return TSM_OK;
}

static int give_series(struct tsm_tag_source *s, uint32_t v, struct tsm_series_numbers *found,
                       struct tsm_err *err)
{
    (void)err;
    *found = tsm_tag_order_series(((struct listed *)s)->order, v);
    return TSM_OK;
}

int tsm_measurement_select(const struct tsm_shard *s, const struct tsm_measurement *m,
                           const struct tsm_wanted *w, struct tsm_series_numbers *found,
                           struct tsm_err *err)
{
    uint32_t n = (uint32_t)(m->indexed ? m->nextras : m->nseries);
    struct listed l = {{n, turn_to_tag, give_value, give_series}, .shard = s, .m = m};
    l.asked = tsm_calloc(m->ntags + 1, sizeof *l.asked);
    int code = tsm_tag_select(&l.source, w, found, err);
    tsm_free(l.asked);
    return code;
}

/* The values of a tag in one file. */
static bool indexed_values(const struct tsm_reader *r, struct tsm_str escaped, struct tsm_str tag,
                           void (*each)(void *ctx, struct tsm_str value), void *ctx,
                           struct tsm_arena *a)
{
    struct tsm_index_measurement m;
    struct tsm_index_field *fields;
    struct tsm_index_tag *tags;
    size_t nfields, ntags;
    if (!tsm_tag_index_find(&r->series, escaped, true, &m))
        return false;
    if (m.nseries == 0)
        return true;
    if (!tsm_tag_index_names(&r->series, &m, a, &fields, &nfields, &tags, &ntags))
        return false;
    for (size_t t = 0; t < ntags; t++)
        for (uint32_t v = 0; v < tags[t].nvalues && tsm_str_eq(tags[t].name, tag); v++) {
            struct tsm_str text;
            if (tsm_account_step(NULL) != TSM_OK ||
                tsm_tag_lookup_value(r, &m, &tags[t], v, a, &text, NULL) != TSM_OK)
                return false;
            each(ctx, text);
        }
    return true;
}

bool tsm_measurement_values(const struct tsm_shard *s, const struct tsm_measurement *m, size_t tag,
                            void (*each)(void *ctx, struct tsm_str value), void *ctx,
                            struct tsm_arena *a)
{
    if (m->indexed) {
        struct tsm_buf escaped = {0};
        bool known = !s->live || !s->live->nextras;
        tsm_escape_measurement(&escaped, m->name);
        for (size_t i = 0; i < s->nfiles && known; i++)
            known = indexed_values(s->files[i], tsm_buf_view(&escaped), m->tags[tag], each, ctx, a);
        tsm_buf_release(&escaped);
        return known;
    }
    if (s->unread)
        return false;
    const struct tsm_tag_order *o = find_order(&(struct listed){.shard = s, .m = m}, tag, true);
    for (uint32_t v = 0; o && v < o->nvalues; v++)
        each(ctx, o->values[v]);
    return o != NULL;
}
