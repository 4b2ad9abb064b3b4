/*
 * store/read/series_count.c: merges the sorted series of files, and counts them.
 *
 * The series are in the same order in all files, that of their keys. The merge is cut into ranges
 * of series, for several threads.
 */
#include "store/read/series_count.h"

#include "base/account.h"
#include "base/alloc.h"
#include "base/parallel.h"
#include "format/series_key.h"
#include "store/read/live.h"
#include "store/read/measurement.h"
#include "base/banned.h"

enum {
    RANGE = 16384, /* series of the longest list in a task */
    KEPT = 8,      /* tasks whose pages stay in memory when the files are large */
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
        struct tsm_str x;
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

static void add_memory(struct counting *c, const struct tsm_shard *s, struct tsm_str escaped,
                       bool *untagged)
{
    struct tsm_arrivals all = {0};
    uint32_t n = 0;
    tsm_memory_arrivals(tsm_live_memory(s), escaped, NULL, &all);
    tsm_arrivals_sort(&all);
    for (size_t i = 0; i < all.n; i++)
        if (all.items[i].length > escaped.n)
            all.items[n++] = all.items[i];
    *untagged |= n < all.n;
    if (n)
        add_list(c, (struct list){.arrivals = all.items, .n = n});
    else
        tsm_free(all.items);
}

static int add_file(struct counting *c, const struct tsm_reader *r, struct tsm_str escaped,
                    bool *untagged)
{
    struct list l = {.file = r};
    if (!r->indexed || r->tombstones.n || !tsm_tag_index_find(&r->series, escaped, false, &l.m))
        return TSM_ENOTFOUND;
    *untagged |= l.m.nseries > 0;
    if (!tsm_tag_index_find(&r->series, escaped, true, &l.m))
        return TSM_ENOTFOUND;
    l.n = l.m.nseries;
    c->indexes += r->index_size;
    if (l.n)
        add_list(c, l);
    return TSM_OK;
}

int tsm_count_series(struct tsm_shard *const *shards, size_t n, struct tsm_str name, unsigned jobs,
                     uint64_t *count, struct tsm_err *err)
{
    struct counting c = {0};
    struct tsm_buf buf = {0};
    bool untagged = false;
    int code = TSM_OK;
    tsm_escape_measurement(&buf, name);
    struct tsm_str escaped = tsm_buf_view(&buf);
    for (size_t i = 0; i < n && !code; i++) {
        uint64_t hidden;
        code = tsm_measurement_hidden(shards[i], name, &hidden, err);
        if (!code && (shards[i]->log || hidden))
            code = TSM_ENOTFOUND;
        for (size_t f = 0; f < shards[i]->nfiles && !code; f++)
            code = add_file(&c, shards[i]->files[f], escaped, &untagged);
        if (!code)
            add_memory(&c, shards[i], escaped, &untagged);
    }
    for (size_t i = 0; i < c.n; i++)
        if (!c.longest || c.lists[i].n > c.longest->n)
            c.longest = &c.lists[i];
    struct tsm_parallel p = {.jobs = jobs, .ctx = &c, .work = count_range};
    p.tasks = c.longest ? (c.longest->n + RANGE - 1) / RANGE : 0;
    if (!code && c.n == 1 && c.longest->file)
        c.count = c.longest->n;
    else if (!code && c.n)
        code = tsm_parallel_run(&p, err);
    *count = c.count + untagged;
    for (size_t i = 0; i < c.n; i++)
        tsm_free(c.lists[i].arrivals);
    tsm_free(c.lists);
    tsm_buf_release(&buf);
    return code;
}
