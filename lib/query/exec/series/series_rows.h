/*
 * query/exec/series/series_rows.h: makes the rows of one series: joins its fields by time, and
 * applies the filter.
 *
 * With a driver, which is one of the fields, each of its values makes a row. Other fields are in
 * the row if they have a value at the same time. Without a driver, there is a row for each time at
 * which a wanted field has a value. Times ascend.
 */
#ifndef TSM_QUERY_ROWS_H
#define TSM_QUERY_ROWS_H

#include "query/exec/series/cursor.h"
#include "query/exec/operator.h"
#include "query/plan/plan.h"

#define TSM_NO_DRIVER SIZE_MAX

struct tsm_run;
struct tsm_row_reader; /* one per thread */

/* programs: those of the plan's filters, NULL for TSM_NO_FILTER. Their inputs are the columns of a
 * batch. */
struct tsm_row_reader *tsm_row_reader_new(const struct tsm_run *run,
                                          const struct tsm_expr_program *const *programs);
void tsm_row_reader_free(struct tsm_row_reader *r); /* NULL is allowed */

/* Begins with series s, an index in u->series. wanted: per field of the plan, whether its values
 * are given; it may be NULL beside a driver. Fields that only the filter needs are read, too. */
int tsm_row_reader_start(struct tsm_row_reader *r, const struct tsm_unit *u, size_t s,
                         const bool *wanted, size_t driver, int64_t tmin, int64_t tmax,
                         struct tsm_err *err);

/* For one who will read all rows of the unit, before any thread begins. Where a condition on few of
 * the fields may reject whole series, memory is first asked for these alone (tsm_live_glance()). */
void tsm_row_reader_glance(const struct tsm_row_reader *r, const struct tsm_unit *u);

/* A hint that a field of series s is read now, and then those after it or before it. What
 * memory has of them is copied in this order, many at a time. */
void tsm_unit_copy_ahead(const struct tsm_plan *p, const struct tsm_unit *u, size_t s, size_t field,
                         bool descending);
/* A hint that the series after s, or before it, are read next. Their keys are scattered over the
 * index, so each would wait for memory. */
void tsm_row_reader_warm(const struct tsm_row_reader *r, const struct tsm_unit *u, size_t s,
                         bool descending);

/* One of these three may follow the start. n is at least 1. */
void tsm_row_reader_limit(struct tsm_row_reader *r, size_t n); /* only the first n rows are given */
/* Only the rows at these ascending times of the range are given. They must pass the filter. */
void tsm_row_reader_only(struct tsm_row_reader *r, const int64_t *times, size_t n);
/* Skips to about the last n rows, counted before the filter. All rows from *from on are given. */
int tsm_row_reader_tail(struct tsm_row_reader *r, size_t n, int64_t *from, struct tsm_err *err);

/* Gives the next batch; n is 0 at the end, and only then. It is valid until the next call. Its
 * columns are the fields of the plan, then the tags, which are constant. It has `present`. */
int tsm_row_reader_next(struct tsm_row_reader *r, struct tsm_batch *batch, struct tsm_err *err);

/* For programs over such a batch; the context is the plan. */
tsm_input_of tsm_row_input;
/* Compiles all filters of the plan. The programs are in the plan's arena. */
const struct tsm_expr_program **tsm_filter_programs(struct tsm_plan *p);
/* Whether a filter of the plan, or TSM_NO_FILTER, reads this field. */
bool tsm_filter_reads(const struct tsm_plan *p, uint32_t filter, size_t field);

#endif
