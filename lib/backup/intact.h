/* backup/intact.h: verifies a file's digest, and that all its blocks or tombstones can be read. */
#ifndef TSM_BACKUP_INTACT_H
#define TSM_BACKUP_INTACT_H

#include "backup/content.h"

/* Verifies a file that a backup has opened, and whose f->fault is unset. Sets f->fault if the file
 * is damaged, and otherwise f->digest. Damage is not returned as an error. */
int tsm_intact_check(const struct tsm_fs *fs, struct tsm_backup_file *f, struct tsm_err *err);
/* Downloads a file from a pool to TMPDIR (default /var/tmp) and verifies the copy. Returns
 * TSM_ECORRUPT if the object is missing or damaged. */
int tsm_intact_check_object(struct tsm_content *c, const struct tsm_backup_file *f,
                            struct tsm_err *err);

#endif
