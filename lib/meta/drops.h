/* meta/drops.h: tracks drops of databases and policies until the groups confirm them. Meanwhile the
 * name cannot be reused: a lagging group could accept new points and then drop them. */
#ifndef TSM_META_DROPS_H
#define TSM_META_DROPS_H

#include "meta/meta_db.h"

/* Records an unconfirmed drop of a policy, or of the database if rp is empty. Call it before
 * applying the raft entry `index`, which performs the drop. */
void tsm_drops_note(struct tsm_meta *m, struct tsm_str database, struct tsm_str rp, uint64_t index);
/* Returns TSM_EMOVED if a group has yet to confirm a drop of this database or policy. */
int tsm_drops_check(const struct tsm_meta *m, struct tsm_str database, struct tsm_str rp,
                    struct tsm_err *err);
/* Records that the replication group e->group has executed all its pending drops of databases and
 * policies. Does nothing unless e->after is the raft index of the latest of these drops. */
void tsm_drops_confirm(struct tsm_group_map *map, const struct tsm_map_edit *e);

#endif
