/* proxy/mirror/settle.c: parses a tree of its own, changes it in place, and prints it. */
#include "proxy/mirror/settle.h"

#include "base/time.h"
#include "influxql/short_form.h"
#include "query/expr/reduce.h"
#include "base/banned.h"

struct settler {
    struct tsm_settling s;
    struct tsm_arena *arena;
    bool changed;
};

static bool is_call(const struct tsm_expr *e, const char *name, size_t nargs)
{
    return e->kind == TSM_EXPR_CALL && e->u.call.nargs == nargs &&
           tsm_str_eq(e->u.call.name, tsm_str_of(name));
}

static void make_now(struct settler *t, struct tsm_expr *e)
{
    char text[TSM_TIME_TEXT_MAX];
    e->kind = TSM_EXPR_STRING;
    e->u.string = tsm_arena_str(t->arena, tsm_str(text, tsm_format_rfc3339(text, t->s.now)));
    t->changed = true;
}

static bool replace_now(void *settler, const struct tsm_expr *e)
{
    if (is_call(e, "now", 0))
        make_now(settler, (struct tsm_expr *)e);
    return true;
}

/* GROUP BY time(1h, now()) */
static void settle_offset(struct settler *t, struct tsm_expr *e)
{
    if (!is_call(e, "time", 2) || !is_call(e->u.call.args[1], "now", 0))
        return;
    struct tsm_expr *interval = e->u.call.args[0], *offset = e->u.call.args[1];
    if (interval->kind != TSM_EXPR_DURATION || interval->u.integer <= 0)
        return;
    offset->kind = TSM_EXPR_DURATION;
    offset->u.integer = t->s.now - tsm_time_truncate(t->s.now, interval->u.integer);
    t->changed = true;
}

static void settle_policy(struct settler *t, struct tsm_source *source)
{
    struct tsm_str name = source->database.n ? source->database : t->s.database;
    const struct tsm_database *db = t->s.meta ? tsm_meta_database(t->s.meta, name) : NULL;
    if (source->rp.n || !db || !db->default_rp.n)
        return;
    source->rp = db->default_rp;
    t->changed = true;
}

static void end_now(struct settler *t, struct tsm_select *s)
{
    struct tsm_expr *time = tsm_expr_new(t->arena, TSM_EXPR_VAR);
    struct tsm_expr *now = tsm_expr_new(t->arena, TSM_EXPR_STRING);
    time->u.var.name = TSM_STR("time");
    make_now(t, now);
    struct tsm_expr *end = tsm_expr_binary(t->arena, TSM_TOK_LTE, time, now);
    if (s->condition) {
        struct tsm_expr *before = tsm_expr_new(t->arena, TSM_EXPR_PAREN);
        before->u.paren = s->condition;
        before->height = s->condition->height + 1;
        end = tsm_expr_binary(t->arena, TSM_TOK_AND, before, end);
    }
    s->condition = end;
}

/* ends: a query around this one has an end in time. What is malformed is left to the server. */
static void settle_select(struct settler *t, struct tsm_select *s, bool ends)
{
    struct tsm_time_range range = {0};
    struct tsm_expr *rest;
    struct tsm_err err;
    int64_t interval = 0;
    bool sound = !tsm_select_interval(s, &interval) &&
                 (!s->condition || tsm_condition_split(t->arena, s->condition, t->s.now,
                                                       s->location, &rest, &range, &err) == TSM_OK);
    tsm_expr_walk(s->condition, replace_now, t);
    for (size_t i = 0; i < s->ndimensions; i++)
        settle_offset(t, s->dimensions[i]);
    ends |= range.has_max;
    if (sound && interval && !ends)
        end_now(t, s);
    if (s->target)
        settle_policy(t, s->target);
    for (size_t i = 0; i < s->nsources; i++) {
        if (s->sources[i].subquery)
            settle_select(t, s->sources[i].subquery, ends || interval);
        else
            settle_policy(t, &s->sources[i]);
    }
}

static void settle_statement(struct settler *t, struct tsm_statement *st)
{
    switch (st->kind) {
    case TSM_STATEMENT_SELECT:
        settle_select(t, st->u.select, false);
        break;
    case TSM_STATEMENT_DELETE:
    case TSM_STATEMENT_DROP_SERIES:
        tsm_expr_walk(st->u.show.condition, replace_now, t);
        t->changed |= tsm_reduce_calendar(t->arena, st->u.show.condition, t->s.now);
        break;
    case TSM_STATEMENT_CREATE_DATABASE:
    case TSM_STATEMENT_DROP_DATABASE:
    case TSM_STATEMENT_CREATE_RETENTION_POLICY:
    case TSM_STATEMENT_ALTER_RETENTION_POLICY:
    case TSM_STATEMENT_DROP_RETENTION_POLICY:
        t->s.meta = NULL;
        break;
    default:
        break;
    }
}

void tsm_settle_print(struct tsm_buf *out, const struct tsm_statement *st)
{
    bool creates = st->kind == TSM_STATEMENT_CREATE_USER;
    if (!creates && st->kind != TSM_STATEMENT_SET_PASSWORD) {
        tsm_statement_print_again(out, st);
        return;
    }
    tsm_buf_puts(out, creates ? "CREATE USER " : "SET PASSWORD FOR ");
    tsm_quote_ident(out, st->u.user.name);
    tsm_buf_puts(out, creates ? " WITH PASSWORD " : " = ");
    tsm_quote_string(out, st->u.user.password);
    if (creates && st->u.user.admin)
        tsm_buf_puts(out, " WITH ALL PRIVILEGES");
}

void tsm_settle_print_all(struct tsm_buf *out, const struct tsm_ast *ast)
{
    for (size_t i = 0; i < ast->nstatements; i++) {
        tsm_buf_puts(out, i ? "; " : "");
        tsm_settle_print(out, &ast->statements[i]);
    }
}

int tsm_settle_query(struct tsm_str text, const struct tsm_settling *s, struct tsm_buf *out,
                     struct tsm_err *err)
{
    struct tsm_ast ast = {0};
    struct settler t = {*s, &ast.arena, s->bindings && s->bindings->n};
    int rc = tsm_parse_query_bound(text, s->bindings, s->dialect, &ast, err);
    for (size_t i = 0; i < ast.nstatements && rc == TSM_OK; i++)
        settle_statement(&t, &ast.statements[i]);
    if (rc == TSM_OK && (t.changed || tsm_ast_has_short_form(&ast)))
        tsm_settle_print_all(out, &ast);
    else if (rc == TSM_OK)
        tsm_buf_str(out, text);
    tsm_ast_release(&ast);
    return rc;
}
