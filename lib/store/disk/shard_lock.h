/*
 * store/disk/shard_lock.h: the two locks of a shard's folder. Whoever needs both takes them in this
 * order:
 *
 *   lock          for removing, merging, renaming or repairing TSM files. A compaction holds it
 *                 until it has ended
 *   delete.lock   for writing tombstones, and for replacing the inputs of a merge by its output
 *
 * So a delete need not wait for a whole compaction, only for the moment in which the output
 * replaces the inputs. The output gets the tombstones that were written in the meantime
 * (store/compact/compaction_deletes.h). While somebody else has `lock`, a delete removes no file,
 * and only adds tombstones.
 */
#ifndef TSM_STORE_SHARD_LOCK_H
#define TSM_STORE_SHARD_LOCK_H

#include "sys/fs.h"

enum { TSM_DELETE_LOCK_MS = 60000 }; /* longer than any delete, and any replacing of files, takes */

/* The path of `lock` (tsm_free). */
char *tsm_path_shard_lock(const char *shard_dir);

struct tsm_shard_lock {
    struct tsm_lock files, deletes;
};

/* Takes both, for removing or changing files. Waits up to so many milliseconds for a compaction,
 * and for a delete until it has ended. The folder must exist. TSM_ELOCKED names the holder. */
int tsm_shard_lock_take(const struct tsm_fs *fs, const char *shard_dir, const char *holder,
                        unsigned milliseconds, struct tsm_shard_lock *l, struct tsm_err *err);
/* Takes delete.lock alone, and waits for it. The shard's inventory is up to date then. */
int tsm_delete_lock_take(const struct tsm_fs *fs, const char *shard_dir, const char *holder,
                         struct tsm_lock *l, struct tsm_err *err);
void tsm_shard_lock_release(struct tsm_shard_lock *l); /* accepts a zeroed lock */
/* The same after the shard was removed. Where open files cannot vanish (sys/ignored_files.h), the
 * locks have kept its folder: it goes now, or else with a later sweep (store/disk/sweep.h). */
void tsm_shard_lock_release_removed(const char *shard_dir, struct tsm_shard_lock *l);

#endif
