/* inlet/put.h: serves OpenTSDB's /api/put, on the connections that tcp.c finds to speak HTTP. */
#ifndef TSM_NET_PUT_H
#define TSM_NET_PUT_H

#include "http/handed.h"
#include "inlet/collector.h"

/* Starts c->put, a server without a port of its own. The collector must have been started. */
int tsm_put_start(struct tsm_collector *c, struct tsm_err *err);
/* Hands a connection over, as tsm_http_adopt() does. */
void tsm_put_adopt(struct tsm_put *p, struct tsm_transport *t, struct tsm_buf *input);
/* Lets running requests end, and frees the server. Accepts NULL. */
void tsm_put_stop(struct tsm_put *p);

#endif
