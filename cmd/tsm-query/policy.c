/* tsm-query/policy.c: parses a query, adds the retention policy, and prints the query again. */
#include "tsm-query/policy.h"

#include <strings.h>

#include "proxy/mirror/settle.h"
#include "base/banned.h"

/* Whether the statement has changed. */
static bool limit(struct tsm_statement *st, struct tsm_str rp, struct tsm_arena *a)
{
    struct tsm_show *s = &st->u.show;
    bool changed = false;
    if (st->kind != TSM_STATEMENT_DELETE && st->kind != TSM_STATEMENT_DROP_FIELD)
        return false;
    if (!s->nsources) {
        s->nsources = 1;
        s->sources = tsm_arena_calloc(a, sizeof *s->sources);
        s->sources->regex = tsm_expr_new(a, TSM_EXPR_REGEX);
        s->sources->regex->u.regex.text = TSM_STR(".*");
    }
    for (size_t i = 0; i < s->nsources; i++) {
        if (s->sources[i].rp.n)
            continue;
        s->sources[i].rp = rp;
        changed = true;
    }
    return changed;
}

/* Other queries need not be parsed here: a server may know more syntax. */
static bool may_delete(struct tsm_str text)
{
    for (size_t i = 0; i < text.n; i++)
        if ((text.n - i >= 6 && strncasecmp(text.p + i, "DELETE", 6) == 0) ||
            (text.n - i >= 4 && strncasecmp(text.p + i, "DROP", 4) == 0))
            return true;
    return false;
}

int tsm_policy_limit(const struct tsm_asker *a, struct tsm_str *text, struct tsm_buf *room,
                     struct tsm_err *err)
{
    struct tsm_ast ast = {0};
    bool changed = false, ours = true;
    if (!a->options.rp.n || !may_delete(*text))
        return TSM_OK;
    int rc = tsm_parse_query_bound(*text, NULL, a->options.dialect, &ast, err);
    for (size_t i = 0; i < ast.nstatements && rc == TSM_OK; i++) {
        changed |= limit(&ast.statements[i], a->options.rp, &ast.arena);
        tsm_buf_puts(room, i ? "; " : "");
        tsm_settle_print(room, &ast.statements[i]);
    }
    tsm_ast_release(&ast);
    if (rc != TSM_OK)
        return tsm_err_wrap(err, rc, "error parsing query");
    if (!changed)
        return TSM_OK;
    *text = tsm_buf_view(room);
    rc = a->client ? tsm_client_is_tsmkit(a->client, &ours, err) : TSM_OK;
    if (rc == TSM_OK && !ours)
        rc = tsm_err_set(
            err, TSM_EQUERY,
            "influxd may delete in all retention policies: name none if you mean that");
    return rc;
}
