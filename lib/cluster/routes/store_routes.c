/* cluster/routes/store_routes.c: the endpoints that change the list of stores. */
#include "base/alloc.h"
#include "cluster/routes/cluster_routes.h"
#include "cluster/stores.h"
#include "api/call.h"
#include "base/banned.h"

static void change(struct tsm_request *r,
                   int (*run)(struct tsm_stores *s, const char *url, struct tsm_err *err))
{
    struct tsm_data_node *n = r->ctx;
    struct tsm_err err = {0};
    tsm_request_form(r);
    if (tsm_request_may_change(r) && tsm_call_need_admin(r)) {
        struct tsm_str url = tsm_request_value(r, TSM_STR("url"));
        char *text = tsm_strndup(url.p, url.n);
        int rc = n->stores ? run(n->stores, text, &err)
                           : tsm_err_set(&err, TSM_EUSAGE, "this node looks after no stores");
        if (rc == TSM_OK)
            tsm_request_status(r, TSM_HTTP_NO_CONTENT);
        else if (rc == TSM_EUSAGE || rc == TSM_EQUERY)
            tsm_request_error(r, TSM_HTTP_BAD_REQUEST, "%s", err.msg);
        else
            tsm_request_failed(r, rc, err.msg);
        tsm_free(text);
    }
    tsm_request_done(r);
}

static void add(struct tsm_request *r)
{
    change(r, tsm_stores_add);
}

static void take_out(struct tsm_request *r)
{
    change(r, tsm_stores_remove);
}

void tsm_cluster_post_store_add(struct tsm_request *r)
{
    tsm_request_hand_over(r, TSM_POOL_LOCAL, add);
}

void tsm_cluster_post_store_remove(struct tsm_request *r)
{
    tsm_request_hand_over(r, TSM_POOL_LOCAL, take_out);
}
