/*
 * cluster/removals.c: the thread that removes from files what deletes and drops have left to do,
 * while writes go on.
 *
 * Such a statement stands in the log, so it has to be carried out in the end. What fails because of
 * this machine (a compaction at work, a folder that cannot be written) is tried again, and others
 * go on meanwhile. What is left when the node closes is done by the next start: no checkpoint
 * passes it.
 */
#include "base/alloc.h"
#include "base/time.h"
#include "base/wait.h"
#include "cluster/data_node_impl.h"
#include "cluster/tap.h"
#include "query/change/change_place.h"
#include "base/banned.h"

#define RETRY_FIRST (TSM_SEC / 4)
#define RETRY_LONGEST (5 * TSM_SEC) /* a disk that works again is of use soon */

enum { READ_WAIT_MS = 5000 };

struct tsm_node_removal {
    struct tsm_node_removal *next;
    uint64_t index; /* of its entry */
    bool held;      /* a barrier that began without its snapshot (cluster/replay.h) */
    bool seen;      /* tsm_change_is_seen() */
    struct tsm_change_run *run;
    struct tsm_own *own; /* who waits for it; NULL: nobody, or he has been answered */
    unsigned tries;
    int64_t retry_at;  /* monotonic */
    int64_t failed_at; /* the first time; 0: never */
};

void tsm_node_remove_later(struct tsm_data_node *n, struct tsm_change_run *run, struct tsm_own *own)
{
    struct tsm_node_removal *r = tsm_calloc(1, sizeof *r);
    r->index = atomic_load(&n->index);
    r->seen = tsm_change_is_seen(run);
    r->held = n->nowed && n->owed[n->nowed - 1].index + 1 == r->index;
    r->run = run;
    r->own = own;
    pthread_mutex_lock(&n->mutex);
    struct tsm_node_removal **last = &n->removals;
    while (*last)
        last = &(*last)->next;
    *last = r;
    pthread_cond_broadcast(&n->removing);
    pthread_mutex_unlock(&n->mutex);
}

/* A refusal is an end, too: the statement would be refused again. */
static bool is_end(int rc)
{
    return rc == TSM_OK || rc == TSM_EQUERY;
}

static void answer(struct tsm_node_removal *r, int rc, const char *message)
{
    if (r->own)
        r->own->done(r->own, rc, message);
    r->own = NULL;
}

static void on_damage(void *met, const char *message)
{
    (void)message; /* the check of the shard reports it */
    atomic_store((atomic_bool *)met, true);
}

static int on_incomplete(void *met, const char *message, struct tsm_err *err)
{
    (void)err;
    on_damage(met, message);
    return TSM_OK;
}

/* A delete does not wait for a damaged file: the inventory keeps it for that file. But a member
 * cannot tell which fields that file has. So the delete may mean other series here than
 * elsewhere, in any shard. The same holds for a dropped shard that it has skipped, and for a
 * type that it has kept longer than others. */
static int remove_values(struct tsm_data_node *n, struct tsm_node_removal *r, struct tsm_err *err)
{
    atomic_bool met = false;
    const struct tsm_damage pass = {
        .skip = true, .report = on_damage, .incomplete = on_incomplete, .ctx = &met};
    if (r->held && atomic_load(&n->stored) + 1 < r->index) {
        tsm_err_set(err, TSM_EBUSY, "the delete waits for a snapshot in %s/raft", n->dir);
        if (tsm_change_postpone(r->run, err))
            return TSM_EBUSY;
    }
    tsm_change_set_damage(r->run, &pass);
    int rc = tsm_change_remove(r->run, err);
    tsm_change_set_damage(r->run, NULL);
    if (met || (n->grouped && (r->held || tsm_change_has_skipped(r->run))))
        n->doubt_files(n->files);
    return rc;
}

/* A delete leaves small files and tombstones. Only a drop may leave folders. */
static void ask_for_upkeep(struct tsm_data_node *n, const struct tsm_node_removal *r)
{
    size_t count;
    const uint64_t *shards = tsm_change_shards(r->run, &count);
    for (size_t i = 0; i < count && n->deleted; i++)
        n->deleted(n->compactor, shards[i]);
    if (!r->seen)
        atomic_store(&n->swept, false);
}

/* Readers look at the run under the mutex, until its points are gone. */
static void end_run(struct tsm_data_node *n, struct tsm_node_removal *r)
{
    struct tsm_change_run *run = r->run;
    size_t count;
    const uint64_t *shards = tsm_change_shards(run, &count);
    struct tsm_node_expiry *x = &n->expiry;
    pthread_mutex_lock(&n->mutex);
    for (size_t i = 0; i < count && r->seen; i++, x->ndeleted++)
        x->deleted[x->ndeleted % (sizeof x->deleted / sizeof *x->deleted)] = shards[i];
    r->run = NULL;
    n->removals_ended++;
    pthread_mutex_unlock(&n->mutex);
    tsm_change_end(run, true);
}

/* Without the mutex. True: it is done. */
static bool try_removal(struct tsm_data_node *n, struct tsm_node_removal *r)
{
    struct tsm_err err = {0};
    int rc = remove_values(n, r, &err);
    if (is_end(rc)) {
        ask_for_upkeep(n, r);
        end_run(n, r);
        tsm_taps_changed(n->taps, r->index, rc);
        if (!r->own && r->tries)
            tsm_node_say(n, "a delete that had to wait is done");
        answer(r, rc, err.msg);
        return true;
    }
    if (r->tries == 0)
        tsm_node_say(n, "%s; the delete is tried again until it succeeds", err.msg);
    if (rc != TSM_ELOCKED) { /* a compaction ends soon */
        struct tsm_err told;
        rc = tsm_err_set(&told, TSM_EBUSY, "%.900s; it is tried again until it succeeds", err.msg);
        answer(r, rc, told.msg);
    }
    return false;
}

