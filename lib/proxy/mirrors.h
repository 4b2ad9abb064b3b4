/* proxy/mirrors.h: what the proxy does only in front of servers that each have everything. */
#ifndef TSM_PROXY_MIRRORS_H
#define TSM_PROXY_MIRRORS_H

#include "proxy/catalog.h"

struct tsm_mirrors {
    const struct tsm_proxy_options *opt;
    struct tsm_servers *servers;
    struct tsm_catalog *catalog;
    atomic_ullong differences; /* times that the servers may have come to differ */
};

/* As missing() of struct tsm_queue_options. A server that is new, or whose disk was replaced, gets
 * the database first: else it would refuse its points. A database that was dropped elsewhere does
 * not come back. */
int tsm_mirrors_make_database(struct tsm_mirrors *p, struct tsm_target *t, struct tsm_str database,
                              struct tsm_str rp, struct tsm_err *err);

/* As relay() of struct tsm_service, for a query that changes something: all servers get it. */
int tsm_mirrors_change(struct tsm_mirrors *p, struct tsm_request *r, const struct tsm_relayed *what,
                       struct tsm_output *out, struct tsm_err *err);

bool tsm_mirrors_check_password(struct tsm_mirrors *p, struct tsm_str user,
                                struct tsm_str password);

#endif
