/*
 * store/read/series_count.c: merges the sorted series of files, and counts them.
 *
 * The series are in the same order in all files, that of their keys. The merge is cut into ranges
 * of series, for several threads.
 */
#include "store/read/series_count.h"

#include "base/account.h"
#include "base/alloc.h"
#include "base/pack.h"
#include "base/parallel.h"
#include "format/series_key.h"
#include "store/memory/distinct.h"
#include "store/read/measurement.h"
#include "store/read/shard_cache.h"
#include "base/banned.h"

enum {
    RANGE = 16384, /* series of the longest list in a task */
    KEPT = 8,      /* tasks whose pages stay in memory when the files are large */
    WORTH = 1000,  /* A count of fewer series is not kept. */
    SEEK = 8,      /* A search in a file costs as much as merging so many series. */
};

/* The series of a file, or those of memory. */
struct list {
    const struct tsm_reader *file; /* NULL: arrivals */
    struct tsm_index_measurement m;
    struct tsm_arrival *arrivals; /* there may be several of a series */
    uint32_t n;
};

struct counting {
    struct list *lists;
    size_t n, cap;
    const struct list *longest;
    uint64_t indexes; /* bytes */
    struct tsm_arrivals memory;
    bool untagged; /* There is the series without tags, which is in no list. */
    _Atomic uint64_t count;
};

/* ---- keys ------------------------------------------------------------------------------------ */

static int series_at(const struct list *l, uint32_t i, struct tsm_str *key, struct tsm_err *err)
{
    uint32_t from, to;
    if (!l->file) {
        *key = tsm_arrival_series(&l->arrivals[i]);
        return TSM_OK;
    }
    if (!tsm_tag_index_keys(&l->file->series, &l->m, i, &from, &to))
        return tsm_err_set(err, TSM_ENOTFOUND, "%s: the index of series is damaged", l->file->path);
    int code = tsm_reader_check_keys(l->file, from, from + 1, err);
    if (!code)
        tsm_reader_split(l->file, from, key, &(struct tsm_str){0});
    return code;
}

/* The first series of a list that does not come before this one. */
static int seek(const struct list *l, struct tsm_str key, uint32_t *at, struct tsm_err *err)
{
    uint32_t to = l->n;
    int code = TSM_OK;
    for (*at = 0; *at < to && !code;) {
        uint32_t middle = *at + (to - *at) / 2;
        struct tsm_str x = {0};
        code = series_at(l, middle, &x, err);
        if (!code && tsm_series_key_order(x, key) < 0)
            *at = middle + 1;
        else
            to = middle;
    }
    return code;
}

/* ---- merging --------------------------------------------------------------------------------- */

struct head { /* of a list: its next series */
    struct tsm_str key;
    const struct list *list;
    uint32_t at, end;
};

/* Brings the first head to its place in the heap. */
static void sift(struct head *h, size_t n)
{
    struct head moved = h[0];
    size_t at = 0;
    for (size_t child; (child = 2 * at + 1) < n; at = child) {
        if (child + 1 < n && tsm_series_key_order(h[child + 1].key, h[child].key) < 0)
            child++;
        if (tsm_series_key_order(moved.key, h[child].key) <= 0)
            break;
        h[at] = h[child];
    }
    h[at] = moved;
}

/* Sets where the lists have the series of a task. The heads are in order then. */
static int begin(struct counting *c, size_t task, struct head *heads, size_t *n,
                 struct tsm_err *err)
{
    struct tsm_str from = {0}, to = {0};
    bool last = (task + 1) * RANGE >= c->longest->n;
    int code = series_at(c->longest, (uint32_t)task * RANGE, &from, err);
    if (!code && !last)
        code = series_at(c->longest, (uint32_t)(task + 1) * RANGE, &to, err);
    for (size_t i = 0; i < c->n && !code; i++) {
        struct head h = {.list = &c->lists[i], .end = c->lists[i].n};
        if (task > 0)
            code = seek(h.list, from, &h.at, err);
        if (!code && !last)
            code = seek(h.list, to, &h.end, err);
        if (code || h.at >= h.end)
            continue;
        code = series_at(h.list, h.at, &h.key, err);
        size_t at = (*n)++;
        for (; at > 0 && tsm_series_key_order(h.key, heads[at - 1].key) < 0; at--)
            heads[at] = heads[at - 1];
        heads[at] = h;
    }
    return code;
}

