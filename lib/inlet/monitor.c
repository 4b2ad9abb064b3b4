/* inlet/monitor.c: the statistics of /debug/vars to line protocol, by the clock. */
#include "inlet/monitor.h"

#include <jansson.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/job.h"
#include "base/time.h"
#include "format/line_fit.h"
#include "inlet/inlet.h"
#include "base/banned.h"

#define CREATE                                                                             \
    "CREATE DATABASE \"_internal\" WITH DURATION 7d REPLICATION 1 SHARD DURATION 1d NAME " \
    "\"monitor\""

struct tsm_monitor {
    int64_t interval;
    const struct tsm_api *api;
    struct tsm_inlet inlet;
    void (*log)(void *ctx, const char *message);
    void *log_ctx;
    char host[256];
    struct tsm_job thread;
};

static void lose(void *ctx, uint64_t n, bool rejected, const char *why)
{
    (void)rejected;
    struct tsm_monitor *m = ctx;
    char *text = tsm_asprintf("_internal: %llu points lost: %s", (unsigned long long)n, why);
    m->log(m->log_ctx, text);
    tsm_free(text);
}

/* Tags may have names that users chose. False: no line can have them, which is told. */
static bool add_key(const struct tsm_monitor *m, struct tsm_buf *out, const char *name,
                    json_t *tags)
{
    const struct tsm_field field = {.name = TSM_STR("figure"), .type = TSM_INTEGER};
    struct tsm_series s = {tsm_str_of(name), tsm_calloc(json_object_size(tags) + 1, sizeof *s.tags),
                           0};
    struct tsm_buf text = {0};
    struct tsm_err why;
    const char *key;
    json_t *value;
    json_object_foreach(tags, key, value)
    {
        s.tags[s.ntags++] = (struct tsm_tag){tsm_str_of(key), tsm_str_of(json_string_value(value))};
    }
    s.tags[s.ntags++] = (struct tsm_tag){TSM_STR("hostname"), tsm_str_of(m->host)};
    bool fits = tsm_line_make_key(&text, &s) &&
                tsm_line_fits(&(struct tsm_point){.raw_key = tsm_buf_view(&text), .nfields = 1},
                              &field);
    if (fits)
        tsm_line_begin(out, tsm_buf_view(&text));
    else
        lose(m->inlet.ctx, 1, true, tsm_line_misfit(tsm_buf_view(&text), &why));
    tsm_free(s.tags);
    tsm_buf_release(&text);
    return fits;
}

static void add_line(const struct tsm_monitor *m, struct tsm_buf *out, const char *name,
                     json_t *tags, json_t *values, int64_t now)
{
    const char *key, *separator = " ";
    json_t *value;
    if (!add_key(m, out, name, tags))
        return;
    json_object_foreach(values, key, value)
    {
        tsm_buf_puts(out, separator);
        tsm_escape_field(out, tsm_str_of(key));
        tsm_buf_printf(out, "=%lldi", (long long)json_integer_value(value));
        separator = ",";
    }
    tsm_buf_printf(out, " %lld\n", (long long)now);
}

static void store(struct tsm_monitor *m)
{
    struct tsm_buf vars = {0}, lines = {0};
    struct tsm_err err = {0};
    int64_t now = tsm_service_time(m->inlet.service).now;
    const char *key;
    json_t *group;
    now -= now % m->interval;
    if (tsm_api_vars_text(m->api, true, &vars, &err) != TSM_OK) {
        tsm_err_wrap(&err, err.code, "_internal lacks some statistics");
        m->log(m->log_ctx, err.msg);
    }
    json_t *all = json_loadb((const char *)vars.data, vars.len, 0, NULL);
    json_object_foreach(all, key, group)
    {
        json_t *values = json_object_get(group, "values");
        if (json_object_size(values))
            add_line(m, &lines, json_string_value(json_object_get(group, "name")),
                     json_object_get(group, "tags"), values, now);
    }
    json_decref(all);
    tsm_inlet_add(&m->inlet, tsm_buf_view(&lines), &(struct tsm_inlet_piece){lines.len, now}, 1);
    tsm_buf_release(&lines);
    tsm_buf_release(&vars);
}

static void *run(void *arg)
{
    struct tsm_monitor *m = arg;
    int64_t last = tsm_now() / m->interval;
    while (tsm_job_wait(&m->thread,
                        tsm_inlet_work(&m->inlet, m->interval - tsm_now() % m->interval))) {
        int64_t present = tsm_now() / m->interval;
        if (present != last)
            store(m);
        last = present;
    }
    tsm_inlet_finish(&m->inlet);
    return NULL;
}

struct tsm_monitor *tsm_monitor_start(int64_t interval, const struct tsm_api *api,
                                      const struct tsm_service *service,
                                      void (*log)(void *ctx, const char *message), void *log_ctx)
{
    struct tsm_monitor *m = tsm_calloc(1, sizeof *m);
    m->interval = interval;
    m->api = api;
    m->inlet = (struct tsm_inlet){.service = service,
                                  .database = "_internal",
                                  .rp = "",
                                  .create = CREATE,
                                  .unit = 1,
                                  .lost = lose,
                                  .ctx = m};
    m->log = log;
    m->log_ctx = log_ctx;
    if (gethostname(m->host, sizeof m->host - 1) != 0 || !*m->host)
        m->host[0] = '?';
    if (tsm_job_start(&m->thread, run, m, NULL) == TSM_OK)
        return m;
    log(log_ctx, "no thread for the figures of _internal");
    tsm_free(m);
    return NULL;
}

void tsm_monitor_stop(struct tsm_monitor *m)
{
    if (!m)
        return;
    tsm_job_stop(&m->thread);
    tsm_free(m);
}
