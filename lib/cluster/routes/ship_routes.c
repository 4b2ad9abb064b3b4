/* cluster/routes/ship_routes.c: what tsm-ship asks the daemon of its directory. */
#include <inttypes.h>

#include "cluster/routes/cluster_routes.h"
#include "cluster/data_node_impl.h"
#include "cluster/inventory/files.h"
#include "cluster/readers.h"
#include "api/call.h"
#include "base/banned.h"

static const char *leader_of(const struct tsm_raft_group_member *members, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (members[i].leads)
            return members[i].address;
    return "nobody";
}

static void tell_of_files(struct tsm_request *r)
{
    struct tsm_data_node *n = r->ctx;
    struct tsm_raft_group_member members[TSM_RAFT_MEMBERS_MOST];
    struct tsm_raft_status st;
    struct tsm_err err;
    tsm_raft_status(n->raft, &st);
    if (n->grouped && st.leads) /* after a flush the leader lists all shards that have changed */
        (void)tsm_node_flush(n, NULL);
    if (!n->grouped) {
        tsm_request_status(r, TSM_HTTP_NO_CONTENT);
    } else if (st.leads && tsm_parameter(&r->url, TSM_STR("wait")).n &&
               tsm_files_wait_for_majority(n->files, &err) != TSM_OK) {
        tsm_request_error(r, TSM_HTTP_GATEWAY_TIMEOUT, "%s", err.msg);
    } else if (st.leads) {
        tsm_request_status(r, TSM_HTTP_OK);
        tsm_buf_printf(&r->text, "%016" PRIx64, st.cluster);
        if (tsm_parameter(&r->url, TSM_STR("members")).n)
            tsm_buf_printf(&r->text, " %u", (unsigned)st.members);
    } else {
        size_t count = tsm_raft_group(n->raft, members, TSM_RAFT_MEMBERS_MOST);
        count = count < TSM_RAFT_MEMBERS_MOST ? count : TSM_RAFT_MEMBERS_MOST;
        tsm_files_check_soon(n->files); /* the lead may have moved during the run */
        tsm_request_error(r, TSM_HTTP_CONFLICT, "%s leads the group", leader_of(members, count));
    }
    tsm_request_done(r);
}

void tsm_cluster_post_files(struct tsm_request *r)
{
    if (tsm_request_may_change(r) && tsm_call_need_admin(r))
        tsm_request_hand_over(r, TSM_POOL_LOCAL, tell_of_files);
    else
        tsm_request_done(r);
}

/* Whoever may name any URL makes the node send signed requests there: so no client of the network
 * may. */
static void read_object(struct tsm_request *r)
{
    struct tsm_err err = {0};
    struct tsm_buf silent = {0};
    if (!r->local) {
        tsm_request_error(r, TSM_HTTP_FORBIDDEN, "this is only done over the Unix socket");
    } else if (tsm_readers_ask(r->ctx, tsm_parameter(&r->url, TSM_STR("pool")),
                               tsm_parameter(&r->url, TSM_STR("object")), &silent,
                               &err) != TSM_OK) {
        tsm_request_error(r, TSM_HTTP_CONFLICT, "%s", err.msg);
    } else {
        tsm_request_status(r, TSM_HTTP_OK);
        tsm_buf_str(&r->text, tsm_buf_view(&silent));
    }
    tsm_buf_release(&silent);
    tsm_request_done(r);
}

void tsm_cluster_post_read_object(struct tsm_request *r)
{
    tsm_request_hand_over(r, TSM_POOL_LOCAL, read_object);
}
