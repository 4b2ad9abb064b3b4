/* cluster/sharding/announce.c: acknowledges a catalog change only when it is in effect at every
 * reachable node and proxy. Other groups have to confirm a drop (meta/drops.h). */
#include "cluster/sharding/sharding.h"

#include "base/account.h"
#include "base/time.h"
#include "influxql/parser.h"
#include "proxy/watch.h"
#include "base/banned.h"

#define MEMBER_PATIENCE TSM_SEC
#define PATIENCE (2 * TSM_SEC) /* a proxy does not wait much longer for the change */

/* A request that names the map is answered only when the group has it in its log. */
static bool send_map(const struct tsm_sharding *n, const struct tsm_group_map *map,
                     const struct tsm_group_entry *g)
{
    struct tsm_target *t;
    struct tsm_err err = {0};
    char version[TSM_MAP_VERSION_SIZE];
    struct tsm_client_options client = n->client;
    client.timeout = client.connect_timeout = MEMBER_PATIENCE;
    if (tsm_watch_group(n->watch, g->number).stalls ||
        tsm_target_of_group(map, g, &client, NULL, &t, &err) != TSM_OK)
        return false;
    tsm_map_version_print(map, version);
    const struct tsm_client_parameter parameters[] = {
        {"map", tsm_str_of(version)}, {"known", tsm_str_of(version)}, {"quiet", TSM_STR("true")}};
    const struct tsm_client_request r = {
        .path = "/cluster/meta", .get = true, .parameters = parameters, .nparameters = 3};
    bool has = tsm_target_call(t, &r, NULL, &err) == TSM_OK;
    tsm_target_free(t);
    return has;
}

void tsm_node_confirm_drops(struct tsm_sharding *n, bool all)
{
    const struct tsm_meta *m;
    if (tsm_node_check_current(n, NULL) != TSM_OK || tsm_engine_meta(n->engine, &m, NULL) != TSM_OK)
        return;
    struct tsm_account *account = tsm_account_enter(NULL);
    int64_t until = tsm_monotonic() + PATIENCE;
    for (size_t i = 0; i < m->map.ngroups && tsm_monotonic() < until; i++) {
        const struct tsm_group_entry *g = &m->map.groups[i];
        const struct tsm_map_edit e = {
            .kind = TSM_MAP_CONFIRM, .group = g->id, .after = g->last_drop};
        /* Without --map, this directory has left its cluster. */
        if ((g->unconfirmed.n || (all && g->id != m->map.keeper)) &&
            (!n->follower || send_map(n, &m->map, g)) && g->unconfirmed.n)
            (void)tsm_node_propose_edit(n->node, &e, NULL); /* or with the leader's next round */
    }
    tsm_account_enter(account);
    tsm_meta_unref(m);
}

static bool is_taken(struct tsm_sharding *n, const struct tsm_statement *st, struct tsm_err *why)
{
    const struct tsm_meta *m;
    bool is = tsm_engine_meta(n->engine, &m, NULL) == TSM_OK &&
              tsm_statement_check_free(st, m, why) != TSM_OK;
    tsm_meta_unref(m);
    return is;
}

int tsm_node_change_here(struct tsm_sharding *n, const struct tsm_change *c, struct tsm_err *err)
{
    struct tsm_ast ast;
    struct tsm_err why = {0};
    if (tsm_node_change_is_own(c))
        return tsm_node_propose_change(n->node, c, err);
    bool one = tsm_parse_query(c->text, &ast, NULL) == TSM_OK && ast.nstatements == 1;
    const struct tsm_statement *st = one ? ast.statements : NULL;
    if (st && is_taken(n, st, &why))
        tsm_node_confirm_drops(n, false);
    struct tsm_change dated = *c;
    if (st && (st->kind == TSM_STATEMENT_CREATE_DATABASE ||
               st->kind == TSM_STATEMENT_CREATE_RETENTION_POLICY ||
               st->kind == TSM_STATEMENT_ALTER_RETENTION_POLICY))
        dated.now = tsm_node_time(n->node).now; /* becomes `created`, which proxies compare */
    int rc = why.code && is_taken(n, st, &why) ? tsm_err_set(err, TSM_EBUSY, "%s", why.msg)
                                               : tsm_node_propose_change(n->node, &dated, err);
    if (rc == TSM_OK)
        tsm_node_await_copies(n->node);
    if (rc == TSM_OK && st &&
        (st->kind == TSM_STATEMENT_DROP_DATABASE ||
         st->kind == TSM_STATEMENT_DROP_RETENTION_POLICY))
        tsm_node_confirm_drops(n, true);
    tsm_ast_release(&ast);
    return rc;
}
