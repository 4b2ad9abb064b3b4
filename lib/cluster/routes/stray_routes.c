/* cluster/routes/stray_routes.c: the list of a group's strays, and their number in the status. */
#include <inttypes.h>

#include "cluster/sharding/sharding.h"
#include "cluster/routes/cluster_routes.h"
#include "api/call.h"
#include "proxy/watch.h"
#include "base/banned.h"

static void give_strays(struct tsm_request *r)
{
    struct tsm_err err = {0};
    if (tsm_request_may_change(r) && tsm_call_need_admin(r) && tsm_call_enter(r)) {
        tsm_request_status(r, TSM_HTTP_OK);
        int rc = tsm_node_settle(r->ctx, true, &err);
        if (rc == TSM_OK)
            rc = tsm_node_find_strays(tsm_node_sharding(r->ctx), &r->text, &err);
        if (rc == TSM_OK)
            r->type = "application/octet-stream";
        else
            tsm_request_failed(r, rc, err.msg);
    }
    tsm_request_done(r);
}

void tsm_cluster_post_strays(struct tsm_request *r)
{
    tsm_request_hand_over(r, TSM_POOL_LOCAL, give_strays);
}

void tsm_cluster_put_strays(struct tsm_sharding *n, uint64_t own, struct tsm_buf *out)
{
    const struct tsm_meta *m;
    bool any = false;
    if (!n->follower || tsm_engine_meta(n->engine, &m, NULL) != TSM_OK)
        return;
    for (size_t i = 0; i < m->map.ngroups; i++) {
        const struct tsm_group_entry *g = &m->map.groups[i];
        uint64_t count = g->id == own ? atomic_load(&n->strays)
                                      : tsm_watch_group(n->watch, g->number).strays;
        if (count)
            tsm_buf_printf(out, ",%s{\"group\":%" PRIu64 ",\"measurements\":%" PRIu64 "}",
                           any ? "" : "\"strays\":[", g->number, count);
        any = any || count;
    }
    if (any)
        tsm_buf_byte(out, ']');
    tsm_meta_unref(m);
}
