/* query/exec/shards/shards_by_row.c: each thread reads some series, and folds their rows. */
#include "query/exec/shards/shards_by_row.h"

#include "base/alloc.h"
#include "base/parallel.h"
#include "query/exec/aggregate/by_row.h"
#include "query/exec/formulas.h"
#include "query/exec/series/series_field.h"
#include "store/read/key_facts.h"
#include "base/banned.h"

struct task { /* some series of a group in one unit, or a slice of the time of one */
    const struct tsm_unit *unit;
    struct tsm_plan_set set;
    struct tsm_span range;
};

struct worker {
    struct tsm_row_reader *reader;
    struct tsm_by_row *folder;
};

struct scan {
    struct tsm_run *r;
    struct task *tasks;
    size_t ntasks, captasks;
    struct worker **workers; /* per thread; NULL until it has a task */
    bool *wanted;            /* all fields of the subquery make rows */
};

static struct worker *worker_of(struct scan *s, unsigned thread)
{
    struct worker *w = s->workers[thread];
    if (w)
        return w;
    w = s->workers[thread] = tsm_calloc(1, sizeof *w);
    w->reader = tsm_row_reader_new(s->r, s->r->filters);
    w->folder = tsm_by_row_new(s->r);
    return w;
}

static int fold_batch(struct worker *w, const struct tsm_batch *b, uint32_t group,
                      struct tsm_err *err)
{
    enum { STRIDE = 16 }; /* It divides TSM_BATCH_ROWS, and lets the compiler use vectors. */
    uint32_t *groups = tsm_by_row_groups(w->folder);
    for (size_t i = 0, n = b->n; i < n; i += STRIDE)
        for (size_t k = 0; k < STRIDE; k++)
            groups[i + k] = group;
    return tsm_by_row_fold(w->folder, b, NULL, true, err);
}

static int run_task(void *scan, size_t number, unsigned thread, void **slot, struct tsm_err *err)
{
    struct scan *s = scan;
    const struct task *task = &s->tasks[number];
    struct worker *w = worker_of(s, thread);
    const struct tsm_plan_group *g = &s->r->plan->groups[task->set.group];
    uint32_t group = tsm_by_row_group(w->folder, g->name, g->tags, s->r->plan->ndimensions);
    int code = TSM_OK;
    (void)slot;
    for (size_t i = task->set.from; i < task->set.to && !code; i++) {
        struct tsm_batch b;
        code = tsm_row_reader_start(w->reader, task->unit, i, s->wanted, TSM_NO_DRIVER,
                                    task->range.tmin, task->range.tmax, err);
        while (!code && !(code = tsm_row_reader_next(w->reader, &b, err)) && b.n)
            code = fold_batch(w, &b, group, err);
        code = code ? code : tsm_account_step(err);
    }
    return code;
}

/* Adds the tasks of some series. The longest field of the first one tells where to cut the time. */
static void add_tasks(struct scan *s, struct task task)
{
    enum { BLOCKS = 256, MOST = 16 }; /* in a slice; slices */
    const struct tsm_unit *u = task.unit;
    const struct tsm_span all = task.range;
    struct tsm_span has = all;
    size_t nfields = s->r->plan->nfields, slices = 1;
    for (size_t f = 0; f < nfields && !u->evicted; f++) {
        uint32_t key = u->keys[task.set.from * nfields + f];
        size_t n = key == TSM_NO_KEY ? 0 : tsm_key_blocks(u->shard, key, all.tmin, all.tmax);
        if (n / BLOCKS > slices) {
            slices = n / BLOCKS;
            tsm_key_range(u->shard, key, &has.tmin, &has.tmax);
        }
    }
    slices = slices < MOST ? slices : MOST;
    has.tmin = has.tmin > all.tmin ? has.tmin : all.tmin;
    has.tmax = has.tmax < all.tmax ? has.tmax : all.tmax;
    TSM_GROW(s->tasks, s->ntasks + slices, s->captasks);
    for (size_t i = 1; i <= slices; i++) {
        __int128 part = ((__int128)has.tmax - has.tmin) * (__int128)i / (__int128)slices;
        task.range.tmax = i == slices ? all.tmax : (int64_t)(has.tmin + part);
        if (task.range.tmin <= task.range.tmax)
            s->tasks[s->ntasks++] = task;
        task.range.tmin = i == slices ? all.tmin : task.range.tmax + 1;
    }
}

static void list_tasks(struct scan *s)
{
    enum { TASKS = 64 }; /* a unit with many series has about so many */
    const struct tsm_plan *p = s->r->plan;
    for (const struct tsm_unit *u = p->units; u && u < p->units + p->nunits; u++) {
        uint32_t per = (uint32_t)(u->nseries / TASKS + 1);
        for (size_t i = 0; i < u->nsets; i++) {
            struct task task = {u, u->sets[i], {s->r->c->tmin, s->r->c->tmax}};
            for (; task.set.from < u->sets[i].to; task.set.from += per) {
                task.set.to = u->sets[i].to - task.set.from > per ? task.set.from + per
                                                                  : u->sets[i].to;
                add_tasks(s, task);
            }
        }
    }
}

int tsm_shards_by_row(struct tsm_run *r, struct tsm_operator *states, struct tsm_err *err)
{
    struct scan s = {.r = r};
    if (r->groups.ndims > TSM_BATCH_ROWS)
        return tsm_needs_rows(err);
    s.workers = tsm_calloc(r->jobs, sizeof(struct worker *));
    s.wanted = memset(tsm_alloc(r->plan->nfields + 1), true, r->plan->nfields + 1);
    list_tasks(&s);
    struct tsm_parallel p = {
        .jobs = r->jobs, .tasks = s.ntasks, .ahead = s.ntasks + 1, .ctx = &s, .work = run_task};
    int code = tsm_parallel_run(&p, err);
    tsm_strategy_note(r, TSM_USE_BLOCK_AGGREGATION, s.ntasks);
    for (unsigned i = 0; i < r->jobs; i++) {
        if (!s.workers[i])
            continue;
        code = code ? code : tsm_by_row_give(s.workers[i]->folder, states, err);
        tsm_row_reader_free(s.workers[i]->reader);
        tsm_by_row_free(s.workers[i]->folder);
        tsm_free(s.workers[i]);
    }
    tsm_free(s.workers);
    tsm_free(s.wanted);
    tsm_free(s.tasks);
    return code;
}
