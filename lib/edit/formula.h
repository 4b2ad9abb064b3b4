/* edit/formula.h: evaluates the expression that `tsm-edit set-field` assigns, for one series. */
#ifndef TSM_EDIT_FORMULA_H
#define TSM_EDIT_FORMULA_H

#include "edit/chunk.h"
#include "influxql/ast.h"

/* tsm_edit_formula() calls take() for each time at which all fields of e have a value; if e names
 * no field, for each time of `field`. The result's type is TSM_NONE where a query would give null,
 * divide by zero or overflow an integer. A string is valid only during the call. */
typedef void tsm_edit_result_fn(void *ctx, int64_t time, enum tsm_type type, union tsm_value v);
int tsm_edit_formula(const struct tsm_expr *e, const struct tsm_edit_chunk *c,
                     const struct tsm_edit_series *s, struct tsm_str field,
                     tsm_edit_result_fn *take, void *ctx, struct tsm_err *err);

#endif
