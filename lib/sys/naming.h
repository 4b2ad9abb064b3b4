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

/* As tsm_fs_is_foreign(), but false for a database or policy of such a name. It is known by the
 * files of its shards, which lie deeper in a recycle bin or snapshot. levels: 2 if the folder has
 * databases, 1 if it has policies. */
bool tsm_name_is_foreign(const struct tsm_fs *fs, const char *folder, const char *name, int levels);

/* Whether Windows has a device of this name, such as "con" or "LPT1.x". */
bool tsm_name_is_device(struct tsm_str name);
/* Whether this negative errno value of a new name or link says that there can never be one. */
bool tsm_name_is_refused(int e);
/* *listed: the folder has an entry with exactly these bytes. */
int tsm_name_is_listed(const struct tsm_fs *fs, const char *folder, const char *name, bool *listed,
                       struct tsm_err *err);
/* *made: there is a new subfolder with exactly this name. Else nothing has changed. No fsync.
 * Unlike tsm_fs_try_name(), it fails with the disk, and notices a name that is changed. */
int tsm_name_try(const struct tsm_fs *fs, const char *folder, const char *name, bool *made,
                 struct tsm_err *err);

#endif
