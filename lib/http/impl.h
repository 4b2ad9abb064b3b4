/* http/impl.h: what the files of the HTTP server share; for them alone. */
#ifndef TSM_NET_HTTP_IMPL_H
#define TSM_NET_HTTP_IMPL_H

#include "http/listen.h"
#include "http/request.h"
#include "http/settings.h"
#include "http/visit.h"

/* ---- the server (server.c) ------------------------------------------------------------------- */

struct tsm_listener {
    struct tsm_http *server;
    bool local;                /* the Unix socket */
    struct tsm_tls *tls;       /* the server's; NULL: plain HTTP */
    int64_t handshake_timeout; /* as in the options */
    struct tsm_sockets sockets;
    atomic_uint accepting; /* loops that still use the sockets */
    atomic_bool retired;   /* only its open connections are still served */
    struct tsm_loop *loops;
    unsigned nloops;
    struct tsm_visits visits;
    struct tsm_listener *next;
};

struct tsm_http {
    const struct tsm_application *app;
    struct tsm_listener *listeners;
    unsigned port;
    bool loopback; /* TCP is served nowhere else */
    struct tsm_socket_file socket;
    struct tsm_tls *tls; /* NULL without HTTPS */

    pthread_mutex_t mutex; /* of what follows, up to stopping */
    pthread_cond_t idle;   /* signalled when no request runs any more */
    struct tsm_settings *settings;
    struct tsm_request *running; /* requests that a thread works on */
    size_t nrunning;
    bool stopping;
    atomic_uint leaving; /* threads that have left a request, and may still be freeing it */

    struct tsm_workers *large;  /* for the parsing of large bodies */
    struct tsm_workers *logins; /* for the hashing of passwords */
    struct tsm_workers **pools; /* the application's */
    struct tsm_http_figures figures;
    atomic_ullong request_ids;
};

/* Adds to a figure. */
#define TSM_HTTP_COUNT(r, name, n) \
    ((void)atomic_fetch_add_explicit(&(r)->server->figures.name, (n), memory_order_relaxed))

/* ---- the steps of a request (request.c, dispatch.c), in their order -------------------------- */

struct tsm_request *tsm_request_new(const struct tsm_listener *l, const union tsm_http_peer *peer);
/* Finds the route for the head that was parsed. May set an answer, if the head is well-formed. */
void tsm_request_begin(struct tsm_request *r, bool well_formed);
/* Checks the login. Returns false if another thread does so, and then resumes the connection. */
bool tsm_request_log_in(struct tsm_request *r);
/* Decides what is done with the body, which comes next. May set an answer, and r->refused. */
void tsm_request_expect_body(struct tsm_request *r);
/* Takes the next piece of the body, and unpacks it when it is packed. */
void tsm_request_receive(struct tsm_request *r, const uint8_t *p, size_t n);
/* The body has ended. */
void tsm_request_received(struct tsm_request *r);
/* Runs the handler. Returns false if the answer comes later, and then resumes the connection. */
bool tsm_request_run(struct tsm_request *r);
/* The answer has been sent, or the connection has ended. Gives the connection's reference up. */
void tsm_request_complete(struct tsm_request *r);

/* The client has closed its end of the connection, which may happen between any two steps. */
void tsm_request_lose_client(struct tsm_request *r);
void tsm_request_ref(struct tsm_request *r);
void tsm_request_unref(struct tsm_request *r);

/* Bytes that a connection may need for the head of a request, whose URL may be 200 KB long, or for
 * a chunk of its answer. */
enum { TSM_CONNECTION_MEMORY = 256 << 10 };

#endif
