/*
 * proxy/servers.h: the servers that the proxy was given, and which of them can be asked.
 *
 * A server that was away misses something until it has got all that waits for it, here and in the
 * other proxies. Meanwhile questions go to one that has everything. A server that lacks data,
 * or that another one is ahead of, is never asked.
 */
#ifndef TSM_PROXY_SERVERS_H
#define TSM_PROXY_SERVERS_H

#include "proxy/lane.h"

enum tsm_server_mark { TSM_SERVER_LACKS_DATA, TSM_SERVER_BEHIND_AT_PEER, TSM_SERVER_LAGS_AT_PEER };

struct tsm_servers {
    struct tsm_lane *lanes; /* in front of groups: one, to the first group */
    size_t n, cap;
    /* What the queues do not know. All are NULL in front of groups. */
    bool (*is_marked)(void *ctx, const struct tsm_lane *l, enum tsm_server_mark mark);
    int (*check)(void *ctx, size_t server, struct tsm_err *err); /* looks for a loss of data */
    void (*ask_peers)(void *ctx);
    void *ctx;
};

/* A server's name without scheme and user: the same for all proxies. */
struct tsm_str tsm_server_name(const struct tsm_target *t);
struct tsm_str tsm_server_name_of(const char *url);
/* The number of its lane. */
size_t tsm_server_number(const struct tsm_servers *s, const struct tsm_target *t);

/* Whether the server is whole, and nothing waits for it, here or in the other proxies. */
bool tsm_server_has_all(const struct tsm_servers *s, const struct tsm_lane *l);
/* Also true of one that still counts as away, here or elsewhere: a queue notices a return late. */
bool tsm_server_may_have_all(const struct tsm_servers *s, const struct tsm_lane *l);
bool tsm_server_is_whole(const struct tsm_servers *s, const struct tsm_lane *l);
/* Appends the names in a list of /proxy/status, as JSON strings separated by commas. */
void tsm_servers_list(const struct tsm_servers *s, bool lagging, struct tsm_buf *out);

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
