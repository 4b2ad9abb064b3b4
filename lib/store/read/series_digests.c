/* store/read/series_digests.c: computes the digests in one pass over the keys of a shard's
 * files. */
#include "store/read/series_digests.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/account.h"
#include "base/alloc.h"
#include "base/names.h"
#include "base/sort.h"
#include "format/series_key.h"
#include "store/read/key_walk.h"
#include "store/read/shard_cache.h"
#include "base/banned.h"

enum {
    SMALL = 4096,    /* With more keys, digests pay off only if they are reused. */
    KEY_BYTES = 256, /* so much of an index costs as much as a key */
};

static void add_digest(struct tsm_keys_digest *sum, struct tsm_keys_digest d)
{
    sum->low += d.low;
    sum->high += d.high;
}

/* ---- the walk -------------------------------------------------------------------------------- */

struct walked {
    struct tsm_keys_digest digest;
    size_t measurement;
};

struct maker {
    struct tsm_arena arena;
    struct tsm_name_set names;  /* of measurements, as in the keys */
    struct tsm_name_set fields; /* the kind is the number of the measurement */
    enum tsm_type *types;       /* of those */
    size_t captypes;
    struct walked *series;
    size_t nseries, capseries;
    struct tsm_buf last; /* the key of the last series */
};

/* The text of a key does not outlive its step of the walk. */
static size_t add_copy(struct maker *k, struct tsm_name_set *set, struct tsm_str name, size_t kind)
{
    size_t n = set->n, i = tsm_name_set_add(set, name, (unsigned)kind);
    if (i == n)
        set->items[i].s = tsm_arena_str(&k->arena, name);
    return i;
}

static bool begin_series(struct maker *k, struct tsm_str key)
{
    struct tsm_str series, field;
    if (!tsm_key_split(key, &series, &field))
        return false;
    struct tsm_str name = tsm_series_measurement(series);
    if (name.n == 0)
        return false;
    tsm_buf_reset(&k->last);
    tsm_buf_str(&k->last, series);
    TSM_GROW(k->series, k->nseries + 1, k->capseries);
    k->series[k->nseries++] = (struct walked){.measurement = add_copy(k, &k->names, name, 0)};
    return true;
}

/* If a field has two types, the one that counts depends on the other series of the shard. */
static bool check_type(struct maker *k, struct tsm_str key, enum tsm_type type)
{
    size_t at = k->last.len + TSM_FIELD_SEPARATOR.n, n = k->fields.n;
    size_t i = add_copy(k, &k->fields, tsm_str(key.p + at, key.n - at),
                        k->series[k->nseries - 1].measurement);
    TSM_GROW(k->types, i + 1, k->captypes);
    if (i == n)
        k->types[i] = type;
    return k->types[i] == type;
}

static bool add_key(struct maker *k, const struct tsm_key_walk *w)
{
    enum tsm_type type = TSM_NONE;
    for (size_t i = 0; i < w->nplaces; i++) {
        const struct tsm_reader *r = w->files[w->places[i].file];
        if (r->tombstones.n && tsm_reader_key_is_deleted(r, w->places[i].position))
            continue;
        enum tsm_type own = tsm_reader_type(r, w->places[i].position);
        if (type != TSM_NONE && own != type)
            return false;
        type = own;
    }
    if (type == TSM_NONE)
        return true;
    if (!(k->nseries && tsm_key_is_of(w->key, tsm_buf_view(&k->last))) && !begin_series(k, w->key))
        return false;
    XXH128_hash_t hash = XXH3_128bits(w->key.p, w->key.n);
    hash = XXH3_128bits((uint64_t[]){hash.low64, hash.high64, type}, 3 * sizeof(uint64_t));
    add_digest(&k->series[k->nseries - 1].digest,
               (struct tsm_keys_digest){hash.low64, hash.high64});
    return check_type(k, w->key, type);
}

/* False: one is spelled in a way that a query cannot find. */
static bool unescape_names(struct maker *k)
{
    bool same = true;
    for (size_t i = 0; i < k->names.n && same; i++) {
        struct tsm_str escaped = k->names.items[i].s;
        k->names.items[i].s = tsm_unescape(escaped, TSM_MEASUREMENT_SPECIALS, &k->arena);
        tsm_buf_reset(&k->last);
        tsm_escape_measurement(&k->last, k->names.items[i].s);
        same = tsm_str_eq(tsm_buf_view(&k->last), escaped);
    }
    return same;
}

