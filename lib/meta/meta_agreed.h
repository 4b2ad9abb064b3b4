/* meta/meta_agreed.h: catalog changes that cannot be refused, as the raft log has them already. */
#ifndef TSM_META_META_AGREED_H
#define TSM_META_META_AGREED_H

#include "meta/meta_db.h"

/* These files are in DIR/meta. raft-position shows that the data belongs to a raft log
 * (cluster/recovery/folders.h). If it exists but DIR/raft does not, tsm_meta_save() creates
 * raft-bypassed, to record that the catalog was changed without that log. */
#define TSM_META_POSITION "/raft-position"
#define TSM_META_BYPASSED "/raft-bypassed"

/* Saves the catalog like tsm_meta_save(), but never writes the marker TSM_META_BYPASSED. */
int tsm_meta_save_agreed(const struct tsm_fs *fs, const char *dir, struct tsm_meta *m,
                         struct tsm_err *err);
/* Adds a shard to a shard group that has none, as a restore by InfluxDB may leave it. */
void tsm_meta_add_shard(struct tsm_meta *m, struct tsm_shard_group *g);
/* Returns true if DIR/meta/meta.db lacks our checksum, so that influxd has written it last. */
bool tsm_meta_is_unsealed(const struct tsm_fs *fs, const char *dir);

#endif
