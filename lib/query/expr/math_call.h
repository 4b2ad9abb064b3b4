/*
 * query/expr/math_call.h: InfluxQL's mathematical functions (math.h) over whole columns.
 */
#ifndef TSM_QUERY_MATH_CALL_H
#define TSM_QUERY_MATH_CALL_H

#include "query/context/sink.h"
#include "query/expr/function_table.h"

size_t tsm_math_args(enum tsm_function fn); /* 1 or 2 */
/* abs, ceil, floor, round: an integer stays an integer. Most others make a float of any number. */
bool tsm_math_keeps_type(enum tsm_function fn);
/* least, greatest: two numbers of one type keep it. */
bool tsm_math_chooses(enum tsm_function fn);
/* Computes such a function for n rows of integers, which are all signed or all unsigned. */
void tsm_math_choose(enum tsm_function fn, const struct tsm_cells *x, const struct tsm_cells *y,
                     size_t n, uint64_t *out);
/* Sets out[i] = fn(x[i], y[i]) for n rows. A constant column has one value, which stands for all
 * rows. If fn takes one argument, y is not read. */
void tsm_math_apply(enum tsm_function fn, const double *x, bool x_constant, const double *y,
                    bool y_constant, size_t n, double *out);

#endif
