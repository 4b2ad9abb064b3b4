/*
 * store/engine/flush.c: writing a frozen memtable to TSM files.
 *
 * First all columns are listed, by shard and key. Then, for each shard: its frontiers are found,
 * ranges of columns are cut and encoded in parallel, and the blocks are written in order.
 */
#include "store/engine/flush_impl.h"

#include <stdlib.h>
#include <string.h>

#include "base/alloc.h"
#include "base/bytes.h"
#include "base/parallel.h"
#include "base/sort.h"
#include "meta/dense_guard.h"
#include "store/disk/data_dir.h"
#include "store/inventory/inventory.h"
#include "store/engine/flush_batch.h"
#include "base/banned.h"

enum {
    TASK_COLUMNS = 64,
    TASK_BYTES = 512 << 10, /* raw values of one task, roughly */
    BATCH_SHARDS = 256,
};

struct runs {
    struct tsm_flush_span *runs;
    size_t n, cap;
    struct tsm_turn *turn;
};

/* ---- the columns of a shard, in order -------------------------------------------------------- */

/* Ascending by name, for few columns. */
static void insertion_sort(struct tsm_column *columns, uint32_t n)
{
    for (uint32_t i = 1; i < n; i++) {
        struct tsm_column c = columns[i];
        uint32_t k = i;
        for (; k > 0 && tsm_str_cmp(columns[k - 1].field->name, c.field->name) > 0; k--)
            columns[k] = columns[k - 1];
        columns[k] = c;
    }
}

static int compare_columns(const void *a, const void *b, void *columns)
{
    const struct tsm_column *c = columns;
    return tsm_str_cmp(c[*(const uint32_t *)a].field->name, c[*(const uint32_t *)b].field->name);
}

/* The same for many columns. Sorts their numbers, then moves each column once, because there may
 * not be enough memory for a second copy. */
static void order_sort(struct tsm_column *columns, uint32_t n)
{
    uint32_t *order = tsm_realloc_array(NULL, n, sizeof *order);
    for (uint32_t i = 0; i < n; i++)
        order[i] = i;
    qsort_r(order, n, sizeof *order, compare_columns, columns);
    for (uint32_t i = 0; i < n; i++) {
        if (order[i] == i)
            continue;
        struct tsm_column moved = columns[i];
        uint32_t to = i;
        while (order[to] != i) { /* one cycle of the permutation */
            uint32_t from = order[to];
            columns[to] = columns[from];
            order[to] = to;
            to = from;
        }
        columns[to] = moved;
        order[to] = to;
    }
    tsm_free(order);
}

static bool is_ordered(const struct tsm_slice *sl)
{
    for (uint32_t i = 1; i < sl->ncolumns; i++)
        if (tsm_str_cmp(sl->columns[i - 1].field->name, sl->columns[i].field->name) > 0)
            return false;
    return true;
}

/* The columns of a frozen memtable may be reordered: only readers still look for columns, and they
 * take the fair lock. */
static void order_columns(struct runs *r, struct tsm_slice *sl)
{
    enum { FEW = 32 };
    if (is_ordered(sl))
        return;
    if (r->turn)
        tsm_turn_take(r->turn);
    if (sl->ncolumns <= FEW)
        insertion_sort(sl->columns, sl->ncolumns);
    else
        order_sort(sl->columns, sl->ncolumns);
    if (r->turn)
        tsm_turn_give(r->turn);
}

static void add_slice(struct runs *r, const struct tsm_mem_series *series, struct tsm_slice sl)
{
    order_columns(r, &sl);
    for (uint32_t from = 0; from < sl.ncolumns; from += TASK_COLUMNS) {
        uint32_t n = sl.ncolumns - from < TASK_COLUMNS ? sl.ncolumns - from : TASK_COLUMNS;
        TSM_GROW(r->runs, r->n + 1, r->cap);
        r->runs[r->n++] = (struct tsm_flush_span){
            .series = series, .columns = sl.columns + from, .ncolumns = n, .shard = sl.shard};
    }
}

static void add_series(void *ctx, const struct tsm_mem_series *series)
{
    add_slice(ctx, series, series->slice);
    for (uint32_t i = 0; series->all && i < series->all->n; i++)
        if (series->all->items[i].shard != series->slice.shard)
            add_slice(ctx, series, series->all->items[i]);
}

/* By shard, series key and field separator; the field decides only within a series. The prefixes of
 * both are made from the same bytes of their keys. */
