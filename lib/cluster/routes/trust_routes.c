/* cluster/routes/trust_routes.c: the endpoints for credentials. */
#include <inttypes.h>

#include "cluster/sharding/sharding.h"
#include "cluster/routes/cluster_routes.h"
#include "meta/meta_credentials.h"
#include "api/call.h"
#include "base/banned.h"

/* A credential must not bring about another one, which would outlast its revocation. */
static bool may_change(struct tsm_request *r)
{
    const struct tsm_sharding *n = tsm_node_sharding(r->ctx);
    if (!tsm_request_may_change(r) || !tsm_call_need_admin(r))
        return false;
    if (tsm_call(r)->enrolled)
        tsm_request_error(r, TSM_HTTP_FORBIDDEN, "this needs an administrator, not a credential");
    else if (tsm_follower_is_elsewhere(n->follower))
        tsm_request_failed(r, TSM_EBUSY, "this node is not of the first group");
    return !r->status;
}

static void answer(struct tsm_request *r, int rc, const struct tsm_err *err)
{
    if (rc == TSM_OK)
        tsm_request_status(r, TSM_HTTP_NO_CONTENT);
    else if (rc == TSM_EQUERY)
        tsm_request_error(r, TSM_HTTP_BAD_REQUEST, "%s", err->msg);
    else
        tsm_request_failed(r, rc, err->msg);
}

static void enrol(struct tsm_request *r)
{
    struct tsm_err err = {0};
    struct tsm_str hash = tsm_buf_view(&r->body),
                   holder = tsm_parameter(&r->url, TSM_STR("holder"));
    const struct tsm_credential_entry *own = tsm_call(r)->enrolled
                                                 ? tsm_meta_credential(tsm_call(r)->meta, hash)
                                                 : NULL;
    if (own && !own->revoked) /* the first answer was lost */
        tsm_request_status(r, TSM_HTTP_NO_CONTENT);
    else if (!tsm_call(r)->auth) /* nobody has checked the password */
        tsm_request_error(r, TSM_HTTP_NOT_FOUND, "without --auth there are no credentials");
    else if (may_change(r))
        answer(r, tsm_node_enrol(tsm_node_sharding(r->ctx), hash, holder, &err), &err);
    tsm_request_done(r);
}

static void revoke_credential(struct tsm_request *r)
{
    struct tsm_err err = {0};
    if (may_change(r))
        answer(r,
               tsm_node_revoke(tsm_node_sharding(r->ctx),
                               tsm_parameter(&r->url, TSM_STR("credential")), &err),
               &err);
    tsm_request_done(r);
}

void tsm_cluster_post_enrol(struct tsm_request *r)
{
    tsm_request_hand_over(r, TSM_POOL_LOCAL, enrol);
}

void tsm_cluster_post_revoke(struct tsm_request *r)
{
    tsm_request_hand_over(r, TSM_POOL_LOCAL, revoke_credential);
}

void tsm_cluster_get_is_group(struct tsm_request *r)
{
    const struct tsm_sharding *n = tsm_node_sharding(r->ctx);
    struct tsm_raft_status st;
    tsm_raft_status(n->raft, &st);
    const char *own = tsm_arena_printf(&r->arena, "%016" PRIx64, st.cluster);
    struct tsm_str url = tsm_parameter(&r->url, TSM_STR("url"));
    if (!st.cluster)
        tsm_request_failed(r, TSM_EBUSY, "this node has not joined its group yet");
    else if (url.n && (st.shut_out || !tsm_follower_has_url(n->follower, url)))
        tsm_request_error(r, TSM_HTTP_CONFLICT, "this node has another URL");
    else if (tsm_str_eq(tsm_parameter(&r->url, TSM_STR("id")), tsm_str_of(own)))
        tsm_request_status(r, TSM_HTTP_NO_CONTENT);
    else
        tsm_request_error(r, TSM_HTTP_CONFLICT, "this node is of another group");
}
