/* api/otlp_route.c: /v1/metrics: OpenTelemetry's messages (otlp.h) as writes, and their answers. */
#include <inttypes.h>

#include "base/protobuf.h"
#include "base/utf8.h"
#include "api/bucket.h"
#include "api/otlp.h"
#include "api/routes.h"
#include "api/spares.h"
#include "api/write.h"
#include "base/banned.h"

enum { RESPONSE_PARTIAL = 1, PARTIAL_REJECTED = 1, PARTIAL_MESSAGE = 2 }; /* field numbers */

#define PROTOBUF "application/x-protobuf"

/* A partial write is a success that tells what is missing. */
static bool answer(struct tsm_request *r, const struct tsm_write_result *result, uint64_t stored)
{
    const struct tsm_api_call *call = tsm_call(r);
    struct tsm_buf text = {0};
    if (result->code != TSM_OK)
        return false;
    const char *causes = tsm_write_report(r, result, stored);
    tsm_utf8_clean(&text, tsm_str_of(causes ? causes : ""));
    tsm_request_status(r, TSM_HTTP_OK);
    r->type = PROTOBUF;
    if (stored < call->points)
        tsm_pb_put_varint(&r->text, PARTIAL_REJECTED, call->points - stored);
    if (text.len)
        tsm_pb_put_bytes(&r->text, PARTIAL_MESSAGE, tsm_buf_view(&text));
    if (r->text.len)
        tsm_pb_wrap(&r->text, RESPONSE_PARTIAL, 0);
    tsm_buf_release(&text);
    return true;
}

static void withhold(struct tsm_request *r, const struct tsm_otlp_dropped *d)
{
    struct tsm_api_call *call = tsm_call(r);
    const struct tsm_write_loss losses[] = {
        {d->exponential, "exponential histograms cannot be stored: set "
                         "OTEL_EXPORTER_OTLP_METRICS_DEFAULT_HISTOGRAM_AGGREGATION="
                         "explicit_bucket_histogram"},
        {d->unrecorded, "points without a recorded value cannot be stored"},
        {d->not_finite, "fields that are NaN or infinite are left out"},
        {d->exemplars, "exemplars are left out: set OTEL_METRICS_EXEMPLAR_FILTER=always_off"},
    };
    tsm_write_losses(r, &d->invalid, losses, sizeof losses / sizeof *losses);
    call->withheld = d->invalid.points + d->exponential + d->unrecorded;
    TSM_API_COUNT(call->api, otlp_not_finite, d->not_finite);
    TSM_API_COUNT(call->api, otlp_exemplars, d->exemplars);
}

static bool is_supported(struct tsm_request *r)
{
    struct tsm_str encoding = r->content_encoding;
    if (!tsm_str_eq(tsm_media_type(r->content_type, &r->arena), TSM_STR(PROTOBUF)))
        tsm_request_error(r, TSM_HTTP_UNSUPPORTED_MEDIA_TYPE,
                          "metrics need Content-Type " PROTOBUF ": set OTEL_EXPORTER_OTLP_PROTOCOL="
                          "http/protobuf, or in JavaScript use "
                          "@opentelemetry/exporter-metrics-otlp-proto");
    else if (encoding.n && !tsm_str_eq(encoding, TSM_STR("gzip")) &&
             !tsm_str_eq(encoding, TSM_STR("identity")))
        tsm_request_error(r, TSM_HTTP_UNSUPPORTED_MEDIA_TYPE,
                          "unsupported Content-Encoding: set OTEL_EXPORTER_OTLP_COMPRESSION=gzip");
    return !r->status;
}

static bool read_points(struct tsm_request *r, struct tsm_points *points)
{
    struct tsm_otlp_dropped dropped;
    struct tsm_err err;
    TSM_API_COUNT(tsm_call(r)->api, write_bytes, r->body.len);
    if (r->body.len >= TSM_SPARES_BODY)
        tsm_spares_take_points(tsm_call(r)->api->spares, points);
    int rc = tsm_otlp_metrics(tsm_buf_view(&r->body), points, &dropped, &err);
    tsm_call(r)->answer = answer;
    if (rc == TSM_OK)
        withhold(r, &dropped);
    else
        tsm_write_undecoded(r, rc, &err);
    return rc == TSM_OK;
}

/* A header serves too, as some senders drop the parameters of a URL, or add the path behind it. */
void tsm_api_otlp_metrics(struct tsm_request *r)
{
    struct tsm_bucket to = {tsm_parameter(&r->url, TSM_STR("db")),
                            tsm_parameter(&r->url, TSM_STR("rp"))};
    struct tsm_bucket named = tsm_bucket_of(tsm_request_field(r, "X-Tsm-Database"));
    struct tsm_points points = {0};
    if (!to.database.n)
        to = (struct tsm_bucket){named.database, to.rp.n ? to.rp : named.rp};
    if (tsm_write_waits(r, to.database, to.rp))
        return;
    tsm_write_begin(r);
    TSM_API_COUNT(tsm_call(r)->api, otlp_writes, 1);
    if (!to.database.n && is_supported(r))
        tsm_request_error(r, TSM_HTTP_BAD_REQUEST,
                          "database is required: set OTEL_EXPORTER_OTLP_METRICS_HEADERS="
                          "X-Tsm-Database=NAME, or give the parameter db");
    if (!r->status && tsm_write_allowed(r, to.database) && is_supported(r) &&
        read_points(r, &points)) {
        tsm_write_points(r, to.database, to.rp, &points);
        return;
    }
    tsm_points_release(&points);
    tsm_write_finish(r);
}
