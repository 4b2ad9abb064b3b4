/* meta/meta_agreed.h: for a writer that cannot refuse a change, as its log has it already. */
#ifndef TSM_META_META_AGREED_H
#define TSM_META_META_AGREED_H

#include "meta/meta_db.h"

/* In DIR/meta. The first says that a raft log belongs to the folders (cluster/recovery/folders.h).
 * tsm_meta_save() creates the second if that log is away, and so may have entries to replay. */
#define TSM_META_POSITION "/raft-position"
#define TSM_META_BYPASSED "/raft-bypassed"

/* As tsm_meta_save(), but also where the link of meta/dense_guard.h cannot be made. Without the
 * link no new file is dense. */
int tsm_meta_save_agreed(const struct tsm_fs *fs, const char *dir, struct tsm_meta *m,
                         struct tsm_err *err);
/* Gives a new shard to a group without one. Restores of InfluxDB leave such groups. */
void tsm_meta_add_shard(struct tsm_meta *m, struct tsm_shard_group *g);

#endif
