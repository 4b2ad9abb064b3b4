/* cluster/compactor.c: two threads; one plans and one runs, so that the first can wait for the
 * second. */
#include "cluster/compactor.h"

#include <sys/resource.h>

#include "base/alloc.h"
#include "base/bytes.h"
#include "base/job.h"
#include "base/pack.h"
#include "base/time.h"
#include "base/wait.h"
#include "cluster/dense.h"
#include "cluster/inventory/files.h"
#include "store/compact/compaction_all.h"
#include "store/compact/compaction_run.h"
#include "store/disk/data_dir.h"
#include "store/disk/shard_lock.h"
#include "store/inventory/stamp.h"
#include "base/banned.h"

enum {
    NICE = 10,
    MEMORY_MB = 64,  /* the same on all members: it may decide where blocks are joined */
    HEAD = 16,       /* of an entry, before its line */
    LOCK_MS = 60000, /* for files of another member that are being taken over */
    DELETES_MS = 2000,
    RESTING = 1024,
    MANY_FLUSHES = 64, /* make a round due; and so do so many files with so many bytes: */
    PILE_FILES = 4,
    PILE_MB = 64,
    MANY_DELETES = 16, /* make their shard due */
    MOST_DELETES = 2 * MANY_DELETES,
    EARLY_SHARE = 60, /* of the interval: the wait for the early round */
};
#define COLD (4 * TSM_HOUR)    /* as tsm-compact */
#define REST (10 * TSM_MINUTE) /* then a shard may have become cold */

static const char HOLDER[] = "tsm-raftd, compacting";

/* An entry that has to be run. */
struct job {
    struct job *next;
    uint64_t index; /* of the entry */
    uint64_t max_size, io_limit;
    struct tsm_compaction item;
    struct tsm_arena arena;
    char *line;
    struct tsm_own *own;
};

/* A shard in which there was nothing to do. A plan opens all files, so the next one waits until the
 * folder has changed. */
struct rest {
    uint64_t shard;
    uint64_t stamp;
    int64_t until; /* monotonic */
    enum tsm_dense dense;
};

struct tsm_compactor {
    struct tsm_data_node *node;
    struct tsm_compactor_options opt;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    struct tsm_job planner, runner;
    atomic_bool closing;
    struct job *first;            /* is at work, if the runner has begun */
    unsigned flushes;             /* since they last made a round due, */
    struct tsm_engine_stats then; /* and what they had written by then */
    bool due;
    uint8_t deletes[RESTING]; /* since a shard was last due for them; placed as `rests` */
    bool due_by_deletes;
    /* The planner's. A shard's place is its number modulo RESTING; who takes it from another one
     * costs that one a plan. */
    struct rest rests[RESTING];
    bool found_work;
    bool alone;          /* this round does not go through the log */
    _Atomic uint64_t at; /* the shard that it compacts in that way; 0: none */
    bool early;          /* this round is only for shards with inherited files */
    bool had_round;      /* a whole one, since the node began to lead */
};

/* ---- running --------------------------------------------------------------------------------- */

static bool is_closing(void *ctx)
{
    return atomic_load(&((struct tsm_compactor *)ctx)->closing);
}

static uint64_t lower_limit(uint64_t a, uint64_t b)
{
    return !a || (b && b < a) ? b : a;
}

