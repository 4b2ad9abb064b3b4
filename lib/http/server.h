/*
 * http/server.h: an HTTP server on TCP and on a Unix socket, by llhttp and OpenSSL. It knows
 * nothing of what it serves: that is an application (application.h) with its routes (route.h).
 *
 *   server.c      the server as a whole: start, reload, stop; listen.c, visit.c: its sockets
 *   loop.c        the threads of the network; wakeups.c: how other threads reach them
 *   connection.c  the states of a connection, and its timeouts
 *   transport.c   its bytes, plain or by TLS; tls.c: the certificate and the versions of TLS
 *   parser.c      splits the bytes into requests
 *   request.c     one request: its route, parameters (form.c), body (gzip.c) and answer
 *   dispatch.c    runs its handler; workers.c: the threads that work on it
 *   answer.c      writes the answer; stream.c: one that is longer than memory
 */
#ifndef TSM_NET_HTTP_SERVER_H
#define TSM_NET_HTTP_SERVER_H

#include <stdatomic.h>

#include "http/application.h"
#include "sys/sockets.h"

struct tsm_http_options {
    /* "127.0.0.1:8086", ":8086"; port 0: any free one, see tsm_http_port(). NULL: no TCP. */
    const char *bind;
    struct tsm_sockets tcp;  /* those that listen there already, if any; are taken over */
    const char *socket_path; /* of the Unix socket; NULL: none */
    const char *tls_certificate, *tls_key; /* PEM files; both or none */
    const char *tls_min_version;           /* "1.2" or "1.3"; NULL: 1.2 */
    int64_t handshake_timeout;             /* nanoseconds; 0: that of an idle connection */
    /* Web pages that may read and change: "http://grafana:3000 …", "*": all; NULL: none. */
    const char *allow_origins;
    unsigned threads; /* of the network; 0: one per CPU */
    uint64_t max_connections;
    uint64_t max_body;                           /* bytes of a body after decompression; 0: any */
    void (*log)(void *ctx, const char *message); /* NULL: nothing is logged */
    void *log_ctx;
    /* The application's own settings: a request has them as they were when it began. They belong to
     * the server, also when it does not start: see tsm_application.free_settings. */
    void *settings;
};

struct tsm_http;

/* Texts of opt are copied; the application outlives the server. Requests may be served before this
 * returns, so *s is set before the first one. It is NULL after a failure. */
int tsm_http_start(const struct tsm_http_options *opt, const struct tsm_application *app,
                   struct tsm_http **s, struct tsm_err *err);
unsigned tsm_http_port(const struct tsm_http *s);
/* Takes no new requests, lets the running ones end for at most so many nanoseconds, then ends
 * them. */
void tsm_http_stop(struct tsm_http *s, int64_t grace);
/* Replaces the settings for requests that begin from now on. Addresses, threads, connections and
 * whether TLS is spoken stay as they were. */
int tsm_http_reload(struct tsm_http *s, const struct tsm_http_options *opt, struct tsm_err *err);

/* ---- figures --------------------------------------------------------------------------------- */

/* With the names in /debug/vars. */
#define TSM_HTTP_FIGURES(X)                 \
    X(requests, "req")                      \
    X(request_nanoseconds, "reqDurationNs") \
    X(requests_active, "reqActive")         \
    X(client_errors, "clientError")         \
    X(server_errors, "serverError")         \
    X(refused_busy, "busy")

struct tsm_http_figures {
#define X(name, text) atomic_ullong name;
    TSM_HTTP_FIGURES(X)
#undef X
    atomic_ullong body_bytes;         /* memory of the bodies of requests under way */
    atomic_ullong certificate_expiry; /* of the one that is served (sys/certificate.h) */
};

const struct tsm_http_figures *tsm_http_figures(const struct tsm_http *s);

#endif
