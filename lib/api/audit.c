/* api/audit.c: formats audit lines as key="value" pairs. The log escapes control bytes. */
#include "api/audit.h"

#include "base/map.h"
#include "base/time.h"
#include "influxql/parser.h"
#include "query/change/forecast.h"
#include "base/banned.h"

/* With these limits on values, all pairs fit into a line of the log. */
enum { VALUE_BYTES = 256, STATEMENT_BYTES = 2000 };

static void put(struct tsm_buf *out, const char *key, struct tsm_str value, size_t most)
{
    size_t i = 0;
    tsm_buf_printf(out, " %s=\"", key);
    for (size_t end = out->len + most; i < value.n && out->len < end; i++) {
        if (value.p[i] == '"' || value.p[i] == '\\' || !value.p[i])
            tsm_buf_byte(out, '\\');
        tsm_buf_add(out, value.p[i] ? &value.p[i] : "0", 1);
    }
    tsm_buf_puts(out, i < value.n ? "...\"" : "\"");
}

void tsm_audit_note_client(struct tsm_request *r)
{
    struct tsm_buf host = {0};
    if (tsm_call(r)->client.n)
        return;
    tsm_request_host(&host, r);
    tsm_call(r)->client = r->local ? TSM_STR("socket")
                                   : tsm_arena_str(&r->arena, tsm_buf_view(&host));
    tsm_buf_release(&host);
}

static void log_action(struct tsm_request *r, struct tsm_str action, struct tsm_str database,
                       const char *outcome, const char *error, bool repeats)
{
    struct tsm_buf b = {0};
    tsm_audit_note_client(r);
    tsm_buf_puts(&b, "audit:");
    put(&b, "user", r->user, VALUE_BYTES);
    put(&b, "client", tsm_call(r)->client, VALUE_BYTES);
    put(&b, "route", tsm_str_of(r->route->path), VALUE_BYTES);
    put(&b, "database", database, VALUE_BYTES);
    put(&b, "outcome", tsm_str_of(outcome), VALUE_BYTES);
    put(&b, "statement", action, STATEMENT_BYTES);
    if (*error)
        put(&b, "error", tsm_str_of(error), VALUE_BYTES);
    uint64_t key = tsm_hash(tsm_buf_view(&b)) + (uint64_t)(r->started / (60 * TSM_SEC));
    atomic_ullong *seen = tsm_call(r)->api->audited;
    for (size_t i = 0; i < TSM_AUDITED && repeats; i++)
        if (atomic_load(&seen[i]) == key)
            tsm_buf_reset(&b);
    for (size_t i = 0; i < TSM_AUDITED && repeats && b.len; i++)
        key = atomic_exchange(&seen[i], key);
    if (b.len && r->opt->log)
        r->opt->log(r->opt->log_ctx, tsm_buf_cstr(&b));
    tsm_buf_release(&b);
}

const char *tsm_audit_outcome(int code)
{
    return code == TSM_OK ? "ok" : code == TSM_EUNKNOWN ? "unknown" : "failed";
}

void tsm_audit_statement(struct tsm_request *r, const struct tsm_statement *st,
                         struct tsm_str database, const char *outcome, const char *error)
{
    struct tsm_buf text = {0};
    if (tsm_forecast_applies(st))
        database = st->u.ddl.database;
    else if (st->kind == TSM_STATEMENT_DROP_CONTINUOUS_QUERY)
        database = st->u.continuous.database;
    else if (st->kind == TSM_STATEMENT_DROP_SUBSCRIPTION)
        database = st->u.subscription.database;
    else if (st->kind != TSM_STATEMENT_DROP_USER && !tsm_statement_deletes(st))
        return;
    tsm_statement_print_again(&text, st);
    log_action(r, tsm_buf_view(&text), database, outcome, error, false);
    tsm_buf_release(&text);
}

void tsm_audit_change(struct tsm_request *r, const struct tsm_change *c, int code,
                      const struct tsm_err *err)
{
    struct tsm_ast ast = {0};
    if (c->text.n && tsm_parse_query(c->text, &ast, NULL) == TSM_OK && ast.nstatements)
        tsm_audit_statement(r, ast.statements, c->database, tsm_audit_outcome(code),
                            code == TSM_OK ? "" : err->msg);
    tsm_ast_release(&ast);
}

void tsm_audit_edit(struct tsm_request *r)
{
    if (!r->route || strcmp(r->route->path, "/edit") != 0 || r->status / 100 == 4)
        return;
    struct tsm_str step = tsm_parameter(&r->url, TSM_STR("step"));
    bool removes = tsm_str_eq(step, TSM_STR("remove"));
    if (removes || tsm_str_eq(step, TSM_STR("write")))
        log_action(r, tsm_str_of(removes ? "edit: remove values" : "edit: write values"),
                   tsm_parameter(&r->url, TSM_STR("db")), r->status / 100 == 2 ? "ok" : "unknown",
                   "", true);
}

/* Returns the line's place in this minute; TSM_AUDITED: it is there, or none is free. */
static size_t claim_place(atomic_ullong *places, struct tsm_str line)
{
    uint64_t minute = (uint64_t)(tsm_monotonic() / TSM_MINUTE) + 1;
    unsigned long long key = minute << 32 | (uint32_t)tsm_hash(line), seen = 0;
    for (size_t i = 0; i < TSM_AUDITED && seen != key; i++) {
        seen = atomic_load(&places[i]);
        if (seen >> 32 < minute && atomic_compare_exchange_strong(&places[i], &seen, key))
            return i;
    }
    return TSM_AUDITED;
}

void tsm_audit_failed_login(struct tsm_request *r, struct tsm_str user, const char *error)
{
    struct tsm_buf b = {0};
    tsm_audit_note_client(r);
    tsm_buf_puts(&b, "login failed:");
    put(&b, "user", user, VALUE_BYTES);
    put(&b, "client", tsm_call(r)->client, VALUE_BYTES);
    put(&b, "error", tsm_str_of(error), VALUE_BYTES);
    size_t place = claim_place(tsm_call(r)->api->failed_logins, tsm_buf_view(&b));
    if (place == TSM_AUDITED - 1)
        tsm_buf_puts(&b, " note=\"no more are logged in this minute\"");
    if (place < TSM_AUDITED && r->opt->log)
        r->opt->log(r->opt->log_ctx, tsm_buf_cstr(&b));
    tsm_buf_release(&b);
}
