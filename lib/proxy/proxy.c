/* proxy/proxy.c: the service in front of a cluster. Its one server is the first group. */
#include "proxy/proxy.h"

#include "base/alloc.h"
#include "base/time.h"
#include "api/call.h"
#include "api/routes.h"
#include "proxy/core.h"
#include "proxy/groups.h"
#include "proxy/relay.h"
#include "proxy/scope.h"
#include "proxy/watch.h"
#include "result/cell_text.h"
#include "base/banned.h"

struct cluster_proxy {
    struct tsm_proxy core;
    struct tsm_proxy_groups *groups;
    struct tsm_group_watch *watch; /* NULL: its node has one */
    struct tsm_routes routes;
};

struct tsm_proxy_groups *tsm_proxy_groups_of(struct tsm_proxy *p)
{
    return ((struct cluster_proxy *)p)->groups;
}

/* The first group has a map by now. */
static int moved(void *proxy, struct tsm_target *t, const struct tsm_parcel *parcel,
                 struct tsm_str content, struct tsm_parcel **stay, uint64_t *rejected,
                 struct tsm_buf *cause, struct tsm_err *err)
{
    return tsm_proxy_groups_moved(tsm_proxy_groups_of(proxy), t, parcel, content, stay, rejected,
                                  cause, err);
}

static int steer(void *proxy, uint64_t group, struct tsm_backlog_batch *b, bool refused,
                 struct tsm_err *err)
{
    return tsm_proxy_groups_steer(tsm_proxy_groups_of(proxy), group, b, refused, err);
}

static int service_await_room(void *proxy, size_t bytes, bool routed, int64_t until,
                              struct tsm_err *err)
{
    (void)routed;
    return tsm_proxy_groups_await_room(tsm_proxy_groups_of(proxy), bytes, until, err);
}

/* Points get their time here, as they may be sent several times. */
static void service_write(void *proxy, const struct tsm_write_to *to, struct tsm_points *points,
                          struct tsm_buf *text, tsm_written_fn *done, void *done_ctx)
{
    tsm_points_settle(points, tsm_catalog_time(((struct tsm_proxy *)proxy)->catalog).now);
    tsm_proxy_groups_write(tsm_proxy_groups_of(proxy), to, points, text, false, done, done_ctx);
}

static void service_write_any(void *proxy, const struct tsm_write_to *to, struct tsm_points *points,
                              struct tsm_buf *text, tsm_written_fn *done, void *done_ctx)
{
    tsm_points_settle(points, tsm_catalog_time(((struct tsm_proxy *)proxy)->catalog).now);
    tsm_proxy_groups_write(tsm_proxy_groups_of(proxy), to, points, text, true, done, done_ctx);
}

static int service_edit(void *proxy, const struct tsm_edit_request *e, struct tsm_buf *token,
                        struct tsm_err *err)
{
    return tsm_proxy_groups_edit(tsm_proxy_groups_of(proxy), e, token, err);
}

static int service_relay(void *proxy, struct tsm_request *r, const struct tsm_relayed *what,
                         struct tsm_output *out, struct tsm_err *err)
{
    struct tsm_proxy *p = proxy;
    bool changes = tsm_relay_changes(what->ast);
    int rc = TSM_OK;
    for (size_t i = 0; changes && i < what->ast->nstatements && rc == TSM_OK; i++)
        rc = tsm_proxy_groups_await_spools(tsm_proxy_groups_of(proxy), &what->ast->statements[i],
                                           what->database, err);
    if (rc == TSM_OK)
        rc = tsm_relay_query(&p->servers, r, what, out, err);
    if (changes)
        (void)tsm_catalog_refresh(p->catalog, NULL);
    return rc;
}

static int backend_change(void *proxy, const struct tsm_change *c, struct tsm_err *err)
{
    return tsm_proxy_groups_change(tsm_proxy_groups_of(proxy), c, err);
}

/* Another proxy may have made a policy a moment ago. Without the first group the copy will do. */
static int backend_catch_up(void *proxy, const struct tsm_statement *st, struct tsm_str database,
                            struct tsm_err *err)
{
    struct tsm_proxy *p = proxy;
    (void)tsm_catalog_refresh(p->catalog, NULL);
    return tsm_proxy_groups_await_spools(tsm_proxy_groups_of(proxy), st, database, err);
}

static int backend_write(void *proxy, struct tsm_str db, struct tsm_str rp,
                         const struct tsm_points *points, tsm_reject_fn *reject, void *reject_ctx,
                         struct tsm_err *err)
{
    const struct tsm_write_to to = {.database = db, .rp = rp};
    return tsm_proxy_groups_store(tsm_proxy_groups_of(proxy), &to, points, reject, reject_ctx, err);
}

static struct tsm_query_scope *service_begin_query(void *proxy, struct tsm_str database,
                                                   struct tsm_query_control *control)
{
    const struct tsm_proxy *p = proxy;
    struct tsm_query_scope *scope = tsm_proxy_groups_query(tsm_proxy_groups_of(proxy), database,
                                                           control);
    if (scope)
        tsm_target_limits(p->servers.lanes[0].target, scope->limits);
    return scope;
}

/* With a map each query reads all that was acknowledged, and needs no index. */
static void service_index(void *proxy, char text[TSM_INDEX_TEXT])
{
    const struct tsm_proxy *p = proxy;
    const struct tsm_meta *m;
    text[0] = 0;
    if (tsm_catalog_get(p->catalog, &m, NULL) != TSM_OK)
        return;
    if (!m->map.ngroups)
        tsm_target_index(p->servers.lanes[0].target, text);
    tsm_meta_unref(m);
}

