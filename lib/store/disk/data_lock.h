/*
 * store/disk/data_lock.h: who gets the lock of a data directory next.
 *
 * A daemon that waits for DIR/lock holds DIR/lock.next, and tools then leave DIR/lock alone. So a
 * row of short tools cannot starve it. This only sets the order: DIR/lock alone protects the data.
 * Each path below is that of tsm_path_lock().
 */
#ifndef TSM_STORE_DATA_LOCK_H
#define TSM_STORE_DATA_LOCK_H

#include "sys/fs.h"

/* Deletes need no lock, but are refused while this program has it. */
#define TSM_HOLDER_EDIT "tsm-edit"

bool tsm_holder_is_daemon(const char *holder);
/* tsm_lock_take(). A tool also gets TSM_ELOCKED while a daemon has reserved the lock. */
int tsm_data_lock_take(const struct tsm_fs *fs, const char *path, const char *holder,
                       struct tsm_lock *lock, struct tsm_err *err);
/* For a daemon. TSM_ELOCKED names another one that has reserved it. */
int tsm_data_lock_reserve(const struct tsm_fs *fs, const char *path, struct tsm_lock *reservation,
                          struct tsm_err *err);
/* Accepts a zeroed reservation. */
void tsm_data_lock_unreserve(const char *path, struct tsm_lock *reservation);

#endif
