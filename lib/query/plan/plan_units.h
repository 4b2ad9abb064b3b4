/*
 * query/plan/plan_units.h: chooses the units whose series are listed and read. A shard is skipped
 * if none of its series passes the condition, or if other shards have all rows that are needed.
 */
#ifndef TSM_QUERY_PLAN_UNITS_H
#define TSM_QUERY_PLAN_UNITS_H

#include "query/plan/plan.h"

/* A SELECT needs only the first or last rows of each group. */
struct tsm_plan_end {
    bool last;
    uint64_t rows;
    const size_t *fields; /* of the plan: a row has a value of one of these */
    size_t nfields;
};

struct tsm_plan_needs {
    const struct tsm_plan_end *ends; /* none: all rows are needed */
    size_t nends;
    int64_t tmin, tmax; /* list() may leave out a key that has no value in this range */
    /* Sets *rows to a lower bound of the rows in which series s has a value of the field. It has
     * that key. Counting may stop at `enough`. */
    int (*count)(struct tsm_plan_needs *needs, const struct tsm_unit *u, size_t s, size_t field,
                 uint64_t enough, uint64_t *rows, struct tsm_err *err);
};

/* For plan_series.c. Leaves the units that p->needs asks for, after list() has set their series. */
typedef int tsm_unit_list_fn(void *ctx, struct tsm_unit *u);
int tsm_plan_list_units(struct tsm_plan *p, tsm_unit_list_fn *list, void *ctx, struct tsm_err *err);

/* Adds the units that tsm_plan_open() has left out. */
int tsm_plan_complete(struct tsm_plan *p, struct tsm_err *err);

#endif
