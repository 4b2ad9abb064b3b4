/*
 * proxy/groups.h: a proxy in front of a cluster with several groups: a lane to each group that the
 * map names. Points go to the group that has their measurement; queries ask all that are concerned
 * (scope.h).
 */
#ifndef TSM_PROXY_GROUPS_H
#define TSM_PROXY_GROUPS_H

#include "proxy/group_lanes.h"

struct tsm_proxy_groups;

/* first: the first group. The options and the catalog live longer. */
int tsm_proxy_groups_open(const struct tsm_proxy_options *opt, const atomic_bool *stop,
                          const struct tsm_lane *first, struct tsm_catalog *catalog,
                          struct tsm_proxy_groups **g, struct tsm_err *err);
void tsm_proxy_groups_close(struct tsm_proxy_groups *g); /* NULL is allowed */

/* tsm_queue_await_room() for all groups. */
int tsm_proxy_groups_await_room(struct tsm_proxy_groups *g, size_t bytes, int64_t until,
                                struct tsm_err *err);
/* As write() of struct tsm_service. any: to be in the spool is enough. */
void tsm_proxy_groups_write(struct tsm_proxy_groups *g, const struct tsm_write_to *to,
                            struct tsm_points *points, struct tsm_buf *text, bool any,
                            tsm_written_fn *done, void *ctx);
/* As begin_query() and end_query() of struct tsm_service. */
struct tsm_query_scope *tsm_proxy_groups_query(struct tsm_proxy_groups *g, struct tsm_str database,
                                               struct tsm_query_control *control);
/* As change() and write() of struct tsm_backend. */
int tsm_proxy_groups_change(struct tsm_proxy_groups *g, const struct tsm_change *c,
                            struct tsm_err *err);
int tsm_proxy_groups_store(struct tsm_proxy_groups *g, const struct tsm_write_to *to,
                           const struct tsm_points *points, tsm_reject_fn *reject, void *reject_ctx,
                           struct tsm_err *err);

/* As edit() of struct tsm_service. */
int tsm_proxy_groups_edit(struct tsm_proxy_groups *g, const struct tsm_edit_request *e,
                          struct tsm_buf *token, struct tsm_err *err);

/* Waits until no spool has earlier writes that the statement would remove. TSM_EBUSY: one still
 * has, and the statement must not run. */
int tsm_proxy_groups_await_spools(struct tsm_proxy_groups *g, const struct tsm_statement *st,
                                  struct tsm_str database, struct tsm_err *err);

/* For the queue to a target (queue.h); ctx is the groups. */
int tsm_proxy_groups_moved(void *ctx, struct tsm_target *t, const struct tsm_parcel *p,
                           struct tsm_str content, struct tsm_parcel **stay, uint64_t *rejected,
                           struct tsm_buf *cause, struct tsm_err *err);
tsm_steer_fn tsm_proxy_groups_steer;

/* Why no write is taken, whatever the groups do; else TSM_OK. Here and below g may be NULL. */
int tsm_proxy_groups_trouble(struct tsm_proxy_groups *g, struct tsm_err *err);
/* The lanes to the groups of the map, at most TSM_PROXY_GROUPS_MOST. Returns how many. */
size_t tsm_proxy_groups_lanes(struct tsm_proxy_groups *g, const struct tsm_lane **lanes);

#endif