static void service_end_query(void *proxy, struct tsm_query_scope *scope)
{
    (void)proxy;
    tsm_scope_free(scope);
}

static int check_health(struct cluster_proxy *c, bool delayed_only, struct tsm_err *err)
{
    const struct tsm_lane *lanes[TSM_PROXY_GROUPS_MOST];
    if (tsm_catalog_check(c->core.catalog, err) != TSM_OK)
        return TSM_EBUSY;
    size_t n = tsm_proxy_groups_lanes(c->groups, lanes);
    bool there = tsm_proxy_health(&c->core, lanes, n, delayed_only, err);
    bool served = tsm_watch_any_serves(c->watch);
    /* A lane knows only of writes. It may be held up by one while its group answers queries, and
     * without writes it has to be told to look. */
    for (size_t i = 0; i < (n ? n : 1) && there && !served; i++)
        tsm_queue_look((n ? lanes[i] : c->core.servers.lanes)->queue);
    tsm_watch_trouble(c->watch, err);
    int rc = tsm_proxy_groups_trouble(c->groups, err);
    return there || served ? rc : TSM_EBUSY;
}

/* Scripts wait for the message "ready" of /health to know that the groups have every write. */
static int service_health(void *proxy, struct tsm_err *err)
{
    return check_health(proxy, false, err);
}

static void get_groups(struct tsm_request *r)
{
    struct cluster_proxy *c = r->ctx;
    const char *mask = tsm_call_cause_mask(r);
    struct tsm_err trouble = {0};
    bool healthy = check_health(c, true, &trouble) == TSM_OK;
    tsm_api_add_warnings(r, &trouble);
    tsm_watch_clock_trouble(c->watch, &trouble);
    healthy &= !trouble.msg[0];
    tsm_request_status(r, TSM_HTTP_OK);
    tsm_buf_puts(&r->text, "{\"members\":[]");
    healthy &= tsm_watch_put_groups(c->watch, 0, mask, &r->text);
    if (trouble.msg[0]) {
        tsm_buf_puts(&r->text, ",\"trouble\":");
        tsm_json_string(&r->text, tsm_str_of(mask ? mask : trouble.msg));
    }
    const char *state = healthy ? "healthy" : "degraded";
    tsm_buf_printf(&r->text, ",\"state\":\"%s\"}\n",
                   tsm_watch_any_serves(c->watch) ? state : "no majority");
}

static void service_metrics(void *proxy, struct tsm_metric_sink *out)
{
    const struct tsm_lane *lanes[TSM_PROXY_GROUPS_MOST];
    tsm_proxy_metrics(proxy, lanes, tsm_proxy_groups_lanes(tsm_proxy_groups_of(proxy), lanes), out);
}

static int open_lane(struct tsm_proxy *p, struct tsm_err *err)
{
    struct tsm_lane *l = p->servers.lanes = tsm_calloc(p->servers.n = 1, sizeof *l);
    char *dir = p->opt.dir ? tsm_asprintf("%s/group", p->opt.dir) : NULL;
    struct tsm_queue_options o = {.dir = dir, .moved = moved, .steer = steer, .ctx = p};
    int rc = tsm_lane_aim(l, &p->opt, &p->stop, tsm_str_of(p->opt.cluster), err);
    if (rc == TSM_OK)
        rc = tsm_lane_open(l, &p->opt, &o, err);
    tsm_free(dir);
    return rc;
}

static bool uses(struct tsm_proxy *p, const char *folder)
{
    (void)p;
    return strncmp(folder, "group", 5) == 0;
}

static void end_threads(void *proxy)
{
    tsm_watch_close(((struct cluster_proxy *)proxy)->watch);
    tsm_proxy_groups_close(tsm_proxy_groups_of(proxy));
}

int tsm_proxy_open(const struct tsm_proxy_options *opt, struct tsm_proxy **out, struct tsm_err *err)
{
    struct cluster_proxy *c = tsm_calloc(1, sizeof *c);
    struct tsm_proxy *p = &c->core;
    p->end_threads = end_threads;
    p->backend = (struct tsm_backend){
        .change = backend_change, .catch_up = backend_catch_up, .write = backend_write};
    p->service = (struct tsm_service){.write = service_write,
                                      .await_room = service_await_room,
                                      .pending = opt->pending,
                                      .write_any = service_write_any,
                                      .edit = service_edit,
                                      .relay = service_relay,
                                      .begin_query = service_begin_query,
                                      .end_query = service_end_query,
                                      .index = service_index,
                                      .health = service_health,
                                      .metrics = service_metrics};
    tsm_proxy_init(p, opt);
    static const struct tsm_route route = {"GET", "/proxy/groups", TSM_API_LOGIN, get_groups};
    c->routes = (struct tsm_routes){.list = &route, .n = 1, .ctx = c};
    p->routes.next = &c->routes;
    int rc = open_lane(p, err);
    if (rc == TSM_OK)
        rc = tsm_proxy_open_catalog(p, NULL, err);
    if (rc == TSM_OK) {
        p->service.freshness = tsm_catalog_freshness(p->catalog);
        rc = tsm_proxy_groups_open(&p->opt, &p->stop, p->servers.lanes, p->catalog, &c->groups,
                                   err);
    }
    if (rc == TSM_OK)
        rc = tsm_proxy_start(p, uses, err);
    const struct tsm_watch_options watch = {&p->backend, opt->cluster, opt->client, opt->jwt_secret,
                                            true};
    if (rc == TSM_OK && !opt->node)
        rc = tsm_watch_open(&watch, &c->watch, err);
    *out = rc == TSM_OK ? p : NULL;
    if (rc != TSM_OK)
        tsm_proxy_close(p);
    return rc;
}
