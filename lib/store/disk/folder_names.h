/*
 * store/disk/folder_names.h: handles databases and retention policies whose names the file system
 * refuses, or cannot tell apart (sys/naming.h).
 *
 * tsmkit rejects such names, but influxd, or a leader on another file system, may create "a" and
 * "A". They then share a folder, and only the catalog says which of them owns a shard.
 */
#ifndef TSM_STORE_FOLDER_NAMES_H
#define TSM_STORE_FOLDER_NAMES_H

#include "meta/meta_db.h"

/* Checks the name of a new database, and of a new policy unless rp is empty. Returns TSM_EQUERY if
 * a name that is not in m yet could not have a folder of its own. */
int tsm_folder_admit(const struct tsm_fs *fs, const char *dir, const struct tsm_meta *m,
                     struct tsm_str db, struct tsm_str rp, struct tsm_err *err);
/* Returns true if the file system lists this policy's folder under a different spelling. */
bool tsm_folder_is_alias(const struct tsm_fs *fs, const char *dir, struct tsm_str db,
                         struct tsm_str rp);
/* Returns true if a shard found in the folder of *db and *rp is a live shard of another policy that
 * shares the folder. *db and *rp are then set to the owner's names, which point into m. */
bool tsm_folder_find_owner(const struct tsm_fs *fs, const char *dir, const struct tsm_meta *m,
                           struct tsm_str *db, struct tsm_str *rp, uint64_t shard);
/* Removes the files of a policy, or of a database if rp is empty. If another one shares the folder,
 * as "a" and "A" may, its shards stay. */
int tsm_folder_remove_own(const struct tsm_fs *fs, const char *dir, struct tsm_str db,
                          struct tsm_str rp, struct tsm_err *err);

#endif