static int count_range(void *ctx, size_t task, unsigned thread, void **slot, struct tsm_err *err)
{
    struct counting *c = ctx;
    struct head *heads = tsm_calloc(c->n, sizeof *heads);
    struct tsm_str before = {0};
    uint64_t count = 0;
    size_t n = 0;
    (void)thread, (void)slot;
    int code = tsm_account_check(err);
    if (!code)
        code = begin(c, task, heads, &n, err);
    while (n > 0 && !code) {
        count += before.n == 0 || tsm_series_key_order(before, heads[0].key) != 0;
        if (n == 1 && heads[0].list->file) { /* no other list has these */
            count += heads[0].end - heads[0].at - 1;
            break;
        }
        before = heads[0].key;
        if (++heads[0].at < heads[0].end)
            code = series_at(heads[0].list, heads[0].at, &heads[0].key, err);
        else
            heads[0] = heads[--n];
        if (n > 1)
            sift(heads, n);
    }
    atomic_fetch_add(&c->count, count);
    for (size_t i = 0; i < c->n && c->indexes > TSM_INDEXES_KEPT && task % KEPT == KEPT - 1; i++)
        if (c->lists[i].file)
            tsm_map_forget(&c->lists[i].file->map, 0, c->lists[i].file->map.size);
    tsm_free(heads);
    return code;
}

/* ---- what there is --------------------------------------------------------------------------- */

static void add_list(struct counting *c, struct list l)
{
    TSM_GROW(c->lists, c->n + 1, c->cap);
    c->lists[c->n++] = l;
}

/* seen: as for tsm_memory_arrivals(), for the memtables of all shards. */
static void add_memory(struct counting *c, struct tsm_shard *const *shards, size_t nshards,
                       struct tsm_str escaped, size_t *seen)
{
    struct tsm_arrivals all = {c->memory.items, 0, c->memory.cap};
    size_t n = 0;
    for (size_t i = 0; i < nshards; seen += tsm_live_memory(shards[i++])->n)
        tsm_memory_arrivals(tsm_live_memory(shards[i]), escaped, seen, &all);
    for (size_t i = 0; i < all.n; i++)
        if (all.items[i].length > escaped.n)
            all.items[n++] = all.items[i];
    c->untagged |= n < all.n;
    c->memory = (struct tsm_arrivals){all.items, n, all.cap};
}

static int add_file(struct counting *c, const struct tsm_reader *r, struct tsm_str escaped)
{
    struct list l = {.file = r};
    if (!r->indexed || r->tombstones.n || !tsm_tag_index_find(&r->series, escaped, false, &l.m))
        return TSM_ENOTFOUND;
    c->untagged |= l.m.nseries > 0;
    if (!tsm_tag_index_find(&r->series, escaped, true, &l.m))
        return TSM_ENOTFOUND;
    l.n = l.m.nseries;
    c->indexes += r->index_size;
    if (l.n)
        add_list(c, l);
    return TSM_OK;
}

static int merge(struct counting *c, unsigned jobs, struct tsm_err *err)
{
    tsm_arrivals_sort(&c->memory);
    if (c->memory.n)
        add_list(c, (struct list){.arrivals = c->memory.items, .n = (uint32_t)c->memory.n});
    for (size_t i = 0; i < c->n; i++)
        if (!c->longest || c->lists[i].n > c->longest->n)
            c->longest = &c->lists[i];
    struct tsm_parallel p = {.jobs = jobs, .ctx = c, .work = count_range};
    p.tasks = c->longest ? (c->longest->n + RANGE - 1) / RANGE : 0;
    c->count = c->n == 1 && c->longest->file ? c->longest->n : 0;
    return c->n && !c->count ? tsm_parallel_run(&p, err) : TSM_OK;
}

/* ---- counts that are kept -------------------------------------------------------------------- */

