/* proxy/relay.h: a query that another server answers: its parameters go there, and the bytes of the
 * answer come back as they are. For a sink they are read first. */
#ifndef TSM_PROXY_RELAY_H
#define TSM_PROXY_RELAY_H

#include "net/api/service.h"
#include "net/client/target.h"

/* As relay() of struct tsm_service. The caller's own credentials go along. changes: the query must
 * not be carried out twice. TSM_EUNKNOWN: nobody can tell whether it was. */
int tsm_relay_query(struct tsm_target *t, struct tsm_request *r, const struct tsm_relayed *what,
                    bool changes, struct tsm_output *out, struct tsm_err *err);

#endif
