/*
 * store/disk/data_lock.h: gives a starting daemon priority for the lock of a data directory.
 *
 * A daemon that waits for DIR/lock holds DIR/lock.next, and tools then leave DIR/lock alone, so a
 * series of short tool runs cannot starve the daemon. Only DIR/lock protects the data. Each `path`
 * below is the result of tsm_path_lock().
 */
#ifndef TSM_STORE_DATA_LOCK_H
#define TSM_STORE_DATA_LOCK_H

#include "sys/fs.h"

/* The name that tsm-edit writes into a data directory's lock file while it holds the lock. Deletes
 * do not take that lock, but fail while tsm-edit has it. */
#define TSM_HOLDER_EDIT "tsm-edit"

bool tsm_holder_is_daemon(const char *holder);
/* Locks a data directory for the program `holder`. Returns TSM_ELOCKED if the lock is taken or,
 * unless the caller is a daemon, if a starting daemon has reserved it. */
int tsm_data_lock_take(const struct tsm_fs *fs, const char *path, const char *holder,
                       struct tsm_lock *lock, struct tsm_err *err);
/* Makes this daemon next in line for a data directory's lock, so that tools no longer take it.
 * Returns TSM_ELOCKED if another daemon has reserved it. */
int tsm_data_lock_reserve(const struct tsm_fs *fs, const char *path, struct tsm_lock *reservation,
                          struct tsm_err *err);
/* Releases the reservation. Does nothing if *reservation is zeroed. */
void tsm_data_lock_unreserve(const char *path, struct tsm_lock *reservation);

#endif
