/*
 * proxy/proxy.c: the service behind the API.
 *
 * A write becomes a parcel for each target that gets a part of it. Its answer comes when all of
 * them have said what became of theirs.
 */
#include "proxy/proxy.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/alloc.h"
#include "base/map.h"
#include "base/metric.h"
#include "base/num.h"
#include "base/time.h"
#include "net/http/request.h"
#include "proxy/backlog.h"
#include "proxy/catalog.h"
#include "proxy/mirror/fill.h"
#include "proxy/groups.h"
#include "proxy/mirror/mirrors.h"
#include "proxy/relay.h"
#include "proxy/scope.h"
#include "proxy/servers.h"
#include "proxy/watch.h"
#include "proxy/writing.h"
#include "query/change/change.h"
#include "result/cell_text.h"
#include "sys/output.h"
#include "base/banned.h"

struct tsm_proxy {
    struct tsm_proxy_options opt;
    struct tsm_service service;
    struct tsm_backend backend;
    struct tsm_catalog *catalog;
    struct tsm_proxy_groups *groups; /* NULL: plain */
    struct tsm_group_watch *watch;   /* NULL: plain, or its node has one */
    struct tsm_routes routes, fill_routes;
    bool plain; /* servers that each have everything; else groups that share it */
    struct tsm_servers servers;
    struct tsm_mirrors mirrors; /* plain */
    size_t strangers;           /* folders that look_for_strangers() has found */
    atomic_bool stop;
};

/* ---- a database that a server does not have -------------------------------------------------- */

static int make_database(void *proxy, struct tsm_target *t, struct tsm_str database,
                         struct tsm_str rp, struct tsm_err *err)
{
    struct tsm_proxy *p = proxy;
    return p->plain ? tsm_mirrors_make_database(&p->mirrors, t, database, rp, err)
                    : tsm_err_set(err, TSM_ENOTFOUND, "the group has no such database");
}

static int admits(void *proxy, struct tsm_target *t, enum tsm_parcel_kind kind, struct tsm_err *err)
{
    return tsm_mirrors_admit(&((struct tsm_proxy *)proxy)->mirrors, t, kind, err);
}

static void differs(void *proxy)
{
    struct tsm_proxy *p = proxy;
    atomic_fetch_add(&p->mirrors.differences, p->servers.n > 1);
}

/* The first group has a map by now. */
static int moved(void *proxy, struct tsm_target *t, const struct tsm_parcel *parcel,
                 struct tsm_str content, struct tsm_parcel **stay, uint64_t *rejected,
                 struct tsm_buf *cause, struct tsm_err *err)
{
    return tsm_proxy_groups_moved(((struct tsm_proxy *)proxy)->groups, t, parcel, content, stay,
                                  rejected, cause, err);
}

static int steer(void *proxy, uint64_t group, struct tsm_backlog_batch *b, bool refused,
                 struct tsm_err *err)
{
    return tsm_proxy_groups_steer(((struct tsm_proxy *)proxy)->groups, group, b, refused, err);
}

/* ---- a write --------------------------------------------------------------------------------- */

/* A server that gets it later may have another default policy by then. */
static struct tsm_parcel *pack_for_all(struct tsm_proxy *p, const struct tsm_write_to *to,
                                       const struct tsm_points *points)
{
    const struct tsm_meta *m;
    const struct tsm_database *db = NULL;
    if (tsm_catalog_get(p->catalog, &m, NULL) == TSM_OK)
        db = tsm_meta_database(m, to->database);
    struct tsm_parcel *parcel = tsm_writing_pack(
        to->database, db && !to->rp.n ? db->default_rp : to->rp, points, NULL, 0);
    tsm_meta_unref(m);
    return parcel;
}

