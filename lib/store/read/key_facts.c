/* store/read/key_facts.c: answers from indexes, summaries and the heads of columns. */
#include "store/read/key_facts.h"

#include "base/alloc.h"
#include "format/tsm_reader_end.h"
#include "format/tsm_reader_warm.h"
#include "store/disk/log.h"
#include "store/read/live.h"
#include "base/banned.h"

enum { ENDS_AHEAD = 24 }; /* keys that are prefetched */

static int64_t min_of(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t max_of(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* The number of values in [tmin, tmax]. */
static size_t count_between(const struct tsm_values *v, int64_t tmin, int64_t tmax)
{
    size_t end = tmax == INT64_MAX ? v->n : tsm_values_lower_bound(v, tmax + 1);
    return end - tsm_values_lower_bound(v, tmin);
}

struct tsm_span tsm_shard_span(const struct tsm_shard *s, int64_t tmin, int64_t tmax)
{
    struct tsm_span all = {INT64_MAX, INT64_MIN};
    if (s->log || !tsm_live_is_empty(s))
        return (struct tsm_span){tmin, tmax};
    for (size_t i = 0; i < s->nfiles; i++) {
        int64_t from = max_of(tmin, s->files[i]->tmin), to = min_of(tmax, s->files[i]->tmax);
        if (from <= to)
            all = (struct tsm_span){min_of(all.tmin, from), max_of(all.tmax, to)};
    }
    return all;
}

void tsm_key_range(const struct tsm_shard *s, size_t key, int64_t *tmin, int64_t *tmax)
{
    struct tsm_place single;
    size_t n;
    const struct tsm_place *p = tsm_stored_places(s, key, &single, &n);
    *tmin = INT64_MAX;
    *tmax = INT64_MIN;
    for (size_t i = 0; i < n; i++) {
        int64_t from, to;
        if (p[i].file == s->nfiles) {
            const struct tsm_values *v = &s->log->items[p[i].position].values;
            from = v->t[0];
            to = v->t[v->n - 1];
        } else {
            const struct tsm_reader *r = s->files[p[i].file];
            from = tsm_reader_entry(r, p[i].position, 0).tmin;
            to = tsm_reader_entry(r, p[i].position, tsm_reader_entries(r, p[i].position) - 1).tmax;
        }
        *tmin = min_of(*tmin, from);
        *tmax = max_of(*tmax, to);
    }
    const struct tsm_key_view *v = s->live ? tsm_live_view(s, key) : NULL;
    for (size_t i = 0; v && i < v->n; i++) {
        *tmin = min_of(*tmin, tsm_column_oldest(&v->columns[i]));
        *tmax = max_of(*tmax, v->columns[i].newest);
    }
}

static size_t count_blocks_in_memory(const struct tsm_column *c, int64_t tmin, int64_t tmax)
{
    size_t blocks = c->n && c->first <= tmax && c->newest >= tmin;
    for (const struct tsm_encoded *b = c->blocks; b && b->tmax >= tmin; b = b->older)
        blocks += b->tmin <= tmax;
    if (c->side && c->side->n && c->side->oldest <= tmax)
        blocks += (c->side->n + TSM_BLOCK_POINTS - 1) / TSM_BLOCK_POINTS;
    return blocks;
}

/* Those of blocks that only touch the range, too. */
static size_t count_values_in_memory(const struct tsm_column *c, int64_t tmin, int64_t tmax)
{
    size_t values = c->n && c->first <= tmax && c->newest >= tmin ? c->n : 0;
    for (const struct tsm_encoded *b = c->blocks; b && b->tmax >= tmin; b = b->older)
        values += b->tmin <= tmax ? b->summary.n : 0;
    if (c->side && c->side->n && c->side->oldest <= tmax)
        values += c->side->n;
    return values;
}

size_t tsm_key_blocks(const struct tsm_shard *s, size_t key, int64_t tmin, int64_t tmax)
{
    struct tsm_place single;
    size_t n, blocks = 0;
    const struct tsm_place *p = tsm_stored_places(s, key, &single, &n);
    for (size_t i = 0; i < n && tmin <= tmax; i++) {
        if (p[i].file == s->nfiles) {
            const struct tsm_values *v = &s->log->items[p[i].position].values;
            size_t values = count_between(v, tmin, tmax);
            blocks += (values + TSM_BLOCK_POINTS - 1) / TSM_BLOCK_POINTS;
            continue;
        }
        const struct tsm_reader *r = s->files[p[i].file];
        size_t entries = tsm_reader_entries(r, p[i].position);
        size_t from = tsm_reader_entry_at(r, p[i].position, 0, tmin);
        size_t to = tsm_reader_entry_at(r, p[i].position, from, tmax);
        if (to < entries && tsm_reader_entry(r, p[i].position, to).tmin <= tmax)
            to++;
        blocks += to - from;
    }
    const struct tsm_key_view *v = s->live && tmin <= tmax ? tsm_live_view(s, key) : NULL;
    for (size_t i = 0; v && i < v->n; i++)
        blocks += count_blocks_in_memory(&v->columns[i], tmin, tmax);
    return blocks;
}

/* The blocks of one file. */
static void add_file_cost(const struct tsm_reader *r, size_t key, int64_t tmin, int64_t tmax,
                          struct tsm_key_cost *cost)
{
    uint64_t before = cost->blocks;
    size_t entries = tsm_reader_entries(r, key), dead = 0, dead_end = 0;
    tsm_reader_find_tombstones(r, key, &dead, &dead_end);
    for (size_t i = tsm_reader_entry_at(r, key, 0, tmin); i < entries; i++) {
        struct tsm_entry e = tsm_reader_entry(r, key, i);
        if (e.tmin > tmax)
            break;
        while (dead < dead_end && r->tombstones.items[dead].tmax < e.tmax)
            dead++;
        if (dead < dead_end && r->tombstones.items[dead].tmin <= e.tmin)
            continue;
        cost->blocks++;
        cost->bytes += e.size;
    }
    cost->files += cost->blocks > before;
}

void tsm_key_cost(const struct tsm_shard *s, size_t key, int64_t tmin, int64_t tmax,
                  struct tsm_key_cost *cost)
{
    struct tsm_place single;
    size_t n;
    const struct tsm_place *p = tsm_stored_places(s, key, &single, &n);
    for (size_t i = 0; i < n && tmin <= tmax; i++) {
        if (p[i].file == s->nfiles) {
            const struct tsm_values *v = &s->log->items[p[i].position].values;
            cost->cached += count_between(v, tmin, tmax);
        } else {
            add_file_cost(s->files[p[i].file], p[i].position, tmin, tmax, cost);
        }
    }
    const struct tsm_key_view *v = s->live && tmin <= tmax ? tsm_live_view(s, key) : NULL;
    for (size_t i = 0; v && i < v->n; i++)
        cost->cached += count_values_in_memory(&v->columns[i], tmin, tmax);
}

/* Whether a tombstone of the file is about the key. */
static bool is_cut(const struct tsm_reader *r, size_t key)
{
    size_t from = 0, to = 0;
    if (r->tombstones.n)
        tsm_reader_find_tombstones(r, key, &from, &to);
    return from < to;
}

bool tsm_key_is_cut(const struct tsm_shard *s, size_t key)
{
    struct tsm_place single;
    size_t n;
    const struct tsm_place *p = tsm_stored_places(s, key, &single, &n);
    for (size_t i = 0; i < n; i++)
        if (p[i].file != s->nfiles && is_cut(s->files[p[i].file], p[i].position))
            return true;
    return false;
}

/* The newest column of a key, if it has been copied and has a tail. */
static const struct tsm_column *copied_tail(const struct tsm_shard *s, size_t key)
{
    const struct tsm_key_view *v = s->nhomes ? tsm_live_copied(s, key) : NULL;
    return v && v->n && v->columns[v->n - 1].n ? &v->columns[v->n - 1] : NULL;
}

void tsm_key_warm_place(const struct tsm_shard *s, size_t key)
{
    const struct tsm_column *c = copied_tail(s, key);
    if (c)
        __builtin_prefetch(c->tail);
    if (s->nhomes)
        __builtin_prefetch(&s->homes[key * s->nhomes]);
    if (s->places && (!s->live || s->nfiles))
        __builtin_prefetch(&s->first[key]);
    else if (s->nfiles)
        tsm_reader_warm_place(s->files[0], key);
}

void tsm_key_warm_last(const struct tsm_shard *s, size_t key)
{
    enum { FEW_SLOTS = 32 };
    struct tsm_place single;
    size_t n;
    const struct tsm_place *p = tsm_stored_places(s, key, &single, &n);
    if (n && p[n - 1].file < s->nfiles)
        tsm_reader_warm_last(s->files[p[n - 1].file], p[n - 1].position);
    const struct tsm_column *c = copied_tail(s, key);
    if (c && c->slots > FEW_SLOTS) { /* then the head of its chunk does not bring them along */
        const struct tsm_chunk *k = c->tail;
        __builtin_prefetch((const char *)(k->data + (k->width < 8)) +
                           tsm_chunk_place(k, c->slots - 1U) * k->width);
        __builtin_prefetch(k->older);
    } else if (c) {
        __builtin_prefetch(c->tail);
    }
}

struct end { /* the outermost value so far */
    bool last, found;
    int64_t t;
};

/* Sources are asked from the newest to the oldest, so of equal times the first one counts. */
static bool is_beyond(const struct end *e, int64_t t)
{
    return !e->found || (e->last ? t > e->t : t < e->t);
}

/* False: the values have to be read. */
static bool end_in_memory(const struct tsm_column *c, struct end *e, uint64_t *value)
{
    if (!e->last || c->field->type == TSM_STRING ||
        (c->side && c->side->n && c->side->newest >= c->newest) ||
        (!c->n && !(c->blocks && c->blocks->summary.n)))
        return false;
    int64_t t = c->n ? c->newest : c->blocks->tmax;
    if (is_beyond(e, t)) {
        *e = (struct end){true, true, t};
        *value = c->n ? tsm_chunks_last(c->tail, c->slots) : c->blocks->summary.last;
        *value = c->field->type == TSM_BOOLEAN ? *value != 0 : *value;
    }
    return true;
}

static bool end_in_file(const struct tsm_reader *r, size_t key, struct end *e, uint64_t *value)
{
    uint64_t own;
    if (!is_beyond(e, e->last ? r->tmax : r->tmin))
        return true;
    int64_t t;
    bool known = tsm_reader_end(r, key, e->last, &t, &own) != TSM_NONE;
    if (!is_beyond(e, t))
        return true;
    if (!known || is_cut(r, key))
        return false;
    *e = (struct end){e->last, true, t};
    *value = own;
    return true;
}

static inline bool find_end(const struct tsm_shard *s, size_t key, const struct tsm_key_view *v,
                            bool last, int64_t *t, uint64_t *value)
{
    struct tsm_place single;
    size_t n;
    const struct tsm_place *p = tsm_stored_places(s, key, &single, &n);
    struct end e = {.last = last};
    for (size_t i = v ? v->n : 0; i-- > 0;)
        if (!end_in_memory(&v->columns[i], &e, value))
            return false;
    for (size_t i = n; i-- > 0;)
        if (p[i].file == s->nfiles || !end_in_file(s->files[p[i].file], p[i].position, &e, value))
            return false;
    *t = e.t;
    return e.found;
}

bool tsm_key_end(const struct tsm_shard *s, size_t key, int64_t tmin, int64_t tmax, bool last,
                 int64_t *t, uint64_t *value)
{
    const struct tsm_key_view *v = s->live ? tsm_live_view(s, key) : NULL;
    return (!v || tsm_live_check(s, NULL) == TSM_OK) && find_end(s, key, v, last, t, value) &&
           *t >= tmin && *t <= tmax;
}

bool tsm_key_end_as(const struct tsm_shard *s, size_t key, enum tsm_type type,
                    struct tsm_span range, bool last, int64_t *t, uint64_t *value)
{
    if (s->places || s->live)
        return tsm_shard_key_type(s, key) == type &&
               tsm_key_end(s, key, range.tmin, range.tmax, last, t, value);
    return tsm_reader_end(s->files[0], key, last, t, value) == type && type != TSM_NONE &&
           *t >= range.tmin && *t <= range.tmax && !is_cut(s->files[0], key);
}

/* For a shard that has one file and nothing else. */
static void ends_in_file(const struct tsm_reader *r, const uint32_t *keys, size_t n, bool last,
                         struct tsm_key_edge *out)
{
    for (size_t i = 0; i < n; i++)
        tsm_reader_warm_place(r, keys[i]);
    for (size_t i = 0; i < n && i < ENDS_AHEAD; i++)
        tsm_reader_warm_last(r, keys[i]);
    for (size_t i = 0; i < n; i++) {
        if (i + ENDS_AHEAD < n)
            tsm_reader_warm_last(r, keys[i + ENDS_AHEAD]);
        enum tsm_type type = tsm_reader_end(r, keys[i], last, &out[i].t, &out[i].value);
        out[i].type = is_cut(r, keys[i]) ? TSM_NONE : type;
    }
}

void tsm_keys_ends(const struct tsm_shard *s, const uint32_t *keys, size_t n, bool last, bool peek,
                   struct tsm_key_edge *out)
{
    if (!s->places && !s->live) {
        ends_in_file(s->files[0], keys, n, last, out);
        return;
    }
    const struct tsm_key_view **own = peek && s->nhomes ? tsm_live_peek(s, keys, n) : NULL;
    bool readable = tsm_live_check(s, NULL) == TSM_OK;
    for (size_t i = 0; i < n && (!own || s->nfiles); i++)
        tsm_key_warm_place(s, keys[i]);
    for (size_t i = 0; i < n + ENDS_AHEAD; i++) {
        if (i < n && own && own[i]->n)
            __builtin_prefetch(own[i]->columns[own[i]->n - 1].tail);
        if (i < n && (!own || s->nfiles))
            tsm_key_warm_last(s, keys[i]);
        if (i < ENDS_AHEAD)
            continue;
        size_t k = i - ENDS_AHEAD, key = keys[k];
        const struct tsm_key_view *v = own ? own[k] : s->live ? tsm_live_view(s, key) : NULL;
        bool known = readable && find_end(s, key, v, last, &out[k].t, &out[k].value);
        out[k].type = known ? tsm_shard_key_type(s, key) : TSM_NONE;
    }
    tsm_free((void *)own);
}
