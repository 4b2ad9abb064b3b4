/*
 * query/plan/unit_cache.h: the parts of a unit that grow with all fields of its measurement.
 *
 * increase(*) has a plan for each field. These plans share one list of the fields, and one choice
 * of series with its copies of the columns in memory. For one thread.
 */
#ifndef TSM_QUERY_UNIT_CACHE_H
#define TSM_QUERY_UNIT_CACHE_H

#include "query/plan/plan.h"

/* It must outlive the plans that use it, and their shards must outlive it. */
struct tsm_unit_cache *tsm_unit_cache_new(void);
void tsm_unit_cache_free(struct tsm_unit_cache *c); /* NULL is allowed */

/* Each of these returns a place that holds NULL until the caller fills it. The cache frees what is
 * put there. The place is valid until the next call. u must not be listed yet. */
struct tsm_unit_field **tsm_unit_cache_fields(struct tsm_unit_cache *c, const struct tsm_unit *u);
/* condition: its text, with the types of its variables. */
struct tsm_choice **tsm_unit_cache_choice(struct tsm_unit_cache *c, const struct tsm_unit *u,
                                          struct tsm_str condition, struct tsm_period period);

#endif
