/* backup/parking.c: keeps pinned files by hard links, so that their descriptors can be closed. */
#include "backup/parking.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sys/resource.h>

#include "base/map.h"
#include "base/banned.h"

#define FOLDER "%s/pinned"
#define SLOT FOLDER "/%u"
#define HOLDER "a backup"

enum { SLOTS = 256, END = 4096 };

/* A new descriptor has the lowest number that is free. */
static bool is_beyond(int fd, unsigned quarters)
{
    struct rlimit limit;
    return getrlimit(RLIMIT_NOFILE, &limit) == 0 && (rlim_t)fd >= limit.rlim_cur / 4 * quarters;
}

bool tsm_parking_is_due(int fd)
{
    return is_beyond(fd, 2);
}

/* ---- the folder ------------------------------------------------------------------------------ */

static int clear_slot(const struct tsm_fs *fs, const char *folder, struct tsm_arena *a,
                      struct tsm_lock *lock)
{
    const char *path = tsm_arena_printf(a, "%s.lock", folder);
    if (tsm_fs_exists(fs, folder) && !tsm_fs_exists(fs, path)) /* it is not ours */
        return TSM_ELOCKED;
    int rc = tsm_lock_take(fs, path, HOLDER, lock, NULL);
    return rc == TSM_OK ? tsm_fs_remove_tree(fs, folder, NULL) : rc;
}

static bool has_folder(const struct tsm_fs *fs, struct tsm_parking *p, struct tsm_arena *a)
{
    if (p->tried || !p->dir)
        return p->folder != NULL;
    p->tried = true;
    if (tsm_fs_make_dirs(fs, tsm_arena_printf(a, FOLDER, p->dir), NULL) != TSM_OK)
        return false;
    int rc = TSM_ELOCKED;
    for (unsigned i = 0; i < SLOTS && rc == TSM_ELOCKED; i++) {
        const char *folder = tsm_arena_printf(a, SLOT, p->dir, i);
        rc = clear_slot(fs, folder, a, &p->lock);
        if (rc == TSM_OK && tsm_fs_make_dirs(fs, folder, NULL) == TSM_OK)
            p->folder = folder;
    }
    return p->folder != NULL;
}

void tsm_parking_release(struct tsm_parking *p)
{
    if (p->folder)
        tsm_fs_remove_tree(p->lock.fs, p->folder, NULL); /* else tsm_parking_tidy() does */
    tsm_lock_release(&p->lock);
    *p = (struct tsm_parking){0};
}

void tsm_parking_tidy(const struct tsm_fs *fs, const char *dir)
{
    struct tsm_arena a = {0};
    struct tsm_fs_stat st;
    for (unsigned i = 0; i < SLOTS; i++) {
        struct tsm_lock lock = {0};
        const char *folder = tsm_arena_printf(&a, SLOT, dir, i);
        if (tsm_fs_exists(fs, folder))
            (void)clear_slot(fs, folder, &a, &lock);
        else if (fs->stat(fs->ctx, tsm_arena_printf(&a, "%s.lock", folder), &st) != 0)
            break;
        tsm_lock_release(&lock);
    }
    tsm_arena_release(&a);
}

/* ---- files ----------------------------------------------------------------------------------- */

bool tsm_link_open_file(const struct tsm_fs *fs, int fd, const char *from, const char *to)
{
    struct tsm_fs_stat pinned, linked;
    if (!fs->link || fs->link(fs->ctx, from, to) != 0)
        return false;
    if (fs->fstat(fs->ctx, fd, &pinned) == 0 && fs->stat(fs->ctx, to, &linked) == 0 &&
        pinned.node == linked.node)
        return true;
    fs->unlink(fs->ctx, to); /* the path has led to another file */
    return false;
}

/* Neither its time nor its number tells a file from its successor on every file system. Its first
 * blocks and its index do; whoever reads all of it also compares the digest. 0: unreadable. */
static uint64_t fingerprint(const struct tsm_fs *fs, int fd, uint64_t size)
{
    char ends[2 * END];
    size_t n = size < END ? (size_t)size : END;
    for (size_t at = 0; at < 2 * n;) {
        uint64_t offset = at < n ? at : size - (2 * n - at);
        ssize_t got = fs->pread(fs->ctx, fd, ends + at, n - at % n, (off_t)offset);
        if (got <= 0 && got != -EINTR)
            return 0;
        at += got > 0 ? (size_t)got : 0;
    }
    return n ? tsm_hash(tsm_str(ends, 2 * n)) | 1 : 1;
}

void tsm_parking_add(const struct tsm_fs *fs, struct tsm_parking *p, struct tsm_arena *a,
                     const char *path, bool hot, int *fd, struct tsm_parked *file)
{
    if (has_folder(fs, p, a)) {
        file->path = tsm_arena_printf(a, "%s/%" PRIu64, p->folder, p->links++);
        file->linked = tsm_link_open_file(fs, *fd, path, file->path);
    }
    if (!file->linked) {
        file->path = path;
        file->mark = hot && !is_beyond(*fd, 3) ? 0 : fingerprint(fs, *fd, file->size);
    }
    if (file->linked || file->mark) {
        fs->close(fs->ctx, *fd);
        *fd = TSM_FD_PARKED;
    }
}

int tsm_parked_open(const struct tsm_fs *fs, const struct tsm_parked *file, int *fd,
                    struct tsm_err *err)
{
    if (*fd != TSM_FD_PARKED)
        return TSM_OK;
    int opened = fs->open(fs->ctx, file->path, O_RDONLY | O_NONBLOCK, 0);
    if (opened < 0 && opened != -ENOENT)
        return tsm_err_sys(err, -opened, "%s", file->path);
    if (opened >= 0 && (file->linked || fingerprint(fs, opened, file->size) == file->mark)) {
        *fd = opened;
        return TSM_OK;
    }
    if (opened >= 0)
        fs->close(fs->ctx, opened);
    return tsm_err_set(err, TSM_EBUSY,
                       "%s: was replaced or removed meanwhile: try again, or raise 'ulimit -Hn' to "
                       "twice the number of files",
                       file->path);
}
