/* sys/file_names.h: names that exFAT, CIFS and others refuse, change, or take for other names. */
#ifndef TSM_SYS_FILE_NAMES_H
#define TSM_SYS_FILE_NAMES_H

#include "sys/fs.h"

/* Whether Windows has a device of this name, such as "con" or "LPT1.x". */
bool tsm_name_is_device(struct tsm_str name);
/* Whether this negative errno value of a new name or link says that there can never be one. */
bool tsm_name_is_refused(int e);
/* *listed: the folder has an entry with exactly these bytes. */
int tsm_name_is_listed(const struct tsm_fs *fs, const char *folder, const char *name, bool *listed,
                       struct tsm_err *err);
/* *made: there is a new subfolder with exactly this name. Else nothing has changed. No fsync. */
int tsm_name_try(const struct tsm_fs *fs, const char *folder, const char *name, bool *made,
                 struct tsm_err *err);

#endif
