/* query/change/missed.h: repeats the deletes that a file has missed while it was damaged. */
#ifndef TSM_QUERY_CHANGE_MISSED_H
#define TSM_QUERY_CHANGE_MISSED_H

#include "sys/fs.h"

/* For all stale files (store/inventory/inventory.h) in the folder of this shard. Takes the shard's locks,
 * and may run beside a daemon. */
int tsm_missed_deletes_apply(const struct tsm_fs *fs, const char *folder, uint64_t shard,
                             const char *holder, struct tsm_err *err);

#endif