struct tally {
    uint64_t sources; /* a hash of the files and memtables that were counted */
    uint64_t count;   /* 0: there is no tally */
    bool untagged;
    size_t *seen, parts;        /* for each memtable of each shard, as in tsm_memory_arrivals() */
    struct tsm_distinct memory; /* hashes of the series in the memtables */
};

struct tsm_series_counts {
    pthread_mutex_t mutex; /* for the members below */
    struct tsm_name_set names;
    struct tally *tallies; /* by number in names */
    size_t cap;
    struct tsm_arena arena;
};

static void release_tally(struct tally *t)
{
    tsm_free(t->seen);
    tsm_distinct_release(&t->memory);
    *t = (struct tally){0};
}

struct tsm_series_counts *tsm_series_counts_new(void)
{
    struct tsm_series_counts *all = tsm_calloc(1, sizeof *all);
    pthread_mutex_init(&all->mutex, NULL);
    return all;
}

void tsm_series_counts_free(struct tsm_series_counts *all)
{
    for (size_t i = 0; i < all->names.n; i++)
        release_tally(&all->tallies[i]);
    tsm_free(all->tallies);
    tsm_name_set_release(&all->names);
    tsm_arena_release(&all->arena);
    pthread_mutex_destroy(&all->mutex);
    tsm_free(all);
}

/* Exchanges *t with the kept tally. A query takes it out, so it needs no lock while it counts. */
static void swap_tally(struct tsm_series_counts *all, struct tsm_str name, struct tally *t)
{
    pthread_mutex_lock(&all->mutex);
    size_t i = tsm_name_set_find(&all->names, name, 0);
    if (i == SIZE_MAX && t->count) {
        i = tsm_name_set_add(&all->names, tsm_arena_str(&all->arena, name), 0);
        TSM_GROW(all->tallies, i + 1, all->cap);
        all->tallies[i] = (struct tally){0};
    }
    if (i != SIZE_MAX) {
        struct tally kept = all->tallies[i];
        all->tallies[i] = *t;
        *t = kept;
    }
    pthread_mutex_unlock(&all->mutex);
}

/* Empties t, unless it is of these files and memtables, and of no series that the shards lack. */
static void fit_tally(struct tally *t, const struct counting *c, struct tsm_shard *const *shards,
                      size_t n)
{
    struct tsm_buf sources = {0};
    size_t parts = 0;
    tsm_pack_number(&sources, 2 * c->n + c->untagged);
    for (size_t i = 0; i < c->n; i++)
        tsm_pack_be64(&sources, tsm_reader_digest(c->lists[i].file));
    for (size_t i = 0; i < n; i++) {
        const struct tsm_memory_view *v = tsm_live_memory(shards[i]);
        for (size_t p = 0; p < v->n; p++, parts++) {
            tsm_pack_number(&sources, shards[i]->id);
            tsm_pack_number(&sources, v->parts[p].table);
            tsm_pack_number(&sources, v->parts[p].cleared);
        }
    }
    uint64_t hash = tsm_hash(tsm_buf_view(&sources));
    tsm_buf_release(&sources);
    bool fits = t->count && t->sources == hash && t->parts == parts;
    for (size_t i = 0, at = 0; i < n && fits; i++)
        for (size_t p = 0; p < tsm_live_memory(shards[i])->n && fits; p++)
            fits = t->seen[at++] <= tsm_live_memory(shards[i])->parts[p].columns;
    if (fits)
        return;
    release_tally(t);
    *t = (struct tally){hash, .parts = parts, .seen = tsm_calloc(parts + 1, sizeof *t->seen)};
    t->memory.limit = SIZE_MAX;
}

/* False: the memtables have had a series with this hash before. */
static bool note_arrival(struct tally *t, struct tsm_str series, struct tsm_account *keeper)
{
    size_t before = t->memory.used;
    struct tsm_account *asker = tsm_account_enter(keeper);
    tsm_distinct_add(&t->memory, tsm_hash(series));
    tsm_account_enter(asker);
    return t->memory.used > before;
}

