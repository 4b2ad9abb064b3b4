/*
 * sys/file.c: writing files in order, installing them atomically, mapping and reading whole files.
 *
 * Invariant of the install: the final name appears only after the bytes were fsynced, and the call
 * succeeds only after the directory was fsynced.
 */
#include "sys/fs.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/alloc.h"
#include "sys/bus_error.h"
#include "sys/map_budget.h"
#include "base/banned.h"

enum {
    SECTOR = 4096, /* the unit in which reading fails */
    WRITE_SIZE = 1 << 20,
    /* an fsync of somebody else may have to wait for what we have written; this is not much */
    SYNC_SIZE = 8 << 20,
};

enum { SAFE = O_NOFOLLOW | O_NONBLOCK /* a FIFO would make us wait for ever */ };

int tsm_fs_open_data(const struct tsm_fs *fs, const char *path, int flags)
{
    return fs->open(fs->ctx, path, flags | SAFE, 0640);
}

int tsm_fs_open_secret(const struct tsm_fs *fs, const char *path, int flags)
{
    return fs->open(fs->ctx, path, flags | SAFE, 0600);
}

static int begin(const struct tsm_fs *fs, const char *path, int fd, struct tsm_file *f,
                 struct tsm_err *err)
{
    *f = (struct tsm_file){.fs = fs, .fd = -1};
    if (fd < 0)
        return tsm_err_sys(err, -fd, "create %s", path);
    f->fd = fd;
    f->path = tsm_strdup(path);
    return TSM_OK;
}

int tsm_file_create(const struct tsm_fs *fs, const char *path, struct tsm_file *f,
                    struct tsm_err *err)
{
    return begin(fs, path, tsm_fs_open_data(fs, path, O_WRONLY | O_CREAT | O_TRUNC), f, err);
}

int tsm_file_create_output(const struct tsm_fs *fs, const char *path, bool append,
                           struct tsm_file *f, struct tsm_err *err)
{
    int how = append ? O_APPEND : O_TRUNC;
    return begin(fs, path, fs->open(fs->ctx, path, O_WRONLY | O_CREAT | how, 0644), f, err);
}

static int sync_written(struct tsm_file *f, struct tsm_err *err)
{
    f->unsynced = 0;
    int e = f->special ? 0 : f->fs->fsync(f->fs->ctx, f->fd);
    return e < 0 ? tsm_err_sys(err, -e, "fsync %s", f->path) : TSM_OK;
}

static int write_all(struct tsm_file *f, const uint8_t *p, size_t n, struct tsm_err *err)
{
    while (n) {
        ssize_t w = f->fs->write(f->fs->ctx, f->fd, p, n);
        if (w == -EINTR)
            continue;
        if (w <= 0)
            return tsm_err_sys(err, w < 0 ? (int)-w : EIO, "write %s", f->path);
        p += w;
        n -= (size_t)w;
        f->unsynced += (size_t)w;
    }
    return f->unsynced >= SYNC_SIZE && !f->sync_once ? sync_written(f, err) : TSM_OK;
}

int tsm_file_write(struct tsm_file *f, const void *p, size_t n, struct tsm_err *err)
{
    f->size += n;
    if (f->buf.len + n < WRITE_SIZE) {
        tsm_buf_add(&f->buf, p, n);
        return TSM_OK;
    }
    int r = write_all(f, f->buf.data, f->buf.len, err);
    tsm_buf_reset(&f->buf);
    if (r == TSM_OK && n >= WRITE_SIZE)
        return write_all(f, p, n, err);
    if (r == TSM_OK)
        tsm_buf_add(&f->buf, p, n);
    return r;
}

/* Forgets the file without touching it. */
static void forget(struct tsm_file *f)
{
    tsm_buf_release(&f->buf);
    tsm_free(f->path);
    f->path = NULL;
    f->fd = -1;
}

int tsm_file_sync(struct tsm_file *f, struct tsm_err *err)
{
    int r = write_all(f, f->buf.data, f->buf.len, err);
    tsm_buf_reset(&f->buf);
    return r == TSM_OK ? sync_written(f, err) : r;
}

