/* store/read/file_series.c: searches a file's series index, filtering by tombstones and time. */
#include "store/read/file_series.h"

#include <pthread.h>

#include "base/alloc.h"
#include "base/names.h"
#include "format/series_key.h"
#include "store/read/tag_lookup.h"
#include "base/banned.h"

enum {
    ROUNDS = 1024,  /* series between two checks for cancellation */
    MANY = 64,      /* A search of at least so many series caches their periods. */
    STEPS = 0xfffe, /* Cached periods divide the file's time range into so many steps. */
};

static int damaged(const struct tsm_reader *r, struct tsm_err *err)
{
    return tsm_err_set(err, TSM_ECORRUPT, "%s: the index of series is damaged", r->path);
}

/* ---- tombstones ------------------------------------------------------------------------------ */

/* Whether a tombstone may be about the measurement. */
static bool may_have_deletes(const struct tsm_reader *r, const struct tsm_index_measurement *m)
{
    size_t from, to;
    if (r->tombstones.n == 0)
        return false;
    tsm_tombstones_find(&r->tombstones, m->name, &from, &to);
    return from < r->tombstones.n && tsm_str_starts(r->tombstones.items[from].key, m->name);
}

/* Whether a key is left of the series [from, to) in the order of a tag: 1, 0 or an error. */
static int is_any_left(const struct tsm_reader *r, const struct tsm_index_measurement *m,
                       const struct tsm_index_tag *t, uint32_t from, uint32_t to,
                       struct tsm_err *err)
{
    for (uint32_t key, end; from < to; from++) {
        const uint8_t *p = tsm_tag_index_order(&r->series, t, from, from + 1);
        if (!p || !tsm_tag_index_keys(&r->series, m, tsm_get_be32(p), &key, &end) ||
            tsm_reader_check_keys(r, key, end, NULL) != TSM_OK)
            return damaged(r, err);
        for (; key < end; key++)
            if (!tsm_reader_key_is_deleted(r, key))
                return 1;
    }
    return 0;
}

static int drop_deleted_tags(const struct tsm_reader *r, struct tsm_file_schema *s,
                             struct tsm_err *err)
{
    size_t kept = 0;
    for (size_t i = 0; i < s->ntags && s->nfields; i++) {
        int left = is_any_left(r, &s->m, &s->tags[i], 0, s->tags[i].nseries, err);
        if (left < 0)
            return left;
        if (left)
            s->tags[kept++] = s->tags[i];
    }
    s->ntags = kept;
    return TSM_OK;
}

/* Reads keys until each field has shown up. Mostly the first series has them all. */
static int drop_deleted_fields(const struct tsm_reader *r, struct tsm_file_schema *s,
                               struct tsm_err *err)
{
    struct tsm_name_set left = {0};
    struct tsm_key_room room = {0};
    int rc = TSM_OK;
    for (size_t i = s->m.first_key; i < s->m.end && left.n < s->nfields && rc == TSM_OK; i++) {
        struct tsm_str series, field;
        rc = tsm_reader_check_keys(r, i, i + 1, err);
        if (rc == TSM_OK && tsm_key_split(tsm_reader_key_in(r, i, &room), &series, &field) &&
            tsm_name_set_find(&left, field, tsm_reader_type(r, i)) == SIZE_MAX &&
            !tsm_reader_key_is_deleted(r, i))
            tsm_name_set_add(&left, tsm_reader_field(r, i, series.n), tsm_reader_type(r, i));
    }
    s->nfields = left.n;
    for (size_t i = 0; i < left.n; i++)
        s->fields[i] = (struct tsm_index_field){left.items[i].s, left.items[i].kind};
    tsm_key_room_release(&room);
    tsm_name_set_release(&left);
    return rc;
}

/* ---- names and values ------------------------------------------------------------------------ */

static bool read_schema(const struct tsm_reader *r, struct tsm_str name, bool tagged,
                        struct tsm_arena *a, struct tsm_file_schema *s)
{
    *s = (struct tsm_file_schema){0};
    return tsm_tag_index_find(&r->series, name, tagged, &s->m) &&
           (s->m.nseries == 0 || tsm_tag_index_names(&r->series, &s->m, a, &s->fields, &s->nfields,
                                                     &s->tags, &s->ntags));
}

