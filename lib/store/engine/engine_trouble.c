/*
 * store/engine/engine_trouble.c: shards whose files cannot be written at the moment.
 *
 * Their points wait in memory. Each try that fails makes the wait for the next one longer. Other
 * shards are written meanwhile.
 */
#include "store/engine/engine_impl.h"

#include <stdio.h>

#include "base/alloc.h"
#include "base/time.h"
#include "base/banned.h"

#define RETRY_FIRST (TSM_SEC / 2)
#define RETRY_LONGEST (5 * TSM_SEC) /* a disk that works again is of use soon */

enum { STUCK_SHARE = 4 }; /* this part of the memory may wait; then more points are refused */

static void say_of_shard(struct tsm_engine *e, const struct tsm_engine_shard *s, const char *what)
{
    char text[1400];
    struct tsm_str db = s->policy->db, rp = s->policy->rp;
    snprintf(text, sizeof text, "shard %llu of database %.*s, policy %.*s: %s",
             (unsigned long long)s->id, (int)db.n, db.p, (int)rp.n, rp.p, what);
    tsm_engine_warn(e, text);
}

bool tsm_engine_leave_shard(void *engine, struct tsm_flush_shard *flush, const struct tsm_err *err)
{
    struct tsm_engine *e = engine;
    struct tsm_engine_shard *s = tsm_engine_shard_of(flush);
    if (err->code == TSM_ENOSPC) /* all shards wait for room */
        return false;
    pthread_mutex_lock(&e->mutex);
    struct tsm_shard_trouble *t = &s->trouble;
    bool first = !t->cause;
    if (first)
        t->cause = tsm_strdup(err->msg);
    int64_t wait = RETRY_FIRST << (t->tries < 8 ? t->tries : 8);
    t->tries++;
    t->retry_at = tsm_monotonic() + (wait < RETRY_LONGEST ? wait : RETRY_LONGEST);
    pthread_mutex_unlock(&e->mutex);
    char text[1100];
    snprintf(text, sizeof text, "%.1000s; its points wait in memory and in the log", err->msg);
    if (first)
        say_of_shard(e, s, text);
    return true;
}

void tsm_engine_end_trouble(struct tsm_engine *e, struct tsm_engine_shard *s)
{
    pthread_mutex_lock(&e->mutex);
    char *cause = s->trouble.cause;
    s->trouble = (struct tsm_shard_trouble){0};
    pthread_mutex_unlock(&e->mutex);
    if (cause && !s->flush.dropped)
        say_of_shard(e, s, "its points are in files again");
    tsm_free(cause);
}

/* ---- asking ---------------------------------------------------------------------------------- */

/* Why the points of a shard stay in memory. The caller holds the mutex. */
static int shard_trouble(const struct tsm_engine_shard *s, struct tsm_err *err)
{
    if (!s->trouble.cause)
        return TSM_OK;
    return tsm_err_set(err, TSM_EBUSY, "shard %llu of database %.*s: %s", (unsigned long long)s->id,
                       (int)s->policy->db.n, s->policy->db.p, s->trouble.cause);
}

int tsm_engine_find_trouble(const struct tsm_engine *e, uint64_t mark, struct tsm_err *err)
{
    if (e->retry_at)
        return tsm_err_set(err, TSM_EBUSY, "%s", e->err.msg);
    for (const struct tsm_engine_work *w = e->first; w && w->from < mark; w = w->next) {
        int rc = w->fence ? tsm_engine_fence_trouble(w->fence, err) : TSM_OK;
        for (uint32_t i = 0; i < w->nshards && rc == TSM_OK; i++)
            rc = w->due[i] ? shard_trouble(tsm_engine_shard_of(w->shards[i]), err) : TSM_OK;
        if (rc != TSM_OK)
            return rc;
    }
    return TSM_OK;
}

int tsm_engine_trouble(struct tsm_engine *e, struct tsm_err *err)
{
    pthread_mutex_lock(&e->mutex);
    int rc = tsm_engine_find_trouble(e, UINT64_MAX, err);
    pthread_mutex_unlock(&e->mutex);
    return rc;
}

