/*
 * http/dispatch.c: gives requests to their handlers and to other threads, and takes them back.
 *
 * A request that waits for something (a password's hash, a disk, a query) has its connection
 * suspended meanwhile, so that no thread of the network waits for it. Who finishes it resumes the
 * connection. A request is held by its connection until tsm_request_complete(), and by whoever
 * works on it.
 */
#include "base/map.h"
#include "base/time.h"
#include "base/wait.h"
#include "http/impl.h"
#include "http/stream.h"
#include "http/wakeups.h"

#include "base/banned.h"

enum {
    INLINE_BODY = 256 << 10, /* bodies up to here are parsed by the thread that received them */
};

/* ---- requests that others work on ------------------------------------------------------------ */

/* Adds the request to the list of running ones, for one more worker. It may still be in the
 * list: a worker that has given the request back to the network leaves a moment later. False:
 * the server is stopping. */
static bool enter(struct tsm_request *r)
{
    struct tsm_http *s = r->server;
    pthread_mutex_lock(&s->mutex);
    bool going_on = !s->stopping;
    if (going_on && r->workers++ == 0) {
        r->newer = NULL;
        r->older = s->running;
        if (s->running)
            s->running->newer = r;
        s->running = r;
        s->nrunning++;
    }
    pthread_mutex_unlock(&s->mutex);
    return going_on;
}

static void remove_running(struct tsm_http *s, struct tsm_request *r)
{
    if (r->newer)
        r->newer->older = r->older;
    else
        s->running = r->older;
    if (r->older)
        r->older->newer = r->newer;
    if (--s->nrunning == 0)
        pthread_cond_broadcast(&s->idle);
}

void tsm_request_leave(struct tsm_request *r)
{
    struct tsm_http *s = r->server;
    pthread_mutex_lock(&s->mutex);
    if (--r->workers == 0)
        remove_running(s, r);
    atomic_fetch_add(&s->leaving, 1);
    pthread_mutex_unlock(&s->mutex);
    tsm_request_unref(r);
    atomic_fetch_sub(&s->leaving, 1); /* the server and its application may be freed from here on */
}

/* Takes the request from the network, with a reference for the worker that gives it back. False:
 * the server is stopping, and an answer has been set. */
static bool suspend(struct tsm_request *r)
{
    if (!enter(r)) {
        r->close = true;
        tsm_request_busy(r, "the server is shutting down");
        return false;
    }
    tsm_request_ref(r);
    return true;
}

void tsm_request_answer(struct tsm_request *r)
{
    tsm_wakeups_add(r->wakeup);
}

void tsm_request_done(struct tsm_request *r)
{
    tsm_request_answer(r);
    tsm_request_leave(r);
}

void tsm_request_share(struct tsm_request *r)
{
    pthread_mutex_lock(&r->server->mutex);
    r->workers++;
    pthread_mutex_unlock(&r->server->mutex);
    tsm_request_ref(r);
}

void tsm_request_outlive(struct tsm_request *r)
{
    while (!atomic_load(&r->completed))
        tsm_sleep(TSM_MSEC, NULL);
    r->nfields = 0;
    r->peer.any.sa_family = AF_UNSPEC;
}

/* ---- threads --------------------------------------------------------------------------------- */

static struct tsm_request *request_of(struct tsm_work *job)
{
    return (struct tsm_request *)((char *)job - offsetof(struct tsm_request, job));
}

static void run_job(struct tsm_work *job)
{
    struct tsm_request *r = request_of(job);
    r->then(r);
}

static void end_job(struct tsm_work *job)
{
    struct tsm_request *r = request_of(job);
    r->app->end(r, TSM_REQUEST_KILLED);
}

static bool job_ended(struct tsm_work *job)
{
    struct tsm_request *r = request_of(job);
    return r->app->check(r, NULL) != TSM_OK;
}

static bool run_in(struct tsm_workers *pool, struct tsm_request *r,
                   void (*then)(struct tsm_request *r))
{
    r->pool = pool;
    r->then = then;
    r->job.client = r->address ^ tsm_hash(r->user);
    r->job.run = run_job;
    r->job.end = end_job;
    r->job.ended = job_ended;
    return tsm_workers_run(pool, &r->job);
}

