/*
 * move/portion_client.h: reads, stores and drops portions (meta/portion.h) in a group, whether it
 * owns them or not. Subscribers and write limits are not involved.
 *
 * TSM_EMOVED: the portion's map is too old. TSM_ENOTFOUND: its database or policy was dropped.
 * TSM_ECONFLICT: a field has another type there, or overlapping shards have two values for a time.
 * TSM_ESTOP: the tap is lost.
 */
#ifndef TSM_MOVE_PORTION_CLIENT_H
#define TSM_MOVE_PORTION_CLIENT_H

#include "meta/portion.h"
#include "client/target.h"

/* The page points into *room, which is reused. The request may point there, too. */
int tsm_portion_ask(struct tsm_target *t, const struct tsm_portion_request *r, struct tsm_buf *room,
                    struct tsm_portion_page *page, struct tsm_err *err);
/* Calls each() for all pages with values. The portion names a policy. */
int tsm_portion_each(struct tsm_target *t, const struct tsm_portion *p,
                     int (*each)(void *ctx, const struct tsm_portion_page *page,
                                 struct tsm_err *err),
                     void *ctx, struct tsm_err *err);
/* Stores records of blocks or points. They replace values of the same time. */
int tsm_portion_import(struct tsm_target *t, const struct tsm_portion *p, struct tsm_str records,
                       struct tsm_err *err);
/* Drops the portion, or what the encoded delete `change` means of it. A group refuses this for
 * slots that it owns. */
int tsm_portion_drop(struct tsm_target *t, const struct tsm_portion *p, struct tsm_str change,
                     struct tsm_err *err);

#endif
