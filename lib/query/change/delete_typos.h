/*
 * query/change/delete_typos.h: finds misspelt and wrongly quoted names in a delete's condition.
 *
 * An unknown name counts as an empty tag, and scripts rely on that. As a result, `staus != 'ok'`,
 * `host != "a"` and `'host' != 'a'` are true for all rows.
 */
#ifndef TSM_QUERY_DELETE_TYPOS_H
#define TSM_QUERY_DELETE_TYPOS_H

#include "base/err.h"
#include "base/names.h"
#include "influxql/ast.h"

/* The tag keys, field keys and tag values of the measurements that a statement names. */
struct tsm_typo_schema {
    const struct tsm_name_set *keys; /* tag keys (TSM_DATA_TAG), fields (TSM_DATA_ANY_FIELD) */
    /* Returns 1 if a series has this value of the tag, 0 if none has, or a negative error code. */
    int (*has_value)(void *ctx, struct tsm_str tag, struct tsm_str value, struct tsm_err *err);
    void *ctx;
};

/* Returns true if e names a field or a tag. */
bool tsm_delete_is_name(const struct tsm_expr *e);
/* Returns true if the constant-folded comparison holds for a series without tags or fields. */
bool tsm_delete_matches_all(const struct tsm_expr *term);

/* Returns false if tsm_delete_check_typos() would accept the condition with any schema. */
bool tsm_delete_may_have_typo(const struct tsm_expr *condition);
/* Fails with TSM_EQUERY if the condition has a likely typo. The message suggests a correction. */
int tsm_delete_check_typos(const struct tsm_expr *condition, const struct tsm_typo_schema *schema,
                           struct tsm_err *err);

#endif