/* With the mutex: other threads read `tries` and `failed_at`. */
static void plan_retry(struct tsm_node_removal *r)
{
    int64_t wait = RETRY_FIRST << (r->tries < 8 ? r->tries : 8);
    r->tries++;
    int64_t now = tsm_monotonic();
    r->retry_at = now + (wait < RETRY_LONGEST ? wait : RETRY_LONGEST);
    r->failed_at = r->failed_at ? r->failed_at : now;
}

/* The first one that can be tried now. NULL: there is none; *wait: nanoseconds until there is
 * one. */
static struct tsm_node_removal *choose(const struct tsm_data_node *n, int64_t *wait)
{
    int64_t now = tsm_monotonic();
    *wait = INT64_MAX;
    for (struct tsm_node_removal *r = n->removals; r; r = r->next) {
        if (r->retry_at <= now)
            return r;
        if (r->retry_at - now < *wait)
            *wait = r->retry_at - now;
    }
    return NULL;
}

static void take_out(struct tsm_data_node *n, struct tsm_node_removal *r)
{
    struct tsm_node_removal **at = &n->removals;
    while (*at != r)
        at = &(*at)->next;
    *at = r->next;
    tsm_free(r);
}

/* Ends all removals that are left. done: the next start need not carry them out. */
static void end_all(struct tsm_data_node *n, bool done, int rc, const char *message)
{
    while (n->removals) {
        tsm_change_end(n->removals->run, done);
        answer(n->removals, rc, message);
        take_out(n, n->removals);
    }
}

void *tsm_node_removals_main(void *node)
{
    struct tsm_data_node *n = node;
    int64_t wait;
    pthread_mutex_lock(&n->mutex);
    for (;;) {
        struct tsm_node_removal *r = choose(n, &wait);
        if (r) {
            n->removes_now = true;
            pthread_mutex_unlock(&n->mutex);
            bool done = try_removal(n, r);
            pthread_mutex_lock(&n->mutex);
            n->removes_now = false;
            if (done)
                take_out(n, r);
            else
                plan_retry(r);
            pthread_cond_broadcast(&n->removing);
        } else if (n->removals_end) {
            break;
        } else if (wait == INT64_MAX) {
            pthread_cond_wait(&n->removing, &n->mutex);
        } else {
            tsm_cond_wait_for(&n->removing, &n->mutex, wait);
        }
    }
    end_all(n, false, TSM_ECLOSING, "shutting down; the next start does it");
    pthread_mutex_unlock(&n->mutex);
    return NULL;
}

static bool has_new(const struct tsm_data_node *n)
{
    for (const struct tsm_node_removal *r = n->removals; r; r = r->next)
        if (r->tries == 0)
            return true;
    return false;
}

void tsm_node_settle_removals(struct tsm_data_node *n)
{
    pthread_mutex_lock(&n->mutex);
    while (has_new(n))
        pthread_cond_wait(&n->removing, &n->mutex);
    pthread_mutex_unlock(&n->mutex);
}

void tsm_node_cancel_removals(struct tsm_data_node *n)
{
    pthread_mutex_lock(&n->mutex);
    while (n->removes_now)
        pthread_cond_wait(&n->removing, &n->mutex);
    end_all(n, true, TSM_EUNKNOWN, "the data of another member has it");
    pthread_cond_broadcast(&n->removing);
    pthread_mutex_unlock(&n->mutex);
}

int64_t tsm_node_undone_since(struct tsm_data_node *n)
{
    int64_t since = 0;
    pthread_mutex_lock(&n->mutex);
    for (const struct tsm_node_removal *r = n->removals; r; r = r->next)
        if (r->failed_at && (!since || r->failed_at < since))
            since = r->failed_at;
    pthread_mutex_unlock(&n->mutex);
    return since;
}

/* reach: NULL: anything is read. */
static bool sees_up_to(const struct tsm_data_node *n, uint64_t index,
                       const struct tsm_read_reach *reach)
{
    for (const struct tsm_node_removal *r = n->removals; r; r = r->next)
        if (r->seen && r->index <= index &&
            (!reach || (r->run && tsm_change_touches(r->run, reach))))
            return true;
    return false;
}

/* With the mutex. */
static int wait_removed(struct tsm_data_node *n, uint64_t index, const struct tsm_read_reach *reach,
                        unsigned timeout_ms, struct tsm_err *err)
{
    int64_t left, until = tsm_monotonic() + timeout_ms * TSM_MSEC;
    while (sees_up_to(n, index, reach)) {
        if (n->removals_end)
            return tsm_err_set(err, TSM_ECLOSING, "shutting down");
        if ((left = until - tsm_monotonic()) <= 0)
            return tsm_err_set(err, TSM_EBUSY, "this member has not finished a delete");
        tsm_cond_wait_for(&n->removing, &n->mutex, left);
    }
    return TSM_OK;
}

int tsm_node_wait_removed(struct tsm_data_node *n, uint64_t index, unsigned timeout_ms,
                          struct tsm_err *err)
{
    pthread_mutex_lock(&n->mutex);
    int rc = wait_removed(n, index, NULL, timeout_ms, err);
    pthread_mutex_unlock(&n->mutex);
    return rc;
}

int tsm_node_await_deletes(void *node, const struct tsm_read_reach *reach, uint64_t *ended,
                           struct tsm_err *err)
{
    struct tsm_data_node *n = node;
    pthread_mutex_lock(&n->mutex);
    int rc = wait_removed(n, atomic_load(&n->index), reach, READ_WAIT_MS, err);
    *ended = n->removals_ended;
    pthread_mutex_unlock(&n->mutex);
    return rc;
}
