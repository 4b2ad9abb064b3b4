/* proxy/map_route.h: GET /proxy/map returns the proxy's copy of the cluster map. GET
 * /proxy/databases returns a server's databases and map. Both are encoded like meta.db. */
#ifndef TSM_PROXY_MAP_ROUTE_H
#define TSM_PROXY_MAP_ROUTE_H

#include "api/call.h"
#include "proxy/servers.h"

struct tsm_routes tsm_proxy_map_route(struct tsm_servers *servers);

#endif
