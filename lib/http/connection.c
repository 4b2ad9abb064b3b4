/*
 * http/connection.c: what becomes of a request on its way through a connection.
 *
 * libmicrohttpd reads and writes, on a few threads (loop.c). The head of a request
 * decides whether its body is wanted: who has to log in does so first. A request is received into
 * memory of its own, and handed to its handler when it is complete. One that waits for something (a
 * password's hash, a disk, a query) has its connection suspended meanwhile, so that no thread of
 * the network waits for it; who finishes it resumes the connection.
 *
 * A request is held by MHD from its first line to its end (completed()), and by whoever works on
 * it.
 */
#include <sys/socket.h>

#include "base/map.h"
#include "base/time.h"
#include "base/wait.h"
#include "http/workarounds/head.h"
#include "http/impl.h"
#include "http/stream.h"
#include "http/watch.h"

#include "base/banned.h"

enum {
    BODY_TIMEOUT = 60,       /* seconds without progress, inside a request */
    INLINE_BODY = 256 << 10, /* bodies up to here are parsed by the thread that received them */
};

static struct tsm_visit *visit_of(struct MHD_Connection *c)
{
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(
        c, MHD_CONNECTION_INFO_SOCKET_CONTEXT);
    return info->socket_context;
}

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
    MHD_suspend_connection(r->connection);
    return true;
}