/* Collected bytes, fsync and close; the path is kept. */
static int flush_and_close(struct tsm_file *f, struct tsm_err *err)
{
    int r = tsm_file_sync(f, err);
    int c = f->fs->close(f->fs->ctx, f->fd);
    f->fd = -1;
    if (r == TSM_OK && c < 0)
        r = tsm_err_sys(err, -c, "close %s", f->path);
    return r;
}

int tsm_file_finish(struct tsm_file *f, struct tsm_err *err)
{
    int r = flush_and_close(f, err);
    forget(f);
    return r;
}

int tsm_file_install(struct tsm_file *f, const char *path, struct tsm_err *err)
{
    int r = flush_and_close(f, err);
    if (r != TSM_OK) {
        tsm_file_abandon(f);
        return r;
    }
    int m = f->fs->rename(f->fs->ctx, f->path, path);
    if (m < 0) {
        r = tsm_err_sys(err, -m, "rename %s to %s", f->path, path);
        tsm_file_abandon(f);
        return r;
    }
    r = tsm_fs_sync_parent(f->fs, path, err);
    forget(f);
    return r;
}

void tsm_file_abandon(struct tsm_file *f)
{
    if (!f->path)
        return;
    if (f->fd >= 0)
        f->fs->close(f->fs->ctx, f->fd);
    if (!f->special)
        f->fs->unlink(f->fs->ctx, f->path);
    forget(f);
}

/* Anything may have a file's name: a FIFO would make us wait for ever, a device has no end. */
static int open_regular(const struct tsm_fs *fs, const char *path, int *fd, uint64_t *size,
                        struct tsm_err *err)
{
    static const char not_regular[] = "not a regular file";
    struct tsm_fs_stat st = {0};
    *fd = fs->open(fs->ctx, path, O_RDONLY | O_NONBLOCK, 0);
    if (*fd == -ENXIO) /* a socket */
        return tsm_err_set(err, TSM_ECORRUPT, "%s: %s", path, not_regular);
    if (*fd < 0)
        return tsm_err_sys(err, -*fd, "open %s", path);
    int s = fs->fstat(fs->ctx, *fd, &st), r = TSM_OK;
    if (s < 0)
        r = tsm_err_sys(err, -s, "stat %s", path);
    else if (st.is_dir || st.is_special)
        r = tsm_err_set(err, TSM_ECORRUPT, "%s: %s", path,
                        st.is_dir ? "is a directory" : not_regular);
    if (r != TSM_OK)
        fs->close(fs->ctx, *fd);
    *size = st.size;
    return r;
}

int tsm_map_open(const struct tsm_fs *fs, const char *path, struct tsm_map_file *m,
                 struct tsm_err *err)
{
    *m = (struct tsm_map_file){.fs = fs};
    int fd;
    uint64_t size;
    int r = open_regular(fs, path, &fd, &size, err);
    if (r != TSM_OK)
        return r;
    if (!tsm_map_copy(fs, fd, size, m))
        r = tsm_map_fd(fs, fd, size, path, m, err);
    fs->close(fs->ctx, fd);
    return r;
}

int tsm_map_fd(const struct tsm_fs *fs, int fd, size_t size, const char *path,
               struct tsm_map_file *m, struct tsm_err *err)
{
    const uint8_t *data = NULL;
    *m = (struct tsm_map_file){.fs = fs};
    int e = size > 0 ? fs->mmap(fs->ctx, fd, size, &data) : 0;
    if (e == -ENOMEM && tsm_mappings_are_scarce(fs))
        return tsm_map_refuse(fs, path, err);
    if (e < 0)
        return tsm_err_sys(err, -e, "map %s", path);
    if (data && fs->map_budget)
        fs->map_budget->mappings++;
    m->data = data;
    m->size = size;
    if (data && fs->mmap == tsm_fs_posix.mmap)
        m->watched = tsm_watch_mapping(data, size, path);
    return TSM_OK;
}

