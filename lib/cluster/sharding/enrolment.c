/* cluster/sharding/enrolment.c: a node's own credential, and those that the first group lists. */
#include "cluster/sharding/sharding.h"

#include <inttypes.h>
#include <stdio.h>

#include "meta/meta_credentials.h"
#include "api/freshness.h"
#include "base/banned.h"

static int propose(struct tsm_sharding *n, struct tsm_map_edit *e, struct tsm_err *err)
{
    e->group = tsm_node_group_id(n->node);
    return tsm_node_propose_edit(n->node, e, err);
}

int tsm_node_enrol(void *ctx, struct tsm_str hash, struct tsm_str holder, struct tsm_err *err)
{
    struct tsm_sharding *n = ctx;
    struct tsm_map_edit e = {
        .kind = TSM_MAP_CREDENTIAL, .state = 1, .hash = hash, .holder = holder};
    const struct tsm_meta *m;
    int rc = tsm_engine_meta(n->engine, &m, err);
    if (rc != TSM_OK)
        return rc;
    const struct tsm_credential_entry *c = tsm_meta_credential(m, hash);
    bool listed = c && !c->revoked;
    tsm_meta_unref(m);
    return listed ? TSM_OK : propose(n, &e, err);
}

int tsm_node_revoke(struct tsm_sharding *n, struct tsm_str id, struct tsm_err *err)
{
    const struct tsm_meta *m;
    int rc = tsm_node_check_current(n, err); /* a newer catalog would undo it */
    if (rc == TSM_OK)
        rc = tsm_engine_meta(n->engine, &m, err);
    if (rc != TSM_OK)
        return rc;
    const struct tsm_credential_entry *c = tsm_meta_credential_by_id(m, id);
    rc = c ? propose(n, &(struct tsm_map_edit){.kind = TSM_MAP_CREDENTIAL, .hash = c->hash}, err)
           : tsm_err_set(err, TSM_EQUERY, "there is no credential '%.*s'", (int)id.n, id.p);
    tsm_meta_unref(m);
    return rc;
}

void tsm_node_keep_credential(struct tsm_sharding *n, struct tsm_target *first)
{
    const struct tsm_meta *m;
    struct tsm_credential *c = n->client.credential;
    if (!c || tsm_engine_meta(n->engine, &m, NULL) != TSM_OK)
        return;
    if (first)
        tsm_target_keep_credential(first, m);
    else
        tsm_credential_keep(c, m, tsm_node_enrol, n);
    tsm_meta_unref(m);
}

int tsm_node_find_first(struct tsm_sharding *n, uint64_t group, struct tsm_target *first, bool *is,
                        struct tsm_err *err)
{
    const struct tsm_meta *m;
    int rc = tsm_engine_meta(n->engine, &m, err);
    if (rc != TSM_OK)
        return rc;
    tsm_target_expect(first, &m->map, NULL);
    tsm_meta_unref(m);
    char id[24];
    snprintf(id, sizeof id, "%016" PRIx64, group);
    const struct tsm_client_parameter p = {"id", tsm_str_of(id)};
    struct tsm_client_request r = {.path = "/cluster/is-group",
                                   .parameters = &p,
                                   .nparameters = 1,
                                   .get = true,
                                   .anonymous = true,
                                   .hurry = TSM_FRESHNESS_HURRY};
    struct tsm_target_answer a = {0};
    rc = tsm_target_ask(first, &r, &a, err);
    *is = rc == TSM_OK && a.head.status == 204;
    tsm_target_answer_release(&a);
    return rc == TSM_OK ? rc : tsm_err_wrap(err, rc, "the first group does not answer");
}
