/* proxy/core.h: what the services for a cluster (proxy.c) and for mirrors (mirror/) share. */
#ifndef TSM_PROXY_CORE_H
#define TSM_PROXY_CORE_H

#include "net/http/route.h"
#include "proxy/catalog.h"

/* The first member of a service's own struct, and the ctx of service, backend and queues. */
struct tsm_proxy {
    struct tsm_proxy_options opt;
    struct tsm_service service;
    struct tsm_backend backend;
    struct tsm_routes routes;
    struct tsm_servers servers;
    struct tsm_catalog *catalog;
    size_t strangers;          /* spools of servers that are not given any more */
    atomic_ullong differences; /* times that the servers may have come to differ */
    atomic_bool stop;
    /* For tsm_proxy_close(): before the lanes are closed, and after that (may be NULL). */
    void (*end_threads)(void *proxy), (*release)(void *proxy);
};

/* Adds the shared parts to p->service and p->backend. */
void tsm_proxy_init(struct tsm_proxy *p, const struct tsm_proxy_options *opt);
int tsm_proxy_open_catalog(struct tsm_proxy *p, tsm_catalog_fn *ask, struct tsm_err *err);
/* Starts the queues, and reports each spool whose folder the service does not use. */
int tsm_proxy_start(struct tsm_proxy *p, bool (*uses)(struct tsm_proxy *p, const char *folder),
                    struct tsm_err *err);
/* The next two are about the given lanes; with n 0, about p->servers. Sets *err if one is away or
 * behind; true: one answers. */
bool tsm_proxy_health(const struct tsm_proxy *p, const struct tsm_lane **lanes, size_t n,
                      struct tsm_err *err);
void tsm_proxy_metrics(const struct tsm_proxy *p, const struct tsm_lane **lanes, size_t n,
                       struct tsm_buf *out);

#endif
