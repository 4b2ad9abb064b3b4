/*
 * client/client.h: a server with InfluxDB's HTTP API, by libcurl: requests, credentials, error
 * texts.
 *
 *   remote_query.c   InfluxQL: the answer drives a sink, as a directory's does
 *   remote_writer.c  points: batches from tsm_load_run(), each acknowledged by the server
 *
 * A server is given as http://[user:password@]host[:port][/prefix][?u=…&p=…], https://…, or
 * unix:PATH for a daemon's socket. One thread at a time.
 *
 * Every request over TCP watches its server (sys/liveness.h). It may take as long as the server
 * answers pings, and ends with TSM_EUNKNOWN when the server goes silent, or when its packets are
 * not acknowledged (sys/progress.h).
 */
#ifndef TSM_NET_CLIENT_H
#define TSM_NET_CLIENT_H

#include <stdatomic.h>

#include "base/buf.h"
#include "base/err.h"
#include "format/reason.h"
#include "query/context/control.h"

struct tsm_client_options {
    const char *url;
    const char *user, *password; /* NULL: those of the URL, if any */
    bool insecure;               /* https: any certificate */
    bool without_ping;           /* the server may know only /write; needs a timeout */
    const char *advice;          /* is added to the text of status 401; or NULL */
    const atomic_bool *stop;     /* ends a request that is under way, and waiting; may be NULL */
    int64_t timeout;             /* nanoseconds in which no byte moves; 0: no limit */
    int64_t total_timeout;       /* for a whole request, only if the user has set one; or 0 */
    int64_t connect_timeout;     /* nanoseconds; 0: 10 s */
    int64_t patience;            /* nanoseconds for which a write is tried again */
    int64_t silence;             /* a tool's --timeout in nanoseconds; 0: one ping decides */
    void (*say)(const char *fmt, ...); /* Reports the wait for a silent server; may be NULL. */
    void (*warn)(void *ctx, const char *message);
    void *warn_ctx;
    struct tsm_credential *credential; /* for a target: client/credential.h; or NULL */
};

struct tsm_client;

/* Connects to nothing yet. TSM_EUSAGE: the URL is none. */
int tsm_client_new(const struct tsm_client_options *opt, struct tsm_client **c,
                   struct tsm_err *err);
void tsm_client_free(struct tsm_client *c); /* NULL is allowed */

/* The server as it was given, without a password. */
const char *tsm_client_name(const struct tsm_client *c);
/* The URL that pings go to, without "/ping". NULL: the server gets none. */
const char *tsm_client_server(const struct tsm_client *c);

/* Appends the user and the password of the options, or else of the URL. False: there is no user. */
bool tsm_client_login(const struct tsm_client *c, struct tsm_buf *user, struct tsm_buf *password);

/* Whether the server is a daemon of ours, which is asked at the first call (/ping). TSM_EBUSY,
 * TSM_EUNKNOWN: it does not answer. */
int tsm_client_is_tsmkit(struct tsm_client *c, bool *is, struct tsm_err *err);

/* ---- requests -------------------------------------------------------------------------------- */

enum tsm_server_role { TSM_SERVER_UNKNOWN, TSM_SERVER_LEADER, TSM_SERVER_FOLLOWER };

/* What a response means. All is zero if none has come. */
struct tsm_response {
    long status;
    int code; /* TSM_OK for 2xx; else by the table in client.c */
    enum tsm_reason reason;
    bool client_error, server_error; /* 4xx, 5xx */
    bool gateway_failed;             /* 502 or 504 of a web proxy that got no response */
    bool silent;                     /* the request was given up, as pings got no answer */
    bool unacknowledged;             /* it was given up while its packets got lost */
    bool guarded;                    /* X-Tsm-Logins, 401 or 403: the server demands logins */
    int64_t time;                    /* X-Tsm-Time: the server's clock; 0: not told */
    int64_t date;                    /* the Date of an influxd, in seconds; else 0 */
    unsigned retry_after;            /* Retry-After: seconds to wait; 0: not told */
    enum tsm_server_role role;       /* X-Tsm-Role */
};

