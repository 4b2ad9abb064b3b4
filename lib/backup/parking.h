/*
 * backup/parking.h: closes ("parks") pinned files when the process runs short of descriptors.
 *
 * A hard link, DIR/pinned/SLOT/N, keeps a parked file. The process locks DIR/pinned/SLOT.lock, so
 * that others can detect its death. Where no link can be made, the file is reopened by its original
 * path, which fails if the file was removed or replaced.
 */
#ifndef TSM_BACKUP_PARKING_H
#define TSM_BACKUP_PARKING_H

#include <limits.h>

#include "base/arena.h"
#include "sys/fs.h"

enum { TSM_FD_PARKED = INT_MAX }; /* stands for a descriptor closed until it is needed */

/* The hard links that preserve files which a backup closed early. If zeroed, it makes no links. */
struct tsm_parking {
    const char *dir;    /* the data directory */
    const char *folder; /* the folder that holds the links, or NULL */
    bool tried;         /* true after the first attempt to create `folder` */
    uint64_t links;
    struct tsm_lock lock;
};

struct tsm_parked {
    const char *path;
    bool linked;         /* true if `path` is a hard link below DIR/pinned */
    uint64_t size, mark; /* the size and a hash of both ends; they identify a file if !linked */
};

/* Returns true if the number of a new descriptor shows that half of RLIMIT_NOFILE is in use. */
bool tsm_parking_is_due(int fd);
/* Closes *fd, which was opened from `path`, and sets it to TSM_FD_PARKED. If no link can be made, a
 * `hot` file (one likely to be replaced) stays open until 3/4 of all descriptors are in use. The
 * caller zeroes *file and sets file->size. */
void tsm_parking_add(const struct tsm_fs *fs, struct tsm_parking *p, struct tsm_arena *a,
                     const char *path, bool hot, int *fd, struct tsm_parked *file);
/* Reopens the file if *fd is TSM_FD_PARKED. Returns TSM_EBUSY if it was removed or replaced. */
int tsm_parked_open(const struct tsm_fs *fs, const struct tsm_parked *file, int *fd,
                    struct tsm_err *err);
/* Creates the hard link `to` for fd, which was opened from `from`. Returns false on failure. */
bool tsm_link_open_file(const struct tsm_fs *fs, int fd, const char *from, const char *to);
void tsm_parking_release(struct tsm_parking *p);
/* Removes the hard links that killed processes left in DIR/pinned, as far as permissions allow. */
void tsm_parking_tidy(const struct tsm_fs *fs, const char *dir);

#endif
