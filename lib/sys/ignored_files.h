/* sys/ignored_files.h: handles two kinds of files that tsm_fs_list() omits, and that are removed
 * with their folder. A remnant is a removed file that is still open or mapped: NFS, SMB and libfuse
 * keep it under a hidden name until it is closed, or for ever after a power cut. Desktop files,
 * such as .DS_Store and ._NAME, come from browsing a share. A folder is never ignored, as a
 * database may have any name. */
#ifndef TSM_SYS_IGNORED_FILES_H
#define TSM_SYS_IGNORED_FILES_H

#include "sys/fs.h"

bool tsm_fs_is_ignored(const struct tsm_fs *fs, const char *folder, const char *name);
/* Works like fs->unlink(). If a file in use cannot be removed, it gets an ignored, hidden name. */
int tsm_fs_unlink(const struct tsm_fs *fs, const char *path);
/* Works like fs->rmdir(), but first removes ignored files. Returns -EINPROGRESS if only ignored
 * files remain that cannot be removed yet. Readers see an empty folder; a later call removes it. */
int tsm_fs_rmdir(const struct tsm_fs *fs, const char *path);
/* Removes the hidden files left by unlinking open files. Files still in use stay readable. */
void tsm_fs_remove_remnants(const struct tsm_fs *fs, const char *folder);

#endif
