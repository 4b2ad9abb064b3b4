/* influxql/extension.h: finds the forms that InfluxDB 1.x does not have (docs/extensions.md). */
#ifndef TSM_INFLUXQL_EXTENSION_H
#define TSM_INFLUXQL_EXTENSION_H

#include "influxql/ast.h"

/* The name of one such form, for a message; NULL: there is none. NULL is allowed for e. */
const char *tsm_expr_extension(const struct tsm_expr *e);
const char *tsm_select_extension(const struct tsm_select *s); /* also of its subqueries */

bool tsm_expr_is_call(const struct tsm_expr *e, const char *name);

/* Reads time(3mo, 1mo + 5d), whose first argument is in months. m->zone stays as it is. Returns
 * what is wrong, or NULL. */
const char *tsm_months_of(const struct tsm_expr *time, struct tsm_months *m);

#endif
