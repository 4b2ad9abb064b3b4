/*
 * sys/naming.h: file systems that refuse some names, or take two names for one.
 *
 * exFAT and SMB ignore case, and some also dots at the end or the Unicode form. The rules depend
 * on the server and the mount options, so the file system itself is asked.
 */
#ifndef TSM_SYS_NAMING_H
#define TSM_SYS_NAMING_H

#include "sys/fs.h"

/* Whether path leads to an entry that its folder lists under another name. Also true if the entry
 * exists and the disk fails to list the folder. */
bool tsm_fs_is_alias(const struct tsm_fs *fs, const char *path);
/* TSM_ELIMIT: the file system of `folder` refuses the name, or takes it for one of the others.
 * May make an empty file there for a moment. A disk that is full or fails gives TSM_OK. */
int tsm_fs_try_name(const struct tsm_fs *fs, const char *folder, struct tsm_str name,
                    const struct tsm_str *others, size_t n, struct tsm_err *err);

#endif
