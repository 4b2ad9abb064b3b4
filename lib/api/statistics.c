/* api/statistics.c: serves InfluxDB's statistics, as series for SHOW STATS and as JSON for
 * /debug/vars. inlet/monitor.c fills the database _internal from the JSON. */
#include <inttypes.h>
#include <stdio.h>

#include "base/time.h"
#include "api/call.h"
#include "api/routes.h"
#include "api/sizes.h"
#include "query/context/process_stats.h"
#include "query/context/row_sink.h"
#include "result/cell_text.h"
#include "base/banned.h"

static int give_httpd(const struct tsm_api *api, struct tsm_str module, struct tsm_sink *sink,
                      struct tsm_err *err)
{
    const struct tsm_http_figures *http = tsm_http_figures(api->http);
    char port[16];
    snprintf(port, sizeof port, ":%u", tsm_http_port(api->http));
    const struct tsm_tag bind = {TSM_STR("bind"), tsm_str_of(port)};
#define OF_HTTP(name, text) {text, atomic_load(&http->name)},
#define OF_API(name, text) {text, atomic_load(&api->figures.name)},
    const struct tsm_statistic values[] = {TSM_HTTP_FIGURES(OF_HTTP) TSM_API_FIGURES(OF_API)};
    const struct tsm_statistics series = {"httpd", TSM_STATISTICS(values), &bind, 1};
    return tsm_stats_give(&series, module, sink, err);
}

static int give_queries(struct tsm_tasks *tasks, struct tsm_str module, struct tsm_sink *sink,
                        struct tsm_err *err)
{
    struct tsm_task_totals t = tsm_tasks_totals(tasks);
    const struct tsm_statistic values[] = {{"queriesActive", t.begun - t.ended},
                                           {"queriesExecuted", t.begun},
                                           {"queriesFinished", t.ended},
                                           {"queryDurationNs", t.nanoseconds}};
    const struct tsm_statistics series = {"queryExecutor", TSM_STATISTICS(values), NULL, 0};
    return tsm_stats_give(&series, module, sink, err);
}

static int give_all(const struct tsm_api *api, struct tsm_str module, bool sizes,
                    struct tsm_sink *sink, struct tsm_err *err)
{
    const struct tsm_service *s = api->service;
    int rc = s->stats ? s->stats(s->ctx, module, false, sink, err)
                      : tsm_process_stats(module, sink, err);
    if (rc == TSM_OK)
        rc = give_httpd(api, module, sink, err);
    if (rc == TSM_OK && s->tasks)
        rc = give_queries(s->tasks, module, sink, err);
    if (rc == TSM_OK && sizes && api->sizes &&
        (!module.n || tsm_str_eq(module, TSM_STR("database"))))
        rc = tsm_sizes_emit(api->sizes, TSM_SIZES_OF_DATABASES, sink, err);
    return rc;
}

int tsm_api_stats(void *api, struct tsm_str module, bool diagnostics, struct tsm_sink *sink,
                  struct tsm_err *err)
{
    const struct tsm_service *s = ((const struct tsm_api *)api)->service;
    if (!diagnostics)
        return give_all(api, module, true, sink, err);
    return s->stats ? s->stats(s->ctx, module, true, sink, err)
                    : tsm_process_diagnostics(module, sink, err);
}

/* ---- /debug/vars ----------------------------------------------------------------------------- */

/* The name, and the tags that tell its series apart, in influxd's order. */
static void add_key(struct tsm_buf *out, const struct tsm_series_head *head)
{
    static const char *const tags[] = {"bind", "database",    "retention_policy",
                                       "name", "destination", "id"};
    struct tsm_buf key = {0};
    tsm_buf_str(&key, head->name);
    for (size_t i = 0; i < sizeof tags / sizeof *tags; i++)
        for (size_t k = 0; k < head->ntags; k++)
            if (tsm_str_eq(head->tags[k].key, tsm_str_of(tags[i]))) {
                tsm_buf_byte(&key, ':');
                tsm_buf_str(&key, head->tags[k].value);
            }
    tsm_json_string(out, tsm_buf_view(&key));
    tsm_buf_release(&key);
}

