/* cluster/routes/scrub_routes.c: checks and repairs files on request. */
#include "base/num.h"
#include "cluster/routes/cluster_routes.h"
#include "cluster/inventory/scrub.h"
#include "api/call.h"
#include "base/banned.h"

static int answer(struct tsm_request *r, struct tsm_err *err)
{
    struct tsm_str shard = tsm_parameter(&r->url, TSM_STR("shard"));
    uint64_t number, found;
    if (!tsm_parse_uint(shard.n ? shard : tsm_parameter(&r->url, TSM_STR("round")), &number))
        return tsm_err_set(err, TSM_EUSAGE, "'shard' or 'round' must be a number");
    if (!shard.n)
        return tsm_scrub_poll(r->ctx, tsm_parameter(&r->url, TSM_STR("member")), number, &r->text,
                              err);
    int rc = tsm_scrub_shard(r->ctx, number, &found, err);
    if (rc == TSM_OK) {
        r->type = "text/plain";
        tsm_buf_puts(&r->text, found ? "it is repaired" : "its data files are intact");
    }
    return rc;
}

static void serve(struct tsm_request *r)
{
    struct tsm_err err = {0};
    if (tsm_request_may_change(r) && tsm_call_need_admin(r)) {
        tsm_request_status(r, TSM_HTTP_OK);
        int rc = answer(r, &err);
        if (rc == TSM_ECORRUPT)
            tsm_request_error(r, TSM_HTTP_CONFLICT, "%s", err.msg);
        else if (rc == TSM_EUSAGE || rc == TSM_ENOTFOUND)
            tsm_request_error(r, TSM_HTTP_BAD_REQUEST, "%s", err.msg);
        else if (rc != TSM_OK)
            tsm_request_failed(r, rc, err.msg);
    }
    tsm_request_done(r);
}

void tsm_cluster_post_scrub(struct tsm_request *r)
{
    tsm_request_hand_over(r, TSM_POOL_LOCAL, serve);
}
