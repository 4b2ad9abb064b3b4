/*
 * cluster/sharding/announce.c: tells the other groups of a drop before its client gets the answer.
 *
 * The client may create the name again at once, and write. A node that has not heard of the drop
 * would acknowledge these points for the old database or policy, and then drop them with it.
 * Subscriptions are announced too: from the answer on, they get each write, or none.
 */
#include "cluster/sharding/sharding.h"

#include "base/account.h"
#include "base/time.h"
#include "influxql/parser.h"
#include "net/client/target.h"
#include "base/banned.h"

#define MEMBER_PATIENCE TSM_SEC
#define PATIENCE (2 * TSM_SEC) /* a proxy does not wait much longer for the change */

static bool is_urgent(const struct tsm_change *c)
{
    struct tsm_ast ast;
    bool does = tsm_parse_query(c->text, &ast, NULL) == TSM_OK && ast.nstatements == 1 &&
                (ast.statements[0].kind == TSM_STATEMENT_DROP_DATABASE ||
                 ast.statements[0].kind == TSM_STATEMENT_CREATE_SUBSCRIPTION ||
                 ast.statements[0].kind == TSM_STATEMENT_DROP_SUBSCRIPTION ||
                 ast.statements[0].kind == TSM_STATEMENT_DROP_RETENTION_POLICY);
    tsm_ast_release(&ast);
    return does;
}

static void tell(const struct tsm_sharding *n, const struct tsm_group_map *map,
                 const struct tsm_group_entry *g, struct tsm_str url, int64_t left)
{
    struct tsm_target *t;
    struct tsm_target_answer a = {0};
    struct tsm_err err = {0};
    char version[TSM_MAP_VERSION_SIZE];
    struct tsm_client_options client = n->client;
    client.timeout = client.connect_timeout = left < MEMBER_PATIENCE ? left : MEMBER_PATIENCE;
    if (left < TSM_MSEC || tsm_target_new(url, &client, NULL, &t, &err) != TSM_OK)
        return;
    tsm_map_version_print(map, version);
    const struct tsm_client_parameter parameters[] = {{"map", tsm_str_of(version)},
                                                      {"known", tsm_str_of(version)}};
    const struct tsm_client_request r = {
        .path = "/cluster/meta", .get = true, .parameters = parameters, .nparameters = 2};
    tsm_target_expect(t, map, g);
    (void)tsm_target_ask(t, &r, &a, &err); /* the drop is done all the same */
    tsm_target_answer_release(&a);
    tsm_target_free(t);
}

void tsm_node_announce(struct tsm_sharding *n, const struct tsm_change *c)
{
    const struct tsm_meta *m;
    if (!n->follower || !is_urgent(c) || tsm_engine_meta(n->engine, &m, NULL) != TSM_OK)
        return;
    struct tsm_account *account = tsm_account_enter(NULL);
    int64_t until = tsm_monotonic() + PATIENCE;
    for (size_t i = 0; i < m->map.ngroups; i++) {
        const struct tsm_group_entry *g = &m->map.groups[i];
        for (size_t k = 0; k < g->nmembers && g->id != m->map.keeper; k++)
            tell(n, &m->map, g, g->members[k].url, until - tsm_monotonic());
    }
    tsm_account_enter(account);
    tsm_meta_unref(m);
}
