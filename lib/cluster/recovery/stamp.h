/*
 * cluster/recovery/stamp.h: the empty file DIR/raft/reached-INDEX, which names the last entry that may have
 * added or removed files.
 *
 * An older copy that is unpacked over the directory sets back the content of every file that it
 * has. The stamp survives that, as its index is in its name.
 */
#ifndef TSM_CLUSTER_STAMP_H
#define TSM_CLUSTER_STAMP_H

#include "sys/fs.h"

/* Leaves one stamp, whose index never falls. One thread at a time may call. A failure is ignored:
 * a full disk must not stop a DROP, and an old stamp raises no alarm. */
void tsm_stamp_advance(const struct tsm_fs *fs, const char *dir, uint64_t index);
/* Returns the number of stamps, and raises *index to the highest. */
size_t tsm_stamp_find(const struct tsm_fs *fs, const char *dir, uint64_t *index);

#endif
