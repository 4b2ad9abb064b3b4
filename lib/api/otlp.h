/*
 * api/otlp.h: OpenTelemetry's metrics as points, in the schema "telegraf-prometheus-v1", which
 * InfluxData's exporter writes by default (influxdb-observability, otel2influx). A metric's name is
 * the measurement, and the attributes of resource, scope and data point are tags.
 *
 * The message is protobuf: ExportMetricsServiceRequest of opentelemetry-proto. Any bytes may come.
 */
#ifndef TSM_NET_API_OTLP_H
#define TSM_NET_API_OTLP_H

#include "api/key_cache.h"
#include "api/point_maker.h"

struct tsm_otlp_options {
    /* Remembers which series have a real point at their start time, so that a later request does
     * not replace it with 0. Not NULL. */
    struct tsm_key_cache *baselines;
    bool from_sdk; /* the request's headers say that an SDK has sent it, and no collector */
    /* For a group that cannot convert numbers yet (TSM_LEVEL_FIT): values have the type in which
     * they came, and counts are floats. */
    bool types_as_sent;
};

/* What a message has besides its points. Descriptions, units and metadata do not count. */
struct tsm_otlp_dropped {
    /* Data points: */
    uint64_t exponential, unrecorded;
    struct tsm_maker_faults invalid;
    /* Parts of data points that are stored without them: */
    uint64_t not_finite, exemplars;
    uint64_t zeros; /* No loss: points that were added at the start times of series. */
};

/* Appends the points, which borrow nothing from the message. A data point that cannot be stored
 * costs only itself. No two have the same series and time: deltas are added up, equal points are
 * one, and any other is invalid. A counter, cumulative histogram or summary that began at most ten
 * minutes earlier also gets a point with zeros at its start. TSM_EPARSE: it is no such message.
 * Also fails as tsm_maker_end(). */
int tsm_otlp_metrics(struct tsm_str message, const struct tsm_otlp_options *opt,
                     struct tsm_points *out, struct tsm_otlp_dropped *dropped, struct tsm_err *err);

#endif
