/*
 * cluster/cardinality/series_limit.h: a node's limit on the series of each database. It rejects
 * before the log.
 *
 * As in influxd, the new series of a write are taken together or not at all; out of a spool, as
 * many as fit. Points of series that exist are always taken. So before a member rejects anything,
 * it catches up with its group, and waits for a count that knows of all deletes
 * (cluster/cardinality/series_census.h). Such a write is held, and a thread lets it go on. While a
 * database has no count, nothing is rejected.
 */
#ifndef TSM_CLUSTER_SERIES_LIMIT_H
#define TSM_CLUSTER_SERIES_LIMIT_H

#include "cluster/cardinality/series_census.h"

struct tsm_series_quota;
struct tsm_write;

/* It is off, and has no threads. */
struct tsm_series_quota *tsm_series_limit_new(struct tsm_data_node *n);
/* No write may be on its way any more. NULL is allowed. */
void tsm_series_limit_free(struct tsm_series_quota *l);
struct tsm_census *tsm_series_limit_census(struct tsm_series_quota *l);
/* 0: off. By one thread only. */
int tsm_series_limit_set(struct tsm_series_quota *l, uint64_t most, struct tsm_err *err);

/* Adds to w->conflicts, or sets w->code when the group does not answer. Then calls go_on(), at once
 * or later from the thread. Points after `latest` will be rejected anyway, and need no room. */
void tsm_series_limit_check(struct tsm_series_quota *l, struct tsm_write *w, int64_t latest,
                            void (*go_on)(struct tsm_write *w));
/* Every write that was checked ends here. The room that it has not used is free again. */
void tsm_series_limit_end(struct tsm_series_quota *l, struct tsm_write *w);

#endif
