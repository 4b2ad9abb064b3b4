/* sys/unshare.h: keeps a change in place from reaching a file's other hard links. */
#ifndef TSM_SYS_UNSHARE_H
#define TSM_SYS_UNSHARE_H

#include "sys/fs.h"

/* Replaces a small file by a copy if it has other hard links, as after `cp -al`. Call it before
 * opening the file; nobody may keep it open for writing. A missing file is no error. */
int tsm_fs_unshare(const struct tsm_fs *fs, const char *path, struct tsm_err *err);

#endif