void tsm_request_answer(struct tsm_request *r)
{
    atomic_store(&r->phase, TSM_PHASE_ANSWER);
    tsm_loop_resume(r->loop, r->connection);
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
    while (atomic_load(&r->phase) != TSM_PHASE_ENDED)
        tsm_sleep(TSM_MSEC, NULL);
    r->connection = NULL;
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

void tsm_request_watch(struct tsm_request *r)
{
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(
        r->connection, MHD_CONNECTION_INFO_CONNECTION_FD);
    if (info)
        tsm_watch_add(r->server->watch, info->connect_fd, r);
    if (tsm_hangup_happened(&visit_of(r->connection)->hangup))
        r->app->end(r, TSM_REQUEST_GONE);
}

bool tsm_request_ends_with_client(const struct tsm_request *r)
{
    return tsm_str_eq(tsm_request_field(r, "X-Tsm-On-Close"), TSM_STR("cancel"));
}

void tsm_request_unwatch(struct tsm_request *r)
{
    tsm_watch_remove(r->server->watch, r);
}

/* ---- the head: who asks ---------------------------------------------------------------------- */

static void go_on_with_head(struct tsm_request *r)
{
    tsm_loop_resume(r->loop, r->connection); /* MHD calls tsm_on_request() again */
    tsm_request_leave(r);
}

/* Whether the connection was closed to make room, or by a client that cancels in that way. */
static bool is_given_up(const struct tsm_request *r)
{
    struct tsm_visit *v = visit_of(r->connection);
    char byte;
    return tsm_visit_was_closed(v) ||
           (tsm_request_ends_with_client(r) && recv(v->fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) == 0);
}

/* Runs on a thread for passwords, as hashing takes long. */
static void log_in(struct tsm_request *r)
{
    tsm_account_enter(&r->account);
    if (is_given_up(r) || r->app->check(r, NULL) != TSM_OK)
        tsm_request_busy(r, "the login was not looked at");
    else
        (void)r->app->log_in(r, NULL);
    go_on_with_head(r);
}

/* The login is done, or an answer has been set already. */
static enum MHD_Result begin_body(struct tsm_request *r)
{
    atomic_store(&r->phase, TSM_PHASE_BODY);
    tsm_request_expect_body(r);
    return r->close ? tsm_request_queue(r) : MHD_YES;
}

/* Answers a head that fills the memory of its connection. The answer is sent without libmicrohttpd,
 * which closes the connection without an answer when it has no memory left for one. With TLS there
 * is no other way. */
static enum MHD_Result refuse_head(struct tsm_request *r)
{
    static const char text[] = "the URL and the headers are too long\n";
    int status = r->uri.n > TSM_CONNECTION_MEMORY / 2 ? TSM_HTTP_URI_TOO_LONG
                                                      : TSM_HTTP_REQUEST_HEADER_FIELDS_TOO_LARGE;
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(
        r->connection, MHD_CONNECTION_INFO_CONNECTION_FD);
    if (MHD_get_connection_info(r->connection, MHD_CONNECTION_INFO_GNUTLS_SESSION)) {
        tsm_request_plain(r, status, text);
        r->close = true;
        return tsm_request_queue(r);
    }
    char *answer = tsm_arena_printf(&r->arena,
                                    "HTTP/1.1 %d %s\r\nContent-Type: text/plain; charset=utf-8\r\n"
                                    "Content-Length: %zu\r\nConnection: close\r\n\r\n%s",
                                    status, MHD_get_reason_phrase_for((unsigned)status),
                                    strlen(text), text);
    (void)send(info->connect_fd, answer, strlen(answer), MSG_DONTWAIT | MSG_NOSIGNAL);
    return MHD_NO;
}

static enum MHD_Result take_head(struct tsm_request *r, const char *method, const char *version)
{
    bool slow = false;
    tsm_request_begin(r, method, version);
    if (tsm_request_field(r, "X-Tsm-For").n)
        tsm_visit_watch(visit_of(r->connection));
    if (!r->status)
        (void)r->app->log_in(r, &slow);
    if (!slow || !suspend(r))
        return begin_body(r);
    if (!run_in(r->server->logins, r, log_in)) {
        tsm_request_busy(r, "too many logins");
        go_on_with_head(r);
    }
    return MHD_YES;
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

static enum MHD_Result dispatch(struct tsm_request *r)
{
    if (!r->status && !(r->route->needs & TSM_ROUTE_WAITS))
        r->route->run(r);
    if (r->status || !suspend(r))
        return tsm_request_queue(r);
    atomic_store(&r->phase, TSM_PHASE_RUNNING);
    if (r->app->defer && r->app->defer(r))
        return MHD_YES;
    if (r->body.len <= INLINE_BODY)
        r->route->run(r);
    else
        hand_over(r->server->large, r, work);
    return MHD_YES;
}

/* ---- MHD's calls ----------------------------------------------------------------------------- */

/* A connection begins or ends. If a head is too large for its memory, MHD gives the request up
 * before tsm_on_request() and never calls tsm_on_completed(): such a request is v->early, and
 * freed here. */
void tsm_on_connection(void *cls, struct MHD_Connection *c, void **context,
                       enum MHD_ConnectionNotificationCode code)
{
    struct tsm_visit *v = *context;
    if (code == MHD_CONNECTION_NOTIFY_STARTED) {
        *context = v = tsm_visit_begin(
            &((struct tsm_loop *)cls)->listener->visits,
            MHD_get_connection_info(c, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd);
        tsm_hangup_begin(&v->hangup, &((struct tsm_loop *)cls)->hangups, c, v->fd);
    } else if (v) {
        tsm_hangup_end(&v->hangup);
        if (v->early)
            tsm_request_unref(v->early);
        tsm_visit_end(v);
        *context = NULL;
    }
}

void *tsm_on_uri(void *cls, const char *uri, struct MHD_Connection *c)
{
    struct tsm_visit *v = visit_of(c);
    (void)MHD_set_connection_option(c, MHD_CONNECTION_OPTION_TIMEOUT, (unsigned)BODY_TIMEOUT);
    tsm_visit_is(v, TSM_VISIT_SENDS);
    v->early = tsm_request_new(cls, c, uri);
    v->early->head_form = tsm_head_prepare(c, (char *)uri);
    return v->early;
}

/* Does the next step of a request, by what has come of it. */
static enum MHD_Result go_on(struct tsm_request *r, struct MHD_Connection *c, const char *method,
                             const char *version, const char *data, size_t *size)
{
    if (!r->begun) {
        visit_of(c)->early = NULL;
        return tsm_head_is_long(c) ? refuse_head(r) : take_head(r, method, version);
    }
    if (*size) {
        tsm_request_receive(r, (const uint8_t *)data, *size);
        *size = 0;
        return MHD_YES;
    }
    switch ((enum tsm_phase)atomic_load(&r->phase)) {
    case TSM_PHASE_HEAD:
        return begin_body(r);
    case TSM_PHASE_BODY:
        tsm_visit_is(visit_of(c), TSM_VISIT_SERVED);
        tsm_request_received(r);
        return dispatch(r);
    case TSM_PHASE_ANSWER:
        return tsm_request_queue(r);
    default:
        return MHD_YES;
    }
}

enum MHD_Result tsm_on_request(void *cls, struct MHD_Connection *c, const char *url,
                               const char *method, const char *version, const char *data,
                               size_t *size, void **request)
{
    struct tsm_request *r = *request;
    (void)cls, (void)url;
    tsm_account_enter(&r->account);
    enum MHD_Result rc = go_on(r, c, method, version, data, size);
    if (atomic_load(&r->phase) == TSM_PHASE_SENDING)
        tsm_hangup_answering(&visit_of(c)->hangup, true);
    tsm_account_enter(NULL);
    return rc;
}

void tsm_on_completed(void *cls, struct MHD_Connection *c, void **request,
                      enum MHD_RequestTerminationCode why)
{
    struct tsm_request *r = *request;
    (void)cls;
    *request = NULL;
    if (!r)
        return;
    visit_of(c)->early = NULL;
    if (r->begun) {
        TSM_HTTP_COUNT(r, request_nanoseconds, (unsigned long long)(tsm_monotonic() - r->started));
        TSM_HTTP_COUNT(r, body_bytes, 0ull - r->body_counted);
        TSM_HTTP_COUNT(r, requests_active, -1ull);
        r->app->completed(r);
    }
    tsm_request_unwatch(r); /* before another connection can get the same descriptor */
    if (r->stream)
        tsm_stream_gone(r->stream);
    if (why == MHD_REQUEST_TERMINATED_COMPLETED_OK) {
        tsm_visit_is(visit_of(c), TSM_VISIT_IDLE);
        (void)MHD_set_connection_option(c, MHD_CONNECTION_OPTION_TIMEOUT,
                                        (unsigned)TSM_IDLE_TIMEOUT);
        tsm_hangup_answering(&visit_of(c)->hangup, false);
    }
    atomic_store(&r->phase, TSM_PHASE_ENDED);
    tsm_request_unref(r);
}
