/*
 * proxy/mirror/fill.h: fills a server that lacks data from one that has everything, while writes go on.
 *
 *   POST /proxy/fill?server=HOST:PORT           does it, and answers at the end
 *   POST /proxy/fill?server=HOST:PORT&copy=false  declares the server whole as it is
 *   POST /proxy/mark?server=HOST:PORT&state=S   between peers: sets its enum tsm_holding
 *   POST /proxy/mark?server=HOST:PORT&state=shed  between peers: tsm_mirrors_shed()
 *
 * First every proxy stops sending to the server, and refuses what must not follow a copy.
 * Then each sheds its spool: the source has the effect of all that. Then comes the copy. Then the
 * spools are sent. They have every write and delete that the copy may have seen or missed, in order.
 * So the copy replaces no newer value, and what was deleted meanwhile is deleted again.
 */
#ifndef TSM_PROXY_FILL_H
#define TSM_PROXY_FILL_H

#include "proxy/mirror/mirrors.h"

struct tsm_routes tsm_fill_routes(struct tsm_mirrors *p);

#endif
