/* query/change/missed.h: repeats the deletes that a file has missed while it was damaged. */
#ifndef TSM_QUERY_CHANGE_MISSED_H
#define TSM_QUERY_CHANGE_MISSED_H

#include "sys/fs.h"

/* Applies to each data file in the shard's folder the deletes that it missed while damaged, unless
 * its tombstone file is not intact. Takes the shard's locks, so a daemon may be running. */
int tsm_missed_deletes_apply(const struct tsm_fs *fs, const char *folder, uint64_t shard,
                             const char *holder, struct tsm_err *err);

#endif
