/* query/expr/calendar_call.h: months, date_part() and date_trunc(), for reduce.c. */
#ifndef TSM_QUERY_CALENDAR_CALL_H
#define TSM_QUERY_CALENDAR_CALL_H

#include "influxql/ast.h"

/* Both take reduced operands. NULL: the result is no constant, and no TSM_EXPR_DATE_PART. */
struct tsm_expr *tsm_fold_months(struct tsm_arena *a, const struct tsm_zone *zone,
                                 enum tsm_token op, const struct tsm_expr *l,
                                 const struct tsm_expr *r);
struct tsm_expr *tsm_fold_calendar_call(struct tsm_arena *a, const struct tsm_zone *zone,
                                        const struct tsm_expr *call);

/* For comparisons of date_part(). The number in a string; NULL: it has none. */
struct tsm_expr *tsm_part_number(struct tsm_arena *a, struct tsm_str text);
/* Comparisons with numbers that mean `part op re`, for a reduced part. NULL: there are none. */
struct tsm_expr *tsm_part_matches(struct tsm_arena *a, const struct tsm_expr *part,
                                  enum tsm_token op, const struct tsm_regex *re);

/* Months and these calls are wrong if they are left in a reduced expression: TSM_EQUERY with the
 * right form. NULL is allowed. */
int tsm_calendar_check(const struct tsm_expr *e, struct tsm_err *err);
/* TSM_EQUERY for something of the calendar that is compared with time, and is no time. */
int tsm_calendar_misuse(const struct tsm_expr *e, struct tsm_err *err);

#endif