static int run(struct tsm_compactor *c, const struct tsm_compaction *item, uint64_t max_size,
               uint64_t io_limit, struct tsm_compaction_figures *figures, struct tsm_err *err)
{
    struct tsm_data_node *n = c->node;
    struct tsm_lock lock = {0};
    char *dir = tsm_path_shard(n->dir, item->db, item->rp, item->shard),
         *path = tsm_path_shard_lock(dir);
    struct tsm_compaction_run r = {
        .fs = n->fs,
        .dir = dir,
        .holder = HOLDER,
        .jobs = 1,
        .memory = (size_t)MEMORY_MB << 20,
        .io_limit = lower_limit(c->opt.io_limit, io_limit),
        .max_size = max_size,
        .guarded = n->dir,
        .reserve = c->opt.reserve,
        .stop = is_closing,
        .ctx = c,
    };
    int rc = tsm_fs_exists(n->fs, dir)
                 ? tsm_lock_wait(n->fs, path, HOLDER, LOCK_MS, &lock, err)
                 : tsm_err_set(err, TSM_ENOTFOUND, "%s: there is no such shard", dir);
    if (rc == TSM_OK && tsm_files_check_usable(n->files, item->shard, err) != TSM_OK)
        rc = err->code = TSM_ELOCKED;
    if (rc == TSM_OK)
        rc = tsm_compaction_clean(&r, err);
    if (rc == TSM_OK)
        rc = tsm_compaction_execute(&r, item, err);
    tsm_lock_release(&lock);
    if (rc == TSM_ECORRUPT || rc == TSM_EIO)
        tsm_files_suspect(n->files, item->shard);
    atomic_fetch_add(&n->counts.compactions, r.figures.compactions);
    *figures = r.figures;
    tsm_free(path);
    tsm_free(dir);
    return rc;
}

static void end_job(struct job *j, int code, const char *message)
{
    if (j->own)
        j->own->done(j->own, code, message);
    tsm_arena_release(&j->arena);
    tsm_free(j->line);
    tsm_free(j);
}

static void *runner_main(void *arg)
{
    struct tsm_compactor *c = arg;
    (void)setpriority(PRIO_PROCESS, 0, NICE); /* of this thread */
    pthread_mutex_lock(&c->mutex);
    while (!is_closing(c)) {
        struct tsm_compaction_figures figures = {0};
        struct tsm_err err = {0};
        struct job *j = c->first;
        if (!j) {
            pthread_cond_wait(&c->changed, &c->mutex);
            continue;
        }
        pthread_mutex_unlock(&c->mutex);
        /* Earlier deletes may have made its inputs on the leader. Without them it only fails. */
        if (!j->own && !tsm_node_undone_since(c->node))
            (void)tsm_node_wait_removed(c->node, j->index, DELETES_MS, NULL);
        int rc = run(c, &j->item, j->max_size, j->io_limit, &figures, &err);
        if (j->own)
            ((struct tsm_compactor_call *)j->own)->figures = figures;
        pthread_mutex_lock(&c->mutex);
        c->first = j->next;
        if (rc == TSM_OK && !j->own)
            c->deletes[j->item.shard % RESTING] = 0;
        pthread_mutex_unlock(&c->mutex);
        end_job(j, rc, err.msg);
        tsm_files_look(c->node->files);
        pthread_mutex_lock(&c->mutex);
    }
    pthread_mutex_unlock(&c->mutex);
    return NULL;
}

void tsm_compactor_add(struct tsm_compactor *c, struct tsm_str body, struct tsm_own *own)
{
    struct tsm_err err = {0};
    struct job *j = tsm_calloc(1, sizeof *j);
    int rc = c && body.n > HEAD ? TSM_OK
                                : tsm_err_set(&err, TSM_ENOTFOUND, "nothing is compacted here");
    if (rc == TSM_OK) {
        j->index = atomic_load(&c->node->index);
        j->max_size = tsm_get_be64((const uint8_t *)body.p);
        j->io_limit = tsm_get_be64((const uint8_t *)body.p + 8);
        j->line = tsm_strndup(body.p + HEAD, body.n - HEAD);
        rc = tsm_compaction_parse(tsm_str(j->line, body.n - HEAD), &j->arena, &j->item, &err);
    }
    if (rc == TSM_OK && j->item.dense && tsm_engine_dense(c->node->engine) < TSM_DENSE_COLD)
        rc = tsm_err_set(&err, TSM_ENOTFOUND,
                         "the group takes no dense files: see tsm-compact --dense");
    j->own = own;
    if (rc != TSM_OK) {
        end_job(j, rc, err.msg);
        return;
    }
    pthread_mutex_lock(&c->mutex);
    bool closing = is_closing(c);
    struct job **last = &c->first;
    while (*last)
        last = &(*last)->next;
    if (!closing)
        *last = j;
    pthread_cond_broadcast(&c->changed);
    pthread_mutex_unlock(&c->mutex);
    if (closing)
        end_job(j, TSM_ECLOSING, "shutting down");
}

