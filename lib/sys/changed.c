/* sys/changed.c: notices that files were changed. */
#include "sys/changed.h"

#include <errno.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/time.h"
#include "base/banned.h"

enum { CONTENT_MOST = 1 << 20 };

static uint64_t digest_of(const struct tsm_fs *fs, const char *const *paths, size_t n)
{
    uint64_t digest = 0;
    for (size_t i = 0; i < n; i++) {
        struct tsm_fs_stat st = {0};
        if (!paths[i] || fs->stat(fs->ctx, paths[i], &st) != 0)
            st = (struct tsm_fs_stat){0};
        struct tsm_buf content = {0};
        if (st.size && !st.is_special) /* who needs the file reports an error */
            (void)tsm_fs_read_file(fs, paths[i], CONTENT_MOST, &content, NULL);
        const uint64_t parts[] = {digest, st.size, (uint64_t)st.mtime,
                                  XXH3_64bits(content.data, content.len)};
        if (content.len) /* it may be a key */
            explicit_bzero(content.data, content.len);
        tsm_buf_release(&content);
        digest = XXH3_64bits(parts, sizeof parts);
    }
    return digest;
}

void tsm_changed_begin(struct tsm_changed *c, const struct tsm_fs *fs, const char *const *paths,
                       size_t n)
{
    c->known = c->seen = digest_of(fs, paths, n);
}

bool tsm_changed_look(struct tsm_changed *c, const struct tsm_fs *fs, const char *const *paths,
                      size_t n)
{
    uint64_t now = digest_of(fs, paths, n), before = c->seen;
    c->seen = now;
    if (now != before || now == c->known)
        return false;
    c->known = now;
    return true;
}

uint64_t tsm_ctime_hash(const char *path)
{
    struct stat s;
    int64_t settled = tsm_now() - 100 * TSM_MSEC; /* A kernel tick lasts at most 10 ms. */
    if (stat(path, &s) != 0)
        return errno == ENOENT;
    const int64_t parts[] = {s.st_ctim.tv_sec * TSM_SEC + s.st_ctim.tv_nsec, s.st_size,
                             (int64_t)s.st_ino, (int64_t)s.st_dev};
    /* ext4 with small inodes stores whole seconds. */
    return s.st_ctim.tv_nsec && parts[0] < settled ? XXH3_64bits(parts, sizeof parts) : 0;
}

bool tsm_ctime_is_reliable(const struct tsm_fs *fs, const char *path)
{
    struct statfs f;
    if (fs->stat != tsm_fs_posix.stat) /* The kernel knows nothing of a simulated disk. */
        return false;
    if (statfs(path, &f) != 0)
        return errno == ENOENT;
    unsigned type = (unsigned)f.f_type;
    return type == EXT4_SUPER_MAGIC || type == XFS_SUPER_MAGIC || type == BTRFS_SUPER_MAGIC ||
           type == TMPFS_MAGIC;
}