static void write_points(struct tsm_proxy *p, const struct tsm_write_to *to,
                         struct tsm_points *points, struct tsm_buf *text, bool any,
                         tsm_written_fn *done, void *done_ctx)
{
    tsm_points_settle(points, tsm_now()); /* they may be sent several times, and to several */
    if (!p->plain) {
        tsm_proxy_groups_write(p->groups, to, points, text, any, done, done_ctx);
        return;
    }
    struct tsm_err err = {0};
    int rc = tsm_servers_admit(&p->servers, TSM_WAY_SAFE, !any, text->len, to->has_room, &err);
    if (rc == TSM_OK) {
        struct tsm_account *account = tsm_account_enter(NULL); /* it may outlive the request */
        struct tsm_writing *w = tsm_writing_new(false, any, done, done_ctx);
        tsm_writing_compare(w, tsm_mirrors_write_differs, &p->mirrors);
        struct tsm_parcel *parcel = pack_for_all(p, to, points);
        for (size_t i = 0; i < p->servers.n; i++)
            tsm_writing_add(w, p->servers.lanes[i].queue, parcel);
        tsm_parcel_unref(parcel);
        tsm_account_enter(account);
        tsm_points_release(points);
        tsm_buf_release(text);
        pthread_mutex_lock(&p->mirrors.order);
        tsm_writing_send(w, TSM_WAY_SAFE);
        pthread_mutex_unlock(&p->mirrors.order);
    } else {
        struct tsm_write_result r = {.code = rc, .message = err.msg};
        tsm_points_release(points);
        tsm_buf_release(text);
        done(done_ctx, &r);
    }
}

static int service_await_room(void *proxy, size_t bytes, bool routed, int64_t until,
                              struct tsm_err *err)
{
    struct tsm_proxy *p = proxy;
    (void)routed;
    int rc = p->plain ? TSM_OK : tsm_proxy_groups_await_room(p->groups, bytes, until, err);
    for (size_t i = 0; p->plain && i < p->servers.n && rc == TSM_OK; i++)
        rc = tsm_queue_await_room(p->servers.lanes[i].queue, bytes, until, err);
    return rc;
}

static void service_write(void *proxy, const struct tsm_write_to *to, struct tsm_points *points,
                          struct tsm_buf *text, tsm_written_fn *done, void *done_ctx)
{
    write_points(proxy, to, points, text, false, done, done_ctx);
}

static void service_write_any(void *proxy, const struct tsm_write_to *to, struct tsm_points *points,
                              struct tsm_buf *text, tsm_written_fn *done, void *done_ctx)
{
    write_points(proxy, to, points, text, true, done, done_ctx);
}

/* ---- a query --------------------------------------------------------------------------------- */

static bool changes_something(const struct tsm_ast *ast)
{
    for (size_t i = 0; i < ast->nstatements; i++) {
        const struct tsm_statement *st = &ast->statements[i];
        if (tsm_statement_changes(st) || (st->kind == TSM_STATEMENT_SELECT && st->u.select->target))
            return true;
    }
    return false;
}

/* A client stays with its server. */
static uint64_t who_asks(const struct tsm_request *r)
{
    struct tsm_buf host = {0};
    tsm_request_host(&host, r);
    uint64_t who = tsm_hash(tsm_buf_view(&host));
    tsm_buf_release(&host);
    return who;
}

/* A question for one server. */
struct question {
    struct tsm_request *r;
    const struct tsm_relayed *what;
    bool changes;
    struct tsm_output *out;
    size_t nheaders; /* of r, before any server has answered */
};

static int ask_question(void *question, struct tsm_target *t, struct tsm_err *err)
{
    const struct question *q = question;
    tsm_request_status(q->r, 0); /* of the server before */
    q->r->nheaders = q->nheaders;
    int rc = tsm_relay_query(t, q->r, q->what, q->changes, q->out, err);
    return q->r->status == MHD_HTTP_UNAUTHORIZED ? TSM_EMOVED : rc;
}