static int compare_names(const void *x, const void *y)
{
    const struct tsm_series_digest *a = x, *b = y;
    return tsm_str_cmp(a->name, b->name);
}

/* The keys of a measurement need not be neighbours, so its series are counted first. */
static void place_series(const struct maker *k, struct tsm_series_digests *o,
                         struct tsm_keys_digest *to)
{
    for (size_t i = 0; i < k->nseries; i++)
        o->measurements[k->series[i].measurement].nseries++;
    for (size_t i = 0, end = 0; i < o->n; i++) {
        end += o->measurements[i].nseries;
        o->measurements[i].series = to + end;
    }
    for (size_t i = 0; i < k->nseries; i++) {
        struct tsm_series_digest *m = &o->measurements[k->series[i].measurement];
        to[--m->series - to] = k->series[i].digest;
        add_digest(&m->digest, k->series[i].digest);
        add_digest(&o->digest, k->series[i].digest);
    }
}

static struct tsm_series_digests *pack(const struct maker *k)
{
    size_t bytes = sizeof(struct tsm_series_digests) + k->nseries * sizeof(struct tsm_keys_digest);
    for (size_t i = 0; i < k->names.n; i++)
        bytes += sizeof(struct tsm_series_digest) + k->names.items[i].s.n;
    struct tsm_series_digests *o = tsm_calloc(1, bytes);
    o->bytes = bytes;
    o->n = k->names.n;
    struct tsm_keys_digest *series = (void *)(o->measurements + o->n);
    char *text = (char *)(series + k->nseries);
    for (size_t i = 0; i < o->n; i++) {
        struct tsm_str name = k->names.items[i].s;
        o->measurements[i].name = tsm_str(memcpy(text, name.p, name.n), name.n);
        text += name.n;
    }
    place_series(k, o, series);
    tsm_sort(o->measurements, o->n, sizeof *o->measurements, compare_names);
    return o;
}

static struct tsm_series_digests *walk(struct tsm_reader *const *files, size_t n)
{
    struct maker k = {0};
    struct tsm_key_walk w;
    bool intact = true;
    tsm_key_walk_start(&w, files, n);
    while (intact && tsm_key_walk_next(&w))
        intact = add_key(&k, &w);
    tsm_key_walk_release(&w);
    for (size_t i = 0; i < n && intact; i++)
        intact = tsm_reader_check(files[i], TSM_OK, NULL) == TSM_OK;
    struct tsm_series_digests *o = intact && unescape_names(&k) ? pack(&k) : NULL;
    tsm_name_set_release(&k.names);
    tsm_name_set_release(&k.fields);
    tsm_free(k.types);
    tsm_free(k.series);
    tsm_buf_release(&k.last);
    tsm_arena_release(&k.arena);
    return o;
}

/* ---- of a shard ------------------------------------------------------------------------------ */

/* Keys that have not been read yet are read through a second mapping. So their pages do not stay in
 * memory, and a bad sector among them fails no query that does not need it. */
static bool open_keys(struct tsm_reader *r, struct tsm_reader **keys)
{
    struct tsm_err why;
    if (!r->seen || !r->sealed || r->map.copied || r->tombstones.n)
        *keys = r;
    else if (tsm_reader_open_unread(r->map.fs, r->path, keys, &why) != TSM_OK ||
             (*keys)->tombstones.n || tsm_reader_digest(*keys) != tsm_reader_digest(r))
        return false;
    return tsm_reader_check_keys(*keys, 0, (*keys)->nkeys, &why) == TSM_OK;
}

static struct tsm_series_digests *make(const struct tsm_shard *s)
{
    struct tsm_reader **files = tsm_calloc(s->nfiles + 1, sizeof(struct tsm_reader *));
    bool intact = true;
    for (size_t i = 0; i < s->nfiles && intact; i++)
        intact = open_keys(s->files[i], &files[i]);
    struct tsm_series_digests *o = intact ? walk(files, s->nfiles) : NULL;
    for (size_t i = 0; i < s->nfiles; i++)
        if (files[i] != s->files[i])
            tsm_reader_close(files[i]);
    tsm_free(files);
    return o;
}

