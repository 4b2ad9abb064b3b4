/*
 * api/otlp.h: OpenTelemetry's metrics as points, in the schema "telegraf-prometheus-v1", which
 * InfluxData's exporter writes by default (influxdb-observability, otel2influx). A metric's name is
 * the measurement, and the attributes of resource, scope and data point are tags.
 *
 * The message is protobuf: ExportMetricsServiceRequest of opentelemetry-proto. Any bytes may come.
 */
#ifndef TSM_NET_API_OTLP_H
#define TSM_NET_API_OTLP_H

#include "api/point_maker.h"

/* What a message has besides its points. Descriptions, units and metadata do not count. */
struct tsm_otlp_dropped {
    /* Data points: */
    uint64_t exponential, unrecorded;
    struct tsm_maker_faults invalid;
    /* Parts of data points that are stored without them: */
    uint64_t not_finite, exemplars;
};

/* Appends the points, which borrow nothing from the message. A data point that cannot be stored
 * costs only itself. No two have the same series and time: deltas are added up, equal points are
 * one, and any other is invalid. TSM_EPARSE: it is no such message. Also fails as
 * tsm_maker_end(). */
int tsm_otlp_metrics(struct tsm_str message, struct tsm_points *out,
                     struct tsm_otlp_dropped *dropped, struct tsm_err *err);

#endif
