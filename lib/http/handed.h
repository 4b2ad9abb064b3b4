/* http/handed.h: connections that somebody else has accepted, on a port that HTTP shares with
 * another protocol. */
#ifndef TSM_HTTP_HANDED_H
#define TSM_HTTP_HANDED_H

#include "base/buf.h"
#include "http/server.h"
#include "http/transport.h"

/* Prepares a server that has neither an address nor a socket for such connections. */
int tsm_http_expect(struct tsm_http *s, struct tsm_err *err);
/* Takes over a connection whose socket does not block, and the bytes that were read from it. *input
 * is empty afterwards, and t->fd is -1. Any thread may call, until tsm_http_stop() is called. */
void tsm_http_adopt(struct tsm_http *s, struct tsm_transport *t, struct tsm_buf *input);

#endif
