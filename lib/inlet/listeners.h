/* inlet/listeners.h: receives points as influxd's [[udp]] and [[graphite]] listeners do. */
#ifndef TSM_NET_LISTENERS_H
#define TSM_NET_LISTENERS_H

#include "base/metric.h"
#include "format/graphite.h"
#include "api/service.h"

struct tsm_inlet_listener {
    const char *bind;     /* HOST:PORT or :PORT */
    const char *database; /* the destination, created when the first points arrive */
    const char *rp;       /* empty for the default policy; only Graphite creates a policy */
    int64_t unit;         /* nanoseconds per unit of a timestamp; 1 for Graphite */
    const struct tsm_graphite *graphite; /* the Graphite parser, or NULL for line protocol */
    bool tcp;                            /* true for TCP, which only Graphite supports */
    size_t max_connections;
};

/* Everything that these options point to must outlive the listeners. */
struct tsm_listeners_options {
    struct tsm_inlet_listener *listeners;
    size_t n;
    const struct tsm_service *service;
    void (*log)(void *ctx, const char *message);
    void *log_ctx;
};

struct tsm_listeners;

/* Starts all listeners, or none. */
int tsm_listeners_start(const struct tsm_listeners_options *opt, struct tsm_listeners **out,
                        struct tsm_err *err);
void tsm_listeners_metrics(const struct tsm_listeners *l, struct tsm_metric_sink *out);
/* Stores the points received so far, and ends the threads. l may be NULL. */
void tsm_listeners_stop(struct tsm_listeners *l);
void tsm_listeners_free(struct tsm_listeners *l); /* stops the listeners first; accepts NULL */

#endif
