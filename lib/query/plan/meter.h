/*
 * query/plan/meter.h: the meter functions, which work on what lies between consecutive points:
 * increase(), time_weighted_mean(), and integral() in a strict statement.
 *
 * Each such call reads a hidden subquery. That has one row for each series, interval and set of
 * date parts, and the call is the sum() or mean() of these rows.
 */
#ifndef TSM_QUERY_PLAN_METER_H
#define TSM_QUERY_PLAN_METER_H

#include "query/expr/function_table.h"
#include "query/plan/compile.h"

#define TSM_METER_COLUMN TSM_STR("\nmeter") /* of the hidden subquery; no field has a line break */

struct tsm_meter {
    enum tsm_function fn;
    struct tsm_str field;
    enum tsm_data_type type; /* as which the field is read */
    int64_t unit;            /* of integral() */
    int64_t now;
    struct tsm_expr *when; /* the conditions on date parts; NULL: all times count */
    uint32_t parts;        /* a bit for each date part of GROUP BY */
    bool carry;            /* increase() also has a row for a series with only earlier points */
};

/* Completes m, and makes the hidden subquery for its call in c. TSM_EQUERY: the function does not
 * take the field's type, or the conditions do not tell which times count. */
int tsm_meter_compile(const struct tsm_compiled *c, struct tsm_meter *m, struct tsm_compiled *out,
                      struct tsm_err *err);

#endif
