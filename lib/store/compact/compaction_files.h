/*
 * store/compact/compaction_files.h: the files of a shard that compactions remove.
 *
 * Files come and go with the lock of deletes, so that a delete finds either the inputs or the
 * outputs.
 */
#ifndef TSM_STORE_COMPACTION_FILES_H
#define TSM_STORE_COMPACTION_FILES_H

#include "store/compact/compaction_run.h"

int tsm_compaction_lock_deletes(const struct tsm_compaction_run *run, struct tsm_lock *lock,
                                struct tsm_err *err);
/* Removes files and, when they are durably gone, their tombstones. They go in the order given, each
 * durably before the next, unless they are disjoint: none has a value for a time of a key that
 * another one has, so it does not matter which of them a crash leaves. The caller holds the lock of
 * deletes. */
int tsm_compaction_remove_files(const struct tsm_fs *fs, const char *dir, char *const *paths,
                                size_t n, bool disjoint, struct tsm_err *err);
/* TSM_ECORRUPT: the shard lacks files or deletes. A compaction would make that permanent. */
int tsm_compaction_check_inventory(const struct tsm_compaction_run *run, struct tsm_err *err);

#endif
