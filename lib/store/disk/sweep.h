/*
 * store/disk/sweep.h: finishes removals that files in use have held up (sys/ignored_files.h).
 *
 * It removes nothing but litter and empty folders. So it needs no lock, and no list of what is left
 * to do.
 */
#ifndef TSM_STORE_SWEEP_H
#define TSM_STORE_SWEEP_H

#include "meta/meta_db.h"

/* Removes the folders of dropped shards that have only litter. `all`: also the remnants in the
 * other shards. TSM_EBUSY names a folder that has to wait. Unreadable folders are passed over. */
int tsm_data_sweep(const struct tsm_fs *fs, const char *dir, const struct tsm_meta *m, bool all,
                   struct tsm_err *err);

#endif
