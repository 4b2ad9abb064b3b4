/* proxy/map_route.c: the response is a meta.db without databases and users. */
#include "proxy/map_route.h"

#include "meta/meta_db.h"
#include "base/banned.h"

static void give_map(struct tsm_request *r)
{
    struct tsm_call *call = tsm_call(r);
    if (tsm_call_need_admin(r) && tsm_call_enter(r)) {
        tsm_meta_unref(call->meta); /* the login has used an older copy */
        call->meta = NULL;
        if (tsm_call_need_meta(r)) {
            tsm_request_status(r, MHD_HTTP_OK);
            r->type = "application/octet-stream";
            tsm_meta_encode(&(struct tsm_meta){.map = tsm_call(r)->meta->map}, &r->text);
        }
    }
    tsm_request_done(r);
}

static void get_map(struct tsm_request *r)
{
    tsm_request_hand_over(r, TSM_POOL_LOCAL, give_map);
}

struct tsm_routes tsm_proxy_map_route(void)
{
    static const struct tsm_route route = {"GET", "/proxy/map", TSM_API_LOGIN | TSM_ROUTE_WAITS,
                                           get_map};
    return (struct tsm_routes){.list = &route, .n = 1};
}
