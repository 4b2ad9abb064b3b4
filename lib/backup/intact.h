/* backup/intact.h: whether a file has its digest, and all its blocks or deletes can be read. */
#ifndef TSM_BACKUP_INTACT_H
#define TSM_BACKUP_INTACT_H

#include "backup/content.h"

/* Reads a pinned file that has no fault yet. It gets one, or else its digest. Damage is a result,
 * not an error. */
int tsm_intact_check(const struct tsm_fs *fs, struct tsm_backup_file *f, struct tsm_err *err);
/* Reads a file in a pool. It passes through TMPDIR, or else /var/tmp. TSM_ECORRUPT: it is missing
 * or damaged. */
int tsm_intact_check_object(struct tsm_content *c, const struct tsm_backup_file *f,
                            struct tsm_err *err);

#endif
