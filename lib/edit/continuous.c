/* edit/continuous.c: finds the continuous queries that read or write what an edit changes. */
#include "edit/impl.h"
#include "influxql/extension.h"
#include "influxql/parser.h"
#include "base/banned.h"

struct search {
    const struct tsm_editor *e;
    struct tsm_str database; /* of the query */
    struct tsm_str name;     /* of the field or tag; empty: the whole measurement */
    bool named;
};

/* A search that fails counts as a match. */
static bool matches(const struct tsm_expr *regex, struct tsm_str name)
{
    return tsm_regex_match(regex->u.regex.re, name, NULL) != 0;
}

static bool is_ours(const struct search *s, const struct tsm_source *source)
{
    struct tsm_str name = s->e->command.measurement[TSM_BEFORE];
    return tsm_str_eq(source->database.n ? source->database : s->database, s->e->reader.database) &&
           (source->regex ? matches(source->regex, name) : tsm_str_eq(source->name, name));
}

static bool reads(const struct search *s, const struct tsm_select *q)
{
    for (size_t i = 0; i < q->nsources; i++)
        if (q->sources[i].subquery ? reads(s, q->sources[i].subquery) : is_ours(s, &q->sources[i]))
            return true;
    return false;
}

/* A wildcard for fields names its results after them. */
static bool find_name(void *search, const struct tsm_expr *e)
{
    struct search *s = search;
    bool all = e->kind == TSM_EXPR_CALL && e->u.call.nargs &&
               e->u.call.args[0]->kind == TSM_EXPR_WILDCARD;
    s->named |= (e->kind == TSM_EXPR_VAR && tsm_str_eq(e->u.var.name, s->name)) ||
                (e->kind == TSM_EXPR_DISTINCT && tsm_str_eq(e->u.string, s->name)) ||
                (e->kind == TSM_EXPR_REGEX && matches(e, s->name)) ||
                (s->e->command.field[TSM_BEFORE].n ? all : e->kind == TSM_EXPR_WILDCARD);
    return !all;
}

static bool uses(struct search *s, const struct tsm_select *q, struct tsm_arena *a)
{
    tsm_select_walk(q, find_name, s);
    for (size_t i = 0; i < q->nfields; i++)
        s->named |= tsm_str_eq(tsm_field_name(a, &q->fields[i]), s->name);
    return (s->named || !s->name.n) && (reads(s, q) || (q->target && is_ours(s, q->target)));
}

static void take_query(void *edit, const struct tsm_series_head *h, const struct tsm_cells *cells,
                       size_t row)
{
    const struct tsm_editor *e = edit;
    const struct tsm_edit_command *c = &e->command;
    struct search s = {e, h->name, c->tag->n ? *c->tag : *c->field, false};
    struct tsm_str name = tsm_copier_cell(h, cells, 0, row);
    struct tsm_ast ast = {0};
    struct tsm_err cause;
    bool known = tsm_parse_query(tsm_copier_cell(h, cells, 1, row), &ast, &cause) == TSM_OK &&
                 ast.nstatements && ast.statements->kind == TSM_STATEMENT_CREATE_CONTINUOUS_QUERY;
    if (!known || uses(&s, ast.statements->u.continuous.select, &ast.arena))
        e->opt->tell(
            e->opt->ctx,
            tsm_arena_printf(&ast.arena, "continuous query %.*s on %.*s %s %s, and is not changed",
                             (int)name.n, name.p, (int)h->name.n, h->name.p,
                             known ? "uses" : "may use", s.name.n ? s.name.p : c->measurement->p));
    tsm_ast_release(&ast);
}

int tsm_edit_tell_continuous(struct tsm_editor *e, struct tsm_err *err)
{
    return tsm_edit_ask(&e->reader, TSM_STR("SHOW CONTINUOUS QUERIES"), take_query, e, err);
}
