/* http/server.c: the server as a whole: its settings, threads and listeners; start, reload and
 * stop. */
#include <stdio.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/time.h"
#include "base/wait.h"
#include "http/impl.h"
#include "http/listen.h"
#include "http/watch.h"
#include "http/workarounds/versions.h"
#include "sys/fs.h"
#include "sys/machine.h"

#include "sys/certificate.h"
#include "base/banned.h"

enum {
    CONNECTION_STEP = 16 << 10,
    CONNECTIONS = 2500, /* when max_connections is 0 */
    QUEUE = 4096,
    BUSY_HANDSHAKE_TIMEOUT = 10, /* seconds, if a stalled TLS handshake cannot be suspended */
    PEM_MAX = 1 << 20,
};

/* ---- libmicrohttpd's calls: the loop learns which connections wait --------------------------- */

static struct tsm_visit *visit_of(struct MHD_Connection *c)
{
    return MHD_get_connection_info(c, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
}

static void on_connection(void *cls, struct MHD_Connection *c, void **context,
                          enum MHD_ConnectionNotificationCode code)
{
    struct tsm_loop *loop = cls;
    struct tsm_visit *v = *context;
    if (code == MHD_CONNECTION_NOTIFY_CLOSED && v) {
        tsm_handshake_end(&loop->handshakes, &v->handshake);
        tsm_idle_end(&loop->idle, &v->idle);
    }
    tsm_on_connection(loop, c, context, code);
    if (code == MHD_CONNECTION_NOTIFY_STARTED)
        tsm_handshake_begin(&loop->handshakes, &((struct tsm_visit *)*context)->handshake, c);
}

static enum MHD_Result on_request(void *cls, struct MHD_Connection *c, const char *url,
                                  const char *method, const char *version, const char *data,
                                  size_t *size, void **request)
{
    struct tsm_loop *loop = cls;
    struct tsm_visit *v = visit_of(c);
    size_t offered = *size;
    tsm_handshake_end(&loop->handshakes, &v->handshake); /* only the request may suspend c now */
    tsm_idle_end(&loop->idle, &v->idle);
    enum MHD_Result rc = tsm_on_request(loop, c, url, method, version, data, size, request);
    tsm_idle_note(&v->idle, method, offered - *size);
    return rc;
}

static void on_completed(void *cls, struct MHD_Connection *c, void **request,
                         enum MHD_RequestTerminationCode why)
{
    struct tsm_loop *loop = cls;
    tsm_on_completed(loop, c, request, why);
    if (why == MHD_REQUEST_TERMINATED_COMPLETED_OK && !loop->listener->local)
        tsm_idle_begin(&loop->idle, &visit_of(c)->idle, c);
}

/* ---- listeners ------------------------------------------------------------------------------- */

static void on_mhd_log(void *cls, const char *fmt, va_list ap)
{
    (void)cls, (void)fmt, (void)ap; /* about faults of clients; our own are returned by the calls */
}

static unsigned thread_count(const struct tsm_http_options *opt)
{
    return opt->threads ? opt->threads : tsm_cpu_count();
}

static uint64_t connections_wanted(const struct tsm_http_options *opt)
{
    return opt->max_connections && opt->max_connections < 1000000 ? opt->max_connections
                                                                  : CONNECTIONS;
}

/* The memory of a connection is libmicrohttpd's, which no account counts. So there are only as many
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

struct pem {
    const struct tsm_http_options *opt; /* names the files */
    struct tsm_buf certificate, key;
};

/* Newer libraries begin with the system's policy, older ones with NORMAL. */
#if MHD_VERSION >= 0x00097701
#define PRIORITIES(text)                                      \
    {                                                         \
        MHD_OPTION_HTTPS_PRIORITIES_APPEND, 0, (char *)(text) \
    }
#else
#define PRIORITIES(text)                                         \
    {                                                            \
        MHD_OPTION_HTTPS_PRIORITIES, 0, (char *)("NORMAL:" text) \
    }
#endif

