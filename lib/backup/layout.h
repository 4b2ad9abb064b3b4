/* backup/layout.h: gives a directory the folders and the meta.db of a manifest. */
#ifndef TSM_BACKUP_LAYOUT_H
#define TSM_BACKUP_LAYOUT_H

#include "backup/manifest.h"

/* Removes everything in DIR/data and DIR/wal that the manifest does not name, and makes the folders
 * of its shards and files. The caller has made sure that nothing there belongs to anybody else. */
int tsm_layout_prepare(const struct tsm_fs *fs, const char *dir, const struct tsm_manifest *m,
                       struct tsm_err *err);
/* Makes the names of the files durable, then writes meta.db. No program takes a directory that has
 * shards but no meta.db. */
int tsm_layout_finish(const struct tsm_fs *fs, const char *dir, const struct tsm_manifest *m,
                      struct tsm_err *err);
/* *empty: the folder is missing, or has nothing but what a file system puts there. */
int tsm_layout_is_empty(const struct tsm_fs *fs, const char *folder, bool *empty,
                        struct tsm_err *err);

#endif
