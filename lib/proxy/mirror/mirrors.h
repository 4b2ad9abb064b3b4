/* proxy/mirror/mirrors.h: what the proxy does only in front of servers that each have everything. */
#ifndef TSM_PROXY_MIRRORS_H
#define TSM_PROXY_MIRRORS_H

#include <pthread.h>

#include "proxy/core.h"
#include "proxy/mirror/loss_detection.h"
#include "proxy/mirror/peers.h"

struct tsm_mirrors {
    struct tsm_proxy core;
    struct tsm_peers *peers;
    struct tsm_holdings *holdings; /* numbered as the lanes */
    struct tsm_routes routes;
    /* Is held while a parcel is put into the queues, so that all of them have the same order. */
    pthread_mutex_t order;
    struct tsm_mirror **list; /* for each lane */
    size_t n, cap;
    atomic_bool fills; /* a server: fill.h */
};

/* As tsm_proxy_open(), with opt->backends. */
int tsm_mirrors_open(const struct tsm_proxy_options *opt, struct tsm_proxy **out,
                     struct tsm_err *err);
/* For each lane, in their order. dir: its folder. */
int tsm_mirrors_add(struct tsm_mirrors *p, struct tsm_target *t, const char *dir,
                    struct tsm_err *err);
/* Starts a thread for each server, which looks after it while nobody else does. */
int tsm_mirrors_start(struct tsm_mirrors *p, struct tsm_err *err);
void tsm_mirrors_stop(void *mirrors);    /* before the lanes are closed */
void tsm_mirrors_release(void *mirrors); /* after that */

/* As admits() of struct tsm_queue_options. */
int tsm_mirrors_admit(void *mirrors, struct tsm_target *t, enum tsm_parcel_kind kind,
                      struct tsm_err *err);
/* As missing() of struct tsm_queue_options. A server that is new, or whose disk was replaced, gets
 * the database first: else it would refuse its points. A database that was dropped elsewhere does
 * not come back. */
int tsm_mirrors_make_database(void *mirrors, struct tsm_target *t, struct tsm_str database,
                              struct tsm_str rp, struct tsm_err *err);

/* Makes the server TSM_HOLDING_FILLING. Returns when nothing is on its way there any more, and the
 * others have all that was put before, or have it in their spools. */
int tsm_mirrors_hold(struct tsm_mirrors *p, size_t server, struct tsm_query_control *control,
                     struct tsm_err *err);
/* After every proxy holds the server, and before the copy: takes out of its spool what the others
 * have got so far. */
int tsm_mirrors_shed(struct tsm_mirrors *p, size_t server, struct tsm_query_control *control,
                     struct tsm_err *err);
/* POST /proxy/mark to all peers. state: its parameter. timeout: nanoseconds; 0: a moment. */
int tsm_mirrors_tell_peers(struct tsm_mirrors *p, size_t server, const char *state, int64_t timeout,
                           struct tsm_err *err);

/* As relay() of struct tsm_service, for a query that changes something: all servers get it. */
int tsm_mirrors_change(struct tsm_mirrors *p, struct tsm_request *r, const struct tsm_relayed *what,
                       struct tsm_output *out, struct tsm_err *err);

tsm_catalog_fn tsm_shown_catalog; /* of any InfluxDB: without password hashes and shards */
/* For tsm_writing_compare(). */
void tsm_mirrors_write_differs(void *mirrors, struct tsm_str database, struct tsm_str cause);

bool tsm_mirrors_check_password(void *mirrors, struct tsm_str user, struct tsm_str password);
/* For /health: sets *err if a server is not read for lack of data. */
void tsm_mirrors_trouble(const struct tsm_mirrors *p, struct tsm_err *err);

#endif
