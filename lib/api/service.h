/*
 * api/service.h: what the HTTP API needs of the daemon behind it. lib/cluster implements it,
 * and tests have a service of their own. Any thread may call, several at a time.
 */
#ifndef TSM_NET_SERVICE_H
#define TSM_NET_SERVICE_H

#include "base/clocks.h"
#include "base/metric.h"
#include "format/line.h"
#include "format/write_id.h"
#include "api/rejected.h"
#include "query/query.h"

/* Where points go. */
struct tsm_write_to {
    struct tsm_str database, rp; /* rp empty: the default policy */
    struct tsm_write_id id;
    struct tsm_map_version map; /* by which a proxy has chosen this group */
    enum tsm_ignored ignore_limits;
    bool all;      /* consistency=all */
    bool parsed;   /* the points are as tsm_line_parse() has made them */
    bool has_room; /* await_room() has said so */
    /* Takes the text and the points if the service is done with them early. It is valid until the
     * write is answered. May be NULL. */
    struct tsm_spares *spares;
};

/* What became of a write. The texts are valid until tsm_written_fn returns. */
struct tsm_write_result {
    /* TSM_OK: the points are durable and can be queried, except the rejected ones. TSM_EBUSY,
     * TSM_ENOLEADER, TSM_ECLOSING: nothing was stored, and the client may try again. TSM_EUNKNOWN:
     * nobody can tell whether the points were stored. TSM_EMOVED: nothing was stored, as the map
     * of the proxy is too old. */
    int code;
    const char *message;     /* of a failure */
    uint64_t rejected;       /* points: field type conflicts, outside the retention policy */
    const char *first_cause; /* influxd's text for the first rejected point, or NULL */
    bool expired;            /* all rejected points were outside the retention policy */
    /* Each of them, when the write has an id. NULL: not known. */
    const struct tsm_rejected *list;
    size_t nlist;
    bool routed; /* other requests have stored it, and have served `all` */
    /* What was written, or NULL. The callee may take both over, as write() does. */
    struct tsm_points *points;
    struct tsm_buf *text;
};
typedef void tsm_written_fn(void *ctx, const struct tsm_write_result *r);

enum { TSM_INDEX_TEXT = 64 };

struct tsm_edit_request;
struct tsm_request;
struct tsm_output;
struct tsm_sink;

/* A query for others. */
struct tsm_relayed {
    struct tsm_str text, database;
    const struct tsm_ast *ast;
    struct tsm_str body; /* not empty: the request goes on as it came, with this body */
    bool chunked;        /* what has come of the answer is handed on at once */
    bool own; /* the API has made the text: no parameters go along, and the answer is JSON */
    /* Not NULL: it gets the answer, in place of the output. For a form that only we can write. The
     * query changes nothing. */
    struct tsm_sink *sink;
};

/* Who answers for the points of a query: as in struct tsm_query_options. */
struct tsm_query_scope {
    struct tsm_select_source *source;
    int (*show)(void *ctx, const struct tsm_statement *st, struct tsm_sink *sink,
                struct tsm_err *err);
    void *show_ctx;
    const struct tsm_backend *backend; /* for its statements; NULL: that of the service */
    /* Set by the caller, as `skipped` of the options, with skip_missing=true; else NULL. */
    struct tsm_buf *skipped;
    struct tsm_buf *incomplete; /* likewise, for lists of names that lack some; NULL: they fail */
    struct tsm_str rp;          /* likewise: the query's default policy */
    /* Set by a proxy: X-Tsm-Limits of the first group, which hold as if a node were asked. */
    char limits[64];
    struct tsm_str index_version; /* the parameter of the request; may be empty */
};

struct tsm_service {
    void *ctx;
    const struct tsm_backend *backend; /* queries and changes */
    struct tsm_tasks *tasks;           /* the running queries; NULL: SHOW QUERIES is empty */
    /* The memory of all requests together; lives to the end of the last one. NULL: not limited. */
    struct tsm_account *requests;

