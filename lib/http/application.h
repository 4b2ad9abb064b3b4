/*
 * http/application.h: what the HTTP server needs of the program that answers the requests: its
 * routes, its threads, and what it does with every request. api is one.
 *
 * All functions must be there. They are called on any thread, several at a time.
 */
#ifndef TSM_NET_HTTP_APPLICATION_H
#define TSM_NET_HTTP_APPLICATION_H

#include "base/account.h"
#include "base/err.h"
#include "base/str.h"
#include "http/workers.h"
#include "http/route.h"

/* Why the server ends a request that is still worked on. */
enum tsm_request_end {
    TSM_REQUEST_GONE,     /* the client has closed its connection */
    TSM_REQUEST_SHUTDOWN, /* the server stops */
    TSM_REQUEST_KILLED,   /* it waits for a slow client, and others need what it holds */
};

struct tsm_application {
    void *ctx;
    const struct tsm_routes *routes;
    /* Threads for the handlers: see tsm_request_hand_over(), whose `pool` is an index into this. */
    const struct tsm_workers_options *pools;
    unsigned npools;
    /* The memory of all requests together; lives to the end of the last one. NULL: not limited. */
    struct tsm_account *memory;

    /* The head of a request has come. Sets r->state if the application wants one, and headers that
     * all answers have. r->route is NULL when there is no such page. */
    void (*begin)(void *ctx, struct tsm_request *r);
    /* Who asks: sets r->user. False: an answer has been set. With slow (not NULL) it may also set
     * *slow and return false without an answer: then it is called again, without slow, on a thread
     * for what takes long. */
    bool (*log_in)(struct tsm_request *r, bool *slow);
    /* Before a route that may wait runs. True: the application runs it later. May be NULL. */
    bool (*defer)(struct tsm_request *r);
    /* Sets the body and the headers of an answer that reports an error; its status has been set. */
    void (*error)(struct tsm_request *r, struct tsm_str message);
    /* Makes the work on the request end soon. */
    void (*end)(struct tsm_request *r, enum tsm_request_end why);
    /* TSM_OK, or why the work on the request has to end. */
    int (*check)(struct tsm_request *r, struct tsm_err *err);
    /* The answer has been sent, or the connection has ended before. */
    void (*completed)(struct tsm_request *r);
    /* Nobody uses the request any more. Also called when begin() was not. */
    void (*release)(struct tsm_request *r);
    /* Frees tsm_http_options.settings when the last request that began with them has ended. */
    void (*free_settings)(void *settings);
};

#endif
