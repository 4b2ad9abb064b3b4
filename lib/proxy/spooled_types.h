/*
 * proxy/spooled_types.h: tracks the field types of split measurements that wait in each spool.
 *
 * The first type of a field wins, and each spool drains at its own pace. So a write waits while a
 * spool has another type for one of its fields. Timestamps are not compared, as only the groups
 * know their shards. After a start, the sorter's first pass records the spooled types.
 */
#ifndef TSM_PROXY_SPOOLED_TYPES_H
#define TSM_PROXY_SPOOLED_TYPES_H

#include "meta/split_fields.h"
#include "proxy/group_lanes.h"

/* The field types of points that are about to be spooled. A zeroed struct is empty. */
struct tsm_spooled_types {
    struct tsm_name_set fields;
    struct tsm_arena arena;
};

/* Adds the field types of the points to t. groups[i] is the target group of point i. */
void tsm_spooled_types_add(struct tsm_spooled_types *t, struct tsm_group_lanes *l,
                           const struct tsm_split_fields *s, const struct tsm_points *points,
                           const uint64_t *groups);
/* Records that points with t's field types now wait in the groups' disk queues. Releases t. */
void tsm_spooled_types_note(struct tsm_spooled_types *t, struct tsm_group_lanes *l);

/* Returns true if a write gives one of its fields s two types, or a type other than the one that
 * the cluster map records. */
bool tsm_spooled_types_change(const struct tsm_split_fields *s);
/* Sets after[i] to the sequence number up to which group i's disk queue must drain before the
 * fields s are written, because queued points give them other types; 0 if none is known to. */
void tsm_spooled_types_find(struct tsm_group_lanes *l, const struct tsm_split_fields *s,
                            uint64_t after[TSM_PROXY_GROUPS_MOST]);

#endif
