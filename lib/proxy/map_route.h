/* proxy/map_route.h: GET /proxy/map, by which tsm-cluster wait sees a proxy's copy of the map, and
 * GET /proxy/databases, by which a fill learns the owners of continuous queries. */
#ifndef TSM_PROXY_MAP_ROUTE_H
#define TSM_PROXY_MAP_ROUTE_H

#include "net/api/call.h"
#include "proxy/servers.h"

struct tsm_routes tsm_proxy_map_route(struct tsm_servers *servers);

#endif
