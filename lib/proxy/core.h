/* proxy/core.h: what the services for a cluster (proxy.c) and for mirrors (mirror/) share. */
#ifndef TSM_PROXY_CORE_H
#define TSM_PROXY_CORE_H

#include "base/metric.h"
#include "http/route.h"
#include "proxy/catalog.h"

/* The state that cluster and mirror proxies have in common. It is the first member of either
 * struct, and the `ctx` argument of the service, backend and write queue callbacks. */
struct tsm_proxy {
    struct tsm_proxy_options opt;
    struct tsm_service service;
    struct tsm_backend backend;
    struct tsm_routes routes;
    struct tsm_servers servers;
    struct tsm_catalog *catalog;
    size_t strangers;          /* the number of spools whose server is no longer configured */
    atomic_ullong differences; /* the number of times that the servers may have diverged */
    atomic_bool stop;
    /* A closing proxy calls end_threads, closes its write queues, then calls release if set. */
    void (*end_threads)(void *proxy), (*release)(void *proxy);
};

/* Copies opt, and sets the routes and callbacks that cluster and mirror proxies have in common. */
void tsm_proxy_init(struct tsm_proxy *p, const struct tsm_proxy_options *opt);
int tsm_proxy_open_catalog(struct tsm_proxy *p, tsm_catalog_fn *ask, struct tsm_err *err);
/* Starts the servers' write queues, and logs each nonempty spool folder that uses() rejects. */
int tsm_proxy_start(struct tsm_proxy *p, bool (*uses)(struct tsm_proxy *p, const char *folder),
                    struct tsm_err *err);
/* Both functions report on the n destinations in `lanes`, or on p->servers if n is 0. The first
 * sets *err if a destination is down or has spooled writes, and returns true if any is up.
 * delayed_only: writes that just pass through the spool do not count. */
bool tsm_proxy_health(const struct tsm_proxy *p, const struct tsm_lane **lanes, size_t n,
                      bool delayed_only, struct tsm_err *err);
void tsm_proxy_metrics(const struct tsm_proxy *p, const struct tsm_lane **lanes, size_t n,
                       struct tsm_metric_sink *out);

#endif