static void hand_over(struct tsm_workers *pool, struct tsm_request *r,
                      void (*then)(struct tsm_request *r))
{
    if (run_in(pool, r, then))
        return;
    tsm_request_busy(r, "request throttled, queue full");
    tsm_request_done(r);
}

bool tsm_request_try_pool(struct tsm_request *r, unsigned pool, void (*then)(struct tsm_request *r))
{
    return run_in(r->server->pools[pool], r, then);
}

void tsm_request_hand_over(struct tsm_request *r, unsigned pool,
                           void (*then)(struct tsm_request *r))
{
    hand_over(r->server->pools[pool], r, then);
}

/* ---- clients that leave ---------------------------------------------------------------------- */

/* Sets r->watched or r->client_gone. When both are set, the work on the request ends. */
static void set_and_tell(struct tsm_request *r, bool *flag, bool value)
{
    pthread_mutex_lock(&r->server->mutex);
    *flag = value;
    if (r->watched && r->client_gone)
        r->app->end(r, TSM_REQUEST_GONE);
    pthread_mutex_unlock(&r->server->mutex);
}

void tsm_request_watch(struct tsm_request *r)
{
    set_and_tell(r, &r->watched, true);
}

void tsm_request_unwatch(struct tsm_request *r)
{
    set_and_tell(r, &r->watched, false);
}

void tsm_request_lose_client(struct tsm_request *r)
{
    set_and_tell(r, &r->client_gone, true);
}

bool tsm_request_ends_with_client(const struct tsm_request *r)
{
    return tsm_str_eq(tsm_request_field(r, "X-Tsm-On-Close"), TSM_STR("cancel"));
}

/* ---- the head: who asks ---------------------------------------------------------------------- */

bool tsm_request_is_given_up(const struct tsm_request *r)
{
    pthread_mutex_lock(&r->server->mutex);
    bool gone = r->client_gone;
    pthread_mutex_unlock(&r->server->mutex);
    return tsm_visit_was_closed(r->visit) || (gone && tsm_request_ends_with_client(r));
}

/* Runs on a thread for passwords, as hashing takes long. */
static void log_in(struct tsm_request *r)
{
    tsm_account_enter(&r->account);
    if (tsm_request_is_given_up(r) || r->app->check(r, NULL) != TSM_OK)
        tsm_request_busy(r, "the login was not looked at");
    else
        (void)r->app->log_in(r, NULL);
    tsm_request_done(r);
}

bool tsm_request_log_in(struct tsm_request *r)
{
    bool slow = false;
    if (!r->status)
        (void)r->app->log_in(r, &slow);
    if (!slow || !suspend(r))
        return true;
    if (!run_in(r->server->logins, r, log_in)) {
        tsm_request_busy(r, "too many logins");
        tsm_request_done(r);
    }
    return false;
}

/* ---- the whole request ----------------------------------------------------------------------- */

/* Runs on a thread for large bodies, whose parsing would hold up the network. */
static void work(struct tsm_request *r)
{
    tsm_request_ref(r); /* run() may free it, and its account is in use here */
    tsm_account_enter(&r->account);
    r->route->run(r);
    tsm_request_unref(r);
}

bool tsm_request_run(struct tsm_request *r)
{
    if (!r->status && !(r->route->needs & TSM_ROUTE_WAITS))
        r->route->run(r);
    if (r->status || !suspend(r))
        return true;
    if (r->app->defer && r->app->defer(r))
        return false;
    if (r->body.len <= INLINE_BODY)
        r->route->run(r);
    else
        hand_over(r->server->large, r, work);
    return false;
}

void tsm_request_complete(struct tsm_request *r)
{
    if (r->begun) {
        TSM_HTTP_COUNT(r, request_nanoseconds, (unsigned long long)(tsm_monotonic() - r->started));
        TSM_HTTP_COUNT(r, body_bytes, 0ull - r->body_counted);
        TSM_HTTP_COUNT(r, requests_active, -1ull);
        r->app->completed(r);
    }
    if (r->stream)
        tsm_stream_gone(r->stream);
    atomic_store(&r->completed, true);
    tsm_request_unref(r);
}
