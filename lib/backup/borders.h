/*
 * backup/borders.h: a restore that writes points keeps the borders between the backup's shards.
 *
 * A field may have another type in each shard. After a change of the shard duration the points of
 * several shards would meet in one, which takes only the first type. So the policy has another
 * duration while the points of such a shard are written.
 */
#ifndef TSM_BACKUP_BORDERS_H
#define TSM_BACKUP_BORDERS_H

#include "meta/meta_db.h"

/* Appends the statements to run before and after the points of a shard of `backup` are written to
 * this database and policy. False: none are needed. */
bool tsm_interval_bounds_keep(const struct tsm_meta *backup, uint64_t shard, struct tsm_str db,
                              struct tsm_str rp, struct tsm_buf *before, struct tsm_buf *after);

#endif
