/*
 * http/request.h: a request: what was asked, and the answer that it gets.
 *
 * A handler reads the first part of struct tsm_request and sets the second one, best by the
 * functions below. With TSM_ROUTE_WAITS it then calls tsm_request_done(), and must not touch the
 * request any more.
 */
#ifndef TSM_NET_HTTP_REQUEST_H
#define TSM_NET_HTTP_REQUEST_H

#include <netinet/in.h>
#include <stdatomic.h>

#include "base/account.h"
#include "http/form.h"
#include "http/workers.h"
#include "http/route.h"
#include "http/server.h"
#include "http/status.h"

enum { TSM_HEADERS_MAX = 20 };

/* A header of a request. The value has no blanks around it, and is terminated. */
struct tsm_head_field {
    struct tsm_str name, value;
};

/* The address of a client. On the Unix socket, only the family is meaningful. */
union tsm_http_peer {
    struct sockaddr any;
    struct sockaddr_in four;
    struct sockaddr_in6 six;
};

struct tsm_request {
    /* ---- what was asked; texts are in the arena ---- */
    struct tsm_arena arena;
    struct tsm_str method, uri, path, query;
    const char *version; /* "HTTP/1.1" */
    struct tsm_str content_type, content_encoding, accept_encoding, authorization, origin, id;
    struct tsm_parameters url;  /* of the URL */
    struct tsm_parameters form; /* of the body, after tsm_request_form() */
    struct tsm_buf body;        /* unpacked; a handler may take it away */
    size_t body_counted;        /* its part of the figure body_bytes */
    /* Takes the body by pieces as they come, instead of `body`, and as they were sent. Its length
     * is not limited then. Set by log_in(). False: an answer has been set, and the rest of the body
     * is forgotten. */
    bool (*take)(struct tsm_request *r, const uint8_t *p, size_t n);
    struct tsm_str user;   /* who has logged in; empty: nobody */
    bool local;            /* came over the Unix socket */
    int64_t wall, started; /* nanoseconds since 1970, and monotonic */

    struct tsm_http *server;
    const struct tsm_http_options *opt; /* as they were when the request began */
    const struct tsm_route *route;      /* NULL: 404 or 405 */
    void *ctx;                          /* of the route's table */
    void *state;                        /* the application's */
    /* All memory that the request takes, from its first line until its answer has been sent. Every
     * thread that works for the request enters the account, and has left it when it gives its
     * reference to the request up. */
    struct tsm_account account;

    /* ---- what is answered ---- */
    int status;          /* 0: there is no answer yet */
    const char *type;    /* Content-Type; NULL: none */
    struct tsm_buf text; /* the body, unless it is streamed */
    struct {
        const char *name;
        char *value; /* in the arena */
    } headers[TSM_HEADERS_MAX];
    size_t nheaders;
    struct {
        bool given;
        int fd;
        uint64_t offset, size;
    } file;                    /* see tsm_request_file() */
    bool close;                /* the connection ends without reading the rest of the body */
    struct tsm_stream *stream; /* of an answer that is longer than memory (stream.h) */
    uint64_t sent;             /* bytes of the body */

    /* ---- for the files of http alone ---- */
    const struct tsm_application *app;
    struct tsm_settings *settings;
    struct tsm_head_field *fields;
    size_t nfields;
    union tsm_http_peer peer;
    struct tsm_wakeup *wakeup; /* resumes the connection; valid while that is suspended */
    struct tsm_visit *visit;   /* the connection as its listener knows it; valid as long */
    atomic_uint refs;
    atomic_bool completed;    /* the connection is gone, or serves another request */
    bool client_gone;         /* the client has closed its end; guarded by the server's mutex */
    bool watched;             /* see tsm_request_watch(); guarded by the same */
    uint64_t address;         /* a hash of the client's */
    struct tsm_workers *pool; /* the last one that has worked on the request, */
    struct tsm_work job;      /* its place there, */
    void (*then)(struct tsm_request *r); /* and what it does with the request */
    struct tsm_request *newer, *older;   /* in the list of running requests */
    unsigned workers;                    /* for whom the request stays in that list */
    bool begun;                          /* the head has been read */
    uint64_t content_length;             /* 0: not known */
    struct tsm_gunzip *gunzip;           /* Content-Encoding: gzip */
    bool last;                           /* the connection ends behind the answer */
    bool refused;                        /* the rest of the body is read and forgotten */
};

/* ---- what was asked (request.c) -------------------------------------------------------------- */

