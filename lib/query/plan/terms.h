/* query/plan/terms.h: the terms of a condition, which are the parts that AND joins. */
#ifndef TSM_QUERY_TERMS_H
#define TSM_QUERY_TERMS_H

#include "influxql/ast.h"

struct tsm_terms {
    struct tsm_expr **items;
    size_t n, cap;
};

/* Adds the terms of e. NULL is allowed. */
void tsm_terms_add(struct tsm_terms *t, const struct tsm_expr *e);
/* Joins and releases them. NULL: there were none. */
struct tsm_expr *tsm_terms_join(struct tsm_terms *t, struct tsm_arena *a);
void tsm_terms_release(struct tsm_terms *t);

/* Whether e has a node of this kind. NULL is allowed. */
bool tsm_expr_has(const struct tsm_expr *e, enum tsm_expr_kind kind);

#endif
