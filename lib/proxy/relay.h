/* proxy/relay.h: a query that another server answers: its parameters go there, and the bytes of the
 * answer come back as they are. For a sink they are read first. */
#ifndef TSM_PROXY_RELAY_H
#define TSM_PROXY_RELAY_H

#include "proxy/servers.h"

bool tsm_relay_changes(const struct tsm_ast *ast); /* SELECT INTO does, too */
/* What the caller sent, in whichever way, as an Authorization header; empty: nothing. */
struct tsm_str tsm_relay_credentials(struct tsm_request *r, struct tsm_buf *scratch);
/* As relay() of struct tsm_service. One of the servers answers, with the caller's credentials. */
int tsm_relay_query(const struct tsm_servers *s, struct tsm_request *r,
                    const struct tsm_relayed *what, struct tsm_output *out, struct tsm_err *err);

#endif
