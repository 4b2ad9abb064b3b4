/* inlet/listeners.h: receives points as influxd's listeners do; kinds.h lists them. */
#ifndef TSM_NET_LISTENERS_H
#define TSM_NET_LISTENERS_H

#include "base/metric.h"
#include "format/graphite.h"
#include "api/service.h"
#include "inlet/collectd_setup.h"
#include "inlet/kinds.h"

struct tsm_inlet_listener {
    enum tsm_inlet_kind kind;
    const char *bind;        /* HOST:PORT or :PORT */
    const char *database;    /* the destination, created when the first points arrive */
    const char *rp;          /* empty for the default policy */
    const char *unit_option; /* see struct tsm_inlet */
    int64_t unit;            /* nanoseconds per unit of a timestamp; 1 if the kind has a decoder */
    bool tcp;                /* otherwise UDP */
    size_t max_connections;
    const char *tls_certificate, *tls_key; /* PEM files; no TLS without a certificate */
    const struct tsm_graphite *graphite;   /* for that kind, else NULL */
    struct tsm_collectd_setup *collectd;   /* likewise; the listeners load and release it */
};

/* Everything that these options point to must outlive the listeners. */
struct tsm_listeners_options {
    struct tsm_inlet_listener *listeners;
    size_t n;
    const struct tsm_service *service;
    uint64_t max_body; /* of /api/put; both as in struct tsm_http_options */
    const char *tls_min_version;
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
