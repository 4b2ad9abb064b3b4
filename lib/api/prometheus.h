/*
 * api/prometheus.h: Prometheus' remote write and remote read as points and as InfluxQL, in the
 * mapping of influxdb v1.8 (prometheus/converters.go): a metric's name is the measurement, every
 * label (also __name__) a tag, the value the field "value". influxd drops samples that are no
 * finite number; here they are texts in the field "__marker__", and remote read gives them back.
 *
 * Messages are protobuf (prometheus/prompb/remote.proto, types.proto, and for remote write 2.0
 * io/prometheus/write/v2/types.proto) packed by snappy. Any bytes may come.
 */
#ifndef TSM_NET_PROMETHEUS_H
#define TSM_NET_PROMETHEUS_H

#include "api/point_maker.h"
#include "query/context/sink.h"

enum tsm_prometheus_version {
    TSM_PROMETHEUS_1, /* prometheus.WriteRequest */
    TSM_PROMETHEUS_2, /* io.prometheus.write.v2.Request */
    TSM_PROMETHEUS_UNKNOWN,
};

/* The message that a Content-Type names by its parameter "proto". Without one it is 1.0. */
enum tsm_prometheus_version tsm_prometheus_version_of(struct tsm_str content_type);

/* What a write has besides its points. Metadata does not count. */
struct tsm_prometheus_dropped {
    uint64_t not_finite; /* No loss: samples that became markers. */
    uint64_t histograms, exemplars;
    /* Samples with a wrong time or series; a malformed series is one. */
    struct tsm_maker_faults invalid;
};

/* All of these also fail when this thread's account does not allow the memory
 * (tsm_account_check()). */

/* Unpacks a body; TSM_ELIMIT when it would give more than limit bytes, TSM_EPARSE when it is no
 * snappy. */
int tsm_prometheus_unpack(const uint8_t *p, size_t n, size_t limit, struct tsm_buf *out,
                          struct tsm_err *err);

/* Appends the samples of a write; a series that is wrong costs only itself. Keys are in out's
 * arena, so that nothing borrows from the message. TSM_EUSAGE: it is of the other version.
 * TSM_EPARSE. Also fails as tsm_maker_end(). */
int tsm_prometheus_write(enum tsm_prometheus_version version, struct tsm_str message,
                         struct tsm_points *out, struct tsm_prometheus_dropped *dropped,
                         struct tsm_err *err);

/* A ReadRequest as InfluxQL, one SELECT per query. TSM_EPARSE. */
int tsm_prometheus_read(const uint8_t *p, size_t n, struct tsm_buf *influxql, struct tsm_err *err);

/* A sink that makes the ReadResponse of that query's answer. */
struct tsm_prometheus_answer;
struct tsm_prometheus_answer *tsm_prometheus_answer_new(void);
void tsm_prometheus_answer_free(struct tsm_prometheus_answer *a); /* NULL is allowed */
struct tsm_sink *tsm_prometheus_answer_sink(struct tsm_prometheus_answer *a);
/* Appends the response, packed. */
int tsm_prometheus_answer_pack(struct tsm_prometheus_answer *a, struct tsm_buf *out,
                               struct tsm_err *err);

#endif
