/* api/figures.c: the figures of the server for Prometheus: /metrics. */
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "base/metric.h"
#include "api/call.h"
#include "api/routes.h"

#include "base/banned.h"

static uint64_t resident_bytes(void)
{
    unsigned long size = 0, resident = 0;
    FILE *f = fopen("/proc/self/statm", "re");
    if (!f)
        return 0;
    if (fscanf(f, "%lu %lu", &size, &resident) != 2)
        resident = 0;
    fclose(f);
    return (uint64_t)resident * (uint64_t)sysconf(_SC_PAGESIZE);
}

static double cpu_seconds(void)
{
    struct timespec t;
    return clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t) == 0
               ? (double)t.tv_sec + (double)t.tv_nsec / 1e9
               : 0;
}

static uint64_t load(const atomic_ullong *v)
{
    return atomic_load_explicit(v, memory_order_relaxed);
}

static long long memory_held(const struct tsm_api *api)
{
    long long held = api->service->requests ? atomic_load(&api->service->requests->held) : 0;
    return held > 0 ? held : 0;
}

void tsm_api_metrics(struct tsm_request *r)
{
    struct tsm_api *api = tsm_call(r)->api;
    const struct tsm_api_figures *c = &api->figures;
    const struct tsm_http_figures *http = tsm_http_figures(r->server);
    struct tsm_metric_sink *out = &(struct tsm_metric_sink){&r->text, tsm_call_sees_names(r)};
    tsm_request_status(r, TSM_HTTP_OK);
    r->type = "text/plain; version=0.0.4; charset=utf-8";
    const struct tsm_metric figures[] = {
        {"tsm_http_requests_total", "Requests.", load(&http->requests)},
        {"tsm_http_query_requests_total", "Requests for /query.", load(&c->query_requests)},
        {"tsm_http_write_requests_total", "Requests for /write.", load(&c->write_requests)},
        {"tsm_http_ping_requests_total", "Requests for /ping.", load(&c->ping_requests)},
        {"tsm_http_prometheus_write_requests_total", "Requests for remote write.",
         load(&c->prometheus_writes)},
        {"tsm_http_prometheus_read_requests_total", "Requests for remote read.",
         load(&c->prometheus_reads)},
        {"tsm_http_prometheus_not_finite_total",
         "Samples that were stale markers, NaN or infinite.", load(&c->prometheus_not_finite)},
        {"tsm_http_prometheus_exemplars_total", "Exemplars, which are not stored.",
         load(&c->prometheus_exemplars)},
        {"tsm_http_otlp_requests_total", "Requests with OpenTelemetry's metrics.",
         load(&c->otlp_writes)},
        {"tsm_http_otlp_not_finite_total", "Fields that were NaN or infinite, and left out.",
         load(&c->otlp_not_finite)},
        {"tsm_http_otlp_exemplars_total", "Exemplars, which are not stored.",
         load(&c->otlp_exemplars)},
        {"tsm_http_write_bytes_total", "Bytes of line protocol, unpacked.", load(&c->write_bytes)},
        {"tsm_http_query_response_bytes_total", "Bytes of answers, before packing.",
         load(&c->query_bytes)},
        {"tsm_http_points_written_total", "Points that were stored.", load(&c->points_written)},
        {"tsm_http_points_dropped_total", "Points of a partial write that were not stored.",
         load(&c->points_dropped)},
        {"tsm_http_points_failed_total", "Points of writes that failed.", load(&c->points_failed)},
        {"tsm_http_auth_failures_total", "Requests with wrong credentials.",
         load(&c->auth_failures)},
        {"tsm_http_client_errors_total", "Answers with status 4xx.", load(&http->client_errors)},
        {"tsm_http_server_errors_total", "Answers with status 5xx.", load(&http->server_errors)},
        {"tsm_http_busy_total", "Requests that were asked to come again.",
         load(&http->refused_busy)},
        {"tsm_http_request_seconds_total", "Time spent on requests.",
         load(&http->request_nanoseconds) / 1e9},
        {"tsm_http_query_seconds_total", "Time spent on queries.",
         load(&c->query_nanoseconds) / 1e9},
        {"tsm_http_write_seconds_total", "Time spent on writes.",
         load(&c->write_nanoseconds) / 1e9},
        {"tsm_http_requests_active", "Requests under way.", load(&http->requests_active)},
        {"tsm_http_writes_active", "Writes under way.", load(&c->writes_active)},
        {"tsm_http_body_bytes", "Memory of bodies that are being received.",
         load(&http->body_bytes)},
        {"tsm_http_certificate_expiry_seconds",
         "End of the HTTPS certificate, since 1970; 0: none.", load(&http->certificate_expiry)},
        {"tsm_request_memory_bytes", "Memory of all requests: bodies, queries and answers.",
         (double)memory_held(api)},
        {"tsm_queries_active", "Queries that run.",
         api->service->tasks ? (double)tsm_tasks_count(api->service->tasks) : 0},
        {"process_resident_memory_bytes", "Resident memory.", (double)resident_bytes()},
        {"process_cpu_seconds_total", "CPU time, user and system.", cpu_seconds()},
        {"process_start_time_seconds", "Start of the server, since 1970.",
         (double)api->started / 1e9},
    };
    size_t n = sizeof figures / sizeof *figures;
    tsm_metrics_print(out, (struct tsm_metrics){"", NULL, NULL, figures, 1, n});
    if (api->service->metrics)
        api->service->metrics(api->service->ctx, out);
    if (tsm_call(r)->opt->metrics)
        tsm_call(r)->opt->metrics(tsm_call(r)->opt->metrics_ctx, out);
}
