/* query/expr/feature.h: whether a SELECT uses more than the language of InfluxDB 1.x. */
#ifndef TSM_QUERY_FEATURE_H
#define TSM_QUERY_FEATURE_H

#include "influxql/ast.h"

struct tsm_feature {
    char name[64]; /* the first extension, such as "increase()"; empty if there is none */
    /* True if it has a function or a clause that InfluxDB lacks, other than the calendar,
     * round(x, n), JOIN, HAVING, ORDER BY and fill(carry). This decides results. */
    bool computes;
};

/* Searches a statement and its subqueries. */
struct tsm_feature tsm_select_feature(const struct tsm_select *s);
/* Searches an expression, which may be NULL. */
struct tsm_feature tsm_expr_feature(const struct tsm_expr *e);

#endif