struct tsm_client_parameter {
    const char *name;
    struct tsm_str value; /* n 0: left out */
};

struct tsm_client_request {
    const char *path; /* "/write"; it may end in parameters */
    const struct tsm_client_parameter *parameters;
    size_t nparameters;
    bool form; /* parameters go into the body of a POST, not into the URL */
    struct tsm_str body;
    const char *accept; /* or NULL */
    /* Headers of the request, which take the place of the client's own; empty: none. */
    struct tsm_str authorization, index, credential;
    struct tsm_str id;                /* X-Request-Id */
    struct tsm_str addressee;         /* X-Tsm-For: meta/addressee.h */
    struct tsm_last_address *address; /* Is used and updated; NULL unless the id is checked. */
    bool forwarded;                   /* Via: it is that of a client on another machine */
    bool anonymous;                   /* without the client's own credentials */
    bool once;       /* it would do harm when it is done twice: see client/target.h */
    int64_t timeout; /* nanoseconds; 0: that of the client */
    /* A shorter timeout that holds until the answer begins; 0: none. A target uses
     * this for the first of several members only, and asks that one again after the others. */
    int64_t hurry;
    /* The caller may repeat it elsewhere if its server goes silent: see client/target.h. */
    bool repeatable;
    bool to_leader; /* a target prefers the leader of its group */
    /* Is called with ctx about ten times a second, with the nanoseconds since the last byte was
     * sent or received. True: the caller knows that the server is silent. May be NULL. */
    bool (*waits)(void *ctx, int64_t quiet);
    /* Takes the body of an answer with status 2xx, piece by piece; an error ends the request and is
     * returned. */
    int (*take)(void *ctx, const char *content_type, const uint8_t *p, size_t n,
                struct tsm_err *err);
    void *ctx;
    struct tsm_buf *refusal; /* gets the body of an answer with another status; may be NULL */
    bool get;
    bool of_member; /* a failed TLS handshake is TSM_EBUSY: another server may do */
    /* The request ends when this query has to end; may be NULL. */
    struct tsm_query_control *control;

    /* The rest says how tsm_client_call() and tsm_target_call() report an error response. */
    int expected[5],
        otherwise; /* a code that is not expected becomes `otherwise`, if that is set */
    bool named;    /* the message begins with the name of the server */
    struct tsm_response *response; /* is filled in, also after success; may be NULL */
};

/* Sends the request, and appends the body of a 2xx response to *body; body NULL: r->take gets it,
 * if there is one. Any other response is an error with the server's message. TSM_EBUSY also when
 * the server cannot be reached, TSM_EUNKNOWN when it may have the request and did not respond. */
int tsm_client_call(struct tsm_client *c, const struct tsm_client_request *r, struct tsm_buf *body,
                    struct tsm_err *err);

/* A `take` that appends the body to ctx, a struct tsm_buf. */
int tsm_client_collect(void *ctx, const char *type, const uint8_t *p, size_t n,
                       struct tsm_err *err);
/* As tsm_client_call(), but any response is TSM_OK. The whole message of an error response is in
 * *text: the member "error" of its JSON, or its first line. */
int tsm_client_do(struct tsm_client *c, const struct tsm_client_request *r,
                  struct tsm_response *head, struct tsm_buf *text, struct tsm_err *err);
/* The result of a call for which tsm_client_do() has returned rc. Releases the text. */
int tsm_client_result(int rc, const struct tsm_client_request *r, const char *server,
                      const struct tsm_response *head, struct tsm_buf *text, struct tsm_err *err);
const struct tsm_client_options *tsm_client_settings(const struct tsm_client *c);
/* X-Tsm-Index of the last answer; empty: it had none. */
const char *tsm_client_index(const struct tsm_client *c);
/* The same of X-Tsm-Limits. */
const char *tsm_client_limits(const struct tsm_client *c);

#endif
