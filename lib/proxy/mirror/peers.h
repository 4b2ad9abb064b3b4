/*
 * proxy/mirror/peers.h: other proxies in front of the same servers. Each may have writes in its spool for
 * a server that was away; until that server has got them, nobody reads from it.
 *
 *   GET  /proxy/status   {"behind":["influx1:8086"],"lagging":[]}: servers that are away, lack data,
 *                        or for which something waits here; those of them that must not be read
 *   POST /proxy/look     asks the peers for theirs, now
 *
 * A proxy whose spool begins to fill has its peers look before it acknowledges anything out of it.
 * A peer that does not answer counts with what it said last.
 */
#ifndef TSM_PROXY_PEERS_H
#define TSM_PROXY_PEERS_H

#include "proxy/proxy.h"

struct tsm_peers;

int tsm_peers_open(const struct tsm_proxy_options *opt, const atomic_bool *stop,
                   struct tsm_peers **p, struct tsm_err *err);
void tsm_peers_close(struct tsm_peers *p); /* NULL is allowed */

/* Whether a peer has this server in one of its lists. */
bool tsm_peers_have(struct tsm_peers *p, bool lagging, struct tsm_str server);
/* Asks all peers for their lists, now. */
void tsm_peers_look(struct tsm_peers *p);
/* Sends a request to every peer. The error is that of the first one which does not answer 2xx. */
int tsm_peers_send(struct tsm_peers *p, const struct tsm_client_request *r, struct tsm_err *err);

#endif
