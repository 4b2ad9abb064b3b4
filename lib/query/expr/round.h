/* query/expr/round.h: round(x, digits). A half is rounded away from zero. */
#ifndef TSM_QUERY_ROUND_H
#define TSM_QUERY_ROUND_H

#include "influxql/ast.h"

/* Whether a reduced expression is such a call, with digits that are allowed. */
bool tsm_round_digits(const struct tsm_expr *e, int *digits);
/* TSM_EQUERY if it is one with other digits. */
int tsm_round_check(const struct tsm_expr *e, struct tsm_err *err);

/* Rounds the decimal number that x is printed as: 1.005 gives 1.01, although x is a little less. */
double tsm_round_float(double x, int digits);
/* These round towards zero where the result would overflow. */
int64_t tsm_round_integer(int64_t x, int digits);
uint64_t tsm_round_unsigned(uint64_t x, int digits);

#endif
