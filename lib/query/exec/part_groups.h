/*
 * query/exec/part_groups.h: GROUP BY date_part(). Each part is one more dimension of the SELECT's
 * groups, after its tags, which the answer does not tell apart. The SELECT reads a subquery,
 * and each of its rows or points (subquery_fold.h) goes to the group of its time.
 */
#ifndef TSM_QUERY_PART_GROUPS_H
#define TSM_QUERY_PART_GROUPS_H

#include "query/exec/run.h"

/* After the subqueries have inherited the other dimensions. */
void tsm_parts_add_dimensions(struct tsm_run *r);
/* Changes the numbers of n rows in r->groups from those of their tags to those with their parts. */
void tsm_parts_number(struct tsm_run *r, const int64_t *t, size_t n, uint32_t *series);
/* The values of a part for n series of r->series. */
void tsm_parts_values(const struct tsm_run *r, size_t part, const uint32_t *series, size_t n,
                      int64_t *out);

#endif
