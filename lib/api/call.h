/* api/call.h: what the handlers of the API share: the API as a whole, and a request as the API
 * sees it. */
#ifndef TSM_NET_API_CALL_H
#define TSM_NET_API_CALL_H

#include <pthread.h>

#include "format/reason.h"
#include "api/api.h"
#include "http/request.h"
#include "query/context/admission.h"
#include "sys/overflow.h"
#include "result/writer.h"

/* ---- the API --------------------------------------------------------------------------------- */

/* Figures, with their names in /debug/vars. */
#define TSM_API_FIGURES(X)                     \
    X(query_requests, "queryReq")              \
    X(write_requests, "writeReq")              \
    X(ping_requests, "pingReq")                \
    X(status_requests, "statusReq")            \
    X(write_bytes, "writeReqBytes")            \
    X(query_bytes, "queryRespBytes")           \
    X(points_written, "pointsWrittenOK")       \
    X(values_written, "valuesWrittenOK")       \
    X(points_dropped, "pointsWrittenDropped")  \
    X(points_failed, "pointsWrittenFail")      \
    X(auth_failures, "authFail")               \
    X(query_nanoseconds, "queryReqDurationNs") \
    X(write_nanoseconds, "writeReqDurationNs") \
    X(writes_active, "writeReqActive")         \
    X(prometheus_writes, "promWriteReq")       \
    X(prometheus_reads, "promReadReq")

struct tsm_api_figures {
#define X(name, text) atomic_ullong name;
    TSM_API_FIGURES(X)
#undef X
    /* influxd has no such figures: */
    atomic_ullong prometheus_not_finite, prometheus_exemplars;
    atomic_ullong otlp_writes, otlp_not_finite, otlp_exemplars;
};

/* Threads for different things, so that none of them keeps the others waiting. */
enum tsm_api_pool {
    TSM_POOL_QUERIES,    /* that came over TCP */
    TSM_POOL_LOCAL,      /* those of the Unix socket */
    TSM_POOL_BACKGROUND, /* those that nobody waits for */
    TSM_POOL_OPERATOR,   /* SHOW QUERIES, KILL QUERY and /debug/vars */
    TSM_POOL_PROFILES,   /* /debug/requests */
    TSM_POOL_WRITES,     /* those that wait for room */
    /* The same with a map. Behind the others, two nodes that route could wait for each other. */
    TSM_POOL_ROUTED_WRITES,
    TSM_POOL_CATALOG, /* requests that wait for a lease; only with a copy of the catalog */
    /* Only a node of a cluster has these, see tsm_call_pool(): */
    TSM_POOL_ROUTING,
    TSM_POOL_LOCAL_ROUTING,
    TSM_POOL_MOVES, /* writes wait for a move at times, so it must not wait behind queries */
    TSM_POOLS
};

enum { TSM_AUDITED = 16 };

struct tsm_api {
    struct tsm_service *service;
    struct tsm_http *http;
    struct tsm_application app; /* what http knows of us */
    atomic_bool auth;           /* see tsm_api_has_auth() */
    struct tsm_routes routes;
    struct tsm_workers_options pools[TSM_POOLS];
    struct tsm_password_cache *passwords;
    struct tsm_key_cache *keys;
    struct tsm_spares *spares;
    struct tsm_admission admission;
    struct tsm_overflow_disk overflow; /* for answers to slow clients */
    atomic_uint writes_waiting[2];     /* for room: without a map, and with one */
    struct tsm_request_tracker *tracker;
    struct tsm_sizes *sizes;            /* NULL: the service has no files */
    atomic_ullong audited[TSM_AUDITED]; /* hashes of the last lines about edits, newest first */
    atomic_ullong failed_logins[TSM_AUDITED]; /* logged lines: the minute << 32 | a hash */
    struct tsm_api_figures figures;
    atomic_ullong health_logged; /* hash of the last cause that /health has withheld; 0: none */
    atomic_llong loss_logged;    /* the minute of the last line of tsm_loss_log() */
    int64_t started;             /* nanoseconds since 1970 */
};

/* Adds to a figure. */
#define TSM_API_COUNT(api, name, n) \
    ((void)atomic_fetch_add_explicit(&(api)->figures.name, (n), memory_order_relaxed))

/* ---- a call: a request to the API ------------------------------------------------------------ */

struct tsm_api_call {
    struct tsm_api *api;
    const struct tsm_api_options *opt; /* as they were when the request began */
    enum tsm_format format;            /* of the answer, by the Accept header */
    bool rows_stream;                  /* Accept: application/x-tsm-rows */
    bool pretty;
    struct tsm_str client; /* see tsm_audit_note_client() */
    const struct tsm_meta
        *meta; /* as of the login, or of tsm_call_catch_up(); NULL: not asked for yet */
    struct tsm_query_control control;
    struct tsm_ticket ticket;
    bool auth;       /* the server demands logins, by its own --auth or by that of others */
    bool caught_up;  /* this member has caught up with its group for this call */
    bool unleased;   /* the copy of the catalog was too old when it began */
    bool has_reason; /* the response names one */
    bool enrolled;   /* a node or proxy asks, by its credential */
    /* Of a write (write.c): */
    bool has_room, parsed;
    uint64_t points;
    struct tsm_buf parse_errors;
    uint64_t withheld;          /* points that the service does not get, */
    const char *withheld_cause; /* and why the first one is; in the arena */
    const char *remark;         /* what a decoder has left out, for answer(); or NULL */
    uint64_t markers;           /* Prometheus' samples that are no finite number */
    uint64_t zeros;             /* of the points: those added at OpenTelemetry's start times */
    /* For a protocol with its own answers; or NULL. True, only after a success of the service:
     * it has set one. Else the usual one follows. */
    bool (*answer)(struct tsm_request *r, const struct tsm_write_result *result, uint64_t stored);
    /* Of a query (query.c): */
    struct tsm_query_request *query;
    uint64_t row_limit; /* of an answer without chunks; 0: none */
    bool current;       /* tsm_call_enter() has waited for all acknowledged writes */
    bool only_points;   /* its statements read or delete points, and need no fresh catalog */
    bool from_afar;     /* a query whose client is on another machine */
};

