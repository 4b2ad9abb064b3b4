/* sys/space.c: provides fallbacks for file systems without statvfs() or fallocate(). */
#include "sys/space.h"

#include <errno.h>

#include "base/alloc.h"
#include "base/banned.h"

int tsm_fs_free_space(const struct tsm_fs *fs, const char *path, uint64_t *room, uint64_t *total)
{
    int e = fs->space(fs->ctx, path, room, total);
    if (e == 0 ? *room || *total : e != -ENOSYS && e != -EOPNOTSUPP)
        return e;
    *room = INT64_MAX;
    *total = 0;
    return 0;
}

int tsm_fs_allocate(const struct tsm_fs *fs, int fd, size_t size)
{
    enum { PIECE = 256 << 10 };
    int e = fs->allocate(fs->ctx, fd, (off_t)size);
    if (e != -EOPNOTSUPP && e != -ENOSYS && e != -EINVAL)
        return e;
    void *zeros = tsm_calloc(1, PIECE);
    e = 0;
    for (size_t at = 0; at < size && e == 0;) {
        size_t left = size - at;
        ssize_t n = fs->pwrite(fs->ctx, fd, zeros, left < PIECE ? left : PIECE, (off_t)at);
        if (n > 0)
            at += (size_t)n;
        else if (n != -EINTR)
            e = n ? (int)n : -EIO;
    }
    tsm_free(zeros);
    return e;
}
