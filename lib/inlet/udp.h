/* inlet/udp.h: the receiver of a listener that takes datagrams. */
#ifndef TSM_NET_UDP_H
#define TSM_NET_UDP_H

#include "inlet/collector.h"

/* Opens c->sockets and starts c->receiver. */
int tsm_udp_start(struct tsm_collector *c, struct tsm_err *err);

#endif