static inline struct tsm_api_call *tsm_call(const struct tsm_request *r)
{
    return r->state;
}

/* Whether the caller has to have the right to do what he asks for: with --auth, but not on the Unix
 * socket. */
static inline bool tsm_call_asks_rights(const struct tsm_request *r)
{
    return tsm_call(r)->auth && !r->local;
}

/* Whether an admin asks. False: an answer has been set. */
bool tsm_call_need_admin(struct tsm_request *r);
/* The name and password that the request has, in whichever form. False: it has none. */
bool tsm_call_password(struct tsm_request *r, struct tsm_str *user, struct tsm_str *password);
/* The parameter "id", as the group counts it: no user can take the numbers of another. */
struct tsm_write_id tsm_call_write_id(const struct tsm_request *r);
/* Sees to it that the call has meta.db. False: an answer has been set. */
bool tsm_call_need_meta(struct tsm_request *r);
/* In a group: waits until this member may answer. False: an answer has been set. */
bool tsm_call_enter(struct tsm_request *r);
/* In a group: waits, once a call, until this member knows all that others have acknowledged. For
 * whoever is about to refuse what another member may have allowed a moment ago. True: meta.db has
 * changed, and the call has the new one. False with r->status: an answer has been set. Not on a
 * network thread. */
bool tsm_call_catch_up(struct tsm_request *r);
/* In a cluster of several groups: the map by which the caller has chosen this one, as the parameter
 * map=EPOCH.VERSION says. */
struct tsm_map_version tsm_call_map(const struct tsm_request *r);
/* Whether that is a newer map than this one has, so that this one has to catch up. An answer may
 * have been set. */
bool tsm_call_is_behind(struct tsm_request *r);
/* Whether the caller of a query or a delete has chosen the right group. TSM_EMOVED: its map is
 * outdated, and another group may have by now what the request is about. ask: while something
 * moves, the first group is asked; not on a network thread. Writes are checked when they are
 * applied. */
int tsm_call_check_map(struct tsm_request *r, bool ask, struct tsm_err *err);
/* And the parameter group=NUMBER: the query reads only what belongs to this group. */
void tsm_call_name_group(struct tsm_request *r, struct tsm_query_options *opt);
/* In a group: says how new the answer is, in a header. */
void tsm_call_add_index(struct tsm_request *r);
/* Names the error of the response for our own clients. Call it before the error is set, which
 * otherwise gets the reason of its status and message. */
void tsm_call_add_reason(struct tsm_request *r, enum tsm_reason reason);
/* The cause of a trouble may name any database. Returns NULL if the caller may read them all, else
 * the text to show in its place. */
const char *tsm_call_cause_mask(const struct tsm_request *r);
/* Whether the caller may see what a route without a login leaves out: names of any kind. */
bool tsm_call_sees_names(const struct tsm_request *r);
/* The answer to a query has become longer than one buffer: it begins with status 200, and goes to
 * r->stream from here on. The caller ends with tsm_request_leave(). */
void tsm_call_stream(struct tsm_request *r);
/* On the Unix socket, the parameters memory, jobs and influxdb_version replace the daemon's own
 * settings for this call. Whoever may use the socket may read the files with any settings, too. */
void tsm_call_take_settings(struct tsm_request *r);
/* This thread works on the query of the request from here on. The limits of queries hold, also
 * while its text is parsed: query_memory for all memory of the request, query_timeout … */
void tsm_call_enter_query(struct tsm_request *r);
/* Returns the options that all queries of the request share: the user, limits and backend. */
struct tsm_query_options tsm_call_query_options(const struct tsm_request *r);
/* The header X-Tsm-Limits: those limits that only the process can keep which runs the whole
 * query. */
void tsm_call_add_limits(struct tsm_request *r);
struct tsm_clock_reading tsm_call_time(const struct tsm_request *r);
void tsm_call_add_time(struct tsm_request *r, int64_t now); /* as X-Tsm-Time */

/* For skip_missing=true, and skip_corrupt=true on the Unix socket: what cannot be read becomes a
 * warning in the answer. */
struct tsm_call_skipped {
    pthread_mutex_t mutex; /* threads of the query report */
    struct tsm_buf texts;  /* as `skipped` of the options; the caller releases it */
};
/* Sets `damage` and `skipped` of the options by the request. */
void tsm_call_skip_missing(const struct tsm_request *r, struct tsm_call_skipped *s,
                           struct tsm_query_options *opt);

/* For struct tsm_application. */
void tsm_call_begin(void *api, struct tsm_request *r);
void tsm_call_error(struct tsm_request *r, struct tsm_str message);
void tsm_call_end(struct tsm_request *r, enum tsm_request_end why);
int tsm_call_check(struct tsm_request *r, struct tsm_err *err);
void tsm_call_release(struct tsm_request *r);

#endif
