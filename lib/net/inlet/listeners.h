/* net/inlet/listeners.h: the ports of influxd's [[udp]] and [[graphite]]. */
#ifndef TSM_NET_LISTENERS_H
#define TSM_NET_LISTENERS_H

#include "format/graphite.h"
#include "net/api/service.h"

struct tsm_inlet_listener {
    const char *bind;                    /* HOST:PORT or :PORT */
    const char *database;                /* made when the first points come */
    const char *rp;                      /* empty: the default policy; made only for Graphite */
    int64_t unit;                        /* of the times, in nanoseconds; 1 for Graphite */
    const struct tsm_graphite *graphite; /* NULL: line protocol */
    bool tcp;                            /* only with Graphite */
    size_t max_connections;
};

/* What the pointers lead to outlives the listeners. */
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
/* For a daemon with --auth: logs a warning for each port that other machines may reach. */
void tsm_listeners_warn(const struct tsm_listeners *l);
/* Appends the figures for /metrics. Any thread may call. */
void tsm_listeners_metrics(const struct tsm_listeners *l, struct tsm_buf *out);
/* Writes what has come, and ends the threads. Both accept NULL. */
void tsm_listeners_stop(struct tsm_listeners *l);
void tsm_listeners_free(struct tsm_listeners *l); /* stops first */

#endif