bool tsm_compactor_has(struct tsm_compactor *c, uint64_t shard)
{
    bool has = false;
    if (!c)
        return false;
    pthread_mutex_lock(&c->mutex);
    for (const struct job *j = c->first; j && !has; j = j->next)
        has = j->item.shard == shard;
    pthread_mutex_unlock(&c->mutex);
    return has || atomic_load(&c->at) == shard;
}

/* ---- planning -------------------------------------------------------------------------------- */

static void on_done(struct tsm_own *own, int code, const char *message)
{
    struct tsm_compactor_call *call = (struct tsm_compactor_call *)own;
    tsm_free(own->proposal.bytes);
    call->done(call, code, message);
}

int tsm_compactor_propose(struct tsm_compactor *c, struct tsm_compactor_call *call,
                          struct tsm_str line, uint64_t max_size, uint64_t io_limit,
                          struct tsm_err *err)
{
    struct tsm_buf body = {0};
    tsm_pack_be64(&body, max_size);
    tsm_pack_be64(&body, io_limit);
    tsm_buf_str(&body, line);
    call->own = (struct tsm_own){.done = on_done, .node = c->node};
    call->own.proposal.bytes = tsm_entry_body(TSM_ENTRY_COMPACT, tsm_buf_view(&body),
                                              &call->own.proposal.len);
    tsm_buf_release(&body);
    int rc = tsm_node_submit(&call->own, err);
    if (rc != TSM_OK)
        tsm_free(call->own.proposal.bytes);
    return rc;
}

/* The planner waits for its own calls. */
struct planned {
    struct tsm_compactor_call call; /* first */
    struct tsm_waiter waiter;
};

static void planned_done(struct tsm_compactor_call *call, int code, const char *message)
{
    tsm_waiter_done(&((struct planned *)call)->waiter, code, message);
}

static int run_in_group(struct tsm_compactor *c, const struct tsm_compaction *item,
                        struct tsm_err *err)
{
    struct planned p = {.call.done = planned_done};
    struct tsm_buf line = {0};
    tsm_waiter_init(&p.waiter);
    tsm_compaction_print(&line, item);
    int rc = tsm_compactor_propose(c, &p.call, tsm_str((char *)line.data, line.len - 1), 0, 0, err);
    tsm_buf_release(&line);
    if (rc != TSM_OK)
        tsm_waiter_done(&p.waiter, rc, "");
    return tsm_waiter_wait(&p.waiter, rc == TSM_OK ? err : NULL);
}

static int execute(void *ctx, const struct tsm_compaction *item, struct tsm_err *err)
{
    struct tsm_compactor *c = ctx;
    struct tsm_compaction_figures ignored;
    c->found_work = true;
    atomic_store(&c->at, c->alone ? item->shard : 0);
    int rc = c->node->grouped && !c->alone ? run_in_group(c, item, err)
                                           : run(c, item, 0, 0, &ignored, err);
    atomic_store(&c->at, 0);
    /* The log takes nothing now, and has said why: the next round tries again. */
    bool later = rc == TSM_ECLOSING || rc == TSM_ENOLEADER || rc == TSM_EUNKNOWN || rc == TSM_EBUSY;
    return later ? TSM_ESTOP : rc;
}

static void note_failure(void *ctx, int code, const struct tsm_err *err)
{
    const struct tsm_compactor *c = ctx;
    /* Somebody else compacts, or the shard has changed since. */
    if (code != TSM_ELOCKED && code != TSM_ENOTFOUND)
        tsm_node_say(c->node, "compaction: %s", err->msg);
}

