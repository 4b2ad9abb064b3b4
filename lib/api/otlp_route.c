/* api/otlp_route.c: /v1/metrics: OpenTelemetry's messages (otlp.h) as writes, and their answers. */
#include <inttypes.h>

#include "base/protobuf.h"
#include "base/utf8.h"
#include "api/bucket.h"
#include "api/gate.h"
#include "api/otlp.h"
#include "api/otlp_json.h"
#include "api/routes.h"
#include "api/spares.h"
#include "api/write.h"
#include "meta/level.h"
#include "result/cell_text.h"
#include "base/banned.h"

enum { RESPONSE_PARTIAL = 1, PARTIAL_REJECTED = 1, PARTIAL_MESSAGE = 2 }; /* field numbers */

static bool is_json(struct tsm_request *r)
{
    return tsm_str_eq(tsm_media_type(r->content_type, &r->arena), TSM_STR("application/json"));
}

static void put_json(struct tsm_buf *out, uint64_t rejected, struct tsm_str causes)
{
    if (!rejected && !causes.n) {
        tsm_buf_puts(out, "{}\n");
        return;
    }
    tsm_buf_printf(
        out,
        "{\"partialSuccess\":{\"rejectedDataPoints\":\"%" PRIu64 "\",\"errorMessage\":", rejected);
    tsm_json_string(out, causes);
    tsm_buf_puts(out, "}}\n");
}

static void put_protobuf(struct tsm_buf *out, uint64_t rejected, struct tsm_str causes)
{
    if (rejected)
        tsm_pb_put_varint(out, PARTIAL_REJECTED, rejected);
    if (causes.n)
        tsm_pb_put_bytes(out, PARTIAL_MESSAGE, causes);
    if (out->len)
        tsm_pb_wrap(out, RESPONSE_PARTIAL, 0);
}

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
    bool json = is_json(r);
    r->type = json ? "application/json" : "application/x-protobuf";
    /* The service does not tell whether it has rejected data points, or the zeros added to them. */
    uint64_t rejected = call->points - (stored > call->zeros ? stored : call->zeros);
    (json ? put_json : put_protobuf)(&r->text, rejected, tsm_buf_view(&text));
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
    call->zeros = d->zeros;
    call->withheld = d->invalid.points + d->exponential + d->unrecorded;
    TSM_API_COUNT(call->api, otlp_not_finite, d->not_finite);
    TSM_API_COUNT(call->api, otlp_exemplars, d->exemplars);
}

/* Whether all groups that may get the points convert numbers to the types of their fields. */
static bool converts_numbers(const struct tsm_api_call *call)
{
    const struct tsm_service *s = call->api->service;
    const struct tsm_group_map *map = &call->meta->map;
    for (size_t i = 0; i < map->ngroups; i++)
        if (map->groups[i].level && map->groups[i].level < TSM_LEVEL_FIT)
            return false;
    return !s->level || s->level(s->ctx) >= TSM_LEVEL_FIT;
}

static bool read_points(struct tsm_request *r, struct tsm_points *points)
{
    const struct tsm_otlp_options opt = {
        .baselines = tsm_call(r)->api->keys,
        .from_sdk = tsm_str_starts(tsm_request_field(r, "User-Agent"), TSM_STR("OTel-OTLP-")),
        .types_as_sent = !converts_numbers(tsm_call(r))};
    struct tsm_otlp_dropped dropped;
    struct tsm_err err;
    TSM_API_COUNT(tsm_call(r)->api, write_bytes, r->body.len);
    if (r->body.len >= TSM_SPARES_BODY)
        tsm_spares_take_points(tsm_call(r)->api->spares, points);
    struct tsm_buf converted = {};
    bool json = is_json(r);
    int rc = json ? tsm_otlp_from_json(tsm_buf_view(&r->body), &converted, &err) : TSM_OK;
    if (rc == TSM_OK)
        rc = tsm_otlp_metrics(tsm_buf_view(json ? &converted : &r->body), &opt, points, &dropped,
                              &err);
    tsm_buf_release(&converted);
    tsm_call(r)->answer = answer;
    if (rc == TSM_OK)
        withhold(r, &dropped);
    else
        tsm_gate_undecoded(r, rc, &err);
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
    if (!to.database.n)
        tsm_request_error(r, TSM_HTTP_BAD_REQUEST,
                          "database is required: set OTEL_EXPORTER_OTLP_METRICS_HEADERS="
                          "X-Tsm-Database=NAME, or give the parameter db");
    if (!r->status && tsm_write_allowed(r, to.database) && tsm_gate_passes(r, TSM_GATE_OTLP) &&
        read_points(r, &points)) {
        tsm_write_points(r, to.database, to.rp, &points);
        return;
    }
    tsm_points_release(&points);
    tsm_write_finish(r);
}
