/* client/subscriber_figures.h: the figures of subscriptions, as struct tsm_service wants
 * them. */
#ifndef TSM_NET_SUBSCRIBER_FIGURES_H
#define TSM_NET_SUBSCRIBER_FIGURES_H

#include "base/metric.h"
#include "client/subscribers.h"
#include "query/context/sink.h"

/* tsmkit_subscriber_*, for Prometheus. */
void tsm_subscribers_metrics(struct tsm_subscribers *s, struct tsm_metric_sink *out);
/* influxd's series "subscriber": one with the totals, and one for each destination. */
int tsm_subscribers_stats(struct tsm_subscribers *s, struct tsm_sink *sink, struct tsm_err *err);

#endif
