/* http/loop.h: the event loops of a listener. Each is a thread that accepts connections, and runs
 * them (connection.h) when their sockets are ready. */
#ifndef TSM_NET_HTTP_LOOP_H
#define TSM_NET_HTTP_LOOP_H

#include "base/buf.h"
#include "base/err.h"

struct tsm_listener;
struct tsm_transport;

/* Starts n loops. They take l->sockets over, also on failure. */
int tsm_loops_start(struct tsm_listener *l, unsigned n, struct tsm_err *err);
/* Gives the first loop a connection, as tsm_http_adopt() describes. The listener has no TLS. */
void tsm_loops_adopt(struct tsm_listener *l, struct tsm_transport *t, struct tsm_buf *input);
/* The loops close l->sockets, and go on with their open connections. Does not wait. */
void tsm_loops_retire(struct tsm_listener *l);
/* Closes all connections; no thread may work on their requests. Also after a start that failed. */
void tsm_loops_stop(struct tsm_listener *l);

#endif