static int is_in_files(const struct counting *c, struct tsm_str series, bool *is,
                       struct tsm_err *err)
{
    int code = TSM_OK;
    *is = false;
    for (const struct list *l = c->lists; l && l < c->lists + c->n && !*is && !code; l++) {
        struct tsm_str there = {0};
        uint32_t at;
        code = seek(l, series, &at, err);
        if (!code && at < l->n)
            code = series_at(l, at, &there, err);
        *is = tsm_str_eq(there, series);
    }
    return code;
}

/* Counts the series in c->memory, which have come since the tally. Sets t->count to 0 if counting
 * all is faster, or if a hash is known: only the keys tell whether that is the same series. */
static int add_arrivals(struct tally *t, struct counting *c, struct tsm_account *keeper,
                        struct tsm_err *err)
{
    int code = TSM_OK;
    if (c->memory.n * c->n * SEEK > t->count)
        t->count = 0;
    for (size_t i = 0; i < c->memory.n && t->count && !code; i++) {
        struct tsm_str series = tsm_arrival_series(&c->memory.items[i]);
        bool stored = false;
        code = is_in_files(c, series, &stored, err);
        code = code ? code : tsm_account_step(err);
        if (!stored)
            t->count = note_arrival(t, series, keeper) ? t->count + 1 : 0;
    }
    return code;
}

/* Brings the tally up to date. c has the files. keeper: the account of tallies; NULL: none. */
static int update(struct tally *t, struct counting *c, struct tsm_shard *const *shards, size_t n,
                  struct tsm_str escaped, unsigned jobs, struct tsm_account *keeper,
                  struct tsm_err *err)
{
    int code = TSM_OK;
    if (t->count) {
        add_memory(c, shards, n, escaped, t->seen);
        code = add_arrivals(t, c, keeper, err);
        if (code || t->count)
            return code;
        memset(t->seen, 0, t->parts * sizeof *t->seen);
    }
    add_memory(c, shards, n, escaped, t->seen);
    code = merge(c, jobs, err);
    t->count = c->count;
    for (size_t i = 0; keeper && t->count >= WORTH && i < c->memory.n; i++)
        note_arrival(t, tsm_arrival_series(&c->memory.items[i]), keeper);
    return code;
}

int tsm_count_series(struct tsm_shard *const *shards, size_t n, struct tsm_str name, unsigned jobs,
                     uint64_t *count, struct tsm_err *err)
{
    struct tsm_table_base *base = n && shards[n - 1]->table ? shards[n - 1]->table->base : NULL;
    struct tsm_account *keeper = base ? &base->account : NULL;
    struct counting c = {0};
    struct tally t = {0};
    struct tsm_buf buf = {0};
    int code = TSM_OK;
    tsm_escape_measurement(&buf, name);
    struct tsm_str escaped = tsm_buf_view(&buf);
    for (size_t i = 0; i < n && !code; i++) {
        uint64_t hidden;
        code = tsm_measurement_hidden(shards[i], name, &hidden, err);
        if (!code && (shards[i]->log || hidden))
            code = TSM_ENOTFOUND;
        for (size_t f = 0; f < shards[i]->nfiles && !code; f++)
            code = add_file(&c, shards[i]->files[f], escaped);
    }
    struct tsm_account *asker = tsm_account_enter(keeper);
    if (base)
        swap_tally(base->counts, name, &t);
    fit_tally(&t, &c, shards, n);
    tsm_account_enter(asker);
    code = code ? code : update(&t, &c, shards, n, escaped, jobs, keeper, err);
    bool keep = base && !code && t.count >= WORTH;
    for (size_t i = 0; i < c.n && keep; i++) /* A page that has failed reads as zeros. */
        keep = !c.lists[i].file || tsm_reader_check(c.lists[i].file, TSM_OK, NULL) == TSM_OK;
    t.untagged |= c.untagged;
    *count = t.count + t.untagged;
    tsm_account_enter(keeper);
    if (keep)
        swap_tally(base->counts, name, &t);
    release_tally(&t);
    tsm_account_enter(asker);
    tsm_free(c.memory.items);
    tsm_free(c.lists);
    tsm_buf_release(&buf);
    return code;
}
