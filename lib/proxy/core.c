/* proxy/core.c: the catalog, the state of the lanes, and the routes of every proxy. */
#include "proxy/core.h"

#include <inttypes.h>

#include "base/alloc.h"
#include "base/metric.h"
#include "api/call.h"
#include "base/banned.h"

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

/* Whoever misses a database or a user comes here with strong. */
static int service_enter(void *proxy, struct tsm_str seen, bool strong, struct tsm_err *err)
{
    (void)seen; /* goes along with the query */
    return strong ? tsm_catalog_refresh(((struct tsm_proxy *)proxy)->catalog, err) : TSM_OK;
}

static struct tsm_clock_reading service_time(void *proxy)
{
    return tsm_catalog_time(((struct tsm_proxy *)proxy)->catalog);
}

bool tsm_proxy_health(const struct tsm_proxy *p, const struct tsm_lane **lanes, size_t n,
                      bool delayed_only, struct tsm_err *err)
{
    size_t there = 0;
    for (size_t i = 0; i < (n ? n : p->servers.n); i++) {
        const struct tsm_lane *l = n ? lanes[i] : &p->servers.lanes[i];
        struct tsm_queue_state s;
        tsm_queue_state(l->queue, &s);
        there += !s.away;
        if (s.away)
            tsm_err_set(err, TSM_EBUSY, "%s does not answer: %s", tsm_target_name(l->target),
                        s.why);
        else if (delayed_only ? s.behind : s.spool_parcels > 0)
            tsm_err_set(err, TSM_EBUSY, "%s gets what it missed: %" PRIu64 " bytes are left",
                        tsm_target_name(l->target), s.spool_bytes);
    }
    return there;
}

void tsm_proxy_metrics(const struct tsm_proxy *p, const struct tsm_lane **lanes, size_t n,
                       struct tsm_metric_sink *out)
{
    enum { COLUMNS = 7 };
    size_t count = n ? n : p->servers.n;
    struct tsm_metric *cells = tsm_calloc(count * COLUMNS, sizeof *cells);
    const char **names = tsm_calloc(count, sizeof *names);
    struct tsm_arena labels = {0};
    for (size_t i = 0; i < count; i++) {
        const struct tsm_lane *l = n ? lanes[i] : &p->servers.lanes[i];
        struct tsm_queue_state s;
        tsm_queue_state(l->queue, &s);
        const struct tsm_metric row[COLUMNS] = {
            {"up", "whether the server takes writes", !s.away},
            {"pending_bytes", "of points in memory, on their way", (double)s.pending_bytes},
            {"spool_bytes", "on disk, for a server that did not answer", (double)s.spool_bytes},
            {"spool_writes", "the same as a number of writes", (double)s.spool_parcels},
            {"rejected_total", "points and statements out of the spool that it refused",
             (double)s.rejected},
            {"spool_damaged_total", "stretches of the spool", (double)s.damaged},
            {"lacks_data", "whether it is not read until it is filled",
             !tsm_server_is_whole(&p->servers, l)},
        };
        memcpy(cells + i * COLUMNS, row, sizeof row);
        names[i] = tsm_target_name(l->target);
        for (size_t k = 0; k < i && l->group; k++) /* as while tsm_catalog_check() fails */
            if (strcmp(names[k], names[i]) == 0)
                names[i] = tsm_arena_printf(&labels, "group %" PRIu64, l->group);
    }
    tsm_metrics_print(
        out, (struct tsm_metrics){"tsmkit_proxy_", "server", names, cells, count, COLUMNS});
    const struct tsm_metric own[] = {
        {"differences_total", "times that the servers may have come to differ",
         atomic_load(&p->differences)},
        {"abandoned_spools", "with writes for a server that is not given any more",
         (double)p->strangers},
    };
    tsm_metrics_print(
        out, (struct tsm_metrics){"tsmkit_proxy_", NULL, NULL, own, 1, sizeof own / sizeof *own});
    uint64_t room, total;
    if (p->opt.dir && p->opt.fs->space(p->opt.fs->ctx, p->opt.dir, &room, &total) == 0 && total) {
        const struct tsm_metric disk[] = {{"free_bytes", "on the disk of the spool", (double)room},
                                          {"total_bytes", "the size of that disk", (double)total}};
        tsm_metrics_print(out, (struct tsm_metrics){"tsmkit_proxy_disk_", NULL, NULL, disk, 1, 2});
    }
    tsm_free(cells);
    tsm_free(names);
    tsm_arena_release(&labels);
}

