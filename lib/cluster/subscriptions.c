/* cluster/subscriptions.c: what client/subscribers.h needs of a data node. */
#include "cluster/subscriptions.h"

#include "cluster/data_node_impl.h"
#include "format/line_fit.h"
#include "api/freshness.h"
#include "base/banned.h"

static int render(void *node, struct tsm_str bytes, struct tsm_buf *lines, struct tsm_err *err)
{
    struct tsm_raft_entry entry;
    struct tsm_points points = {0};
    struct tsm_buf unpacked = {0};
    struct tsm_err why;
    size_t misfits = 0; /* a member of an older release may have accepted them */
    int rc = tsm_entry_decode((const uint8_t *)bytes.p, bytes.n, &entry, err);
    if (rc == TSM_OK)
        rc = tsm_entry_points(&entry, &unpacked, &points, err);
    if (rc == TSM_OK)
        tsm_points_settle(&points, entry.now);
    for (size_t i = 0; rc == TSM_OK && i < points.n; i++) {
        if (tsm_line_fits(&points.points[i], points.fields)) {
            tsm_line_point(lines, &points.points[i], points.fields);
            tsm_buf_byte(lines, '\n');
        } else if (misfits++ == 0) {
            tsm_line_misfit(points.points[i].raw_key, &why);
        }
    }
    if (misfits)
        tsm_node_say(node, "subscription: %zu points are not sent: %s", misfits, why.msg);
    tsm_points_release(&points);
    tsm_buf_release(&unpacked);
    return rc;
}

/* A member that is cut off from its group sends nothing: the others may have dropped the
 * subscription. Without the first group the copy of the catalog decides, as it does for writes. */
static bool catch_up(void *node)
{
    struct tsm_data_node *n = node;
    struct tsm_err err;
    if (n->service.enter && n->service.enter(n, TSM_STR(""), true, &err) != TSM_OK)
        return false;
    tsm_freshness_await(n->service.freshness, tsm_monotonic() - TSM_LEASE);
    return true;
}

void tsm_node_subscriptions_open(struct tsm_data_node *n, const struct tsm_data_node_options *opt)
{
    const struct tsm_subscribers_options o = {.memory = opt->subscriber_memory,
                                              .timeout = opt->subscriber_timeout,
                                              .ctx = n,
                                              .log = tsm_node_log,
                                              .render = render,
                                              .catch_up = catch_up};
    n->no_subscribers = opt->no_subscribers;
    n->subscribers = tsm_subscribers_new(&o);
    tsm_node_subscriptions_renew(n);
}

void tsm_node_subscriptions_renew(struct tsm_data_node *n)
{
    const struct tsm_meta *m;
    struct tsm_err err;
    if (!n->subscribers || n->no_subscribers)
        return;
    if (tsm_engine_meta(n->engine, &m, &err) == TSM_OK)
        tsm_subscribers_update(n->subscribers, m);
    else
        tsm_node_say(n, "subscriptions stay as they were: %s", err.msg);
    tsm_meta_unref(m);
}

/* There may be very many placements, and a copy of meta.db for each would slow a replay. */
static bool only_places(struct tsm_str bytes)
{
    struct tsm_arena arena = {0};
    struct tsm_map_edit e;
    bool only = tsm_map_edit_decode(bytes, &arena, &e, NULL) == TSM_OK &&
                (e.kind == TSM_MAP_PLACE || (e.kind == TSM_MAP_FOLLOW && !e.meta.n));
    tsm_arena_release(&arena);
    return only;
}

void tsm_node_subscriptions_changed(struct tsm_data_node *n, const struct tsm_change *c)
{
    if (!c->map.n || !only_places(c->map))
        tsm_node_subscriptions_renew(n);
}
