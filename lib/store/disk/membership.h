/* store/disk/membership.h: keeps offline tools from changing a group member's data or catalog. */
#ifndef TSM_STORE_MEMBERSHIP_H
#define TSM_STORE_MEMBERSHIP_H

#include "sys/fs.h"

/* Records in dir whether the stopping daemon has raft peers; this needs no free disk space. Offline
 * tools need the record only after a clean stop, as they refuse an unflushed directory anyway. */
int tsm_membership_record(const struct tsm_fs *fs, const char *dir, bool has_peers,
                          struct tsm_err *err);
/* Returns TSM_ELOCKED if dir belongs to a member with peers, whose group would undo any change. A
 * tool calls this before it writes or deletes points, or changes the catalog. */
int tsm_membership_check(const struct tsm_fs *fs, const char *dir, struct tsm_err *err);

#endif