static void add_values(struct tsm_buf *out, const struct tsm_series_head *head,
                       const struct tsm_cells *columns, size_t row)
{
    for (size_t i = 0; i < head->ncolumns; i++) {
        tsm_buf_byte(out, i ? ',' : '{');
        tsm_json_string(out, head->columns[i].name);
        tsm_buf_printf(out, ":%" PRId64, columns[i].v.i[row]);
    }
    tsm_buf_byte(out, '}');
}

static void add_member(void *out, const struct tsm_series_head *head,
                       const struct tsm_cells *columns, size_t row)
{
    if (tsm_str_eq(head->name, TSM_STR("ingress")))
        return; /* it has a series for each measurement, and is left to SHOW STATS */
    if (tsm_str_eq(head->name, TSM_STR("runtime"))) {
        tsm_buf_puts(out, ",\n\"memstats\": ");
        add_values(out, head, columns, row);
    }
    tsm_buf_puts(out, ",\n");
    add_key(out, head);
    tsm_buf_puts(out, ": {\"name\":");
    tsm_json_string(out, head->name);
    tsm_buf_puts(out, ",\"tags\":");
    for (size_t i = 0; i < head->ntags; i++) {
        tsm_buf_byte(out, i ? ',' : '{');
        tsm_json_string(out, head->tags[i].key);
        tsm_buf_byte(out, ':');
        tsm_json_string(out, head->tags[i].value);
    }
    tsm_buf_puts(out, head->ntags ? "},\"values\":" : "null,\"values\":");
    add_values(out, head, columns, row);
    tsm_buf_byte(out, '}');
}

/* Names are in tags. Those of httpd have only the port. */
static void add_nameless(void *out, const struct tsm_series_head *head,
                         const struct tsm_cells *columns, size_t row)
{
    if (!head->ntags || tsm_str_eq(head->name, TSM_STR("httpd")))
        add_member(out, head, columns, row);
}

int tsm_api_vars_text(const struct tsm_api *api, bool named, struct tsm_buf *out,
                      struct tsm_err *err)
{
    struct tsm_row_sink members = tsm_row_sink(named ? add_member : add_nameless, out);
    char now[TSM_TIME_TEXT_MAX], started[TSM_TIME_TEXT_MAX];
    int64_t t = tsm_now();
    size_t nnow = tsm_format_rfc3339(now, t), nstarted = tsm_format_rfc3339(started, api->started);
    tsm_buf_printf(
        out,
        "{\n\"system\": {\"currentTime\":\"%.*s\",\"started\":\"%.*s\",\"uptime\":%" PRId64 "},\n",
        (int)nnow, now, (int)nstarted, started, (int64_t)((t - api->started) / TSM_SEC));
    tsm_buf_puts(out, "\"cmdline\": [\"tsm-raftd\"]");
    int rc = give_all(api, TSM_STR(""), named, &members.sink, err);
    if (rc == TSM_OK && named && api->sizes)
        rc = tsm_sizes_emit(api->sizes, TSM_SIZES_OF_SHARDS, &members.sink, err);
    tsm_buf_puts(out, "\n}\n");
    return rc;
}

static void answer_vars(struct tsm_request *r)
{
    struct tsm_err err = {0};
    tsm_request_status(r, TSM_HTTP_OK);
    r->type = "application/json; charset=utf-8";
    int rc = tsm_api_vars_text(tsm_call(r)->api, tsm_call_sees_names(r), &r->text, &err);
    if (rc != TSM_OK)
        tsm_request_failed(r, rc, err.msg);
    tsm_request_done(r);
}

void tsm_api_vars(struct tsm_request *r)
{
    tsm_request_hand_over(r, TSM_POOL_OPERATOR, answer_vars);
}
