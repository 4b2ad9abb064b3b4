/*
 * cluster/sharding/twin.c: a copy of the only node of a group. No other member can refuse it
 * (raft/addresses.h), so the first group does: before the map gets a new URL for such a node, it
 * asks at the old one.
 */
#include "cluster/sharding/sharding.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/time.h"
#include "client/target.h"
#include "base/banned.h"

enum { CONNECT_SECONDS = 3, ANSWER_SECONDS = 5 };

/* The old URL may be another name of the same node. So the question is who advertises it. */
static int ask(const struct tsm_sharding *n, uint64_t group, struct tsm_str url,
               struct tsm_err *err)
{
    char id[20];
    struct tsm_target *t;
    struct tsm_target_answer a = {0};
    struct tsm_err cause = {0};
    struct tsm_client_options client = n->client;
    client.connect_timeout = CONNECT_SECONDS * TSM_SEC;
    client.timeout = ANSWER_SECONDS * TSM_SEC;
    snprintf(id, sizeof id, "%016" PRIx64, group);
    const struct tsm_client_parameter parameters[] = {{"id", tsm_str_of(id)}, {"url", url}};
    const struct tsm_client_request r = {.path = "/cluster/is-group",
                                         .parameters = parameters,
                                         .nparameters = 2,
                                         .get = true,
                                         .anonymous = true};
    if (tsm_target_new(url, &client, NULL, &t, &cause) != TSM_OK)
        return TSM_OK; /* it never was a URL */
    int64_t began = tsm_monotonic();
    int rc = tsm_target_ask(t, &r, &a, &cause);
    if (rc == TSM_OK && a.head.status == 204)
        rc = tsm_err_set(err, TSM_ECONFLICT, "%s", tsm_target_name(t));
    else if (rc == TSM_EUNKNOWN && tsm_monotonic() - began > client.connect_timeout)
        rc = tsm_err_set(err, TSM_EBUSY, "this node may still run at %s: %s", tsm_target_name(t),
                         cause.msg);
    else
        rc = TSM_OK;
    tsm_target_answer_release(&a);
    tsm_target_free(t);
    return rc;
}

int tsm_node_check_twin(struct tsm_sharding *n, const struct tsm_map_edit *e, struct tsm_err *err)
{
    const struct tsm_meta *m;
    int rc = tsm_engine_meta(n->engine, &m, err);
    if (rc != TSM_OK)
        return rc;
    const struct tsm_group_entry *g = tsm_group_by_id(&m->map, e->group);
    if (g && g->nmembers == 1 && g->members->node == e->node &&
        !tsm_str_eq(g->members->url, e->url)) {
        struct tsm_account *account = tsm_account_enter(NULL);
        rc = ask(n, e->group, g->members->url, err);
        tsm_account_enter(account);
    }
    tsm_meta_unref(m);
    return rc;
}
