/* sys/space.h: room on disks that do not report or reserve it. Errors are negative errno values. */
#ifndef TSM_SYS_SPACE_H
#define TSM_SYS_SPACE_H

#include "sys/fs.h"

/* As fs->space, for deciding whether something fits. A disk that reports no size has a total of 0
 * and room for anything: a failing write has to tell that it is full. */
int tsm_fs_room(const struct tsm_fs *fs, const char *path, uint64_t *room, uint64_t *total);
/* As fs->allocate, for an empty file. Writes zeros where room cannot be reserved. */
int tsm_fs_allocate(const struct tsm_fs *fs, int fd, size_t size);

#endif
