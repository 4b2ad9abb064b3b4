/* http/server.c: the server as a whole: its settings, threads and listeners; start, reload and
 * stop. */
#include <stdio.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/time.h"
#include "base/wait.h"
#include "http/handed.h"
#include "http/impl.h"
#include "http/listen.h"
#include "http/loop.h"
#include "http/tls.h"
#include "sys/machine.h"

#include "base/banned.h"

enum {
    CONNECTIONS = 2500, /* when max_connections is 0 */
    QUEUE = 4096,
};

/* ---- listeners ------------------------------------------------------------------------------- */

static unsigned thread_count(const struct tsm_http_options *opt)
{
    return opt->threads ? opt->threads : tsm_cpu_count();
}

static uint64_t connections_wanted(const struct tsm_http_options *opt)
{
    return opt->max_connections && opt->max_connections < 1000000 ? opt->max_connections
                                                                  : CONNECTIONS;
}

/* No account counts the memory of a connection's buffer and of a head. So there are only as many
 * connections as would fit into the memory of all requests. */
static uint64_t connections_fitting(const struct tsm_http *s)
{
    size_t limit = s->app->memory ? atomic_load(&s->app->memory->limit) : 0;
    return limit ? limit / TSM_CONNECTION_MEMORY : UINT64_MAX;
}

static unsigned connections_most(const struct tsm_http *s, const struct tsm_http_options *opt,
                                 bool local)
{
    uint64_t wanted = connections_wanted(opt), fitting = connections_fitting(s);
    return tsm_visits_most(local, wanted < fitting ? wanted : fitting);
}

static void tell_connections(const struct tsm_http *s, const struct tsm_http_options *opt)
{
    char text[200];
    unsigned most = connections_most(s, opt, false);
    if (!opt->bind || !opt->log || most == connections_wanted(opt))
        return;
    bool memory = most == connections_fitting(s);
    snprintf(text, sizeof text, "at most %u connections at a time, as the limit on %s is low%s",
             most, memory ? "the memory of requests" : "open files (ulimit -n)",
             memory ? " (a node's --request-memory, a proxy's --memory)" : "");
    opt->log(opt->log_ctx, text);
}

static void free_listener(struct tsm_listener *l)
{
    tsm_loops_stop(l);
    tsm_visits_release(&l->visits);
    tsm_free(l);
}

/* Starts to serve the connections of listening sockets. Takes them over, also on failure. */
static int start_listener(struct tsm_http *s, const struct tsm_http_options *opt,
                          const struct tsm_sockets *sockets, bool local, struct tsm_err *err)
{
    struct tsm_listener *l = tsm_calloc(1, sizeof *l);
    l->server = s;
    l->local = local;
    l->tls = local ? NULL : s->tls;
    l->handshake_timeout = l->tls ? opt->handshake_timeout : 0;
    l->sockets = *sockets;
    tsm_visits_init(&l->visits, connections_most(s, opt, local));
    int rc = tsm_loops_start(l, local ? 1 : thread_count(opt), err);
    if (rc != TSM_OK) {
        free_listener(l);
        return rc;
    }
    l->next = s->listeners;
    s->listeners = l;
    return TSM_OK;
}

int tsm_http_expect(struct tsm_http *s, struct tsm_err *err)
{
    return start_listener(s, &s->settings->opt, &(struct tsm_sockets){0}, false, err);
}

void tsm_http_adopt(struct tsm_http *s, struct tsm_transport *t, struct tsm_buf *input)
{
    tsm_loops_adopt(s->listeners, t, input);
}

/* ---- threads --------------------------------------------------------------------------------- */

static bool start_pools(struct tsm_http *s, const struct tsm_http_options *opt)
{
    unsigned cpus = tsm_cpu_count(), threads = thread_count(opt), half = cpus < 4 ? 1 : cpus / 2;
    unsigned large = threads < 2 ? 2 : threads; /* one long body does not hold up all others */
    s->large = tsm_workers_new(&(struct tsm_workers_options){large, large, large, QUEUE, 0});
    s->logins = tsm_workers_new(
        &(struct tsm_workers_options){half, half, half, QUEUE, TSM_WORKERS_YIELD});
    s->pools = tsm_calloc(s->app->npools + 1, sizeof *s->pools);
    bool started = s->large && s->logins;
    for (unsigned i = 0; i < s->app->npools && started; i++) {
        s->pools[i] = tsm_workers_new(&s->app->pools[i]);
        started = s->pools[i];
    }
    return started;
}

static void free_pools(struct tsm_http *s)
{
    tsm_workers_free(s->large);
    tsm_workers_free(s->logins);
    for (unsigned i = 0; s->pools && i < s->app->npools; i++)
        tsm_workers_free(s->pools[i]);
    tsm_free(s->pools);
}

/* ---- start and stop -------------------------------------------------------------------------- */

