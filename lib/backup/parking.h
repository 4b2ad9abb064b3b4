/*
 * backup/parking.h: pinned files give up their descriptors when the process runs short of them.
 *
 * A parked file is kept by a hard link, DIR/pinned/SLOT/N. Its process locks DIR/pinned/SLOT.lock,
 * so that others can tell when it was killed. Where no link can be made, the file is opened again
 * by its path. The work then fails if the file has gone: it never takes another one in its place.
 */
#ifndef TSM_BACKUP_PARKING_H
#define TSM_BACKUP_PARKING_H

#include <limits.h>

#include "base/arena.h"
#include "sys/fs.h"

enum { TSM_FD_PARKED = INT_MAX }; /* in place of a descriptor */

/* A zeroed struct makes no links. */
struct tsm_parking {
    const char *dir;    /* the data directory */
    const char *folder; /* of the links; NULL: there is none */
    bool tried;         /* to make that */
    uint64_t links;
    struct tsm_lock lock;
};

struct tsm_parked {
    const char *path;
    bool linked;         /* path is a link of the parking */
    uint64_t size, mark; /* without one: the size, and a hash of both ends of the file */
};

/* Whether this new descriptor shows that half of all are in use. */
bool tsm_parking_is_due(int fd);
/* Closes *fd, which was opened by path, and makes it TSM_FD_PARKED. Without a link, a file that is
 * `hot`, so likely to be replaced, stays open for as long as that is possible. file is zeroed but
 * for its size. */
void tsm_parking_add(const struct tsm_fs *fs, struct tsm_parking *p, struct tsm_arena *a,
                     const char *path, bool hot, int *fd, struct tsm_parked *file);
/* If *fd is TSM_FD_PARKED, opens the file. TSM_EBUSY: it was removed or replaced. */
int tsm_parked_open(const struct tsm_fs *fs, const struct tsm_parked *file, int *fd,
                    struct tsm_err *err);
/* Makes a hard link to the file that was opened by `from`. False: that is not possible. */
bool tsm_link_open_file(const struct tsm_fs *fs, int fd, const char *from, const char *to);
void tsm_parking_release(struct tsm_parking *p);
/* Removes the links of killed processes, if this user may. */
void tsm_parking_tidy(const struct tsm_fs *fs, const char *dir);

#endif