static int compare_runs(const void *a, const void *b)
{
    const struct tsm_flush_span *ra = a, *rb = b;
    if (ra->shard != rb->shard)
        return ra->shard < rb->shard ? -1 : 1;
    if (ra->prefix != rb->prefix)
        return ra->prefix < rb->prefix ? -1 : 1;
    struct tsm_str x = tsm_mem_series_key(ra->series), y = tsm_mem_series_key(rb->series);
    size_t n = x.n < y.n ? x.n : y.n;
    int c = memcmp(x.p, y.p, n);
    if (c == 0 && x.n == y.n) /* of one wide series */
        return (ra->columns > rb->columns) - (ra->columns < rb->columns);
    if (c || x.n == y.n)
        return c;
    /* One key is the beginning of the other, and is followed by the separator there. */
    struct tsm_str separator = TSM_FIELD_SEPARATOR;
    struct tsm_str rest = x.n < y.n ? tsm_str(y.p + n, y.n - n) : tsm_str(x.p + n, x.n - n);
    for (size_t i = 0; i < separator.n && !c; i++)
        c = separator.p[i] - (unsigned char)(i < rest.n ? rest.p[i] : separator.p[i - rest.n]);
    if (!c)
        c = -1;
    return x.n < y.n ? c : -c;
}

static int compare_keys(const void *a, const void *b)
{
    const struct tsm_flush_span *x = a, *y = b;
    if (x->shard != y->shard)
        return x->shard < y->shard ? -1 : 1;
    struct tsm_buf kx = {0}, ky = {0};
    tsm_run_key(&kx, x->series, x->columns);
    tsm_run_key(&ky, y->series, y->columns);
    int c = tsm_str_cmp(tsm_buf_view(&kx), tsm_buf_view(&ky));
    tsm_buf_release(&kx);
    tsm_buf_release(&ky);
    return c;
}

/* True when the keys of some run may fall among those of the next: its series key has the separator
 * inside.
 */
static bool runs_interleave(const struct runs *r)
{
    for (size_t i = 1; i < r->n; i++) {
        struct tsm_str x = tsm_mem_series_key(r->runs[i - 1].series),
                       y = tsm_mem_series_key(r->runs[i].series);
        if (tsm_str_starts(y, x) &&
            tsm_str_starts(tsm_str(y.p + x.n, y.n - x.n), TSM_FIELD_SEPARATOR))
            return true;
    }
    return false;
}

/* One run per column, ordered by the whole key. */
static void split_runs(struct runs *r)
{
    struct runs old = *r;
    *r = (struct runs){.turn = old.turn};
    for (size_t i = 0; i < old.n; i++) {
        for (uint32_t k = 0; k < old.runs[i].ncolumns; k++) {
            TSM_GROW(r->runs, r->n + 1, r->cap);
            r->runs[r->n] = old.runs[i];
            r->runs[r->n].columns += k;
            r->runs[r->n].ncolumns = 1;
            r->n++;
        }
    }
    tsm_free(old.runs);
    tsm_sort(r->runs, r->n, sizeof *r->runs, compare_keys);
}

/* How many bytes all series keys begin with alike: at least `known`. */
static size_t common_beginning(const struct tsm_flush_span *runs, size_t n, size_t known)
{
    struct tsm_str first = tsm_mem_series_key(runs[0].series);
    size_t common = first.n;
    for (size_t i = 1; i < n && common > known; i++) {
        struct tsm_str key = tsm_mem_series_key(runs[i].series);
        size_t most = key.n < common ? key.n : common;
        for (common = known; common < most && key.p[common] == first.p[common];)
            common++;
    }
    return common;
}

/* A run gets the eight bytes behind those that all keys begin with. */
static void set_prefixes(struct tsm_flush_span *runs, size_t n, size_t common)
{
    struct tsm_str separator = TSM_FIELD_SEPARATOR;
    for (size_t i = 0; i < n; i++) {
        struct tsm_str key = tsm_mem_series_key(runs[i].series);
        uint8_t bytes[8] = {0};
        size_t have = key.n - common < sizeof bytes ? key.n - common : sizeof bytes;
        memcpy(bytes, key.p + common, have);
        for (size_t k = 0; have < sizeof bytes && k < separator.n; k++)
            bytes[have++] = (uint8_t)separator.p[k];
        runs[i].prefix = tsm_get_be64(bytes);
    }
}

static int compare_prefixes(const void *a, const void *b)
{
    const struct tsm_flush_span *x = a, *y = b;
    return x->shard != y->shard ? (x->shard > y->shard) - (x->shard < y->shard)
                                : (x->prefix > y->prefix) - (x->prefix < y->prefix);
}

