/* backup/reserve.h: keeps a backup from using the reserve of the data's disk. */
#ifndef TSM_BACKUP_RESERVE_H
#define TSM_BACKUP_RESERVE_H

#include "backup/manifest.h"

/* Whether a disk with about `room` of `total` bytes free holds a part of the data directory. Unlike
 * a device number, these figures are the same in a container, a subvolume or a network share. */
bool tsm_backup_shares_disk(const struct tsm_fs *fs, const char *dir, uint64_t room,
                            uint64_t total);
/* Gets the free and total bytes of the disk on which `path` is or will be. False: not known. */
bool tsm_backup_disk(const struct tsm_fs *fs, const char *path, uint64_t *room, uint64_t *total);
/* TSM_ENOSPC if a copy of f at `path` would not leave `reserve` bytes free. 0 allows any copy. */
int tsm_backup_check_room(const struct tsm_fs *fs, const struct tsm_backup_file *f,
                          const char *path, uint64_t reserve, struct tsm_err *err);

#endif