static void on_damage(void *ctx, const char *message)
{
    const struct tsm_compactor *c = ctx;
    tsm_node_say(c->node, "compaction: %s", message);
}

static int compact_shard(struct tsm_compactor *c, struct tsm_str db, struct tsm_str rp,
                         uint64_t shard)
{
    struct tsm_damage damage = {.skip = true, .report = on_damage, .ctx = c};
    if (tsm_files_check_usable(c->node->files, shard, NULL) != TSM_OK)
        return TSM_OK;
    char *dir = tsm_path_shard(c->node->dir, db, rp, shard);
    struct rest *rest = &c->rests[shard % RESTING];
    uint64_t stamp = tsm_shard_stamp(c->node->fs, dir);
    enum tsm_dense dense = tsm_engine_dense(c->node->engine);
    bool rests = stamp && rest->shard == shard && rest->dense == dense && rest->stamp == stamp &&
                 tsm_monotonic() < rest->until;
    if (rests || (c->early && !tsm_compaction_finds_inherited(c->node->fs, dir))) {
        tsm_free(dir);
        return TSM_OK;
    }
    struct tsm_compaction_all all = {
        .fs = c->node->fs,
        .dir = dir,
        .db = db,
        .rp = rp,
        .shard = shard,
        .plan = {.now = tsm_now(), .cold = COLD, .dense = dense, .inherited = true},
        .damage = &damage,
        .execute = execute,
        .failed = note_failure,
        .stop = is_closing,
        .ctx = c,
    };
    c->found_work = false;
    int rc = tsm_compaction_run_all(&all, NULL);
    if (rc == TSM_OK && !c->found_work)
        *rest = (struct rest){shard, stamp, tsm_monotonic() + REST, dense};
    tsm_free(dir);
    return rc;
}

/* only: marks the places of shards; NULL: all. */
static int compact_all(struct tsm_compactor *c, const bool *only)
{
    const struct tsm_meta *m;
    int rc = tsm_engine_meta(c->node->engine, &m, NULL);
    for (size_t i = 0; rc == TSM_OK && i < m->ndatabases; i++) {
        const struct tsm_database *db = &m->databases[i];
        for (size_t j = 0; j < db->nrps; j++)
            for (size_t k = 0; k < db->rps[j].ngroups; k++) {
                const struct tsm_shard_group *g = &db->rps[j].groups[k];
                for (size_t s = 0;
                     s < g->nshards && !g->deleted_at && rc != TSM_ESTOP && !is_closing(c); s++)
                    if (!only || only[g->shards[s] % RESTING])
                        rc = compact_shard(c, db->name, db->rps[j].name, g->shards[s]);
            }
    }
    tsm_meta_unref(m);
    return rc;
}

/* A follower leaves it to the leader, unless that has not helped: its files may have other names.
 * During a replay the log takes no proposals. Gives up the mutex meanwhile. */
static void compact_after_deletes(struct tsm_compactor *c)
{
    bool due[RESTING], open = atomic_load(&c->node->open);
    pthread_mutex_unlock(&c->mutex);
    bool follows = open && !tsm_node_leads(c->node);
    pthread_mutex_lock(&c->mutex);
    for (size_t i = 0; i < RESTING; i++) {
        due[i] = c->deletes[i] >= (follows ? MOST_DELETES : MANY_DELETES);
        c->deletes[i] = due[i] ? 0 : c->deletes[i];
    }
    c->due_by_deletes = c->early = false;
    c->alone = follows || !open;
    pthread_mutex_unlock(&c->mutex);
    (void)compact_all(c, due); /* it reports its failures */
    c->alone = false;
    pthread_mutex_lock(&c->mutex);
}

void tsm_compactor_deleted(struct tsm_compactor *c, uint64_t shard)
{
    uint8_t *deletes = &c->deletes[shard % RESTING];
    pthread_mutex_lock(&c->mutex);
    if (*deletes < MOST_DELETES && ++*deletes % MANY_DELETES == 0) {
        c->due_by_deletes = true;
        pthread_cond_broadcast(&c->changed);
    }
    pthread_mutex_unlock(&c->mutex);
}