static void get_status(struct tsm_request *r)
{
    tsm_request_status(r, TSM_HTTP_OK);
    tsm_buf_puts(&r->text, "{\"behind\":[");
    tsm_servers_list(r->ctx, false, &r->text);
    tsm_buf_puts(&r->text, "],\"lagging\":[");
    tsm_servers_list(r->ctx, true, &r->text);
    tsm_buf_puts(&r->text, "]}\n");
}

static void poll_peers(struct tsm_request *r)
{
    const struct tsm_servers *s = r->ctx;
    if (s->ask_peers)
        s->ask_peers(s->ctx);
    tsm_request_status(r, TSM_HTTP_NO_CONTENT);
    tsm_request_done(r);
}

static void post_look(struct tsm_request *r)
{
    tsm_request_hand_over(r, TSM_POOL_LOCAL, poll_peers);
}

static void refer_to_nodes(struct tsm_request *r)
{
    tsm_request_error(r, TSM_HTTP_NOT_FOUND, "%s",
                      "this is a tsm-proxy: give tsm-cluster the address of a node");
}

void tsm_proxy_init(struct tsm_proxy *p, const struct tsm_proxy_options *opt)
{
    static const struct tsm_route routes[] = {
        {"GET", "/proxy/status", TSM_API_LOGIN, get_status},
        {"POST", "/proxy/look", TSM_API_LOGIN | TSM_ROUTE_WAITS, post_look},
        {"GET", "/cluster/", TSM_ROUTE_BELOW, refer_to_nodes},
        {"POST", "/cluster/", TSM_ROUTE_BELOW, refer_to_nodes},
    };
    p->opt = *opt;
    p->routes = (struct tsm_routes){
        .list = routes, .n = sizeof routes / sizeof *routes, .ctx = &p->servers};
    p->service.ctx = p->backend.ctx = p->servers.ctx = p;
    p->backend.meta = backend_meta;
    p->backend.open_shard = backend_open_shard;
    p->service.backend = &p->backend;
    p->service.tasks = opt->tasks;
    p->service.requests = opt->requests;
    p->service.enter = service_enter;
    p->service.time = service_time;
}

int tsm_proxy_open_catalog(struct tsm_proxy *p, tsm_catalog_fn *ask, struct tsm_err *err)
{
    struct tsm_buf path = {0};
    if (p->opt.dir)
        tsm_buf_printf(&path, "%s/meta.db", p->opt.dir);
    struct tsm_catalog_options catalog = {
        .servers = &p->servers,
        .node = p->opt.node,
        .client = p->opt.client,
        .jwt_secret = p->opt.jwt_secret,
        .auth = p->opt.auth,
        .ask = ask,
        .first = p->opt.cluster,
        .fs = p->opt.fs,
        .path = tsm_buf_cstr(&path),
        .dir = p->opt.dir,
        .log = p->opt.log,
        .log_ctx = p->opt.log_ctx,
    };
    int rc = tsm_catalog_open(&catalog, &p->catalog, err);
    if (rc == TSM_OK)
        p->service.protection = tsm_catalog_protection(p->catalog);
    tsm_buf_release(&path);
    return rc;
}

int tsm_proxy_start(struct tsm_proxy *p, bool (*uses)(struct tsm_proxy *p, const char *folder),
                    struct tsm_err *err)
{
    struct tsm_names names = {0};
    int rc = TSM_OK;
    for (size_t i = 0; i < p->servers.n && rc == TSM_OK; i++)
        rc = tsm_queue_start(p->servers.lanes[i].queue, err);
    if (rc != TSM_OK || !p->opt.dir || tsm_fs_list(p->opt.fs, p->opt.dir, &names, NULL) != TSM_OK)
        return rc;
    for (size_t i = 0; i < names.n; i++) {
        struct tsm_buf text = {0};
        tsm_buf_printf(&text, "%s/%s", p->opt.dir, names.names[i]);
        if (!uses(p, names.names[i]) && tsm_backlog_exists(p->opt.fs, tsm_buf_cstr(&text))) {
            p->strangers++;
            tsm_buf_puts(&text, " has writes for a server that is not given any more: "
                                "give it again, or remove the folder");
            p->opt.log(p->opt.log_ctx, tsm_buf_cstr(&text));
        }
        tsm_buf_release(&text);
    }
    tsm_names_release(&names);
    return TSM_OK;
}

void tsm_proxy_close(struct tsm_proxy *p)
{
    if (!p)
        return;
    atomic_store(&p->stop, true);
    p->end_threads(p);
    tsm_catalog_close(p->catalog);
    for (size_t i = 0; i < p->servers.n; i++)
        tsm_lane_close(&p->servers.lanes[i]);
    if (p->release)
        p->release(p);
    tsm_free(p->servers.lanes);
    tsm_free(p);
}
