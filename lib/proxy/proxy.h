/*
 * proxy/proxy.h: tsm-proxy: InfluxDB's HTTP API over other servers. It is the API of api over
 * another service (api/service.h): one whose points go into queues.
 *
 *   proxy.c     the service for a cluster; mirror/: that for --backend; core.c: what they share
 *   parcel.c    what goes to a target
 *   queue.c     the way to one target: order, joining, trying again; delivery.c: one request
 *   backlog.c   what waits on disk for a target that does not answer; drain.c sends it
 *   groups.c    writes, queries and changes by the map; sorter.c: spools follow the map
 *   servers.c   which server can be asked
 *   catalog.c   databases, policies and users, as the servers have them
 *   relay.c     queries that another server answers
 *
 * Points reach a target in the order in which they were acknowledged. What was acknowledged out of
 * the spool leaves it only after the target has acknowledged it.
 */
#ifndef TSM_PROXY_PROXY_H
#define TSM_PROXY_PROXY_H

#include "api/service.h"
#include "client/client.h"
#include "sys/fs.h"

struct tsm_proxy_options {
    const struct tsm_fs *fs;
    const char *dir; /* of the spool; NULL with `node` */
    /* The node that this proxy is part of, or NULL. It has the catalog. What its clients ask of a
 * write, such as an id, is handed on. */
    const struct tsm_service *node;
    const char *node_url; /* it is asked before the other members of its group; or NULL */
    /* One of them is given: members of the first group, or servers that each have everything. URLs
     * or HOST:PORT, separated by commas. */
    const char *cluster, *backends;
    const char *peers;                /* other proxies in front of the same servers, or NULL */
    struct tsm_client_options client; /* credentials and certificates; without a URL */
    const char *jwt_secret;           /* instead of the password of client.user; or NULL */
    bool auth;                        /* it has --auth */
    uint64_t spool_size;              /* bytes that may wait on disk for each target */
    uint64_t drain_limit;             /* bytes a second out of the spool; 0: no limit */
    uint64_t pending;                 /* bytes that may wait in memory for each target */
    struct tsm_account *requests;     /* as in struct tsm_service */
    struct tsm_tasks *tasks;
    void (*log)(void *ctx, const char *message); /* any thread */
    void *log_ctx;
};

struct tsm_proxy; /* core.h */

/* With opt->cluster. Texts of the options outlive the proxy. Servers need not be there yet. */
int tsm_proxy_open(const struct tsm_proxy_options *opt, struct tsm_proxy **p, struct tsm_err *err);
/* No request may be under way any more. What waits on disk stays there. */
void tsm_proxy_close(struct tsm_proxy *p);

struct tsm_proxy_groups *tsm_proxy_groups_of(struct tsm_proxy *p);

#endif
