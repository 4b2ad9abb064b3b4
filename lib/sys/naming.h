/*
 * sys/naming.h: file systems that refuse some names, or take two names for one.
 *
 * exFAT and SMB ignore case, and some also dots at the end or the Unicode form. The rules depend
 * on the server and the mount options, so the file system itself is asked.
 */
#ifndef TSM_SYS_NAMING_H
#define TSM_SYS_NAMING_H

#include "sys/fs.h"

/* Returns true if path resolves to an entry that its folder lists under another name, or if the
 * entry exists and an I/O error prevents the listing. */
bool tsm_fs_is_alias(const struct tsm_fs *fs, const char *path);
/* Returns TSM_ELIMIT if the file system of `folder` refuses the name, or confuses it with one of
 * `others`. The test may create a temporary empty file. A full or failing disk gives TSM_OK. */
int tsm_fs_try_name(const struct tsm_fs *fs, const char *folder, struct tsm_str name,
                    const struct tsm_str *others, size_t n, struct tsm_err *err);

/* Returns true for a system folder such as a recycle bin (tsm_fs_is_foreign()), unless shard files
 * at the usual depth show it to be a database or policy. `levels` is 2 if `folder` contains
 * databases, and 1 if it contains policies. */
bool tsm_name_is_foreign(const struct tsm_fs *fs, const char *folder, const char *name, int levels);

/* Returns true if Windows reserves the name for a device, such as "con" or "LPT1.x". */
bool tsm_name_is_device(struct tsm_str name);
/* Returns true if e, a negative errno from creating a name or link, is a permanent refusal. */
bool tsm_name_is_refused(int e);
/* Sets *listed to whether the folder has an entry whose name matches byte for byte. */
int tsm_name_is_listed(const struct tsm_fs *fs, const char *folder, const char *name, bool *listed,
                       struct tsm_err *err);
/* Creates a subfolder, without fsync, and sets *made. If the name exists, is refused or would be
 * stored altered, *made is false and nothing changes. Only other failures are errors. */
int tsm_name_try(const struct tsm_fs *fs, const char *folder, const char *name, bool *made,
                 struct tsm_err *err);

#endif
