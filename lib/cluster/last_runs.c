/* cluster/last_runs.c: what entries do to the last runs of continuous queries. */
#include "cluster/continuous.h"
#include "influxql/parser.h"
#include "base/banned.h"

/* The last run of a dropped query stays until the next call, which is before any CREATE. */
static void prune(struct tsm_data_node *n)
{
    const struct tsm_meta *m;
    if (tsm_engine_meta(n->engine, &m, NULL) != TSM_OK)
        return;
    pthread_mutex_lock(&n->mutex);
    tsm_last_runs_prune(&n->last_runs, m);
    pthread_mutex_unlock(&n->mutex);
    tsm_meta_unref(m);
}

/* NULL: the change creates no continuous query. The caller releases the tree. */
static const struct tsm_continuous_clauses *created_by(const struct tsm_change *c,
                                                       struct tsm_ast *ast)
{
    *ast = (struct tsm_ast){0};
    bool creates = !c->rules.old_catalog && c->text.n && !c->start && !c->expired &&
                   tsm_parse_query(c->text, ast, NULL) == TSM_OK && ast->nstatements == 1 &&
                   ast->statements[0].kind == TSM_STATEMENT_CREATE_CONTINUOUS_QUERY;
    return creates ? &ast->statements[0].u.continuous : NULL;
}

void tsm_node_runs_before(struct tsm_data_node *n, const struct tsm_change *c)
{
    struct tsm_ast ast;
    if (created_by(c, &ast))
        prune(n);
    tsm_ast_release(&ast);
}

void tsm_node_runs_after(struct tsm_data_node *n, const struct tsm_change *c)
{
    struct tsm_ast ast;
    const struct tsm_meta *m = NULL;
    const struct tsm_database *db = NULL;
    const struct tsm_continuous_clauses *query = created_by(c, &ast);
    if (query && tsm_engine_meta(n->engine, &m, NULL) == TSM_OK)
        db = tsm_meta_database(m, query->database);
    pthread_mutex_lock(&n->mutex);
    for (size_t i = 0; db && i < db->ncontinuous; i++)
        if (tsm_str_eq(db->continuous[i].name, query->name) &&
            !tsm_last_runs_find(&n->last_runs, db->name, query->name))
            tsm_last_runs_put(&n->last_runs, &(struct tsm_last_run){
                                                 .database = db->name,
                                                 .name = query->name,
                                                 .digest = tsm_last_runs_digest(&db->continuous[i]),
                                                 .born = c->index,
                                                 .progress = {.last = c->now, .fresh = true},
                                             });
    pthread_mutex_unlock(&n->mutex);
    tsm_meta_unref(m);
    tsm_ast_release(&ast);
}

int tsm_node_runs_apply(struct tsm_data_node *n, struct tsm_str body, struct tsm_err *err)
{
    struct tsm_last_runs told = {0};
    int rc = tsm_last_runs_decode(&told, body, err);
    prune(n);
    pthread_mutex_lock(&n->mutex);
    for (size_t i = 0; i < told.n; i++) {
        const struct tsm_last_run *run = &told.runs[i];
        const struct tsm_last_run *old = tsm_last_runs_find(&n->last_runs, run->database,
                                                            run->name);
        if (!old || old->born == run->born) /* else it was created again meanwhile */
            tsm_last_runs_put(&n->last_runs, run);
    }
    pthread_mutex_unlock(&n->mutex);
    tsm_last_runs_release(&told);
    return rc;
}

void tsm_node_runs_encode(struct tsm_data_node *n, struct tsm_buf *out)
{
    pthread_mutex_lock(&n->mutex);
    tsm_last_runs_encode(&n->last_runs, false, out);
    pthread_mutex_unlock(&n->mutex);
}

int tsm_node_runs_restore(struct tsm_data_node *n, struct tsm_str bytes, struct tsm_err *err)
{
    pthread_mutex_lock(&n->mutex);
    int rc = tsm_last_runs_decode(&n->last_runs, bytes, err);
    pthread_mutex_unlock(&n->mutex);
    return rc;
}
