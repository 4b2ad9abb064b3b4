/* query/plan/series_order.h: sorts series by the values of some tags, which also groups them. */
#ifndef TSM_QUERY_SERIES_ORDER_H
#define TSM_QUERY_SERIES_ORDER_H

#include "base/abbreviated.h"
#include "query/plan/plan.h"

/* Sorts the series of a unit, which must have some, by the plan's dimensions. tags: the index of
 * each in p->tags. Equal series keep their order. Each result has the `number` of a series in
 * the unit, and is `first` if its values differ from those before it. The caller frees them. */
struct tsm_abbreviated *tsm_order_series(const struct tsm_plan *p, const struct tsm_unit *u,
                                         const size_t *tags);

#endif
