/* proxy/map_route.c: serves the cluster map and the databases, encoded like meta.db. */
#include "proxy/map_route.h"

#include "proxy/catalog.h"
#include "base/banned.h"

static void give_map(struct tsm_request *r)
{
    struct tsm_api_call *call = tsm_call(r);
    if (tsm_call_need_admin(r) && tsm_call_enter(r)) {
        tsm_meta_unref(call->meta); /* the login has used an older copy */
        call->meta = NULL;
        if (tsm_call_need_meta(r)) {
            tsm_request_status(r, TSM_HTTP_OK);
            r->type = "application/octet-stream";
            const struct tsm_meta *m = tsm_call(r)->meta;
            const struct tsm_meta told = {.cluster_id = tsm_catalog_cluster(m), .map = m->map};
            tsm_meta_encode(&told, &r->text);
        }
    }
    tsm_request_done(r);
}

static void get_map(struct tsm_request *r)
{
    tsm_request_hand_over(r, TSM_POOL_LOCAL, give_map);
}

static int ask_server(void *meta, struct tsm_target *t, struct tsm_err *err)
{
    return tsm_catalog_ask(t, meta, err);
}

static void give_databases(struct tsm_request *r)
{
    struct tsm_meta m = {0};
    struct tsm_err err = {0};
    if (tsm_call_need_admin(r)) {
        if (tsm_servers_ask(r->ctx, 0, ask_server, &m, &err) == TSM_OK) {
            tsm_request_status(r, TSM_HTTP_OK);
            r->type = "application/octet-stream";
            tsm_meta_encode(&(struct tsm_meta){.databases = m.databases,
                                               .ndatabases = m.ndatabases,
                                               .map = m.map},
                            &r->text);
        } else {
            tsm_request_failed(r, TSM_EBUSY, err.msg);
        }
    }
    tsm_meta_release(&m);
    tsm_request_done(r);
}

static void get_databases(struct tsm_request *r)
{
    tsm_request_hand_over(r, TSM_POOL_LOCAL, give_databases);
}

struct tsm_routes tsm_proxy_map_route(struct tsm_servers *servers)
{
    static const struct tsm_route routes[] = {
        {"GET", "/proxy/map", TSM_API_LOGIN | TSM_ROUTE_WAITS, get_map},
        {"GET", "/proxy/databases", TSM_API_LOGIN | TSM_ROUTE_WAITS, get_databases},
    };
    return (struct tsm_routes){.list = routes, .n = sizeof routes / sizeof *routes, .ctx = servers};
}