void tsm_compactor_flushed(struct tsm_compactor *c)
{
    struct tsm_engine_stats stats;
    tsm_engine_stats(c->node->engine, &stats);
    pthread_mutex_lock(&c->mutex);
    /* Dense files with many keys are small, but slow queries down no less. */
    uint64_t pile = (uint64_t)PILE_MB << 20;
    bool large = stats.file_bytes - c->then.file_bytes >= pile ||
                 stats.overhead - c->then.overhead >= pile;
    if (++c->flushes >= MANY_FLUSHES || (stats.files - c->then.files >= PILE_FILES && large)) {
        c->flushes = 0;
        c->then = stats;
        c->due = true;
        pthread_cond_broadcast(&c->changed);
    }
    pthread_mutex_unlock(&c->mutex);
}

static void *planner_main(void *arg)
{
    struct tsm_compactor *c = arg;
    (void)setpriority(PRIO_PROCESS, 0, NICE);
    int64_t step = c->opt.interval > EARLY_SHARE * TSM_SEC ? c->opt.interval / EARLY_SHARE
                                                           : TSM_SEC;
    int64_t at = tsm_monotonic() + c->opt.interval, look = tsm_monotonic() + step;
    pthread_mutex_lock(&c->mutex);
    while (!is_closing(c)) {
        int64_t now = tsm_monotonic();
        c->early = now < at && !c->due;
        if (c->early && now < look) {
            if (c->due_by_deletes)
                compact_after_deletes(c);
            else
                tsm_cond_wait_for(&c->changed, &c->mutex, (look < at ? look : at) - now);
            continue;
        }
        c->due = false;
        pthread_mutex_unlock(&c->mutex);
        if (!atomic_load(&c->node->open) || !tsm_node_leads(c->node))
            c->had_round = false;
        else if (!c->early || !c->had_round)
            c->had_round = compact_all(c, NULL) != TSM_ESTOP;
        look = tsm_monotonic() + step;
        if (!c->early)
            at = tsm_monotonic() + c->opt.interval;
        pthread_mutex_lock(&c->mutex);
    }
    pthread_mutex_unlock(&c->mutex);
    return NULL;
}

/* ---- beginning and ending -------------------------------------------------------------------- */

struct tsm_compactor *tsm_compactor_new(struct tsm_data_node *n,
                                        const struct tsm_compactor_options *opt)
{
    struct tsm_compactor *c = tsm_calloc(1, sizeof *c);
    c->node = n;
    c->opt = *opt;
    pthread_mutex_init(&c->mutex, NULL);
    pthread_cond_init(&c->changed, NULL);
    return c;
}

int tsm_compactor_start_planner(struct tsm_compactor *c, struct tsm_err *err)
{
    return c->opt.interval > 0 ? tsm_job_start(&c->planner, planner_main, c, err) : TSM_OK;
}

int tsm_compactor_start(struct tsm_compactor *c, struct tsm_err *err)
{
    return tsm_job_start(&c->runner, runner_main, c, err);
}

void tsm_compactor_stop(struct tsm_compactor *c)
{
    if (!c)
        return;
    pthread_mutex_lock(&c->mutex);
    atomic_store(&c->closing, true);
    pthread_cond_broadcast(&c->changed);
    pthread_mutex_unlock(&c->mutex);
    tsm_job_stop(&c->runner);
    for (struct job *j; (j = c->first);) {
        c->first = j->next;
        end_job(j, TSM_ECLOSING, "shutting down");
    }
    tsm_job_stop(&c->planner);
}

void tsm_compactor_free(struct tsm_compactor *c)
{
    if (!c)
        return;
    pthread_mutex_destroy(&c->mutex);
    pthread_cond_destroy(&c->changed);
    tsm_free(c);
}
