/*
 * meta/drops.h: drops that a group has not confirmed. Until it has, it may take points for the
 * dropped database or policy, and would drop them with it. So the name cannot be created again.
 */
#ifndef TSM_META_DROPS_H
#define TSM_META_DROPS_H

#include "meta/meta_db.h"

/* Before the entry with this index drops a policy, or with rp empty the database. */
void tsm_drops_note(struct tsm_meta *m, struct tsm_str database, struct tsm_str rp, uint64_t index);
/* TSM_EMOVED: the name is not free yet. */
int tsm_drops_check(const struct tsm_meta *m, struct tsm_str database, struct tsm_str rp,
                    struct tsm_err *err);
/* Applies an edit TSM_MAP_CONFIRM. */
void tsm_drops_confirm(struct tsm_group_map *map, const struct tsm_map_edit *e);

#endif
