/*
 * proxy/catalog.h: databases, retention policies and users, as the servers have them.
 *
 * A group gives its whole meta.db. Of a plain influxd it is made up from what SHOW answers: then
 * users have no hashes, and there are no shards. A thread asks again every few seconds; whoever
 * misses something has it asked at once. What was known last is in a file, for a start without any
 * server.
 */
#ifndef TSM_PROXY_CATALOG_H
#define TSM_PROXY_CATALOG_H

#include "meta/meta_db.h"
#include "api/freshness.h"
#include "proxy/servers.h"

/* Asks one server what it has. */
typedef int tsm_catalog_fn(struct tsm_target *t, struct tsm_meta *m, struct tsm_err *err);

struct tsm_catalog_options {
    const struct tsm_servers *servers;
    const struct tsm_service *node; /* has the catalog: there is no copy, file or thread; or NULL */
    tsm_catalog_fn *ask;            /* NULL: the servers are a group */
    const char *first;              /* the members of that group that the proxy was given */
    /* For the other groups, whose copy may be newer while the first one is down. */
    struct tsm_client_options client;
    const char *jwt_secret;
    bool auth; /* the proxy has --auth */
    const struct tsm_fs *fs;
    const char *path; /* of the file */
    const char *dir;  /* of the proxy */
    void (*log)(void *ctx, const char *message);
    void *log_ctx;
};

struct tsm_catalog;

int tsm_catalog_open(const struct tsm_catalog_options *opt, struct tsm_catalog **c,
                     struct tsm_err *err);
void tsm_catalog_close(struct tsm_catalog *c); /* NULL is allowed */

/* TSM_EBUSY: the given members have changed, and have not confirmed the file. Meanwhile each member
 * in the map has the node id 0, and their list as its URL. */
int tsm_catalog_check(struct tsm_catalog *c, struct tsm_err *err);
/* What is known; tsm_meta_unref(). TSM_EBUSY: nobody has answered yet, or the given members are of
 * another cluster than the file. */
int tsm_catalog_get(struct tsm_catalog *c, const struct tsm_meta **m, struct tsm_err *err);
/* Asks now, with all that was acknowledged before. After a failure everything is as before. */
int tsm_catalog_refresh(struct tsm_catalog *c, struct tsm_err *err);

/* The cluster id for requests to the first group; 0: there is none yet. A group without a map is
 * known by the id that its map would get. */
uint64_t tsm_catalog_cluster(const struct tsm_meta *m);

/* tsm_target_aim() for the first group: at the given addresses, which may all be retired, and at
 * those of g, its entry in the map. g may be NULL. */
int tsm_catalog_aim(struct tsm_target *t, const char *given, const struct tsm_group_entry *g,
                    struct tsm_err *err);

/* The proxy's time for everything: that of the first group or the mirrors, as far as it knows. */
struct tsm_clock_reading tsm_catalog_time(struct tsm_catalog *c);
/* 0 while the first group confirms the copy. Else the time now. */
int64_t tsm_catalog_cut_off(struct tsm_catalog *c);

struct tsm_freshness *tsm_catalog_freshness(struct tsm_catalog *c);
struct tsm_protection *tsm_catalog_protection(struct tsm_catalog *c); /* NULL: its node has one */

/* Of a node or a proxy: at least the databases, with the owners of their continuous queries. */
tsm_catalog_fn tsm_catalog_ask;

#endif