/* Takes the cost of the walk from the budget, if that has it and it is at most `most`. */
static bool charge(const struct tsm_shard *s, uint64_t most, uint64_t *budget)
{
    uint64_t cost = 0;
    for (size_t i = 0; i < s->nfiles; i++) {
        uint64_t by_size = s->files[i]->index_size / KEY_BYTES;
        cost += by_size > s->files[i]->nkeys ? by_size : s->files[i]->nkeys;
    }
    if (cost > most || cost > *budget)
        return false;
    *budget -= cost;
    return true;
}

struct tsm_series_digests *tsm_series_digests_new(const struct tsm_shard *s, uint64_t *budget)
{
    return !s->live && !s->log && charge(s, SMALL, budget) ? make(s) : NULL;
}

const struct tsm_series_digests *tsm_series_digests_kept(const struct tsm_shard *s,
                                                         uint64_t *budget)
{
    if (!s->table || s->live)
        return NULL;
    struct tsm_open_files *files = s->table->files;
    /* Files that are asked for again have shown that the cache can keep them. */
    if (atomic_load(&files->digests_tried) ||
        !charge(s, atomic_exchange(&files->digests_wanted, true) ? UINT64_MAX : SMALL, budget) ||
        atomic_exchange(&files->digests_tried, true))
        return atomic_load(&files->digests);
    struct tsm_account *previous = tsm_account_enter(NULL);
    struct tsm_series_digests *o = make(s);
    tsm_account_enter(previous);
    files->bytes += o ? o->bytes : 0;
    atomic_store(&files->digests, o);
    return o;
}

const struct tsm_series_digest *tsm_series_digests_find(const struct tsm_series_digests *o,
                                                        struct tsm_str name, size_t *hint)
{
    size_t from = 0, to = o->n;
    for (size_t at = *hint < to ? *hint : to - 1; from < to;) {
        int c = tsm_str_cmp(o->measurements[at].name, name);
        if (c == 0) {
            *hint = at + 1;
            return &o->measurements[at];
        }
        if (c < 0)
            from = at + 1;
        else
            to = at;
        at = c > 0 && at == *hint ? at - 1 : from + (to - from) / 2;
    }
    *hint = from;
    return NULL;
}

/* ---- sets of digests ------------------------------------------------------------------------- */

static size_t find_digest(const struct tsm_digest_set *set, struct tsm_keys_digest d)
{
    for (uint32_t at = 0, i; (i = tsm_finder_next(&set->finder, d.low, &at)) != TSM_FINDER_NONE;)
        if (set->items[i].low == d.low && set->items[i].high == d.high)
            return i;
    return set->n;
}

size_t tsm_digest_set_add(struct tsm_digest_set *set, struct tsm_keys_digest d)
{
    size_t i = find_digest(set, d);
    if (i == set->n) {
        TSM_GROW(set->items, set->n + 1, set->cap);
        set->items[set->n++] = d;
        tsm_finder_add(&set->finder, d.low, (uint32_t)i);
    }
    return i;
}

void tsm_digest_set_add_series(struct tsm_digest_set *set, const struct tsm_series_digest *m)
{
    enum { BYTES = 256 }; /* for a digest: most of the account must remain for other work */
    tsm_digest_set_add(set, m->digest);
    if (set->n + m->nseries > SMALL &&
        tsm_account_fits_array(set->n + m->nseries, BYTES, &(struct tsm_err){0}) != TSM_OK)
        return;
    for (size_t i = 0; i < m->nseries; i++)
        tsm_digest_set_add(set, m->series[i]);
}

bool tsm_digest_set_has_series(const struct tsm_digest_set *set, const struct tsm_series_digest *m)
{
    if (find_digest(set, m->digest) < set->n)
        return true;
    for (size_t i = 0; i < m->nseries; i++)
        if (find_digest(set, m->series[i]) == set->n)
            return false;
    return true;
}

void tsm_digest_set_release(struct tsm_digest_set *set)
{
    tsm_free(set->items);
    tsm_finder_release(&set->finder);
    *set = (struct tsm_digest_set){0};
}
