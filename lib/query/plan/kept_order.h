/*
 * query/plan/kept_order.h: a daemon keeps the tags and the order of many series between queries.
 *
 * Their keys are scattered over an index, so reading and sorting them takes as long as reading one
 * field. A dashboard asks for the same series and tags again and again, at other times.
 * So the second such plan leaves a note at the shard's list of series, which lasts until a series
 * is added or a file changes.
 */
#ifndef TSM_QUERY_KEPT_ORDER_H
#define TSM_QUERY_KEPT_ORDER_H

#include "query/plan/plan.h"
#include "store/read/series_list.h"

struct tsm_kept_order {
    struct tsm_list_note note; /* first */
    /* What it is for: */
    struct tsm_str names; /* the plan's tags and dimensions */
    const struct tsm_shard_series *chosen;
    size_t nseries;
    /* As in struct tsm_unit: */
    const struct tsm_shard_series *series;
    struct tsm_str *values; /* equal ones are at the same address */
    const struct tsm_plan_set *sets;
    size_t nsets;
};

/* The order of all series of u->choice, which lives as long as that; or NULL. */
const struct tsm_kept_order *tsm_kept_order_find(const struct tsm_plan *p,
                                                 const struct tsm_unit *u);
/* Keeps the order of a unit that has its sets, if that is likely to pay. */
void tsm_kept_order_offer(const struct tsm_plan *p, const struct tsm_unit *u);

#endif
