/* store/disk/sweep.h: finishes removals that open files have delayed (sys/ignored_files.h). Only
 * ignored files and empty folders are removed, so no lock or list of pending work is needed. */
#ifndef TSM_STORE_SWEEP_H
#define TSM_STORE_SWEEP_H

#include "meta/meta_db.h"

/* Removes dropped shards' folders that hold only ignored files, such as .DS_Store or NFS's hidden
 * files for unlinked open files. With `all`, other shards lose the latter too. Skips unreadable
 * folders. Returns TSM_EBUSY if open files still keep a folder from being removed. */
int tsm_data_sweep(const struct tsm_fs *fs, const char *dir, const struct tsm_meta *m, bool all,
                   struct tsm_err *err);

#endif
