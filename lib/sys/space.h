/* sys/space.h: queries and reserves disk space on any file system. Errors are negative errnos. */
#ifndef TSM_SYS_SPACE_H
#define TSM_SYS_SPACE_H

#include "sys/fs.h"

/* Gets the free and total bytes of a disk. If the disk reports no size, *total is 0 and *room is
 * INT64_MAX, so only a failed write shows that the disk is full. */
int tsm_fs_free_space(const struct tsm_fs *fs, const char *path, uint64_t *room, uint64_t *total);
/* Reserves `size` bytes for an empty file, by writing zeros if fs->allocate() is unsupported. */
int tsm_fs_allocate(const struct tsm_fs *fs, int fd, size_t size);

#endif