/* The option that refuses older versions of TLS, or else the end of the options. */
static struct MHD_OptionItem versions_from(const char *oldest)
{
    static const struct {
        const char *oldest;
        struct MHD_OptionItem option;
    } rows[] = {
        {"1.1", PRIORITIES("-VERS-SSL3.0:-VERS-TLS1.0")},
        {"1.2", PRIORITIES("-VERS-SSL3.0:-VERS-TLS1.0:-VERS-TLS1.1")},
        {"1.3", PRIORITIES("-VERS-SSL3.0:-VERS-TLS1.0:-VERS-TLS1.1:-VERS-TLS1.2")},
    };
    for (size_t i = 0; oldest && i < sizeof rows / sizeof *rows; i++)
        if (strcmp(oldest, rows[i].oldest) == 0)
            return rows[i].option;
    return (struct MHD_OptionItem){MHD_OPTION_END, 0, NULL};
}

/* ctx is a struct pem, or NULL without TLS. */
static int start_daemon(struct tsm_loop *loop, void *ctx, struct tsm_err *err)
{
    struct pem *pem = ctx;
    struct MHD_OptionItem tls[4] = {{MHD_OPTION_END, 0, NULL}};
    if (pem) {
        tls[0] = (struct MHD_OptionItem){MHD_OPTION_HTTPS_MEM_CERT, 0,
                                         tsm_buf_cstr(&pem->certificate)};
        tls[1] = (struct MHD_OptionItem){MHD_OPTION_HTTPS_MEM_KEY, 0, tsm_buf_cstr(&pem->key)};
        tls[2] = versions_from(pem->opt->tls_min_version);
        int64_t timeout = pem->opt->handshake_timeout;
        int rc = tsm_handshakes_init(&loop->handshakes,
                                     timeout ? timeout : TSM_IDLE_TIMEOUT * TSM_SEC, err);
        if (rc != TSM_OK)
            return rc;
    }
    unsigned idle = pem && !tsm_mhd_is_tested() ? BUSY_HANDSHAKE_TIMEOUT : TSM_IDLE_TIMEOUT;
    loop->daemon = MHD_start_daemon(
        MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET | MHD_ALLOW_SUSPEND_RESUME | MHD_USE_ERROR_LOG |
            (pem ? MHD_USE_TLS : 0),
        0, NULL, NULL, on_request, loop, MHD_OPTION_EXTERNAL_LOGGER, on_mhd_log, NULL,
        MHD_OPTION_URI_LOG_CALLBACK, tsm_on_uri, loop, MHD_OPTION_NOTIFY_CONNECTION, on_connection,
        loop, MHD_OPTION_NOTIFY_COMPLETED, on_completed, loop, MHD_OPTION_CONNECTION_LIMIT,
        loop->limit, MHD_OPTION_CONNECTION_TIMEOUT, idle, MHD_OPTION_CONNECTION_MEMORY_LIMIT,
        (size_t)TSM_CONNECTION_MEMORY, MHD_OPTION_CONNECTION_MEMORY_INCREMENT,
        (size_t)CONNECTION_STEP, MHD_OPTION_ARRAY, tls, MHD_OPTION_END);
    if (loop->daemon)
        return TSM_OK;
    if (!pem)
        return tsm_err_set(err, TSM_EIO, "the HTTP server does not start");
    return tsm_err_set(err, TSM_EUSAGE, "%s, %s: not a certificate and its key",
                       pem->opt->tls_certificate,
                       pem->opt->tls_key ? pem->opt->tls_key : pem->opt->tls_certificate);
}

