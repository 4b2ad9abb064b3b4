/*
 * proxy/servers.h: the servers that the proxy was given, and which of them can be asked.
 *
 * A server that was away misses something until it has got all that waits for it, here and in the
 * other proxies. Meanwhile questions go to one that has everything.
 */
#ifndef TSM_PROXY_SERVERS_H
#define TSM_PROXY_SERVERS_H

#include "proxy/lane.h"
#include "proxy/peers.h"

struct tsm_servers {
    struct tsm_lane *lanes; /* in front of groups: one, to the first group */
    size_t n, cap;
    struct tsm_peers *peers;
};

/* Appends a server's name without scheme and user: the same for all proxies. */
void tsm_server_name(struct tsm_buf *out, const struct tsm_target *t);

/* Whether nothing waits for this server, here or in the other proxies. */
bool tsm_server_has_all(const struct tsm_servers *s, const struct tsm_lane *l);
/* The function `behind` of struct tsm_peers_options. servers: a struct tsm_servers. */
void tsm_servers_behind(void *servers, struct tsm_buf *out);

/* tsm_queue_admit() for all servers. answering: one of them must not be away. */
int tsm_servers_admit(const struct tsm_servers *s, enum tsm_queue_way way, bool answering,
                      size_t bytes, struct tsm_err *err);

/* TSM_EBUSY: the server cannot be reached, or has no time. TSM_EUNKNOWN: it broke off; as the
 * question may be the cause, no other server gets it. */
typedef int tsm_ask_fn(void *ctx, struct tsm_target *t, struct tsm_err *err);
/* Asks a server that has everything. When it does not answer, the next one is asked. When none has
 * everything, the one that misses least is asked. The same `who` gets the same server, as long as
 * that is possible. */
int tsm_servers_ask(const struct tsm_servers *s, uint64_t who, tsm_ask_fn *ask, void *ctx,
                    struct tsm_err *err);

#endif
