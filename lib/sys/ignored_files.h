/*
 * sys/ignored_files.h: files that only seem to belong to a folder. tsm_fs_list() leaves them out, and they
 * go with their folder.
 *
 * - A remnant is a removed file that is still open or mapped. NFS, SMB and libfuse keep it under a
 *   hidden name until it is closed, or for ever after a power cut.
 * - Desktops that browse a share leave files such as .DS_Store and ._NAME.
 *
 * A folder is never litter, as a database may have any name.
 */
#ifndef TSM_SYS_IGNORED_FILES_H
#define TSM_SYS_IGNORED_FILES_H

#include "sys/fs.h"

bool tsm_fs_is_ignored(const struct tsm_fs *fs, const char *folder, const char *name);
/* As unlink. Where a file in use cannot be removed, it is renamed and becomes a remnant. */
int tsm_fs_unlink(const struct tsm_fs *fs, const char *path);
/* As rmdir, also for a folder with litter. -EINPROGRESS: it has nothing else, but some of that
 * cannot go yet. No reader finds anything there, and a later call removes the folder. */
int tsm_fs_rmdir(const struct tsm_fs *fs, const char *path);
/* Removes the remnants that nobody uses any more. The others stay readable. */
void tsm_fs_remove_remnants(const struct tsm_fs *fs, const char *folder);

#endif