    /*
     * Stores points. Their keys are valid, and the database exists. Points whose time is open
     * (format/line.h) get that of the moment when they are stored.
     *
     * The points borrow from *text, and both become the service's: it moves them out, so that both
     * structs are empty when this returns, and frees them later. done is called exactly once, from
     * any thread, maybe before this returns. This never blocks for long: when too many points are
     * on their way already, done gets TSM_EBUSY, unless the write has room.
     */
    void (*write)(void *ctx, const struct tsm_write_to *to, struct tsm_points *points,
                  struct tsm_buf *text, tsm_written_fn *done, void *done_ctx);
    /* Waits until there is room for a write that takes about so much memory, while others end, at
     * most until a monotonic time. TSM_EBUSY: there is none. routed: the write has a map, so it
     * stays in this group. May be NULL. */
    int (*await_room)(void *ctx, size_t bytes, bool routed, int64_t until, struct tsm_err *err);
    size_t pending; /* memory for writes on their way; as much may be kept for the next ones */
    /* As write(), with consistency=any. NULL: no difference. */
    void (*write_any)(void *ctx, const struct tsm_write_to *to, struct tsm_points *points,
                      struct tsm_buf *text, tsm_written_fn *done, void *done_ctx);
    /* Carries out a step of an edit (api/edit.h), and waits for it. A new watch appends its
     * token. TSM_EMOVED: the edit is disturbed. TSM_EQUERY: it is refused. May be NULL. */
    int (*edit)(void *ctx, const struct tsm_edit_request *e, struct tsm_buf *token,
                struct tsm_err *err);
    /* For a proxy: has another server answer the query of r, which was parsed, and which the caller
     * may ask. The bytes of the answer go to out, and r->type is their type. TSM_EACCESS: an answer
     * has been set. NULL: the query runs here, over the backend. */
    int (*relay)(void *ctx, struct tsm_request *r, const struct tsm_relayed *what,
                 struct tsm_output *out, struct tsm_err *err);
    /* In a cluster: says who has the points of a query that runs here. NULL: it is for relay(), or
     * else for the backend. end_query() gets the scope back. Both may be NULL. */
    struct tsm_query_scope *(*begin_query)(void *ctx, struct tsm_str database,
                                           struct tsm_query_control *control);
    void (*end_query)(void *ctx, struct tsm_query_scope *scope);
    /* The time for now() and for points without one. NULL: that of this machine. */
    struct tsm_clock_reading (*time)(void *ctx);
    /* Whether a password is right, for users whose hash is not known here. NULL: by the hash. */
    bool (*check_password)(void *ctx, struct tsm_str user, struct tsm_str password);
    /* Whether a request is served at all; before the login, and without waiting. addressee: its
     * X-Tsm-For, or empty. by: its map, if it is about the cluster's points; else NULL.
     * TSM_ECONFLICT: it is meant for another node. May be NULL. */
    int (*accept)(void *ctx, struct tsm_str addressee, const struct tsm_map_version *by,
                  struct tsm_err *err);
    /* It answers as influxd does: clients must not ask for forms that influxd does not have. */
    bool plain;
    /*
     * For a member of a group; NULL, both of them: nobody else has the data. enter() waits until
     * this member may answer a query. seen: the X-Tsm-Index that the client sends, or empty.
     * strong: nothing may be missing that was acknowledged before, by whichever member. It does not
     * wait for deletes: see await_deletes() of the backend. TSM_EUSAGE: seen is not of this group.
     * TSM_EBUSY, TSM_ENOLEADER: this member cannot answer now. index() tells how new an answer is
     * that begins now; a proxy may give an empty text.
     */
    int (*enter)(void *ctx, struct tsm_str seen, bool strong, struct tsm_err *err);
    void (*index)(void *ctx, char text[TSM_INDEX_TEXT]);
    /* Whether even a write must enter() first, as the group takes none yet. May be NULL. */
    bool (*is_starting)(void *ctx);
    bool (*leads)(void *ctx);     /* Whether this member is the leader. May be NULL. */
    uint64_t (*level)(void *ctx); /* The feature version of its group. NULL: it has no group. */
    /* Whether other members have the same points. May be NULL. */
    bool (*has_peers)(void *ctx);
    bool in_cluster; /* it is a node with a map, and gets requests that others have routed */
    /* Of the backend's catalog: api/freshness.h. NULL: that is no copy. */
    struct tsm_freshness *freshness;
    struct tsm_protection *protection; /* api/protection.h. NULL: only --auth counts. */
    /* Waits until all members that can be heard have what this one has now. TSM_EUNKNOWN: not in
     * time. */
    int (*wait_for_all)(void *ctx, struct tsm_err *err);
    /* Writes all acknowledged points to TSM files, and waits for that. NULL: there are no files. */
    int (*flush)(void *ctx, struct tsm_err *err);
    /* For /health: TSM_OK, or why writes cannot be taken in. With TSM_OK err->msg says what else is
     * wrong; it stays as it was when nothing is. With the code TSM_ECONFLICT in *err the cluster
     * refuses this server. NULL: nothing ever is wrong. */
    int (*health)(void *ctx, struct tsm_err *err);
    /* Appends the figures of the engine and of raft to /metrics. NULL: there are none. */
    void (*metrics)(void *ctx, struct tsm_metric_sink *out);
    /* SHOW STATS and SHOW DIAGNOSTICS, as in struct tsm_query_options; may be NULL. Statistics are
     * integers, and also go to /debug/vars. */
    int (*stats)(void *ctx, struct tsm_str module, bool diagnostics, struct tsm_sink *sink,
                 struct tsm_err *err);
};

struct tsm_clock_reading tsm_service_time(const struct tsm_service *s);

#endif
