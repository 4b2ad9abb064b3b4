/* api/routes.h: the endpoints of the API and their handlers. */
#ifndef TSM_NET_API_ROUTES_H
#define TSM_NET_API_ROUTES_H

#include "base/err.h"
#include "http/route.h"

/* All endpoints, as a table without a context. */
struct tsm_routes tsm_api_routes(void);

/* write.c */
void tsm_api_write(struct tsm_request *r);
void tsm_api_write_v2(struct tsm_request *r);
void tsm_api_write_v3(struct tsm_request *r);
/* otlp_route.c */
void tsm_api_otlp_metrics(struct tsm_request *r);
/* query.c */
void tsm_api_query(struct tsm_request *r);
/* bucket_routes.c, bucket_delete.c */
void tsm_api_buckets(struct tsm_request *r);
void tsm_api_delete(struct tsm_request *r);
/* hints.c */
void tsm_api_hints(struct tsm_request *r);
/* edit.c */
void tsm_api_edit(struct tsm_request *r);
/* source.c */
void tsm_api_source(struct tsm_request *r);
/* prometheus_remote.c */
void tsm_api_prometheus_write(struct tsm_request *r);
void tsm_api_prometheus_read(struct tsm_request *r);
/* ping.c */
void tsm_api_preflight(struct tsm_request *r);
void tsm_api_ping(struct tsm_request *r);
void tsm_api_status(struct tsm_request *r);
void tsm_api_health(struct tsm_request *r);
void tsm_api_ready(struct tsm_request *r);
/* Appends the server's warnings to the message of its health. The code stays. */
void tsm_api_add_warnings(struct tsm_request *r, struct tsm_err *err);
void tsm_api_flux(struct tsm_request *r);
void tsm_api_flush(struct tsm_request *r);
/* figures.c */
void tsm_api_metrics(struct tsm_request *r);
void tsm_api_vars(struct tsm_request *r);
/* request_tracker.c */
void tsm_api_requests(struct tsm_request *r);

#endif