int tsm_file_schema(const struct tsm_reader *r, struct tsm_str name, bool tagged,
                    struct tsm_arena *a, struct tsm_file_schema *out, struct tsm_err *err)
{
    if (!read_schema(r, name, tagged, a, out))
        return damaged(r, err);
    if (out->nfields == 0 || !may_have_deletes(r, &out->m))
        return TSM_OK;
    int rc = drop_deleted_fields(r, out, err);
    return rc == TSM_OK ? drop_deleted_tags(r, out, err) : rc;
}

static int give_values(const struct tsm_reader *r, const struct tsm_index_measurement *m,
                       const struct tsm_index_tag *t, tsm_text_fn *each, void *ctx,
                       struct tsm_arena *a)
{
    bool cut = may_have_deletes(r, m);
    int rc = TSM_OK;
    for (uint32_t v = 0, from, to; v < t->nvalues && rc == TSM_OK; v++) {
        struct tsm_str text;
        if (cut && !tsm_tag_index_value(&r->series, t, v, &from, &to))
            return TSM_ECORRUPT;
        int left = cut ? is_any_left(r, m, t, from, to, NULL) : 1;
        rc = left < 0 ? left : tsm_account_step(NULL);
        if (rc == TSM_OK && left)
            rc = tsm_tag_lookup_value(r, m, t, v, a, &text, NULL);
        if (rc == TSM_OK && left)
            each(ctx, text);
    }
    return rc;
}

int tsm_file_tag_values(const struct tsm_reader *r, struct tsm_str name, struct tsm_str tag,
                        tsm_text_fn *each, void *ctx, struct tsm_arena *a)
{
    struct tsm_file_schema s;
    if (!read_schema(r, name, true, a, &s))
        return TSM_ECORRUPT;
    for (size_t t = 0; t < s.ntags; t++)
        if (tsm_str_eq(s.tags[t].name, tag))
            return give_values(r, &s.m, &s.tags[t], each, ctx, a);
    return TSM_OK;
}

/* ---- periods --------------------------------------------------------------------------------- */

struct periods { /* of a measurement */
    struct periods *next;
    uint32_t first_key, nseries;
    /* 16 bits each for the first step and the one behind the last; 0: not known */
    _Atomic uint32_t series[];
};

struct tsm_series_periods {
    pthread_mutex_t mutex; /* for the list */
    struct periods *first;
    atomic_size_t bytes;
};

struct tsm_series_periods *tsm_series_periods_new(void)
{
    struct tsm_series_periods *p = tsm_calloc(1, sizeof *p);
    pthread_mutex_init(&p->mutex, NULL);
    return p;
}

void tsm_series_periods_free(struct tsm_series_periods *p)
{
    for (struct periods *x = p->first, *next; x; x = next) {
        next = x->next;
        tsm_free(x);
    }
    pthread_mutex_destroy(&p->mutex);
    tsm_free(p);
}

size_t tsm_series_periods_bytes(const struct tsm_series_periods *p)
{
    return sizeof *p + atomic_load(&p->bytes);
}

static _Atomic uint32_t *find_periods(struct tsm_series_periods *p,
                                      const struct tsm_index_measurement *m)
{
    struct tsm_account *previous = tsm_account_enter(NULL);
    pthread_mutex_lock(&p->mutex);
    struct periods *x = p->first;
    while (x && (x->first_key != m->first_key || x->nseries != m->nseries))
        x = x->next;
    if (!x) {
        size_t size = sizeof *x + m->nseries * sizeof *x->series;
        x = tsm_calloc(1, size);
        *x = (struct periods){p->first, m->first_key, m->nseries};
        p->first = x;
        p->bytes += size;
    }
    pthread_mutex_unlock(&p->mutex);
    tsm_account_enter(previous);
    return x->series;
}

static uint64_t step_of(const struct tsm_reader *r)
{
    return ((uint64_t)r->tmax - (uint64_t)r->tmin) / STEPS + 1;
}

static uint32_t pack(const struct tsm_reader *r, struct tsm_period p)
{
    uint64_t from = ((uint64_t)p.min - (uint64_t)r->tmin) / step_of(r),
             to = ((uint64_t)p.max - (uint64_t)r->tmin) / step_of(r);
    return from <= to && to <= STEPS ? (uint32_t)(from << 16 | (to + 1)) : 0;
}

