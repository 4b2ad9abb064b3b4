/*
 * api/api.h: InfluxDB 1.8's HTTP API for a service (service.h): the daemon that has the data.
 *
 *   routes.c        which handler answers which endpoint
 *   write.c, query.c, ping.c, figures.c, request_tracker.c, prometheus_remote.c   the handlers
 *   auth.c          who asks
 *   call.c          what all handlers need of a request: the format of its answer, errors, limits
 *
 * Source for paths, parameters, headers and texts: influxdb v1.8 services/httpd/handler.go, and
 * what influxd answers.
 */
#ifndef TSM_NET_API_H
#define TSM_NET_API_H

#include "api/service.h"
#include "http/server.h"
#include "store/disk/room.h"

struct tsm_api_options {
    bool auth_enabled;            /* but who may open the Unix socket needs no credentials */
    const char *jwt_secret;       /* NULL: no JSON web tokens */
    bool ping_auth, metrics_auth; /* see TSM_API_PING and TSM_API_METRICS */
    bool remote_first_admin;      /* a client on another machine may create the first admin */
    unsigned query_threads;       /* of one query */
    uint64_t max_row_limit;       /* rows of an answer that is not chunked; 0: any */
    uint64_t query_memory;        /* bytes per query */
    int64_t query_timeout;        /* nanoseconds; 0: none */
    /* Queries at a time. The service's tasks refuse more. 0: as many as the machine can do well at
     * a time; more wait. */
    uint64_t max_queries;
    uint64_t max_select_points, max_select_series, max_select_buckets; /* 0: any number */
    int64_t log_queries_after;                                         /* nanoseconds; 0: never */
    bool stale_reads;  /* A query without `consistency` reads this member's copy as it is. */
    bool log_requests; /* a line for each request, as influxd's */
    enum tsm_dialect dialect;
    bool tsi1; /* as in struct tsm_query_options, unless a request has index_version */
    /* For the answers that slow clients have yet to read. Outlives the API; NULL: none. */
    const char *folder;
    struct tsm_reserve reserve; /* on its disk */
    /* Appends more figures to /metrics; may be NULL. */
    void (*metrics)(void *ctx, struct tsm_metric_sink *out);
    void *metrics_ctx;
    /* Appends warnings to the message of /health, each after "; "; may be NULL. */
    void (*warnings)(struct tsm_buf *out);
};

/* What a route of the API may need besides TSM_ROUTE_BODY and the like. */
enum {
    TSM_API_LOGIN = TSM_ROUTE_APPLICATION << 0,   /* with auth_enabled: credentials of a user */
    TSM_API_PING = TSM_ROUTE_APPLICATION << 1,    /* the same if ping_auth is set, too */
    TSM_API_METRICS = TSM_ROUTE_APPLICATION << 2, /* the same if metrics_auth is set, too */
    TSM_API_QUIET = TSM_ROUTE_APPLICATION << 3,   /* requests are not logged */
    /* Nodes learn the users by this route. Its login must not wait for that: it may be this node
     * that asks. */
    TSM_API_GIVES_USERS = TSM_ROUTE_APPLICATION << 4,
    /* Collectors decide by the words of its errors whether they send again. */
    TSM_API_WRITES = TSM_ROUTE_APPLICATION << 5,
    TSM_API_OTLP = TSM_ROUTE_APPLICATION << 6, /* its errors are google.rpc.Status */
};

struct tsm_api;

/* Starts an HTTP server with the API's endpoints and those of more (NULL: none), which are asked
 * for when the API has no such endpoint. Texts of the options are copied; http->settings is not
 * used. The service and the tables outlive the API. */
int tsm_api_start(const struct tsm_http_options *http, const struct tsm_api_options *opt,
                  struct tsm_service *service, const struct tsm_routes *more, struct tsm_api **api,
                  struct tsm_err *err);
/* The answer to /debug/vars. named: also the figures that have names. It may wait for those of
 * databases and shards (api/sizes.h). */
int tsm_api_vars_text(const struct tsm_api *api, bool named, struct tsm_buf *out,
                      struct tsm_err *err);
/* As tsm_query_options.stats, with the API as its context. */
int tsm_api_stats(void *api, struct tsm_str module, bool diagnostics, struct tsm_sink *sink,
                  struct tsm_err *err);
/* For tsm_waiters.held_up: a query frees its place while a pool holds it up. */
struct tsm_account;
void tsm_api_held_up(struct tsm_account *query, bool held);
/* Whether clients need a login at this moment, or may turn out to. For doors other than HTTP. */
bool tsm_api_has_auth(const struct tsm_api *api);
unsigned tsm_api_port(const struct tsm_api *api);
/* As tsm_http_stop(); then frees. */
void tsm_api_stop(struct tsm_api *api, int64_t grace);
/* As tsm_http_reload(): what SIGHUP may change are limits, secrets, certificates, and what is
 * logged. */
int tsm_api_reload(struct tsm_api *api, const struct tsm_http_options *http,
                   const struct tsm_api_options *opt, struct tsm_err *err);

#endif