int tsm_map_check(const struct tsm_map_file *m, int rc, struct tsm_err *err)
{
    struct tsm_fs_stat st;
    size_t failed = m->watched ? m->watched->failed : 0;
    if (!failed)
        return rc;
    bool cut = err && m->fs->stat(m->fs->ctx, m->watched->path, &st) == 0 && st.size < failed;
    return tsm_err_set(err, TSM_ECORRUPT, "%s: offset %zu: %s", m->watched->path, failed - 1,
                       cut ? "the file was cut short while it was read" : TSM_UNREADABLE);
}

int tsm_map_probe(const struct tsm_map_file *m, struct tsm_err *err)
{
    for (size_t at = 0; at < m->size; at += SECTOR)
        (void)*(const volatile uint8_t *)(m->data + at);
    return tsm_map_check(m, TSM_OK, err);
}

void tsm_map_close(struct tsm_map_file *m)
{
    tsm_unwatch_mapping(m->watched);
    if (m->copied) {
        tsm_map_free_copy(m);
    } else if (m->data) {
        m->fs->munmap(m->fs->ctx, m->data, m->size);
        if (m->fs->map_budget)
            m->fs->map_budget->mappings--;
    }
    *m = (struct tsm_map_file){0};
}

void tsm_map_forget(const struct tsm_map_file *m, uint64_t from, uint64_t to)
{
    enum { PAGE = 64 << 10 }; /* at least as large as any */
    from = from / PAGE * PAGE;
    to = to >= m->size ? m->size : to / PAGE * PAGE;
    if (from < to && m->fs->forget && !m->copied)
        m->fs->forget(m->fs->ctx, m->data + from, (size_t)(to - from));
}

uint64_t tsm_map_digest(const struct tsm_map_file *m)
{
    enum { PIECE = 4 << 20 };
    XXH3_state_t state;
    XXH3_64bits_reset(&state);
    for (size_t at = 0; at < m->size; at += PIECE) {
        size_t n = m->size - at < PIECE ? m->size - at : PIECE;
        XXH3_64bits_update(&state, m->data + at, n);
        tsm_map_forget(m, at, at + n);
        if (tsm_map_check(m, TSM_OK, NULL) != TSM_OK)
            return 0;
    }
    return XXH3_64bits_digest(&state);
}

/* After EIO: whether this place is at fault, and neither the moment nor the whole disk. */
static bool is_bad_sector(const struct tsm_fs *fs, int fd, off_t offset)
{
    uint8_t byte;
    struct tsm_fs_stat st;
    return fs->pread(fs->ctx, fd, &byte, 1, offset) == -EIO && fs->fstat(fs->ctx, fd, &st) == 0;
}

int tsm_fs_blame(const struct tsm_fs *fs, const char *path, int rc, struct tsm_err *err)
{
    struct tsm_fs_stat st;
    const char *slash = strrchr(path, '/');
    if (rc != TSM_EIO || !slash)
        return rc;
    char *folder = tsm_strndup(path, (size_t)(slash - path) + 1);
    int fd = fs->open(fs->ctx, path, O_RDONLY | O_NONBLOCK, 0);
    bool bad = fd >= 0 ? is_bad_sector(fs, fd, 0)
                       : (fd == -EIO || fd == -EUCLEAN || fd == -EBADMSG) &&
                             fs->stat(fs->ctx, folder, &st) == 0;
    if (fd >= 0)
        fs->close(fs->ctx, fd);
    tsm_free(folder);
    return bad ? tsm_err_set(err, TSM_ECORRUPT, "%s: " TSM_UNREADABLE, path) : rc;
}

