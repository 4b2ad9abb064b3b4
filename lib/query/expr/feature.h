/* query/expr/feature.h: which feature version (meta/level.h) a node needs to run a SELECT. */
#ifndef TSM_QUERY_FEATURE_H
#define TSM_QUERY_FEATURE_H

#include "influxql/ast.h"

struct tsm_feature {
    int level;     /* the feature version that is needed, or 0 for InfluxDB 1.x's own language */
    char name[64]; /* the form that needs this version, such as "increase()", for messages */
    /* True if it has a function or a clause that InfluxDB lacks, other than the calendar,
     * round(x, n), JOIN, HAVING, ORDER BY and fill(carry). Unlike `level`, this decides results. */
    bool computes;
};

/* Returns the form with the highest feature version in a statement and its subqueries. */
struct tsm_feature tsm_select_feature(const struct tsm_select *s);
/* Returns the form with the highest feature version in an expression, which may be NULL. */
struct tsm_feature tsm_expr_feature(const struct tsm_expr *e);

#endif
