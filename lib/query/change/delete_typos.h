/*
 * query/change/delete_typos.h: finds names in a condition that are plainly mistakes.
 *
 * An unknown name is an empty tag, and scripts rely on that. But then `staus != 'ok'`,
 * `host != "a"` and `'host' != 'a'` are true for all rows.
 */
#ifndef TSM_QUERY_DELETE_TYPOS_H
#define TSM_QUERY_DELETE_TYPOS_H

#include "base/err.h"
#include "base/names.h"
#include "influxql/ast.h"

/* What the measurements of a statement have. */
struct tsm_typo_schema {
    const struct tsm_name_set *keys; /* of the kinds TSM_DATA_TAG and TSM_DATA_ANY_FIELD */
    /* 1 if a series has this value of the tag; else 0 or an error. */
    int (*has_value)(void *ctx, struct tsm_str tag, struct tsm_str value, struct tsm_err *err);
    void *ctx;
};

/* Whether e names a field or a tag. */
bool tsm_delete_is_name(const struct tsm_expr *e);
/* Whether a reduced comparison is true for all series if its names are empty tags. */
bool tsm_delete_is_wide(const struct tsm_expr *term);

/* Whether some schema would make tsm_delete_check_typos() refuse the condition. */
bool tsm_delete_may_have_typo(const struct tsm_expr *condition);
/* TSM_EQUERY: the message has the form that was probably meant. */
int tsm_delete_check_typos(const struct tsm_expr *condition, const struct tsm_typo_schema *schema,
                           struct tsm_err *err);

#endif
