/*
 * tests/unit/quirk_fs.h: the real disk, with the quirks of NFS, CIFS, FUSE, exFAT or ZFS.
 *
 *   struct quirk_fs q;
 *   quirk_fs_init(&q, QUIRKS_NFS | QUIRK_FROZEN_TIMES);
 *   what_is_tested(&q.fs);
 *   quirk_fs_release(&q);
 *
 * A file is "in use" while it is open or mapped through q.fs. May be used by several threads.
 */
#ifndef TESTS_QUIRK_FS_H
#define TESTS_QUIRK_FS_H

#include <pthread.h>

#include "sys/fs.h"

enum {
    /* A file in use that is removed or replaced stays in its folder until its last use ends: */
    QUIRK_FUSE_HIDDEN = 1 << 0,  /* as .fuse_hiddenXXX; removing that gives it another such name */
    QUIRK_NFS_HIDDEN = 1 << 1,   /* as .nfsXXX; removing that fails with EBUSY */
    QUIRK_IN_USE_STAYS = 1 << 2, /* under its name: unlink fails with EBUSY, rename with EACCES */

    QUIRK_WHOLE_SECONDS = 1 << 3,
    QUIRK_TWO_SECONDS = 1 << 4,
    QUIRK_FROZEN_TIMES = 1 << 5,   /* all files have the same time */
    QUIRK_UNSTABLE_NODES = 1 << 6, /* each stat gives another inode number */
    QUIRK_REUSED_NODES = 1 << 7,   /* all files but folders have the same inode number */
    QUIRK_NO_LINKS = 1 << 8,       /* EPERM */
    QUIRK_NO_SYMLINKS = 1 << 9,    /* ENOSYS */
    QUIRK_NO_DIR_SYNC = 1 << 10,   /* EINVAL */
    QUIRK_NO_ALLOCATE = 1 << 11,   /* EOPNOTSUPP */
    QUIRK_NO_LOCKS = 1 << 12,      /* ENOLCK */
    QUIRK_NO_BLOCKS = 1 << 13,     /* files seem to use no room */
    QUIRK_NO_SPACE = 1 << 14,      /* the disk has 0 of 0 bytes free */
    QUIRK_FEW_NAMES = 1 << 15,     /* a new name with "*:<>?\| or a control character: EINVAL */
    QUIRK_FOLDS_NAMES = 1 << 16,   /* the case of ASCII letters and dots at the end are ignored */

    QUIRKS_FUSE = QUIRK_FUSE_HIDDEN | QUIRK_NO_ALLOCATE | QUIRK_NO_SPACE | QUIRK_NO_BLOCKS,
    QUIRKS_NFS = QUIRK_NFS_HIDDEN | QUIRK_NO_ALLOCATE,
    QUIRKS_CIFS = QUIRK_IN_USE_STAYS | QUIRK_NO_SYMLINKS | QUIRK_NO_DIR_SYNC | QUIRK_FOLDS_NAMES,
    QUIRKS_EXFAT = QUIRK_TWO_SECONDS | QUIRK_NO_LINKS | QUIRK_NO_SYMLINKS | QUIRK_NO_ALLOCATE |
                   QUIRK_FEW_NAMES | QUIRK_FOLDS_NAMES,
};

struct quirk_fs {
    struct tsm_fs fs; /* what the code under test gets; valid while this struct stays in place */
    unsigned quirks;
    int64_t skew; /* nanoseconds by which the disk's clock is ahead */

    pthread_mutex_t mutex; /* for the rest, which is private */
    struct quirk_use *uses;
    struct quirk_hidden *hidden;
    _Atomic uint64_t serial;
};

void quirk_fs_init(struct quirk_fs *q, unsigned quirks);
/* Hidden files that are still in use stay, as after a power cut. */
void quirk_fs_release(struct quirk_fs *q);

#endif
