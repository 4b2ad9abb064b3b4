/* cluster/replay.c: takes the snapshots that keep entries out of a replay. */
#include "cluster/replay.h"

#include "base/alloc.h"
#include "influxql/parser.h"
#include "base/banned.h"

enum { WAIT_MS = 30000 };

/* DROP MEASUREMENT also removes the point that a replay accepts wrongly. */
static bool is_barrier(struct tsm_data_node *n, const struct tsm_change *c)
{
    struct tsm_ast ast = {0};
    bool is = tsm_node_rules(n).exact_replay &&
              atomic_load(&tsm_node_last_in(n, c->database)->conflict) > atomic_load(&n->stored) &&
              tsm_parse_query(c->text, &ast, NULL) == TSM_OK && ast.nstatements == 1 &&
              tsm_statement_deletes(ast.statements) &&
              ast.statements->kind != TSM_STATEMENT_DROP_MEASUREMENT;
    tsm_ast_release(&ast);
    return is || tsm_change_drops_field(c);
}

int tsm_replay_admit(struct tsm_data_node *n, const struct tsm_change *c, struct tsm_err *err)
{
    if (!is_barrier(n, c))
        return TSM_OK;
    pthread_mutex_lock(&n->mutex);
    struct tsm_err cause = n->snapshot_failure;
    pthread_mutex_unlock(&n->mutex);
    if (cause.code == TSM_OK && tsm_engine_trouble(n->engine, &cause) == TSM_OK)
        return TSM_OK;
    return tsm_err_set(err, TSM_EBUSY, "this delete is refused while snapshots fail: %.900s",
                       cause.msg);
}

int tsm_replay_guard(struct tsm_data_node *n, const struct tsm_change *c, struct tsm_err *err)
{
    if (!c)
        return n->nowed ? tsm_raft_checkpoint_before(n->raft, WAIT_MS, err) : TSM_OK;
    const struct tsm_log_rules rules = tsm_node_rules(n);
    bool barrier = rules.extensions && is_barrier(n, c);
    /* Members of 0.8.0 flush here, too. No replay depends on this snapshot. */
    bool first = n->grouped && !atomic_load(&n->stored);
    if ((!barrier && !first) || tsm_raft_checkpoint_before(n->raft, WAIT_MS, NULL) == TSM_OK)
        return TSM_OK;
    if (!barrier || (!rules.exact_replay && !atomic_load(&n->open))) /* as its release did */
        return TSM_OK;
    /* The applier goes on: the entry that ends the trouble may be the next. */
    TSM_GROW(n->owed, n->nowed + 1, n->capowed);
    int rc = tsm_node_freeze(n, atomic_load(&n->index) - 1, &n->owed[n->nowed], err);
    n->nowed += rc == TSM_OK;
    return rc == TSM_OK ? tsm_raft_checkpoint(n->raft, 0, err) : rc;
}
