/*
 * proxy/spooled_types.h: the field types of split measurements that wait in each spool.
 *
 * The first type of a field wins, and each spool leaves at its own pace. So a write waits while a
 * spool has another type for one of its fields. Times are not compared, as only the groups know
 * their shards. After a start the sorter's first pass notes what is there.
 */
#ifndef TSM_PROXY_SPOOLED_TYPES_H
#define TSM_PROXY_SPOOLED_TYPES_H

#include "meta/split_fields.h"
#include "proxy/group_lanes.h"

/* Fields on their way into spools. A zeroed struct is empty. */
struct tsm_spooled_types {
    struct tsm_name_set fields;
    struct tsm_arena arena;
};

/* groups: of each point. */
void tsm_spooled_types_add(struct tsm_spooled_types *t, struct tsm_group_lanes *l,
                           const struct tsm_split_fields *s, const struct tsm_points *points,
                           const uint64_t *groups);
/* They are in the spools now. Releases t. */
void tsm_spooled_types_note(struct tsm_spooled_types *t, struct tsm_group_lanes *l);

/* Whether a field has two types, or another one than in the map. */
bool tsm_spooled_types_change(const struct tsm_split_fields *s);
/* Sets for each lane the sequence that has to leave its spool before these fields are written. */
void tsm_spooled_types_find(struct tsm_group_lanes *l, const struct tsm_split_fields *s,
                            uint64_t after[TSM_PROXY_GROUPS_MOST]);

#endif
