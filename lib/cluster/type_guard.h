/*
 * cluster/type_guard.h: a field of a split measurement has one type in a shard, in all groups.
 *
 * A type that this group has stored needs no check. A write with another one is held before the
 * log, while a thread asks the groups of the measurement. If none has the field, the leader of the
 * first of them reserves the type, which decides between writes that come at the same time. A group
 * that does not answer is passed over; a query finds such conflicts (query/exec/conflict.h).
 */
#ifndef TSM_CLUSTER_TYPE_GUARD_H
#define TSM_CLUSTER_TYPE_GUARD_H

#include "cluster/data_node.h"

struct tsm_type_guard;
struct tsm_write;

int tsm_type_guard_open(struct tsm_data_node *n, struct tsm_type_guard **g, struct tsm_err *err);
/* No write may be held any more. NULL is allowed, here and below. */
void tsm_type_guard_close(struct tsm_type_guard *g);
/* Sets w->conflicts and calls go_on(), at once or later from the thread. */
void tsm_type_guard_check(struct tsm_type_guard *g, struct tsm_write *w,
                          void (*go_on)(struct tsm_write *w));

#endif
