/* inlet/listeners.c: starts and stops the listeners, and prints their metrics. */
#include "inlet/listeners.h"

#include <limits.h>

#include "base/alloc.h"
#include "base/metric.h"
#include "http/listen.h"
#include "http/visit.h"
#include "inlet/tcp.h"
#include "inlet/udp.h"
#include "base/banned.h"

enum { UDP_COLUMNS = 5, GRAPHITE_COLUMNS = 8 };

struct tsm_listeners {
    struct tsm_listeners_options opt;
    struct tsm_collector *all;
    size_t n;
};

static void warn_if_open(const struct tsm_collector *c)
{
    if (tsm_listening_on_loopback(&c->sockets))
        return;
    char *text = tsm_asprintf(
        "warning: the %s port %s asks for no login: whoever reaches it can write to database '%s'",
        c->listener.graphite ? "Graphite" : "UDP", c->listener.bind, c->listener.database);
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
    if (c->listener.max_connections > share)
        c->listener.max_connections = share;
    int rc = tsm_collector_start(c, err);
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

static void fill_row(struct tsm_collector *c, struct tsm_metric *cells, size_t columns)
{
    const struct tsm_trouble *t = c->troubles;
    pthread_mutex_lock(&c->mutex);
    const struct tsm_metric row[GRAPHITE_COLUMNS] = {
        {"datagrams_total", "Datagrams that were received.", (double)atomic_load(&c->datagrams)},
        {"datagrams_dropped_total", "Datagrams that the kernel dropped.",
         (double)t[TSM_TROUBLE_DROPPED].n},
        {"points_written_total", "Points that were stored.", (double)atomic_load(&c->inlet.stored)},
        {"points_rejected_total", "Lines and points that were wrong.",
         (double)t[TSM_TROUBLE_REJECTED].n},
        {"points_failed_total", "Points of writes that failed.", (double)t[TSM_TROUBLE_FAILED].n},
        {"points_nan_total", "Lines with the value NaN.", (double)atomic_load(&c->nans)},
        {"connections", "Open connections.", (double)atomic_load(&c->connections)},
        {"connection_waits_total", "Times that senders had to wait to be accepted.",
         (double)t[TSM_TROUBLE_CROWDED].n},
    };
    pthread_mutex_unlock(&c->mutex);
    memcpy(cells, row, columns * sizeof *row);
}

static const char *labels_of(const struct tsm_inlet_listener *l, struct tsm_arena *a)
{
    struct tsm_buf list = {0};
    tsm_metric_label(&list, "bind", tsm_str_of(l->bind));
    if (l->graphite)
        tsm_metric_label(&list, "protocol", tsm_str_of(l->tcp ? "tcp" : "udp"));
    const char *copy = tsm_arena_str(a, tsm_buf_view(&list)).p;
    tsm_buf_release(&list);
    return copy;
}

static void print_kind(const struct tsm_listeners *l, bool graphite, struct tsm_metric_sink *out)
{
    struct tsm_arena a = {0};
    size_t n = 0, columns = graphite ? GRAPHITE_COLUMNS : UDP_COLUMNS;
    struct tsm_metric *cells = tsm_arena_calloc(&a, (l->n + 1) * columns * sizeof *cells);
    const char **labels = tsm_arena_calloc(&a, (l->n + 1) * sizeof *labels);
    for (struct tsm_collector *c = l->all; c < l->all + l->n; c++) {
        if ((c->listener.graphite != NULL) != graphite)
            continue;
        fill_row(c, cells + n * columns, columns);
        labels[n++] = labels_of(&c->listener, &a);
    }
    const char *prefix = graphite ? "tsmkit_graphite_" : "tsmkit_udp_";
    tsm_metrics_print(out, (struct tsm_metrics){prefix, "", labels, cells, n, columns});
    tsm_arena_release(&a);
}

void tsm_listeners_metrics(const struct tsm_listeners *l, struct tsm_metric_sink *out)
{
    print_kind(l, false, out);
    print_kind(l, true, out);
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
