/* http/impl.h: what the files of the HTTP server share; for them alone. */
#ifndef TSM_NET_HTTP_IMPL_H
#define TSM_NET_HTTP_IMPL_H

#include "http/listen.h"
#include "http/loop.h"
#include "http/request.h"
#include "http/settings.h"
#include "http/visit.h"

/* ---- the server (server.c) ------------------------------------------------------------------- */

struct tsm_listener {
    struct tsm_http *server;
    bool local; /* the Unix socket */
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
    struct tsm_watch *watch;
    struct tsm_http_figures figures;
    atomic_ullong request_ids;
};

/* Adds to a figure. */
#define TSM_HTTP_COUNT(r, name, n) \
    ((void)atomic_fetch_add_explicit(&(r)->server->figures.name, (n), memory_order_relaxed))

/* ---- the steps of a request (request.c), in their order -------------------------------------- */

enum tsm_phase {
    TSM_PHASE_HEAD,    /* read; a password may be looked at, with the connection suspended */
    TSM_PHASE_BODY,    /* is being received */
    TSM_PHASE_RUNNING, /* threads work on the request; the connection is suspended */
    TSM_PHASE_ANSWER,  /* the answer has been set */
    TSM_PHASE_SENDING,
    TSM_PHASE_ENDED, /* the connection is gone, or serves another request */
};

struct tsm_request *tsm_request_new(struct tsm_loop *loop, struct MHD_Connection *c,
                                    const char *uri);
/* Reads the head, when all of it has come. May set an answer already. */
void tsm_request_begin(struct tsm_request *r, const char *method, const char *version);
/* Decides what is done with the body, which comes next. May set an answer, and r->refused. */
void tsm_request_expect_body(struct tsm_request *r);
/* Takes the next piece of the body, and unpacks it when it is packed. */
void tsm_request_receive(struct tsm_request *r, const uint8_t *p, size_t n);
/* The body has ended. */
void tsm_request_received(struct tsm_request *r);
/* Hands the answer to libmicrohttpd (answer.c). */
enum MHD_Result tsm_request_queue(struct tsm_request *r);

void tsm_request_ref(struct tsm_request *r);
void tsm_request_unref(struct tsm_request *r);

/* Bytes that libmicrohttpd has for the head of a request, whose URL may be 200 KB long, and for
 * reading its body. A busy connection holds them all; see idle.c for the others. */
enum { TSM_CONNECTION_MEMORY = 256 << 10 };

/* ---- what libmicrohttpd calls (connection.c); cls is the loop -------------------------------- */

enum { TSM_IDLE_TIMEOUT = 600 }; /* seconds for which a connection without a request may stay */

void tsm_on_connection(void *cls, struct MHD_Connection *c, void **context,
                       enum MHD_ConnectionNotificationCode code);
void *tsm_on_uri(void *cls, const char *uri, struct MHD_Connection *c);
enum MHD_Result tsm_on_request(void *cls, struct MHD_Connection *c, const char *url,
                               const char *method, const char *version, const char *data,
                               size_t *size, void **request);
void tsm_on_completed(void *cls, struct MHD_Connection *c, void **request,
                      enum MHD_RequestTerminationCode why);

#endif
