/* api/ping.c: whether the server is alive and well, and endpoints with fixed answers. */
#include "base/map.h"
#include "base/time.h"
#include "api/call.h"
#include "api/routes.h"
#include "result/cell_text.h"
#include "api/freshness.h"
#include "base/banned.h"

/* OPTIONS: a browser asks whether a page may send requests. tsm_call_begin() has said that. */
void tsm_api_preflight(struct tsm_request *r)
{
    r->type = NULL;
    tsm_request_status(r, TSM_HTTP_OK);
}

void tsm_api_ping(struct tsm_request *r)
{
    struct tsm_str verbose = tsm_parameter(&r->url, TSM_STR("verbose"));
    TSM_API_COUNT(tsm_call(r)->api, ping_requests, 1);
    if (!verbose.n || tsm_str_eq(verbose, TSM_STR("0")) || tsm_str_eq(verbose, TSM_STR("false"))) {
        tsm_request_status(r, TSM_HTTP_NO_CONTENT);
        return;
    }
    tsm_request_status(r, TSM_HTTP_OK);
    tsm_buf_puts(&r->text, "{\"version\":");
    tsm_json_string(&r->text, tsm_str_of(tsm_dialect_release(tsm_call(r)->opt->dialect)));
    tsm_buf_byte(&r->text, '}');
}

void tsm_api_status(struct tsm_request *r)
{
    TSM_API_COUNT(tsm_call(r)->api, status_requests, 1);
    tsm_request_status(r, TSM_HTTP_NO_CONTENT);
}

/* Once for as long as the cause stays the same: health checks come often. */
static void log_withheld(struct tsm_request *r, struct tsm_err cause)
{
    uint64_t hash = tsm_hash(tsm_str_of(cause.msg)) | 1;
    if (atomic_exchange(&tsm_call(r)->api->health_logged, hash) == hash || !r->opt->log)
        return;
    tsm_err_wrap(&cause, cause.code, "health");
    r->opt->log(r->opt->log_ctx, cause.msg);
}

void tsm_api_add_warnings(struct tsm_request *r, struct tsm_err *err)
{
    struct tsm_buf text = {0};
    tsm_buf_puts(&text, err->msg);
    if (tsm_call(r)->opt->warnings)
        tsm_call(r)->opt->warnings(&text);
    if (text.len > strlen(err->msg))
        tsm_err_set(err, err->code, "%s", tsm_buf_cstr(&text) + (err->msg[0] ? 0 : strlen("; ")));
    tsm_buf_release(&text);
}

/* influxd always answers "pass". Ours answers "fail" when the service cannot take in writes, with
 * the reason. A shard whose files cannot be written is told as well, but the others work: "pass".
 * The reason may name databases and files, so only users who may read them all get it. */
void tsm_api_health(struct tsm_request *r)
{
    struct tsm_err err = {0};
    bool stranger = !tsm_call_sees_names(r);
    const struct tsm_service *s = tsm_call(r)->api->service;
    bool well = !s->health || s->health(s->ctx, &err) == TSM_OK;
    if (well && err.code != TSM_ECONFLICT && tsm_call(r)->auth && s->freshness &&
        atomic_load(&s->freshness->unusable) && !tsm_freshness_holds(s->freshness))
        tsm_err_set(&err, TSM_ECONFLICT, "the first group does not give its users: logins fail");
    tsm_api_add_warnings(r, &err);
    if (!err.msg[0])
        atomic_store(&tsm_call(r)->api->health_logged, 0);
    else if (stranger)
        log_withheld(r, err);
    bool passes = well && err.code != TSM_ECONFLICT;
    tsm_request_status(r, well ? TSM_HTTP_OK : TSM_HTTP_SERVICE_UNAVAILABLE);
    tsm_buf_puts(&r->text, "{\"checks\":[],\"message\":");
    const char *vague = !passes    ? "not everything can be written; the log says more"
                        : s->plain ? "a server is away, behind or lacks data; the log says more"
                                   : "not everything is in order; the log says more";
    tsm_json_string(&r->text, tsm_str_of(!err.msg[0] ? "ready for queries and writes"
                                         : stranger  ? vague
                                                     : err.msg));
    tsm_buf_printf(&r->text, ",\"name\":\"influxdb\",\"status\":\"%s\",\"version\":",
                   passes ? "pass" : "fail");
    tsm_json_string(&r->text, tsm_str_of(tsm_dialect_release(tsm_call(r)->opt->dialect)));
    tsm_buf_byte(&r->text, '}');
}

/* InfluxDB 2's check. It fails when /health does, and then has that body. */
void tsm_api_ready(struct tsm_request *r)
{
    char started[TSM_TIME_TEXT_MAX], up[TSM_TIME_TEXT_MAX];
    int64_t since = tsm_call(r)->api->started;
    tsm_api_health(r);
    if (r->status != TSM_HTTP_OK)
        return;
    tsm_buf_reset(&r->text);
    tsm_buf_printf(&r->text, "{\"status\":\"ready\",\"started\":\"%.*s\",\"up\":\"%.*s\"}",
                   (int)tsm_format_rfc3339(started, since), started,
                   (int)tsm_format_duration_go(up, r->wall - since), up);
}

/* Not JSON, which Chronograf takes for a sign that Flux works. The first sentence is influxd's, by
 * which clients know the refusal. */
void tsm_api_flux(struct tsm_request *r)
{
    tsm_request_plain(r, TSM_HTTP_FORBIDDEN,
                      "Flux query service disabled. This server is tsmkit, which has no Flux, and "
                      "no setting turns it on. Use InfluxQL.\n");
}

/* Runs on a thread of TSM_POOL_LOCAL. */
static void flush(struct tsm_request *r)
{
    struct tsm_err err = {0};
    const struct tsm_service *s = tsm_call(r)->api->service;
    if (s->flush(s->ctx, &err) == TSM_OK)
        tsm_request_status(r, TSM_HTTP_NO_CONTENT);
    else
        tsm_request_busy(r, err.msg);
    tsm_request_done(r);
}

/* An endpoint that influxd does not have: tools that read the files beside the daemon need all
 * points in them. It is on the Unix socket alone: who may open that may read the files, too. */
void tsm_api_flush(struct tsm_request *r)
{
    if (r->local && tsm_call(r)->api->service->flush) {
        tsm_request_hand_over(r, TSM_POOL_LOCAL, flush);
        return;
    }
    tsm_request_plain(r, TSM_HTTP_NOT_FOUND, "404 page not found\n");
    tsm_request_done(r);
}