int tsm_fs_read_file(const struct tsm_fs *fs, const char *path, size_t limit, struct tsm_buf *out,
                     struct tsm_err *err)
{
    int fd;
    uint64_t size;
    int r = open_regular(fs, path, &fd, &size, err);
    if (r != TSM_OK)
        return r;
    size_t start = out->len;
    for (off_t offset = 0;;) {
        enum { STEP = 64 << 10 };
        ssize_t n = fs->pread(fs->ctx, fd, tsm_buf_room(out, STEP), STEP, offset);
        if (n == -EINTR)
            continue;
        uint64_t left = (uint64_t)offset < size ? size - (uint64_t)offset : 0;
        if (n == -EIO && (r != TSM_OK || (left && is_bad_sector(fs, fd, offset)))) {
            if (r == TSM_OK)
                r = tsm_err_set(err, TSM_ECORRUPT, "%s: offset %lld: " TSM_UNREADABLE, path,
                                (long long)offset);
            n = left < SECTOR ? (ssize_t)left : SECTOR;
            memset(out->data + out->len, 0, (size_t)n);
        }
        if (n < 0)
            r = tsm_err_sys(err, (int)-n, "read %s", path);
        if (n <= 0)
            break;
        out->len += (size_t)n;
        offset += n;
        if (out->len - start > limit) {
            r = tsm_err_set(err, TSM_ELIMIT, "read %s: larger than %zu bytes", path, limit);
            break;
        }
    }
    fs->close(fs->ctx, fd);
    return r;
}

static int write_whole(const struct tsm_fs *fs, const char *path, struct tsm_str bytes, bool secret,
                       struct tsm_err *err)
{
    char *tmp = tsm_asprintf("%s.tmp", path);
    struct tsm_file f;
    if (secret) /* a file that is there would keep its mode; the open fails if it stays */
        (void)fs->unlink(fs->ctx, tmp);
    int r = secret
                ? begin(fs, tmp, tsm_fs_open_secret(fs, tmp, O_WRONLY | O_CREAT | O_EXCL), &f, err)
                : tsm_file_create(fs, tmp, &f, err);
    tsm_free(tmp);
    if (r == TSM_OK)
        r = tsm_file_write(&f, bytes.p, bytes.n, err);
    if (r == TSM_OK)
        return tsm_file_install(&f, path, err);
    tsm_file_abandon(&f);
    return r;
}

int tsm_fs_write_file(const struct tsm_fs *fs, const char *path, struct tsm_str bytes,
                      struct tsm_err *err)
{
    return write_whole(fs, path, bytes, false, err);
}

int tsm_fs_write_secret(const struct tsm_fs *fs, const char *path, struct tsm_str bytes,
                        struct tsm_err *err)
{
    return write_whole(fs, path, bytes, true, err);
}

static int copy_content(const struct tsm_fs *fs, const char *from, struct tsm_file *to,
                        struct tsm_err *err)
{
    enum { COPIED = 1 << 20 }; /* bytes at a time */
    int fd;
    uint64_t size;
    int r = open_regular(fs, from, &fd, &size, err);
    if (r != TSM_OK)
        return r;
    uint8_t *piece = tsm_alloc(COPIED);
    while (r == TSM_OK && to->size < size) {
        ssize_t n = fs->pread(fs->ctx, fd, piece, COPIED, (off_t)to->size);
        if (n > 0)
            r = tsm_file_write(to, piece, (size_t)n, err);
        else if (n != -EINTR)
            r = tsm_err_sys(err, n ? (int)-n : EIO, "read %s", from);
    }
    tsm_free(piece);
    fs->close(fs->ctx, fd);
    return r;
}

int tsm_fs_link_or_copy(const struct tsm_fs *fs, const char *from, const char *to,
                        struct tsm_err *err)
{
    int e = fs->link ? fs->link(fs->ctx, from, to) : -ENOTSUP;
    if (e == 0)
        return TSM_OK;
    /* File systems refuse links with many codes. A real fault shows again in the copy. */
    if (e == -EEXIST || e == -ENOENT)
        return tsm_err_sys(err, -e, "link %s to %s", from, to);
    struct tsm_file file = {0};
    char *temporary = tsm_asprintf("%s.tmp", to);
    int r = tsm_file_create(fs, temporary, &file, err);
    if (r == TSM_OK)
        r = copy_content(fs, from, &file, err);
    if (r == TSM_OK)
        r = tsm_file_install(&file, to, err);
    tsm_file_abandon(&file);
    tsm_free(temporary);
    return r;
}
