/*
 * query/plan/unit_cache.h: lets plans share data whose size grows with a measurement's field count.
 *
 * increase(*) has a plan for each field. For each shard, these plans share one list of fields and
 * one selection of series, with its copies of the memtable's columns. Not thread-safe.
 */
#ifndef TSM_QUERY_UNIT_CACHE_H
#define TSM_QUERY_UNIT_CACHE_H

#include "query/plan/plan.h"

/* Creates a cache through which query plans share their lists of fields and series. It must outlive
 * the plans that use it, and their shards must outlive it. */
struct tsm_unit_cache *tsm_unit_cache_new(void);
void tsm_unit_cache_free(struct tsm_unit_cache *c); /* NULL is allowed */

/* Returns the cache slot for the field list of u, one measurement in one shard, whose series must
 * not be listed yet. The slot holds NULL until the caller fills it, and is valid until the next
 * lookup. The cache frees the content. */
struct tsm_unit_field **tsm_unit_cache_fields(struct tsm_unit_cache *c, const struct tsm_unit *u);
/* Returns the cache slot for the series of u, one measurement in one shard, that match `condition`
 * in `period`. `condition` is the WHERE clause as text, with the types of its names. The slot holds
 * NULL until filled, and is valid until the next lookup. The cache frees the content. */
struct tsm_choice **tsm_unit_cache_choice(struct tsm_unit_cache *c, const struct tsm_unit *u,
                                          struct tsm_str condition, struct tsm_period period);

#endif
