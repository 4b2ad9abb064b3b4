/* net/inlet/tcp.h: receives the lines of a Graphite listener over TCP. */
#ifndef TSM_NET_TCP_H
#define TSM_NET_TCP_H

#include "net/inlet/collector.h"

/* Opens c->sockets and starts c->receiver. */
int tsm_tcp_start(struct tsm_collector *c, struct tsm_err *err);

#endif
