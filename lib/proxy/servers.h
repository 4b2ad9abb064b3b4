/*
 * proxy/servers.h: the servers that the proxy was given, and which of them can be asked.
 *
 * A server that was away misses something until it has got all that waits for it, here and in the
 * other proxies. Meanwhile questions go to one that has everything. A server that lacks data
 * (holdings.h), or that another one is ahead of, is never asked.
 */
#ifndef TSM_PROXY_SERVERS_H
#define TSM_PROXY_SERVERS_H

#include "proxy/mirror/loss_detection.h"
#include "proxy/lane.h"
#include "proxy/mirror/peers.h"

struct tsm_servers {
    struct tsm_lane *lanes; /* in front of groups: one, to the first group */
    size_t n, cap;
    struct tsm_peers *peers;
    struct tsm_holdings *holdings; /* numbered as the lanes; NULL in front of groups */
};

/* Appends a server's name without scheme and user: the same for all proxies. */
void tsm_server_name(struct tsm_buf *out, const struct tsm_target *t);
void tsm_server_name_of(struct tsm_buf *out, const char *url);
/* The number of its lane. */
size_t tsm_server_number(const struct tsm_servers *s, const struct tsm_target *t);

/* Whether the server is whole, and nothing waits for it, here or in the other proxies. */
bool tsm_server_has_all(const struct tsm_servers *s, const struct tsm_lane *l);
/* Also true of one that still counts as away, here or elsewhere: a queue notices a return late. */
bool tsm_server_may_have_all(const struct tsm_servers *s, const struct tsm_lane *l);
bool tsm_server_is_whole(const struct tsm_servers *s, const struct tsm_lane *l);
bool tsm_server_is_behind_elsewhere(const struct tsm_servers *s, const struct tsm_lane *l);
/* The function `list` of struct tsm_peers_options. servers: a struct tsm_servers. */
void tsm_servers_list(void *servers, bool lagging, struct tsm_buf *out);

/* tsm_queue_admit() for all servers. answering: one of them must not be away. */
int tsm_servers_admit(const struct tsm_servers *s, enum tsm_queue_way way, bool answering,
                      size_t bytes, bool waited, struct tsm_err *err);

/* TSM_EBUSY: the server cannot be reached, or has no time. TSM_EUNKNOWN: it broke off; as the
 * question may be the cause, no other server gets it. TSM_EMOVED: it refuses the login, which
 * another one that has everything may know. */
typedef int tsm_ask_fn(void *ctx, struct tsm_target *t, struct tsm_err *err);
/* Asks a server that has everything. When it does not answer, the next one is asked. When none has
 * everything, one is asked that no other is ahead of. The same `who` gets the same server, as long as
 * that is possible. */
int tsm_servers_ask(const struct tsm_servers *s, uint64_t who, tsm_ask_fn *ask, void *ctx,
                    struct tsm_err *err);

#endif
