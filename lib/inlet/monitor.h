/*
 * inlet/monitor.h: stores the daemon's figures in the database _internal, policy monitor, as
 * influxd does: dashboards for influxd read them there.
 */
#ifndef TSM_NET_MONITOR_H
#define TSM_NET_MONITOR_H

#include "api/api.h"

struct tsm_monitor;

/* NULL: there is no thread for it, which is logged. */
struct tsm_monitor *tsm_monitor_start(int64_t interval, const struct tsm_api *api,
                                      const struct tsm_service *service,
                                      void (*log)(void *ctx, const char *message), void *log_ctx);
void tsm_monitor_stop(struct tsm_monitor *m); /* NULL is allowed */

#endif
