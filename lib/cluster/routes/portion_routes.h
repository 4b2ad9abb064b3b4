/* cluster/routes/portion_routes.h: the routes of a move; see docs/format/portions.md. */
#ifndef TSM_CLUSTER_PORTION_ROUTES_H
#define TSM_CLUSTER_PORTION_ROUTES_H

#include "http/route.h"

void tsm_cluster_post_portion_read(struct tsm_request *r);
void tsm_cluster_post_portion_change(struct tsm_request *r);

#endif