/* Starts to serve the connections of listening sockets. Takes them over, also on failure. */
static int start_listener(struct tsm_http *s, const struct tsm_http_options *opt,
                          const struct tsm_sockets *sockets, bool local, struct tsm_err *err)
{
    struct pem pem = {.opt = opt};
    bool tls = !local && opt->tls_certificate;
    int rc = TSM_OK;
    if (tls) {
        rc = tsm_fs_read_file(&tsm_fs_posix, opt->tls_certificate, PEM_MAX, &pem.certificate, err);
        if (rc == TSM_OK)
            rc = tsm_fs_read_file(&tsm_fs_posix, opt->tls_key ? opt->tls_key : opt->tls_certificate,
                                  PEM_MAX, &pem.key, err);
    }
    struct tsm_listener *l = tsm_calloc(1, sizeof *l);
    l->server = s;
    l->local = local;
    l->sockets = *sockets;
    tsm_visits_init(&l->visits, connections_most(s, opt, local));
    if (rc == TSM_OK)
        rc = tsm_loops_start(l, local ? 1 : thread_count(opt), start_daemon, tls ? &pem : NULL,
                             err);
    else
        tsm_sockets_close(sockets);
    if (rc == TSM_OK && tls)
        s->figures.certificate_expiry = tsm_certificate_expiry(tsm_buf_view(&pem.certificate));
    tsm_buf_release(&pem.certificate);
    if (pem.key.len)
        memset(pem.key.data, 0, pem.key.len);
    tsm_buf_release(&pem.key);
    if (rc != TSM_OK) {
        free_listener(l);
        return rc;
    }
    l->next = s->listeners;
    s->listeners = l;
    return TSM_OK;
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
    tsm_watch_free(s->watch);
    tsm_settings_release(s->settings);
    tsm_socket_file_remove(&s->socket);
    pthread_cond_destroy(&s->idle);
    pthread_mutex_destroy(&s->mutex);
    tsm_free(s);
}

/* A client has closed its connection. Runs on the thread of the watch. */
static void on_gone(struct tsm_request *r)
{
    r->app->end(r, TSM_REQUEST_GONE);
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
    s->watch = tsm_watch_new(on_gone);
    bool ready = s->watch && start_pools(s, opt);
    if (!ready)
        tsm_sockets_close(&opt->tcp);
    *out = s;
    int rc = ready ? start_listeners(s, &s->settings->opt, err)
                   : tsm_err_set(err, TSM_EIO,
                                 "the HTTP server does not start: no more descriptors or threads");
    if (rc != TSM_OK) {
        release(s);
        *out = NULL;
        return rc;
    }
    tell_connections(s, opt);
    tsm_mhd_warn_if_untested(opt->log, opt->log_ctx);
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

/* MHD reads certificates when a daemon starts. So a second listener takes the sockets over, and
 * the first one serves its open connections to their end. */
static int renew_tls(struct tsm_http *s, const struct tsm_http_options *opt, struct tsm_err *err)
{
    struct tsm_listener *old = s->listeners;
    while (old && (old->local || atomic_load(&old->retired)))
        old = old->next;
    if (!old)
        return TSM_OK;
    struct tsm_sockets tcp;
    int rc = tsm_sockets_copy(&old->sockets, &tcp, err);
    if (rc != TSM_OK)
        return tsm_err_wrap(err, rc, "renew the certificate");
    rc = start_listener(s, opt, &tcp, false, err);
    if (rc == TSM_OK)
        tsm_loops_retire(old);
    return rc;
}

/* Frees retired listeners whose connections have all ended. */
static void sweep(struct tsm_http *s)
{
    for (struct tsm_listener **at = &s->listeners; *at;) {
        struct tsm_listener *l = *at;
        if (!tsm_loops_have_ended(l)) {
            at = &l->next;
            continue;
        }
        *at = l->next;
        free_listener(l);
    }
}

int tsm_http_reload(struct tsm_http *s, const struct tsm_http_options *opt, struct tsm_err *err)
{
    struct tsm_settings *new = tsm_settings_new(opt, s->app->free_settings), *old = s->settings;
    if ((opt->tls_certificate != NULL) != (old->opt.tls_certificate != NULL)) {
        if (opt->log)
            opt->log(opt->log_ctx,
                     "whether HTTP is served by TLS is the same until the next start");
    } else if (opt->tls_certificate) {
        int rc = renew_tls(s, &new->opt, err);
        if (rc != TSM_OK) {
            tsm_settings_release(new);
            return rc;
        }
    }
    sweep(s);
    pthread_mutex_lock(&s->mutex);
    s->settings = new;
    pthread_mutex_unlock(&s->mutex);
    tsm_settings_release(old);
    return TSM_OK;
}
