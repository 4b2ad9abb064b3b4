/*
 * proxy/fill.h: fills a server that lacks data from one that has everything, while writes go on.
 *
 *   POST /proxy/fill?server=HOST:PORT           does it, and answers at the end
 *   POST /proxy/fill?server=HOST:PORT&copy=false  declares the server whole as it is
 *   POST /proxy/mark?server=HOST:PORT&state=S   between peers: sets its enum tsm_holding
 *
 * First every proxy stops sending to the server, and waits until the other servers have all that it
 * has sent there. Then comes the copy. Then the spools are sent. They have every write and delete
 * that the copy may have seen or missed, in order. So the copy replaces no newer value, and what was
 * deleted meanwhile is deleted again.
 */
#ifndef TSM_PROXY_FILL_H
#define TSM_PROXY_FILL_H

#include "proxy/mirrors.h"

struct tsm_routes tsm_fill_routes(struct tsm_mirrors *p);

#endif
