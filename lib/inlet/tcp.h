/* inlet/tcp.h: receives the lines of a Graphite or OpenTSDB listener over TCP. */
#ifndef TSM_NET_TCP_H
#define TSM_NET_TCP_H

#include "inlet/collector.h"

/* Opens the collector's TCP listening sockets, and starts the thread that serves their clients. */
int tsm_tcp_start(struct tsm_collector *c, struct tsm_err *err);

#endif