/* Sorts by shard and key. A key is far from its run in memory, so it is read as seldom as possible:
 * runs are sorted by eight bytes of their keys, then those that have these in common by the next
 * ones. known: how many bytes all keys begin with alike, at least. */
static void sort_runs(struct tsm_flush_span *runs, size_t n, size_t known, int level)
{
    enum { FEW = 4, LEVELS = 8 };
    size_t common = n > FEW && level < LEVELS ? common_beginning(runs, n, known) : known;
    if (n <= FEW || level == LEVELS || (level && common == known)) {
        tsm_sort(runs, n, sizeof *runs, compare_runs);
        return;
    }
    set_prefixes(runs, n, common);
    tsm_sort(runs, n, sizeof *runs, compare_prefixes);
    for (size_t i = 0, end; i < n; i = end) {
        for (end = i + 1; end < n && compare_prefixes(&runs[i], &runs[end]) == 0;)
            end++;
        if (end - i > 1)
            sort_runs(runs + i, end - i, common, level + 1);
    }
}

/* All runs of the memtable, by shard and key. */
static void collect(const struct tsm_memtable *table, struct runs *r)
{
    tsm_memtable_each(table, add_series, r);
    if (r->n == 0)
        return;
    sort_runs(r->runs, r->n, 0, 0);
    if (runs_interleave(r))
        split_runs(r);
}

static void number_columns(struct tsm_shard_flush *s)
{
    for (size_t i = 0; i < s->nruns; i++) {
        s->runs[i].first = (uint32_t)s->ncolumns;
        s->ncolumns += s->runs[i].ncolumns;
    }
}

/* ---- cutting in parallel, writing in order --------------------------------------------------- */

struct output {
    struct tsm_cut_output cut;
    size_t ends[]; /* by column of the task: where its blocks end */
};

static void plan_tasks(struct tsm_shard_flush *s)
{
    size_t columns = 0, bytes = 0;
    for (size_t i = 0; i <= s->nruns; i++) {
        if (i == 0 || i == s->nruns || columns >= TASK_COLUMNS || bytes >= TASK_BYTES) {
            TSM_GROW(s->tasks, s->ntasks + 1, s->captasks);
            s->tasks[s->ntasks++] = i;
            columns = bytes = 0;
        }
        for (uint32_t k = 0; i < s->nruns && k < s->runs[i].ncolumns; k++) {
            columns++;
            bytes += tsm_column_raw_bytes(&s->runs[i].columns[k]);
        }
    }
    s->ntasks--; /* the last one is the end */
}

static size_t task_columns(const struct tsm_shard_flush *s, size_t task)
{
    size_t end = s->tasks[task + 1];
    return (end == s->nruns ? s->ncolumns : s->runs[end].first) - s->runs[s->tasks[task]].first;
}

static void free_output(void *ctx, void *slot)
{
    struct output *out = slot;
    (void)ctx;
    if (out)
        tsm_cut_output_release(&out->cut);
    tsm_free(out);
}

static int work(void *ctx, size_t task, unsigned thread, void **slot, struct tsm_err *err)
{
    struct tsm_shard_flush *s = ctx;
    struct output *out = tsm_calloc(1, sizeof *out + task_columns(s, task) * sizeof out->ends[0]);
    size_t column = 0;
    *slot = out;
    for (size_t i = s->tasks[task]; i < s->tasks[task + 1]; i++) {
        const struct tsm_flush_span *run = &s->runs[i];
        for (uint32_t k = 0; k < run->ncolumns; k++) {
            const struct tsm_column *c = &run->columns[k];
            int64_t frontier = s->frontiers ? s->frontiers[run->first + k] : INT64_MIN;
            if (!tsm_column_is_empty(c)) {
                int rc = tsm_column_cut(&s->cutters[thread], c, frontier, &out->cut, err);
                if (rc != TSM_OK)
                    return rc;
            }
            out->ends[column++] = out->cut.n;
        }
    }
    return TSM_OK;
}

