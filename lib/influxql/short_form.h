/*
 * influxql/short_form.h: IN and BETWEEN. The parser turns them into comparisons in parentheses, so
 * a printed statement is plain InfluxQL.
 */
#ifndef TSM_INFLUXQL_SHORT_FORM_H
#define TSM_INFLUXQL_SHORT_FORM_H

#include "influxql/ast.h"

struct tsm_short_form {
    bool between, negated;
    const struct tsm_expr *subject;
    struct tsm_expr **values; /* the list, or both bounds */
    size_t n;
};

/* Whether e is known to be a tag, a string or a boolean. */
bool tsm_expr_has_no_order(const struct tsm_expr *e);
#define TSM_BETWEEN_NEEDS_ORDER \
    "BETWEEN takes numbers or time; for tags and strings write IN ('a', 'b') or =~ /^[a-c]/"

/* Why the comparisons would not mean what the form says; NULL: they do. */
const char *tsm_short_form_fault(const struct tsm_short_form *f);
/* The comparisons. They also replace f->values. */
struct tsm_expr *tsm_short_form_expand(struct tsm_arena *a, struct tsm_short_form *f);

/* Whether e is a result of tsm_short_form_expand(); and whether a query has one. */
bool tsm_expr_is_short_form(const struct tsm_expr *e);
bool tsm_ast_has_short_form(const struct tsm_ast *ast);
/* The x of a parsed x BETWEEN a AND b; NULL: e is something else. */
const struct tsm_expr *tsm_between_subject(const struct tsm_expr *e);

#endif