int tsm_engine_left(struct tsm_engine *e, struct tsm_err *err)
{
    pthread_mutex_lock(&e->mutex);
    int rc = tsm_engine_find_trouble(e, UINT64_MAX, err);
    for (const struct tsm_engine_work *w = e->first; w && rc == TSM_OK; w = w->next)
        if (w->table)
            rc = tsm_err_set(err, TSM_EBUSY, "points wait for the end of a delete");
    pthread_mutex_unlock(&e->mutex);
    return rc;
}

/* ---- what is refused before it gets into a log ----------------------------------------------- */

/* TSM_EBUSY: an error holds up points of the shard in a memtable of the list. The caller holds the
 * mutex. */
static int find_cause(const struct tsm_engine *e, const struct tsm_engine_work *w, uint32_t shard,
                      struct tsm_err *err)
{
    const struct tsm_engine_shard *s = tsm_engine_shard_of(w->shards[shard]);
    int rc = e->retry_at ? tsm_err_set(err, TSM_EBUSY, "%s", e->err.msg) : shard_trouble(s, err);
    for (const struct tsm_engine_work *x = e->first; x != w && rc == TSM_OK; x = x->next)
        if (x->fence && tsm_engine_is_fenced(x->fence, s))
            rc = tsm_engine_fence_trouble(x->fence, err);
    return rc;
}

/* Whether errors hold up all that a memtable still has to write. */
static bool is_stuck(const struct tsm_engine *e, const struct tsm_engine_work *w)
{
    for (uint32_t i = 0; i < w->nshards; i++)
        if (w->due[i] && find_cause(e, w, i, NULL) == TSM_OK)
            return false;
    return true;
}

/* Whether points that errors hold up fill their share of the memory. The caller holds the mutex. */
static bool is_crowded(const struct tsm_engine *e)
{
    size_t bytes = 0, share = e->memory / STUCK_SHARE;
    for (const struct tsm_engine_work *w = e->frozen_bytes > share ? e->first : NULL; w;
         w = w->next)
        bytes += is_stuck(e, w) ? w->bytes : 0;
    return bytes > share;
}

static bool falls_into(const struct tsm_points *batch, int64_t start, int64_t end)
{
    for (size_t i = 0; i < batch->n; i++) {
        int64_t time = batch->points[i].time == TSM_TIME_OPEN ? tsm_now() : batch->points[i].time;
        if (time >= start && time < end)
            return true;
    }
    return false;
}

static bool is_named(struct tsm_engine *e, const struct tsm_engine_policy *p, struct tsm_str db,
                     struct tsm_str rp)
{
    pthread_mutex_lock(&e->meta_mutex);
    const struct tsm_database *d = tsm_str_eq(p->db, db) ? tsm_meta_database(&e->meta, db) : NULL;
    bool named = d && tsm_str_eq(p->rp, rp.n ? rp : d->default_rp);
    pthread_mutex_unlock(&e->meta_mutex);
    return named;
}

int tsm_engine_admit(struct tsm_engine *e, struct tsm_str db, struct tsm_str rp,
                     const struct tsm_points *batch, struct tsm_err *err)
{
    int rc = tsm_engine_check_names(e, err);
    for (struct tsm_engine_stop *s = atomic_load(&e->stops); s && rc == TSM_OK; s = s->next)
        if (falls_into(batch, s->start, s->end) && is_named(e, s->policy, db, rp))
            rc = tsm_engine_check_stop(e, s, err);
    if (rc != TSM_OK)
        return rc;
    pthread_mutex_lock(&e->mutex);
    bool crowded = is_crowded(e);
    rc = crowded && e->retry_at ? tsm_err_set(err, TSM_EBUSY, "%s", e->err.msg) : TSM_OK;
    for (const struct tsm_engine_work *w = crowded ? e->first : NULL; w && rc == TSM_OK;
         w = w->next) {
        for (uint32_t i = 0; i < w->nshards && rc == TSM_OK; i++) {
            const struct tsm_engine_shard *s = w->due[i] ? tsm_engine_shard_of(w->shards[i]) : NULL;
            if (s && tsm_str_eq(s->policy->db, db) && (!rp.n || tsm_str_eq(s->policy->rp, rp)) &&
                falls_into(batch, s->start, s->end))
                rc = find_cause(e, w, i, err);
        }
    }
    pthread_mutex_unlock(&e->mutex);
    return rc;
}