static int emit(void *ctx, size_t task, void *slot, struct tsm_err *err)
{
    struct tsm_shard_flush *s = ctx;
    struct output *out = slot;
    size_t column = 0, b = 0;
    int rc = TSM_OK;
    for (size_t i = s->tasks[task]; i < s->tasks[task + 1] && rc == TSM_OK; i++) {
        const struct tsm_flush_span *run = &s->runs[i];
        for (uint32_t k = 0; k < run->ncolumns && rc == TSM_OK; k++, column++) {
            tsm_run_key(&s->key, run->series, &run->columns[k]);
            for (; b < out->ends[column] && rc == TSM_OK; b++) {
                const struct tsm_cut_block *block = &out->cut.blocks[b];
                const uint8_t *bytes = block->bytes ? block->bytes
                                                    : out->cut.bytes.data + block->offset;
                rc = tsm_flush_file_block(block->late ? &s->late : &s->ordered,
                                          tsm_buf_view(&s->key), run->columns[k].field->type,
                                          block->tmin, block->tmax, bytes, block->len,
                                          &block->summary, err);
                if (block->late)
                    s->f->late += block->summary.n;
            }
        }
    }
    free_output(NULL, out);
    return rc;
}

static int remove_derived(struct tsm_shard_flush *s, struct tsm_err *err)
{
    if (s->shard->derived_removed)
        return TSM_OK;
    int rc = tsm_data_remove_fields(s->f->fs, s->shard->files->dir, err);
    s->shard->derived_removed |= rc == TSM_OK;
    return rc;
}

/* The folders above a shard are synced once for all new shards of a policy. */
static int make_folder(struct tsm_flush *f, const char *dir, struct tsm_err *err)
{
    const char *slash = strrchr(dir, '/');
    struct tsm_str policy = tsm_str(dir, slash ? (size_t)(slash - dir) : 0);
    int rc;
    if (f->policy && tsm_str_eq(policy, tsm_str_of(f->policy))) {
        const struct tsm_fs *fs = f->batch ? &f->batch->unsynced : f->fs;
        rc = tsm_fs_make_dirs(fs, dir, err);
        return rc == TSM_OK ? tsm_fs_sync_parent(fs, dir, err) : rc;
    }
    rc = tsm_data_make_shard(f->fs, dir, err);
    tsm_free(f->policy);
    f->policy = rc == TSM_OK ? tsm_strndup(policy.p, policy.n) : NULL;
    return rc;
}

static int write_shard(struct tsm_shard_flush *s, struct tsm_err *err)
{
    const char *dir = s->shard->files->dir;
    bool made = s->shard->made && tsm_fs_exists(s->f->fs, dir);
    int rc = made ? TSM_OK : make_folder(s->f, dir, err);
    s->shard->made = rc == TSM_OK;
    if (rc == TSM_OK)
        rc = tsm_inventory_shorten(s->f->fs, dir, err);
    if (rc == TSM_OK)
        rc = tsm_flush_frontiers(s, err);
    if (rc == TSM_OK)
        rc = remove_derived(s, err);
    if (rc != TSM_OK)
        return rc;
    plan_tasks(s);
    unsigned jobs = s->f->jobs ? s->f->jobs : 1;
    s->cutters = tsm_calloc(jobs, sizeof *s->cutters);
    for (unsigned i = 0; i < jobs; i++)
        s->cutters[i].dense = s->ordered.dense;
    struct tsm_parallel p = {.jobs = jobs,
                             .tasks = s->ntasks,
                             .ctx = s,
                             .work = work,
                             .emit = emit,
                             .drop = free_output};
    rc = tsm_parallel_run(&p, err);
    for (unsigned i = 0; i < jobs; i++)
        tsm_cutter_release(&s->cutters[i]);
    tsm_free(s->cutters);
    if (rc == TSM_OK)
        rc = tsm_flush_file_finish(&s->ordered, err);
    if (rc == TSM_OK)
        rc = tsm_flush_file_finish(&s->late, err);
    return rc;
}

static int flush_as(bool dense, struct tsm_flush *f, struct tsm_flush_span *runs, size_t n,
                    struct tsm_err *err)
{
    struct tsm_flush_shard *shard = f->shards[runs[0].shard];
    struct tsm_shard_flush s = {.f = f, .shard = shard, .runs = runs, .nruns = n};
    s.ordered = (struct tsm_flush_file){
        .fs = f->fs,
        .files = shard->files,
        .index_memory = f->index_memory,
        .dense = dense,
        .guarded = f->guarded,
        .unsynced = f->batch ? &f->batch->unsynced : NULL,
        .waiting = f->batch ? &f->batch->files : NULL,
    };
    s.late = s.ordered;
    s.late.late = true;
    number_columns(&s);
    int rc = write_shard(&s, err);
    if (rc != TSM_OK) /* the table already counts these values as written */
        tsm_frontier_drop(&shard->frontier);
    f->files += s.ordered.count + s.late.count;
    f->file_bytes += s.ordered.bytes + s.late.bytes;
    tsm_flush_file_release(&s.ordered);
    tsm_flush_file_release(&s.late);
    tsm_buf_release(&s.key);
    tsm_free(s.frontiers);
    tsm_free(s.unknown);
    tsm_free(s.tasks);
    return rc;
}