static int service_relay(void *proxy, struct tsm_request *r, const struct tsm_relayed *what,
                         struct tsm_output *out, struct tsm_err *err)
{
    struct tsm_proxy *p = proxy;
    bool changes = changes_something(what->ast);
    if (!p->plain || !changes) {
        struct question q = {r, what, changes, out, r->nheaders};
        int rc = TSM_OK;
        for (size_t i = 0; changes && i < what->ast->nstatements && rc == TSM_OK; i++)
            rc = tsm_proxy_groups_await_spools(p->groups, &what->ast->statements[i], what->database,
                                               err);
        if (rc == TSM_OK)
            rc = tsm_servers_ask(&p->servers, who_asks(r), ask_question, &q, err);
        if (changes)
            (void)tsm_catalog_refresh(p->catalog, NULL);
        return rc != TSM_OK && r->status == MHD_HTTP_UNAUTHORIZED ? TSM_EACCESS : rc;
    }
    return tsm_mirrors_change(&p->mirrors, r, what, out, err);
}

/* ---- the rest of the service ----------------------------------------------------------------- */

static int backend_meta(void *proxy, const struct tsm_meta **m, struct tsm_err *err)
{
    return tsm_catalog_get(((struct tsm_proxy *)proxy)->catalog, m, err);
}

/* There are no shards here: groups have them. */
static int backend_open_shard(void *proxy, struct tsm_str db, struct tsm_str rp, uint64_t id,
                              const struct tsm_damage *damage, struct tsm_shard **s,
                              struct tsm_err *err)
{
    (void)proxy, (void)db, (void)rp, (void)id, (void)damage, (void)s;
    return tsm_err_set(err, TSM_ENOTFOUND, "a proxy has no shards");
}

static int backend_change(void *proxy, const struct tsm_change *c, struct tsm_err *err)
{
    return tsm_proxy_groups_change(((struct tsm_proxy *)proxy)->groups, c, err);
}

/* Another proxy may have made a policy a moment ago. Without the first group the copy will do. */
static int backend_catch_up(void *proxy, const struct tsm_statement *st, struct tsm_str database,
                            struct tsm_err *err)
{
    struct tsm_proxy *p = proxy;
    (void)tsm_catalog_refresh(p->catalog, NULL);
    return tsm_proxy_groups_await_spools(p->groups, st, database, err);
}

static int backend_write(void *proxy, struct tsm_str db, struct tsm_str rp,
                         const struct tsm_points *points, tsm_reject_fn *reject, void *reject_ctx,
                         struct tsm_err *err)
{
    const struct tsm_write_to to = {.database = db, .rp = rp};
    return tsm_proxy_groups_store(((struct tsm_proxy *)proxy)->groups, &to, points, reject,
                                  reject_ctx, err);
}

