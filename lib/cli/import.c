/* cli/import.c: CREATE statements of input files. */
#include "cli/import.h"

#include "base/time.h"
#include "query/change/change.h"
#include "influxql/parser.h"
#include "base/banned.h"

static int run_on_engine(struct tsm_engine *e, const struct tsm_statement *st, struct tsm_err *err)
{
    static const struct tsm_str none = {"", 0};
    struct tsm_arena arena = {0};
    const struct tsm_meta *meta;
    struct tsm_change change;
    int rc = tsm_engine_meta(e, &meta, err);
    if (rc == TSM_OK)
        rc = tsm_change_of(st, meta, none, none, tsm_now(), &arena, &change, err);
    if (rc == TSM_OK)
        rc = tsm_change_apply(e, &change, err);
    tsm_meta_unref(meta);
    tsm_arena_release(&arena);
    return rc;
}

static int run(struct tsm_engine *e, struct tsm_remote_writer *w, const struct tsm_statement *st,
               struct tsm_err *err)
{
    if (e)
        return run_on_engine(e, st, err);
    struct tsm_buf text = {0};
    tsm_statement_print_again(&text, st);
    int rc = tsm_remote_writer_statement(w, tsm_buf_view(&text), err);
    tsm_buf_release(&text);
    return rc;
}

/* CREATE DATABASE d WITH … NAME p, of a database that has another policy: CREATE RETENTION POLICY p
 * ON d … */
static int add_policy(struct tsm_engine *e, struct tsm_remote_writer *w,
                      const struct tsm_statement *st, struct tsm_err *err)
{
    struct tsm_statement policy = *st;
    policy.kind = TSM_STATEMENT_CREATE_RETENTION_POLICY;
    policy.title = "CREATE RETENTION POLICY";
    if (!policy.u.ddl.has_replication)
        policy.u.ddl.replication = 1;
    policy.u.ddl.has_duration = policy.u.ddl.has_replication = true;
    return run(e, w, &policy, err);
}

int tsm_import_statement(struct tsm_engine *e, struct tsm_remote_writer *w, bool dry_run,
                         struct tsm_str text, struct tsm_err *err)
{
    struct tsm_ast ast;
    int rc = tsm_parse_query(text, &ast, err);
    for (size_t i = 0; i < ast.nstatements && rc == TSM_OK; i++) {
        const struct tsm_statement *st = &ast.statements[i];
        if (st->kind != TSM_STATEMENT_CREATE_DATABASE &&
            st->kind != TSM_STATEMENT_CREATE_RETENTION_POLICY)
            rc = tsm_err_set(
                err, TSM_EQUERY,
                "only CREATE DATABASE and CREATE RETENTION POLICY can stand in a file of points");
        else if (!dry_run)
            rc = run(e, w, st, err);
        if (rc == TSM_EQUERY && st->kind == TSM_STATEMENT_CREATE_DATABASE && st->u.ddl.name.n)
            rc = add_policy(e, w, st, err);
    }
    tsm_ast_release(&ast);
    return rc;
}