/* The guard may be lifted while a dense file is being written. TSM needs none. */
static int flush_shard(struct tsm_flush *f, struct tsm_flush_span *runs, size_t n,
                       struct tsm_err *err)
{
    bool dense = f->dense && (!f->guarded || tsm_guard_check(f->fs, f->guarded, NULL) == TSM_OK);
    int rc = flush_as(dense, f, runs, n, err);
    return dense && rc == TSM_ENOTFOUND ? flush_as(false, f, runs, n, err) : rc;
}

/* The same, with the caller's begin() before it and end() after it. */
static int flush_guarded(struct tsm_flush *f, struct tsm_flush_span *runs, size_t n,
                         struct tsm_err *err)
{
    uint32_t shard = runs[0].shard;
    int rc = f->begin ? f->begin(f->ctx, shard, err) : TSM_OK;
    if (rc != TSM_OK)
        return rc;
    if (!f->shards[shard]->dropped) /* the folder of a dropped shard may be being removed */
        rc = flush_shard(f, runs, n, err);
    /* also when end() fails: if the values were written again, all would be late */
    if (rc == TSM_OK && f->batch)
        f->batch->members[f->batch->n - 1].whole = true;
    else if (rc == TSM_OK)
        f->left[shard] = 0;
    int ended = f->end ? f->end(f->ctx, shard, rc == TSM_OK, rc == TSM_OK ? err : NULL) : TSM_OK;
    return rc == TSM_OK ? ended : rc;
}

/* TSM_OK also when the shard stays for later. */
static int flush_or_leave(struct tsm_flush *f, struct tsm_flush_span *runs, size_t n,
                          uint8_t *stays, struct tsm_err *err)
{
    struct tsm_err cause = {0};
    uint32_t shard = runs[0].shard;
    int rc = flush_guarded(f, runs, n, &cause);
    if (rc != TSM_OK && f->leave && f->leave(f->ctx, f->shards[shard], &cause)) {
        stays[shard] = 1;
        return TSM_OK;
    }
    if (rc != TSM_OK && err)
        *err = cause;
    return rc;
}

static size_t count_shards(const struct runs *r)
{
    size_t n = 0;
    for (size_t i = 0; i < r->n; i++)
        n += i == 0 || r->runs[i].shard != r->runs[i - 1].shard;
    return n;
}

static int flush_all(struct tsm_flush *f, const struct runs *r, bool together, uint8_t *stays,
                     struct tsm_err *err)
{
    struct tsm_flush_batch batch = {0};
    int rc = TSM_OK;
    for (size_t from = 0, to; from < r->n && rc == TSM_OK; from = to) {
        uint32_t shard = r->runs[from].shard;
        for (to = from + 1; to < r->n && r->runs[to].shard == shard; to++)
            ;
        if (!f->left[shard] || f->shards[shard]->dropped)
            continue;
        f->batch = together && tsm_flush_batch_join(&batch, f, shard) ? &batch : NULL;
        rc = flush_or_leave(f, r->runs + from, to - from, stays, err);
        f->batch = NULL;
        if (rc == TSM_OK && batch.n == BATCH_SHARDS)
            rc = tsm_flush_batch_commit(&batch, f, err);
    }
    int committed = tsm_flush_batch_commit(&batch, f, err);
    return committed == TSM_OK ? rc : committed;
}

int tsm_flush_run(struct tsm_flush *f, struct tsm_err *err)
{
    struct runs r = {.turn = f->turn};
    uint8_t *stays = tsm_calloc(f->nshards, 1);
    collect(f->table, &r);
    const bool together = f->batch_from && count_shards(&r) >= f->batch_from;
    int rc = flush_all(f, &r, together, stays, err);
    if (together && f->dense && rc == TSM_ENOTFOUND) /* as in flush_shard() */
        rc = flush_all(f, &r, false, stays, err);
    if (rc == TSM_ENOSPC) /* one by one, little room is enough to get on */
        f->batch_from = 0;
    if (rc == TSM_OK)
        memcpy(f->left, stays, f->nshards);
    tsm_free(f->policy);
    f->policy = NULL;
    tsm_free(stays);
    tsm_free(r.runs);
    return rc;
}
