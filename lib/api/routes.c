/* api/routes.c: method and path to handler. */
#include "api/routes.h"

#include "api/api.h"

#include "base/banned.h"

enum {
    BODY = TSM_ROUTE_BODY,
    WAITS = TSM_ROUTE_WAITS,
    GZIP = TSM_ROUTE_GZIP,
    BELOW = TSM_ROUTE_BELOW,
    LOGIN = TSM_API_LOGIN,
    PING = TSM_API_PING,
    METRICS = TSM_API_METRICS,
    QUIET = TSM_API_QUIET,
    WRITES = TSM_API_WRITES,
    OTLP = TSM_API_OTLP,
};

/* The methods of a path stand in the order of influxd's Allow header. */
static const struct tsm_route routes[] = {
    {"OPTIONS", "/query", 0, tsm_api_preflight},
    {"GET", "/query", LOGIN | WAITS | GZIP, tsm_api_query},
    {"POST", "/query", LOGIN | BODY | WAITS | GZIP, tsm_api_query},
    {"POST", "/hints", LOGIN | BODY | WAITS, tsm_api_hints},
    {"POST", "/source", LOGIN | BODY | WAITS, tsm_api_source},
    {"OPTIONS", "/write", 0, tsm_api_preflight},
    {"POST", "/write", LOGIN | BODY | WAITS | WRITES, tsm_api_write},
    {"POST", "/api/v2/write", LOGIN | BODY | WAITS | WRITES, tsm_api_write_v2},
    {"OPTIONS", "/api/v2/write", 0, tsm_api_preflight},
    {"POST", "/api/v2/delete", LOGIN | BODY | WAITS, tsm_api_delete},
    {"POST", "/api/v2/buckets", LOGIN | BODY | WAITS, tsm_api_buckets},
    {"GET", "/api/v2/buckets", LOGIN | WAITS, tsm_api_buckets},
    {"DELETE", "/api/v2/buckets/", LOGIN | BELOW | WAITS, tsm_api_buckets},
    {"GET", "/api/v2/buckets/", LOGIN | BELOW | WAITS, tsm_api_buckets},
    {"PATCH", "/api/v2/buckets/", LOGIN | BELOW | BODY | WAITS, tsm_api_buckets},
    {"POST", "/api/v3/write_lp", LOGIN | BODY | WAITS | WRITES, tsm_api_write_v3},
    {"POST", "/v1/metrics", LOGIN | BODY | WAITS | WRITES | OTLP, tsm_api_otlp_metrics},
    {"POST", "/api/v1/prom/write", LOGIN | BODY | WAITS, tsm_api_prometheus_write},
    {"POST", "/api/v1/prom/read", LOGIN | BODY | WAITS, tsm_api_prometheus_read},
    {"POST", "/api/v2/query", 0, tsm_api_flux},
    {"POST", "/edit", LOGIN | BODY | WAITS, tsm_api_edit},
    {"POST", "/flush", WAITS, tsm_api_flush},
    {"GET", "/ping", PING, tsm_api_ping},
    {"GET", "/status", PING, tsm_api_status},
    {"GET", "/health", PING, tsm_api_health},
    {"OPTIONS", "/health", 0, tsm_api_preflight},
    {"GET", "/ready", PING, tsm_api_ready},
    {"GET", "/metrics", METRICS | GZIP, tsm_api_metrics},
    {"GET", "/debug/vars", METRICS | WAITS | GZIP | QUIET, tsm_api_vars},
    {"GET", "/debug/requests", LOGIN | WAITS | GZIP | QUIET, tsm_api_requests},
};

struct tsm_routes tsm_api_routes(void)
{
    return (struct tsm_routes){.list = routes, .n = sizeof routes / sizeof *routes};
}
