/* query/restoring.c: finds the databases of a statement, and waits until they lose their marks. */
#include "query/restoring.h"

#include "base/time.h"
#include "base/wait.h"
#include "query/change/change.h"
#include "query/context/context.h"
#include "query/show/show_merge.h"
#include "base/banned.h"

static constexpr int64_t PATIENCE = 30 * TSM_SEC;
static constexpr int64_t PAUSE = 50 * TSM_MSEC;

static int check_database(const struct tsm_meta *m, struct tsm_str name, struct tsm_err *err)
{
    if (!tsm_is_restoring(tsm_meta_database(m, name)))
        return TSM_OK;
    struct tsm_buf quoted = {0};
    tsm_quote_ident(&quoted, name);
    const char *text = tsm_buf_cstr(&quoted);
    int rc = TSM_FAIL(err, TSM_EQUERY, TSM_REASON_RESTORING,
                      "the restore of %s has not finished: try again later. If it has failed, drop "
                      "the database and restore it again, or accept it as it is by DROP RETENTION "
                      "POLICY " TSM_RESTORING_POLICY " ON %s",
                      text, text);
    tsm_buf_release(&quoted);
    return rc;
}

int tsm_restoring_check(const struct tsm_meta *m, const struct tsm_source *sources, size_t n,
                        struct tsm_str database, struct tsm_err *err)
{
    int rc = n ? TSM_OK : check_database(m, database, err);
    for (size_t i = 0; i < n && rc == TSM_OK; i++) {
        const struct tsm_select *inner = sources[i].subquery;
        rc = inner ? tsm_restoring_check(m, inner->sources, inner->nsources, database, err)
                   : check_database(m, sources[i].database.n ? sources[i].database : database, err);
    }
    return rc;
}

static int check_statement(struct tsm_query_ctx *q, const struct tsm_statement *st,
                           struct tsm_err *err)
{
    const struct tsm_show *show = &st->u.show;
    const struct tsm_str database = q->opt->database;
    const bool selects = st->kind == TSM_STATEMENT_SELECT || st->kind == TSM_STATEMENT_EXPLAIN;
    if (!selects && !tsm_statement_deletes(st) && !tsm_show_reads_shards(st->kind))
        return TSM_OK;
    if (tsm_query_ctx_meta(q, &(struct tsm_err){}) != TSM_OK)
        return TSM_OK; /* The statement meets that error itself. */
    if (selects)
        return tsm_restoring_check(q->meta, st->u.select->sources, st->u.select->nsources, database,
                                   err);
    if (st->kind == TSM_STATEMENT_DROP_MEASUREMENT)
        return check_database(q->meta, database, err);
    if (!show->all_databases)
        return tsm_restoring_check(q->meta, show->sources, show->nsources,
                                   show->database.n ? show->database : database, err);
    int rc = TSM_OK;
    for (size_t i = 0; i < q->meta->ndatabases && rc == TSM_OK; i++)
        if (tsm_query_ctx_may(q, TSM_PRIVILEGE_READ, q->meta->databases[i].name))
            rc = check_database(q->meta, q->meta->databases[i].name, err);
    return rc;
}

int tsm_restoring_await(struct tsm_query_ctx *q, const struct tsm_statement *st,
                        struct tsm_err *err)
{
    struct tsm_query_control *control = q->opt->control;
    const int64_t until = tsm_monotonic() + PATIENCE;
    if (q->opt->reads_unfinished || q->opt->group) /* Whoever asks a group has checked. */
        return TSM_OK;
    /* Only a client's query can yield. The daemon's own work must not hold up its thread. */
    while (control && control->yield && tsm_monotonic() < until &&
           check_statement(q, st, &(struct tsm_err){}) != TSM_OK) {
        tsm_query_ctx_forget(q);
        tsm_control_yield(control, true);
        tsm_sleep(PAUSE, nullptr);
        tsm_control_yield(control, false);
        int rc = tsm_control_check(control, 0, err);
        if (atomic_load(&control->end) == TSM_END_TIMEOUT && check_statement(q, st, err) != TSM_OK)
            return TSM_EQUERY; /* with the cause in place of "query-timeout" */
        if (rc != TSM_OK)
            return rc;
    }
    return check_statement(q, st, err);
}