/* The result includes the period that was packed. */
static struct tsm_period unpack(const struct tsm_reader *r, uint32_t packed)
{
    __int128 step = step_of(r), max = r->tmin + (packed & 0xffff) * step - 1;
    return (struct tsm_period){(int64_t)(r->tmin + (packed >> 16) * step),
                               max < r->tmax ? (int64_t)max : r->tmax};
}

void tsm_period_add_key(struct tsm_period *p, const struct tsm_reader *r, size_t key)
{
    size_t n = tsm_reader_entries(r, key);
    struct tsm_entry first = tsm_reader_entry(r, key, 0);
    int64_t max = n == 1 ? first.tmax : tsm_reader_entry(r, key, n - 1).tmax;
    *p = tsm_period_hull(*p, (struct tsm_period){first.tmin, max});
}

/* ---- searching ------------------------------------------------------------------------------- */

static bool skips(struct tsm_series_search *s, struct tsm_period p)
{
    if (tsm_periods_overlap(p, s->period))
        return false;
    if (p.max < s->period.min)
        s->covered.min = p.max < s->covered.min ? s->covered.min : p.max + 1;
    else
        s->covered.max = p.min > s->covered.max ? s->covered.max : p.min - 1;
    return true;
}

/* kept: for the period of the series, or NULL. */
static bool is_outside_period(const struct tsm_reader *r, struct tsm_key_range x,
                              struct tsm_series_search *s, _Atomic uint32_t *kept)
{
    struct tsm_period p = TSM_NEVER;
    for (uint32_t key = x.from; key < x.to; key++) {
        tsm_period_add_key(&p, r, key);
        if (tsm_periods_overlap(p, s->period))
            return false;
    }
    if (kept)
        atomic_store_explicit(kept, pack(r, p), memory_order_relaxed);
    return skips(s, p);
}

static int add_found(const struct tsm_reader *r, const struct tsm_index_measurement *m,
                     const struct tsm_series_numbers *found, struct tsm_series_periods *known,
                     struct tsm_series_search *s, struct tsm_key_ranges *to, struct tsm_err *err)
{
    size_t n = found->others ? m->nseries : found->n;
    bool within = tsm_period_has(s->period, (struct tsm_period){r->tmin, r->tmax});
    _Atomic uint32_t *kept = known && !within && n >= MANY ? find_periods(known, m) : NULL;
    int rc = TSM_OK;
    for (size_t i = 0; i < n && rc == TSM_OK; i++) {
        struct tsm_key_range x;
        uint32_t series = found->others ? (uint32_t)i : tsm_get_be32(found->p + 4 * i);
        _Atomic uint32_t *own = kept && series < m->nseries ? &kept[series] : NULL;
        uint32_t packed = own ? atomic_load_explicit(own, memory_order_relaxed) : 0;
        if (packed && skips(s, unpack(r, packed)))
            continue;
        if (!tsm_tag_index_keys(&r->series, m, series, &x.from, &x.to))
            return damaged(r, err);
        rc = tsm_reader_check_keys(r, x.from, x.to, err);
        if (rc == TSM_OK && (within || !is_outside_period(r, x, s, own))) {
            TSM_GROW(to->items, to->n + 1, to->cap);
            to->items[to->n++] = x;
        }
        if (rc == TSM_OK && i % ROUNDS == 0)
            rc = tsm_account_step(err);
    }
    return rc;
}

int tsm_file_search(const struct tsm_reader *r, struct tsm_series_periods *known,
                    struct tsm_series_search *search, struct tsm_key_ranges *to,
                    struct tsm_err *err)
{
    int rc = TSM_OK;
    if (skips(search, (struct tsm_period){r->tmin, r->tmax}))
        return TSM_OK;
    for (int tagged = 0; tagged < 2 && rc == TSM_OK; tagged++) {
        struct tsm_index_measurement m;
        struct tsm_series_numbers found;
        if (!tsm_tag_index_find(&r->series, search->name, tagged, &m) || m.nseries > r->nkeys)
            return damaged(r, err);
        if (m.nseries == 0)
            continue;
        rc = tsm_tag_lookup(r, &m, search->wanted, &found, err);
        if (rc == TSM_OK)
            rc = add_found(r, &m, &found, known, search, to, err);
        tsm_series_numbers_release(&found);
    }
    return rc;
}