/* A header of the request by its name; empty when there is none. Lives as long as the request. */
struct tsm_str tsm_request_field(const struct tsm_request *r, const char *name);
/* Parses a form in the body into r->form. May be called again. */
void tsm_request_form(struct tsm_request *r);
/* A parameter as Go's FormValue: of the body, else of the URL. */
struct tsm_str tsm_request_value(const struct tsm_request *r, struct tsm_str name);
/* Appends the client's IP address, or "@" for the Unix socket. */
void tsm_request_host(struct tsm_buf *out, const struct tsm_request *r);
/* Whether the client is on this machine: on the Unix socket, or on loopback with no sign of a
 * reverse proxy. */
[[nodiscard]] bool tsm_request_is_from_here(const struct tsm_request *r);
bool tsm_request_takes_gzip(const struct tsm_request *r);
bool tsm_request_is_http_1_0(const struct tsm_request *r);

/* Whether the request's Origin is one of allow_origins, whose scripts may see the answer. */
bool tsm_request_origin_is_allowed(const struct tsm_request *r);
/* For a server without logins. False: it listens on loopback, and a browser calls it by a name that
 * a stranger may have led there; an answer has been set. */
bool tsm_request_may_read(struct tsm_request *r);
/* False: the request is a HEAD, or comes from a web page that may not change anything; an answer
 * has been set (origin.c). */
bool tsm_request_may_change(struct tsm_request *r);

/* ---- answers (request.c) --------------------------------------------------------------------- */

/* Adds a header to the answer. name is borrowed. */
void tsm_request_header(struct tsm_request *r, const char *name, struct tsm_str value);
void tsm_request_status(struct tsm_request *r, int status); /* without a body */
/* The answer is this part of a file, whose descriptor is taken over. */
void tsm_request_file(struct tsm_request *r, int status, int fd, uint64_t offset, uint64_t size);
/* An error in the application's form. */
void tsm_request_error(struct tsm_request *r, int status, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* The same with a message that may be long. */
void tsm_request_error_text(struct tsm_request *r, int status, struct tsm_str message);
/* Plain text, as Go's http.Error(). */
void tsm_request_plain(struct tsm_request *r, int status, const char *text);
/* 503 with Retry-After: nothing was done, and the client may try again. */
void tsm_request_busy(struct tsm_request *r, const char *text);
/* The same after its account has failed with TSM_EBUSY; but 413 if the request alone needs more
 * than all may have. */
void tsm_request_lacks_memory(struct tsm_request *r, const char *text);
/* The answer to a failure with this code: 503 when nothing was done and it may succeed later, 504
 * when nobody can tell whether it was done, 409 when another group has to be asked, else 500. */
void tsm_request_failed(struct tsm_request *r, int code, const char *text);

/* ---- requests that threads work on (dispatch.c) ---------------------------------------------- */

/* Lets a thread of the pool go on with the request. When the pool has too much to do, the client is
 * told to come again. */
void tsm_request_hand_over(struct tsm_request *r, unsigned pool,
                           void (*then)(struct tsm_request *r));
/* The same, but false when the pool has too much to do: nothing has been done then. */
bool tsm_request_try_pool(struct tsm_request *r, unsigned pool,
                          void (*then)(struct tsm_request *r));

/* The answer has been set and can be sent. Gives the caller's reference up. */
void tsm_request_done(struct tsm_request *r);
/* The answer can be sent while the caller goes on with the request, as for a stream. The caller
 * ends with tsm_request_leave(). */
void tsm_request_answer(struct tsm_request *r);
/* One more thread works on the request: each ends with tsm_request_done() or
 * tsm_request_leave(). */
void tsm_request_share(struct tsm_request *r);
/* For a thread that goes on after the answer: waits until that has been sent. Then the request is
 * this thread's alone, and has neither header fields nor a client's address. */
void tsm_request_outlive(struct tsm_request *r);
/* The caller has nothing to do with the request any more. Gives its reference up. */
void tsm_request_leave(struct tsm_request *r);

/* Whether the client cancels even a change by closing its connection, as our own programs do.
 * Others close because they do not care for the answer. */
bool tsm_request_ends_with_client(const struct tsm_request *r);
/* Whether the connection was closed to make room, or by a client that cancels in that way. */
bool tsm_request_is_given_up(const struct tsm_request *r);
/* From now on the application's end(r) is called when the client closes its connection. */
void tsm_request_watch(struct tsm_request *r);
void tsm_request_unwatch(struct tsm_request *r); /* may be called without a watch before */

#endif