static void release(struct tsm_http *s)
{
    while (s->listeners) {
        struct tsm_listener *l = s->listeners;
        s->listeners = l->next;
        free_listener(l);
    }
    free_pools(s);
    tsm_tls_free(s->tls);
    tsm_settings_release(s->settings);
    tsm_socket_file_remove(&s->socket);
    pthread_cond_destroy(&s->idle);
    pthread_mutex_destroy(&s->mutex);
    tsm_free(s);
}

static int start_listeners(struct tsm_http *s, const struct tsm_http_options *opt,
                           struct tsm_err *err)
{
    struct tsm_sockets tcp = opt->tcp, local = {.n = 1};
    int rc = TSM_OK;
    if (opt->bind && !tcp.n)
        rc = tsm_listen_tcp(opt->bind, &tcp, err);
    if (rc != TSM_OK)
        return rc;
    /* Who has got an answer over TCP finds the socket, too. */
    if (opt->socket_path)
        rc = tsm_listen_unix(opt->socket_path, &s->socket, local.fd, err);
    if (rc == TSM_ELIMIT && opt->bind) {
        rc = tsm_err_wrap(err, TSM_OK, "warning: tools need --host to reach this daemon");
        if (opt->log && err)
            opt->log(opt->log_ctx, err->msg);
    }
    if (opt->bind && opt->tls_certificate && rc == TSM_OK) {
        s->tls = tsm_tls_new();
        rc = tsm_tls_load(s->tls, opt, &s->figures.certificate_expiry, err);
    }
    if (opt->bind && rc == TSM_OK) {
        s->port = tsm_sockets_port(&tcp);
        s->loopback = tsm_listening_on_loopback(&tcp);
        rc = start_listener(s, opt, &tcp, false, err);
    } else if (opt->bind) {
        tsm_sockets_close(&tcp);
    }
    if (s->socket.path && rc == TSM_OK)
        rc = start_listener(s, opt, &local, true, err);
    else if (s->socket.path)
        tsm_sockets_close(&local);
    return rc;
}

int tsm_http_start(const struct tsm_http_options *opt, const struct tsm_application *app,
                   struct tsm_http **out, struct tsm_err *err)
{
    struct tsm_http *s = tsm_calloc(1, sizeof *s);
    pthread_mutex_init(&s->mutex, NULL);
    pthread_cond_init(&s->idle, NULL);
    s->app = app;
    s->settings = tsm_settings_new(opt, app->free_settings);
    bool ready = start_pools(s, opt);
    if (!ready)
        tsm_sockets_close(&opt->tcp);
    *out = s;
    int rc = ready ? start_listeners(s, &s->settings->opt, err)
                   : tsm_err_set(err, TSM_EIO, "the HTTP server does not start: no more threads");
    if (rc != TSM_OK) {
        release(s);
        *out = NULL;
        return rc;
    }
    tell_connections(s, opt);
    return TSM_OK;
}

unsigned tsm_http_port(const struct tsm_http *s)
{
    return s->port;
}

const struct tsm_http_figures *tsm_http_figures(const struct tsm_http *s)
{
    return &s->figures;
}

static bool is_active(struct tsm_http *s)
{
    return s->nrunning || atomic_load(&s->figures.requests_active);
}

void tsm_http_stop(struct tsm_http *s, int64_t grace)
{
    int64_t until = tsm_monotonic() + grace;
    for (struct tsm_listener *l = s->listeners; l; l = l->next)
        tsm_loops_retire(l);
    pthread_mutex_lock(&s->mutex);
    s->stopping = true;
    while (is_active(s) && tsm_monotonic() < until)
        tsm_cond_wait_for(&s->idle, &s->mutex, 10 * TSM_MSEC);
    /* A connection must not end while it is suspended, nor the application before its requests. */
    while (s->nrunning || atomic_load(&s->leaving)) {
        for (struct tsm_request *r = s->running; r; r = r->older)
            r->app->end(r, TSM_REQUEST_SHUTDOWN);
        tsm_cond_wait_for(&s->idle, &s->mutex, 100 * TSM_MSEC);
    }
    pthread_mutex_unlock(&s->mutex);
    release(s);
}

/* ---- reload ---------------------------------------------------------------------------------- */

int tsm_http_reload(struct tsm_http *s, const struct tsm_http_options *opt, struct tsm_err *err)
{
    struct tsm_settings *new = tsm_settings_new(opt, s->app->free_settings), *old = s->settings;
    if ((opt->tls_certificate != NULL) != (old->opt.tls_certificate != NULL)) {
        if (opt->log)
            opt->log(opt->log_ctx,
                     "whether HTTP is served by TLS is the same until the next start");
    } else if (opt->tls_certificate && s->tls) {
        int rc = tsm_tls_load(s->tls, opt, &s->figures.certificate_expiry, err);
        if (rc != TSM_OK) {
            tsm_settings_release(new);
            return rc;
        }
    }
    pthread_mutex_lock(&s->mutex);
    s->settings = new;
    pthread_mutex_unlock(&s->mutex);
    tsm_settings_release(old);
    return TSM_OK;
}
