/*
 * http/connection.h: one connection, from its first byte to its end. It serves one request at a
 * time. All calls are for the thread of its loop (loop.h), and none blocks.
 *
 * While other threads work on its request, a connection is suspended: it does not run, has no
 * timeout, and is not freed. One of those threads resumes it through the loop's queue (wakeups.h).
 */
#ifndef TSM_HTTP_CONNECTION_H
#define TSM_HTTP_CONNECTION_H

#include <sys/queue.h>

#include "http/answer.h"
#include "http/parser.h"
#include "http/wakeups.h"

struct tsm_listener;

enum tsm_connection_state {
    TSM_CONNECTION_IDLE,   /* no request has begun; the TLS handshake happens here */
    TSM_CONNECTION_HEAD,   /* the head of a request is arriving */
    TSM_CONNECTION_LOGIN,  /* the head has been read, and its login is checked */
    TSM_CONNECTION_BODY,   /* the body is arriving */
    TSM_CONNECTION_WORK,   /* the request is complete or refused, and is getting its answer */
    TSM_CONNECTION_ANSWER, /* the answer is being written */
    TSM_CONNECTION_FINISH, /* the last answer has been written, and the client is told so */
    TSM_CONNECTION_DRAIN,  /* what the client still sends is read and forgotten */
};

struct tsm_connection {
    struct tsm_wakeup wakeup;
    struct tsm_listener *listener;
    struct tsm_visit *visit;
    union tsm_http_peer peer;
    struct tsm_transport transport;
    struct tsm_buf input; /* has memory only while bytes wait to be parsed */
    size_t parsed;        /* bytes of `input` */
    struct tsm_http_parser parser;
    struct tsm_answer_writer answer;
    struct tsm_request *request; /* from LOGIN to ANSWER, else NULL */
    enum tsm_connection_state state;
    bool suspended;   /* it runs next when the loop takes it from the queue */
    bool hung_up;     /* the client has closed its end; its requests may still be unread */
    int64_t deadline; /* monotonic; then the loop frees the connection, unless it is suspended */
    LIST_ENTRY(tsm_connection) of_loop;
};

/* Takes over a socket that does not block. Returns NULL if TLS has no memory for it. */
struct tsm_connection *tsm_connection_new(struct tsm_listener *l, struct tsm_wakeups *queue, int fd,
                                          const union tsm_http_peer *peer);
/* Goes on until the connection is suspended or has to wait for its socket. Call it again when it is
 * resumed, or after any event of the socket. Returns false if the connection has ended. */
bool tsm_connection_run(struct tsm_connection *c);
/* Notes that the client has closed its end. The connection may be suspended. */
void tsm_connection_hang_up(struct tsm_connection *c);
/* Closes the socket. An answer that is under way is broken off. */
void tsm_connection_free(struct tsm_connection *c);

#endif
