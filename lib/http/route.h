/* http/route.h: tables that lead from the method and the path of a request to its handler. */
#ifndef TSM_NET_HTTP_ROUTE_H
#define TSM_NET_HTTP_ROUTE_H

#include <stddef.h>

#include "base/str.h"

struct tsm_request;

enum {
    TSM_ROUTE_BODY = 1 << 0, /* the handler wants the body; without this the body is not kept */
    /* The handler may take long, and may return before there is an answer: it ends with
     * tsm_request_done(), from any thread. Without this flag it runs on a thread of the network,
     * and the answer has been set when it returns. */
    TSM_ROUTE_WAITS = 1 << 1,
    TSM_ROUTE_GZIP = 1 << 2, /* the answer is packed for clients that take it */
    TSM_ROUTE_HTML = 1 << 3, /* is there for clients alone that ask for text/html, as browsers do */
    TSM_ROUTE_BELOW = 1 << 4,       /* the path is the beginning of many: "/objects/" */
    TSM_ROUTE_APPLICATION = 1 << 8, /* this one and higher ones are the application's */
};

struct tsm_route {
    const char *method, *path; /* a route for GET also answers HEAD */
    unsigned needs;            /* TSM_ROUTE_… */
    void (*run)(struct tsm_request *r);
};

/* A table of routes. Tables are linked, so that several modules can each add their own. */
struct tsm_routes {
    const struct tsm_route *list;
    size_t n;
    void *ctx; /* for the handlers: tsm_request.ctx */
    const struct tsm_routes *next;
};

enum { TSM_ALLOWED_MAX = 64 };

/* The route, and with *table (not NULL) the table that has it. html: the client asks for HTML.
 * NULL: there is none; allowed then has the methods that the path does have ("GET, POST"), or is
 * empty. */
const struct tsm_route *tsm_route_find(const struct tsm_routes *tables, struct tsm_str method,
                                       struct tsm_str path, bool html,
                                       const struct tsm_routes **table,
                                       char allowed[TSM_ALLOWED_MAX]);

#endif