static struct tsm_query_scope *service_begin_query(void *proxy, struct tsm_str database,
                                                   struct tsm_query_control *control)
{
    const struct tsm_proxy *p = proxy;
    struct tsm_query_scope *scope = tsm_proxy_groups_query(p->groups, database, control);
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

/* Whoever misses a database or a user comes here with strong. */
static int service_enter(void *proxy, struct tsm_str seen, bool strong, struct tsm_err *err)
{
    (void)seen; /* goes along with the query */
    return strong ? tsm_catalog_refresh(((struct tsm_proxy *)proxy)->catalog, err) : TSM_OK;
}

static bool check_password(void *proxy, struct tsm_str user, struct tsm_str password)
{
    return tsm_mirrors_check_password(&((struct tsm_proxy *)proxy)->mirrors, user, password);
}

enum { LANES_MOST = TSM_PROXY_GROUPS_MOST };

/* Those that writes take now. */
static size_t list_lanes(const struct tsm_proxy *p, const struct tsm_lane **lanes)
{
    size_t n = tsm_proxy_groups_lanes(p->groups, lanes);
    for (size_t i = 0; n == 0 && i < p->servers.n && i < LANES_MOST; i++)
        lanes[i] = &p->servers.lanes[i];
    return n ? n : p->servers.n < LANES_MOST ? p->servers.n : LANES_MOST;
}

static int service_health(void *proxy, struct tsm_err *err)
{
    const struct tsm_lane *lanes[LANES_MOST];
    size_t there = 0, n = list_lanes(proxy, lanes);
    for (size_t i = 0; i < n; i++) {
        struct tsm_queue_state s;
        tsm_queue_state(lanes[i]->queue, &s);
        there += !s.away;
        if (s.away)
            tsm_err_set(err, TSM_EBUSY, "%s does not answer: %s", tsm_target_name(lanes[i]->target),
                        s.why);
        else if (s.spool_parcels)
            tsm_err_set(err, TSM_EBUSY, "%s gets what it missed: %" PRIu64 " bytes are left",
                        tsm_target_name(lanes[i]->target), s.spool_bytes);
    }
    tsm_mirrors_trouble(&((struct tsm_proxy *)proxy)->mirrors, err);
    tsm_watch_trouble(((struct tsm_proxy *)proxy)->watch, err);
    int rc = tsm_proxy_groups_trouble(((struct tsm_proxy *)proxy)->groups, err);
    return there ? rc : TSM_EBUSY;
}

static void service_metrics(void *proxy, struct tsm_buf *out)
{
    enum { COLUMNS = 7 };
    struct tsm_proxy *p = proxy;
    struct tsm_metric cells[LANES_MOST * COLUMNS];
    const char *names[LANES_MOST];
    const struct tsm_lane *lanes[LANES_MOST];
    size_t count = list_lanes(proxy, lanes);
    for (size_t i = 0; i < count; i++) {
        struct tsm_queue_state s;
        tsm_queue_state(lanes[i]->queue, &s);
        const struct tsm_metric row[COLUMNS] = {
            {"up", "whether the server takes writes", !s.away},
            {"pending_bytes", "of points in memory, on their way", s.pending_bytes},
            {"spool_bytes", "on disk, for a server that did not answer", s.spool_bytes},
            {"spool_writes", "the same as a number of writes", s.spool_parcels},
            {"rejected_total", "points and statements out of the spool that it refused",
             s.rejected},
            {"spool_damaged_total", "stretches of the spool", s.damaged},
            {"lacks_data", "whether it is not read until it is filled",
             !tsm_server_is_whole(&p->servers, lanes[i])},
        };
        memcpy(cells + i * COLUMNS, row, sizeof row);
        names[i] = tsm_target_name(lanes[i]->target);
    }
    tsm_metrics_print(
        out, (struct tsm_metrics){"tsmkit_proxy_", "server", names, cells, count, COLUMNS});
    const struct tsm_metric own[] = {
        {"differences_total", "times that the servers may have come to differ",
         atomic_load(&p->mirrors.differences)},
        {"abandoned_spools", "with writes for a server that is not given any more", p->strangers},
    };
    tsm_metrics_print(
        out, (struct tsm_metrics){"tsmkit_proxy_", NULL, NULL, own, 1, sizeof own / sizeof *own});
}

/* ---- opening and closing --------------------------------------------------------------------- */

/* The folder of a target has its name, so that another order of options changes nothing. */
static char *folder_of(const struct tsm_proxy *p, const struct tsm_target *t)
{
    struct tsm_buf path = {0};
    tsm_buf_printf(&path, "%s/", p->opt.dir);
    size_t from = path.len;
    if (p->plain)
        tsm_server_name(&path, t);
    else
        tsm_buf_puts(&path, "group");
    for (size_t i = from; i < path.len; i++)
        if (strchr("/:?#[]", path.data[i]))
            path.data[i] = '_';
    tsm_buf_cstr(&path);
    return tsm_buf_detach(&path, NULL);
}

static void tell_peers(void *proxy)
{
    tsm_peers_tell(((struct tsm_proxy *)proxy)->servers.peers);
}

static int open_lane(struct tsm_proxy *p, struct tsm_str urls, struct tsm_err *err)
{
    TSM_GROW(p->servers.lanes, p->servers.n + 1, p->servers.cap);
    struct tsm_lane *l = &p->servers.lanes[p->servers.n++];
    int rc = tsm_lane_aim(l, &p->opt, &p->stop, urls, err);
    if (rc != TSM_OK)
        return rc;
    char *dir = p->opt.dir ? folder_of(p, l->target) : NULL;
    struct tsm_queue_options o = {
        .dir = dir,
        .single = p->plain, /* all servers get everything in the same order */
        .missing = make_database,
        .moved = moved,
        .steer = p->plain ? NULL : steer,
        .admits = p->plain ? admits : NULL,
        .falls_behind = tell_peers,
        .differs = p->plain ? differs : NULL,
        .ctx = p,
    };
    rc = tsm_lane_open(l, &p->opt, &o, err);
    if (rc == TSM_OK && p->plain)
        rc = tsm_mirrors_add(&p->mirrors, l->target, dir, err);
    tsm_free(dir);
    return rc;
}

static int open_lanes(struct tsm_proxy *p, struct tsm_err *err)
{
    if (!p->plain)
        return open_lane(p, tsm_str_of(p->opt.cluster), err);
    int rc = TSM_OK;
    for (const char *at = p->opt.backends; *at && rc == TSM_OK; at += *at == ',') {
        size_t n = strcspn(at, ",");
        rc = n ? open_lane(p, tsm_str(at, n), err) : TSM_OK;
        at += n;
    }
    if (rc == TSM_OK && !p->servers.n)
        rc = tsm_err_set(err, TSM_EUSAGE, "no server is given");
    return rc == TSM_OK ? tsm_holdings_begin(p->servers.holdings, err) : rc;
}

/* Says which folders have writes for servers that are not given any more. */
static void look_for_strangers(struct tsm_proxy *p)
{
    struct tsm_names names = {0};
    if (tsm_fs_list(p->opt.fs, p->opt.dir, &names, NULL) != TSM_OK)
        return;
    for (size_t i = 0; i < names.n; i++) {
        struct tsm_buf path = {0}, text = {0};
        bool known = !p->plain && strncmp(names.names[i], "group", 5) == 0;
        tsm_buf_printf(&path, "%s/%s", p->opt.dir, names.names[i]);
        for (size_t k = 0; k < p->servers.n && !known; k++) {
            char *dir = folder_of(p, p->servers.lanes[k].target);
            known = strcmp(dir, tsm_buf_cstr(&path)) == 0;
            tsm_free(dir);
        }
        if (!known && tsm_backlog_exists(p->opt.fs, tsm_buf_cstr(&path))) {
            p->strangers++;
            tsm_buf_printf(&text,
                           "%s has writes for a server that is not given any more: give it again, "
                           "or remove the folder",
                           tsm_buf_cstr(&path));
            p->opt.log(p->opt.log_ctx, tsm_buf_cstr(&text));
        }
        tsm_buf_release(&path);
        tsm_buf_release(&text);
    }
    tsm_names_release(&names);
}

int tsm_proxy_open(const struct tsm_proxy_options *opt, struct tsm_proxy **out, struct tsm_err *err)
{
    struct tsm_proxy *p = tsm_calloc(1, sizeof *p);
    p->opt = *opt;
    p->plain = opt->backends != NULL;
    p->mirrors = (struct tsm_mirrors){.opt = &p->opt, .servers = &p->servers};
    p->backend = (struct tsm_backend){.ctx = p,
                                      .meta = backend_meta,
                                      .open_shard = backend_open_shard,
                                      .change = backend_change,
                                      .catch_up = backend_catch_up,
                                      .write = backend_write};
    p->service = (struct tsm_service){
        .ctx = p,
        .backend = &p->backend,
        .tasks = opt->tasks,
        .requests = opt->requests,
        .write = service_write,
        .await_room = service_await_room,
        .write_any = service_write_any,
        .relay = service_relay,
        .begin_query = p->plain ? NULL : service_begin_query,
        .end_query = service_end_query,
        .check_password = p->plain ? check_password : NULL,
        .plain = p->plain,
        .enter = service_enter,
        .index = p->plain ? NULL : service_index,
        .health = service_health,
        .metrics = service_metrics,
    };
    struct tsm_buf path = {0};
    if (opt->dir)
        tsm_buf_printf(&path, "%s/meta.db", opt->dir);
    struct tsm_catalog_options catalog = {
        .servers = &p->servers,
        .node = opt->node,
        .client = opt->client,
        .jwt_secret = opt->jwt_secret,
        .plain = p->plain,
        .fs = opt->fs,
        .path = tsm_buf_cstr(&path),
        .log = opt->log,
        .log_ctx = opt->log_ctx,
    };
    struct tsm_peers_options peers = {
        .urls = opt->peers,
        .client = opt->client,
        .jwt_secret = opt->jwt_secret,
        .list = tsm_servers_list,
        .ctx = &p->servers,
    };
    peers.client.stop = &p->stop;
    int rc = tsm_peers_open(&peers, &p->servers.peers, err);
    if (rc == TSM_OK)
        rc = open_lanes(p, err);
    if (rc == TSM_OK)
        rc = tsm_catalog_open(&catalog, &p->catalog, err);
    p->mirrors.catalog = p->catalog;
    if (rc == TSM_OK && !p->plain)
        p->service.freshness = tsm_catalog_freshness(p->catalog);
    if (rc == TSM_OK && !p->plain)
        rc = tsm_proxy_groups_open(&p->opt, &p->stop, &p->servers.lanes[0], p->catalog, &p->groups,
                                   err);
    for (size_t i = 0; i < p->servers.n && rc == TSM_OK; i++)
        rc = tsm_queue_start(p->servers.lanes[i].queue, err);
    if (rc == TSM_OK)
        rc = tsm_mirrors_start(&p->mirrors, err);
    const struct tsm_watch_options watch = {&p->backend, opt->cluster, p->opt.client,
                                            p->opt.jwt_secret};
    if (rc == TSM_OK && !p->plain && !opt->node)
        rc = tsm_watch_open(&watch, &p->watch, err);
    tsm_buf_release(&path);
    if (rc == TSM_OK && opt->dir)
        look_for_strangers(p);
    *out = rc == TSM_OK ? p : NULL;
    if (rc != TSM_OK)
        tsm_proxy_close(p);
    return rc;
}

void tsm_proxy_close(struct tsm_proxy *p)
{
    if (!p)
        return;
    atomic_store(&p->stop, true);
    tsm_mirrors_stop(&p->mirrors);
    tsm_watch_close(p->watch);
    tsm_proxy_groups_close(p->groups);
    tsm_catalog_close(p->catalog);
    for (size_t i = 0; i < p->servers.n; i++)
        tsm_lane_close(&p->servers.lanes[i]);
    tsm_mirrors_release(&p->mirrors);
    tsm_peers_close(p->servers.peers);
    tsm_free(p->servers.lanes);
    tsm_free(p);
}

struct tsm_service *tsm_proxy_service(struct tsm_proxy *p)
{
    return &p->service;
}

struct tsm_proxy_groups *tsm_proxy_groups_of(struct tsm_proxy *p)
{
    return p->groups;
}

const struct tsm_routes *tsm_proxy_routes(struct tsm_proxy *p)
{
    p->routes = tsm_peers_routes(p->servers.peers);
    p->fill_routes = tsm_fill_routes(&p->mirrors);
    p->routes.next = p->plain ? &p->fill_routes : NULL;
    return &p->routes;
}
