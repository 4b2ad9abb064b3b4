/*
 * inlet/put.c: unlike the senders of lines, a client gets an answer. So each request has an inlet
 * of its own, which tries once: 204 means that the points are durable, and after 503 the client
 * sends them again.
 */
#include "inlet/put.h"

#include "base/alloc.h"
#include "base/time.h"
#include "format/opentsdb.h"
#include "api/gate.h"
#include "http/request.h"
#include "base/banned.h"

enum { THREADS = 16, QUEUE = 4096, PIECE_BYTES = 1 << 20, GRACE_SECONDS = 2 };

struct tsm_put {
    struct tsm_routes routes;
    struct tsm_application app;
    struct tsm_http *server;
};

/* ---- a request ------------------------------------------------------------------------------- */

struct outcome {
    struct tsm_collector *c;
    pthread_mutex_t mutex; /* the writes to several groups end on several threads */
    uint64_t rejected, failed;
    struct tsm_err why_rejected, why_failed; /* the first of each */
};

static void lose(void *ctx, uint64_t n, bool rejected, const char *why)
{
    struct outcome *o = ctx;
    uint64_t *count = rejected ? &o->rejected : &o->failed;
    tsm_collector_count(o->c, rejected ? TSM_TROUBLE_REJECTED : TSM_TROUBLE_FAILED, n, why);
    pthread_mutex_lock(&o->mutex);
    if (!*count)
        tsm_err_set(rejected ? &o->why_rejected : &o->why_failed, TSM_OK, "%s", why);
    *count += n;
    pthread_mutex_unlock(&o->mutex);
}

/* Returns the code of a write that has failed, or TSM_OK. */
static int store(struct outcome *o, struct tsm_str lines)
{
    struct tsm_inlet in = tsm_collector_inlet(o->c);
    in.lost = lose;
    in.ctx = o;
    while (lines.n && !in.failure) {
        size_t n = lines.n < PIECE_BYTES ? lines.n : PIECE_BYTES;
        while (lines.p[n - 1] != '\n')
            n++;
        tsm_inlet_add(&in, tsm_str(lines.p, n), &(struct tsm_inlet_piece){n, 0}, 1);
        lines = tsm_str(lines.p + n, lines.n - n);
    }
    tsm_inlet_finish(&in);
    atomic_fetch_add(&o->c->inlet.stored, atomic_load(&in.stored));
    return in.failure;
}

static void store_and_answer(struct tsm_request *r, const struct tsm_decoded *d)
{
    struct outcome o = {.c = r->ctx, .mutex = PTHREAD_MUTEX_INITIALIZER};
    if (d->rejected)
        lose(&o, d->rejected, true, d->why.msg);
    int rc = store(&o, tsm_buf_view(&d->lines));
    if (rc != TSM_OK)
        tsm_request_failed(r, rc == TSM_EMOVED ? TSM_EBUSY : rc, o.why_failed.msg);
    else if (o.rejected)
        tsm_request_plain(r, TSM_HTTP_BAD_REQUEST,
                          tsm_arena_printf(&r->arena, "partial write: %s dropped=%llu\n",
                                           o.why_rejected.msg, (unsigned long long)o.rejected));
    else
        tsm_request_status(r, TSM_HTTP_NO_CONTENT);
    pthread_mutex_destroy(&o.mutex);
}

static void work(struct tsm_request *r)
{
    struct tsm_decoded d = {0};
    struct tsm_err err;
    int rc = tsm_opentsdb_decode_json(tsm_buf_view(&r->body), &d, &err);
    if (rc == TSM_OK)
        store_and_answer(r, &d);
    else if (rc == TSM_EPARSE)
        tsm_request_error(r, TSM_HTTP_BAD_REQUEST, "%s", err.msg);
    else
        tsm_request_failed(r, rc, err.msg);
    tsm_buf_release(&d.lines);
    tsm_request_done(r);
}

static void serve_put(struct tsm_request *r)
{
    if (tsm_request_may_change(r) && tsm_gate_passes(r, TSM_GATE_OPENTSDB))
        tsm_request_hand_over(r, 0, work);
    else
        tsm_request_done(r);
}

/* influxd stores no metadata either. */
static void serve_metadata(struct tsm_request *r)
{
    tsm_request_status(r, TSM_HTTP_NO_CONTENT);
}

/* ---- the application ------------------------------------------------------------------------- */

/* A request that is refused for its own fault counts as one rejection. */
static void report(struct tsm_request *r, struct tsm_str message)
{
    const char *text = tsm_arena_str(&r->arena, message).p;
    if (r->status < TSM_HTTP_INTERNAL_SERVER_ERROR)
        tsm_collector_count(r->app->ctx, TSM_TROUBLE_REJECTED, 1, text);
    tsm_request_plain(r, r->status, tsm_arena_printf(&r->arena, "%s\n", text));
}

static void begin(void *ctx, struct tsm_request *r)
{
    (void)ctx, (void)r;
}

/* NOLINTNEXTLINE(readability-non-const-parameter): the type is the application's */
static bool admit(struct tsm_request *r, bool *slow)
{
    (void)r, (void)slow;
    return true;
}

/* A write is tried once, so it ends by itself. */
static void end(struct tsm_request *r, enum tsm_request_end why)
{
    (void)r, (void)why;
}

static int check(struct tsm_request *r, struct tsm_err *err)
{
    (void)r, (void)err;
    return TSM_OK;
}

static void forget(struct tsm_request *r)
{
    (void)r;
}

int tsm_put_start(struct tsm_collector *c, struct tsm_err *err)
{
    static const struct tsm_route routes[] = {
        {"POST", "/api/put", TSM_ROUTE_BODY | TSM_ROUTE_WAITS, serve_put},
        {"POST", "/api/metadata/put", 0, serve_metadata},
    };
    static const struct tsm_workers_options pool = {THREADS, THREADS, THREADS, QUEUE, 0};
    const struct tsm_http_options opt = {
        .threads = 1, .max_connections = c->listener.max_connections, .max_body = c->opt->max_body};
    struct tsm_put *p = c->put = tsm_calloc(1, sizeof *p);
    p->routes = (struct tsm_routes){routes, sizeof routes / sizeof *routes, c, NULL};
    p->app = (struct tsm_application){.ctx = c,
                                      .routes = &p->routes,
                                      .pools = &pool,
                                      .npools = 1,
                                      .memory = c->opt->service->requests,
                                      .begin = begin,
                                      .log_in = admit,
                                      .error = report,
                                      .end = end,
                                      .check = check,
                                      .completed = forget,
                                      .release = forget,
                                      .free_settings = tsm_free};
    int rc = tsm_http_start(&opt, &p->app, &p->server, err);
    return rc == TSM_OK ? tsm_http_expect(p->server, err) : rc;
}

void tsm_put_adopt(struct tsm_put *p, struct tsm_transport *t, struct tsm_buf *input)
{
    tsm_http_adopt(p->server, t, input);
}

void tsm_put_stop(struct tsm_put *p)
{
    if (p && p->server)
        tsm_http_stop(p->server, GRACE_SECONDS * TSM_SEC);
    tsm_free(p);
}
