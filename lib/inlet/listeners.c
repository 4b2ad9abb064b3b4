/* inlet/listeners.c: starts and stops the listeners, and prints their metrics. */
#include "inlet/listeners.h"

#include <limits.h>

#include "base/alloc.h"
#include "base/metric.h"
#include "http/listen.h"
#include "http/visit.h"
#include "inlet/put.h"
#include "inlet/tcp.h"
#include "inlet/udp.h"
#include "base/banned.h"

enum { COLUMNS_MOST = 8 };

struct tsm_listeners {
    struct tsm_listeners_options opt;
    struct tsm_collector *all;
    size_t n;
};

static void warn_if_open(const struct tsm_collector *c)
{
    const struct tsm_collectd_setup *collectd = c->listener.collectd;
    if (tsm_listening_on_loopback(&c->sockets) ||
        (collectd && collectd->decoder.level != TSM_COLLECTD_NONE))
        return;
    char *text = tsm_asprintf(
        "warning: the %s port %s asks for no login: whoever reaches it can write to database '%s'",
        tsm_inlet_traits(c->listener.kind)->title, c->listener.bind, c->listener.database);
    c->opt->log(c->opt->log_ctx, text);
    tsm_free(text);
}

static int start_listener(struct tsm_listeners *l, size_t i, struct tsm_err *err)
{
    struct tsm_collector *c = &l->all[i];
    /* Data files need descriptors, too: all listeners get half of what HTTP could have. */
    size_t share = tsm_visits_most(false, UINT_MAX) / 2 / l->opt.n + 1;
    c->opt = &l->opt;
    c->listener = l->opt.listeners[i];
    bool serves_http = c->listener.kind == TSM_INLET_OPENTSDB;
    if (serves_http) /* its lines and its requests have that many connections each */
        share = share / 2 + 1;
    if (c->listener.max_connections > share)
        c->listener.max_connections = share;
    int rc = tsm_collector_start(c, err);
    if (rc == TSM_OK && serves_http)
        rc = tsm_put_start(c, err);
    if (rc == TSM_OK)
        rc = c->listener.tcp ? tsm_tcp_start(c, err) : tsm_udp_start(c, err);
    if (rc == TSM_OK)
        warn_if_open(c);
    return rc;
}

int tsm_listeners_start(const struct tsm_listeners_options *opt, struct tsm_listeners **out,
                        struct tsm_err *err)
{
    struct tsm_listeners *l = tsm_alloc(sizeof *l);
    *l = (struct tsm_listeners){*opt, tsm_calloc(opt->n + 1, sizeof *l->all), 0};
    int rc = TSM_OK;
    while (l->n < opt->n && rc == TSM_OK)
        rc = start_listener(l, l->n++, err);
    if (rc != TSM_OK)
        tsm_listeners_free(l);
    *out = rc == TSM_OK ? l : NULL;
    return rc;
}

/* Returns the number of cells, which is the same for all listeners of a kind. */
static size_t fill_row(struct tsm_collector *c, struct tsm_metric *cells)
{
    const struct tsm_inlet_traits *kind = tsm_inlet_traits(c->listener.kind);
    const struct tsm_trouble *t = c->troubles;
    size_t n = 0;
    pthread_mutex_lock(&c->mutex);
    const struct {
        bool applies;
        const char *name, *help;
        uint64_t value;
    } row[COLUMNS_MOST] = {
        {kind->udp, "datagrams_total", "Datagrams that were received.", atomic_load(&c->datagrams)},
        {kind->udp, "datagrams_dropped_total", "Datagrams that the kernel dropped.",
         t[TSM_TROUBLE_DROPPED].n},
        {true, "points_written_total", "Points that were stored.", atomic_load(&c->inlet.stored)},
        {true, "points_rejected_total", "Lines and points that were wrong.",
         t[TSM_TROUBLE_REJECTED].n},
        {true, "points_failed_total", "Points of writes that failed.", t[TSM_TROUBLE_FAILED].n},
        {kind->decode != NULL, "points_nan_total", "Values that were NaN.", atomic_load(&c->nans)},
        {kind->tcp, "connections", "Open connections.", atomic_load(&c->connections)},
        {kind->tcp, "connection_waits_total", "Times that senders had to wait to be accepted.",
         t[TSM_TROUBLE_CROWDED].n},
    };
    pthread_mutex_unlock(&c->mutex);
    for (size_t i = 0; i < COLUMNS_MOST; i++)
        if (row[i].applies)
            cells[n++] = (struct tsm_metric){row[i].name, row[i].help, (double)row[i].value};
    return n;
}

static const char *labels_of(const struct tsm_inlet_listener *l, struct tsm_arena *a)
{
    const struct tsm_inlet_traits *kind = tsm_inlet_traits(l->kind);
    struct tsm_buf list = {0};
    tsm_metric_label(&list, "bind", tsm_str_of(l->bind));
    if (kind->tcp && kind->udp)
        tsm_metric_label(&list, "protocol", tsm_str_of(l->tcp ? "tcp" : "udp"));
    const char *copy = tsm_arena_str(a, tsm_buf_view(&list)).p;
    tsm_buf_release(&list);
    return copy;
}

static void print_kind(const struct tsm_listeners *l, enum tsm_inlet_kind kind,
                       struct tsm_metric_sink *out)
{
    struct tsm_arena a = {0};
    size_t n = 0, columns = 0;
    struct tsm_metric *cells = tsm_arena_calloc(&a, (l->n + 1) * COLUMNS_MOST * sizeof *cells);
    const char **labels = tsm_arena_calloc(&a, (l->n + 1) * sizeof *labels);
    for (struct tsm_collector *c = l->all; c < l->all + l->n; c++) {
        if (c->listener.kind != kind)
            continue;
        columns = fill_row(c, cells + n * columns);
        labels[n++] = labels_of(&c->listener, &a);
    }
    const char *prefix = tsm_arena_printf(&a, "tsmkit_%s_", tsm_inlet_traits(kind)->name);
    tsm_metrics_print(out, (struct tsm_metrics){prefix, "", labels, cells, n, columns});
    tsm_arena_release(&a);
}

void tsm_listeners_metrics(const struct tsm_listeners *l, struct tsm_metric_sink *out)
{
    for (enum tsm_inlet_kind kind = 0; kind < TSM_INLET_KINDS; kind++)
        print_kind(l, kind, out);
}

void tsm_listeners_stop(struct tsm_listeners *l)
{
    size_t n = l ? l->n : 0;
    for (size_t i = 0; i < n; i++)
        atomic_store(&l->all[i].closing, true);
    for (size_t i = 0; i < n; i++) {
        tsm_job_stop(&l->all[i].receiver);
        tsm_job_cancel(&l->all[i].writer);
    }
    for (size_t i = 0; i < n; i++) {
        tsm_put_stop(l->all[i].put);
        l->all[i].put = NULL;
        tsm_job_stop(&l->all[i].writer);
        tsm_collector_log_errors(&l->all[i], true);
    }
}

void tsm_listeners_free(struct tsm_listeners *l)
{
    if (!l)
        return;
    tsm_listeners_stop(l);
    for (size_t i = 0; i < l->n; i++)
        tsm_collector_release(&l->all[i]);
    tsm_free(l->all);
    tsm_free(l);
}
