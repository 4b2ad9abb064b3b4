/* tests/unit/quirk_fs.c: the real disk, with the quirks of other file systems. */
#include "quirk_fs.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/alloc.h"

/* ---- names ---- */

struct path {
    char text[2 * PATH_MAX];
};

static size_t without_dots(const char *name)
{
    size_t n = strlen(name);
    while (n && name[n - 1] == '.')
        n--;
    return n;
}

static int take_spelling(void *arg, const char *name)
{
    size_t n = without_dots(name);
    if (!n || n != without_dots(arg) || strncasecmp(name, arg, n) != 0)
        return 0;
    memcpy(arg, name, strlen(name) + 1);
    return 1;
}

/* The path as the real disk spells it. */
static const char *spelled(const struct quirk_fs *q, const char *path, struct path *out)
{
    struct stat s;
    if (!(q->quirks & QUIRK_FOLDS_NAMES) || lstat(path, &s) == 0 || errno != ENOENT)
        return path;
    size_t at = (size_t)snprintf(out->text, sizeof out->text, "%s", *path == '/' ? "/." : ".");
    while (*(path += strspn(path, "/"))) {
        char name[PATH_MAX];
        path += snprintf(name, sizeof name, "%.*s", (int)strcspn(path, "/"), path);
        snprintf(out->text + at, sizeof out->text - at, "/%s", name);
        bool missing = lstat(out->text, &s) != 0;
        out->text[at] = '\0';
        if (missing)
            tsm_fs_posix.list(NULL, out->text, take_spelling, name);
        at += (size_t)snprintf(out->text + at, sizeof out->text - at, "/%s", name);
    }
    return out->text;
}

static const char *last_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash ? slash + 1 : path;
}

static bool is_refused(const struct quirk_fs *q, const char *path)
{
    for (const char *c = last_name(path); *c && (q->quirks & QUIRK_FEW_NAMES); c++)
        if ((unsigned char)*c < ' ' || strchr("\"*:<>?\\|", *c))
            return true;
    return false;
}

/* ---- files in use; all with the mutex ---- */

struct quirk_use {
    struct quirk_use *next;
    ino_t node;
    uintptr_t handle; /* a descriptor, or the address of a mapping */
};

struct quirk_hidden {
    struct quirk_hidden *next;
    ino_t node;
    int folder;
    char name[48];
};

static bool is_in_use(const struct quirk_fs *q, ino_t node)
{
    for (const struct quirk_use *u = q->uses; u; u = u->next)
        if (u->node == node)
            return true;
    return false;
}

static void begin_use(struct quirk_fs *q, int fd, uintptr_t handle)
{
    struct stat s;
    if (fstat(fd, &s) != 0 || !S_ISREG(s.st_mode))
        return;
    struct quirk_use *u = tsm_alloc(sizeof *u);
    *u = (struct quirk_use){q->uses, s.st_ino, handle};
    q->uses = u;
}

static void forget_hidden(struct quirk_hidden **at)
{
    struct quirk_hidden *h = *at;
    *at = h->next;
    close(h->folder);
    tsm_free(h);
}

static void end_use(struct quirk_fs *q, uintptr_t handle)
{
    struct quirk_use **at = &q->uses;
    while (*at && (*at)->handle != handle)
        at = &(*at)->next;
    struct quirk_use *u = *at;
    if (!u)
        return;
    *at = u->next;
    for (struct quirk_hidden **h = &q->hidden; *h;) {
        if ((*h)->node == u->node && !is_in_use(q, u->node)) {
            unlinkat((*h)->folder, (*h)->name, 0);
            forget_hidden(h);
        } else {
            h = &(*h)->next;
        }
    }
    tsm_free(u);
}

/* The file is about to lose this name. Gives it a hidden one if it is in use, or refuses. */
static int keep_if_in_use(struct quirk_fs *q, const char *path, int refusal)
{
    struct stat s;
    char folder[PATH_MAX];
    const char *name = last_name(path);
    bool nfs = q->quirks & QUIRK_NFS_HIDDEN;
    if (!(q->quirks & (QUIRK_FUSE_HIDDEN | QUIRK_NFS_HIDDEN | QUIRK_IN_USE_STAYS)) ||
        lstat(path, &s) != 0 || !is_in_use(q, s.st_ino))
        return 0;
    if (q->quirks & QUIRK_IN_USE_STAYS)
        return refusal;
    if (nfs && strncmp(name, ".nfs", 4) == 0)
        return -EBUSY;
    snprintf(folder, sizeof folder, "%.*s.", (int)(name - path), path);
    struct quirk_hidden *h = tsm_alloc(sizeof *h);
    *h = (struct quirk_hidden){q->hidden, s.st_ino, open(folder, O_RDONLY | O_CLOEXEC), ""};
    snprintf(h->name, sizeof h->name, "%s%016" PRIx64, nfs ? ".nfs00000000" : ".fuse_hidden",
             ++q->serial);
    q->hidden = h;
    return linkat(h->folder, name, h->folder, h->name, 0) == 0 ? 0 : -errno;
}

/* ---- the calls ---- */

static int quirk_open(void *ctx, const char *path, int flags, mode_t mode)
{
    struct quirk_fs *q = ctx;
    struct path p;
    if ((flags & O_CREAT) && is_refused(q, path))
        return -EINVAL;
    pthread_mutex_lock(&q->mutex);
    int fd = tsm_fs_posix.open(NULL, spelled(q, path, &p), flags, mode);
    if (fd >= 0)
        begin_use(q, fd, (uintptr_t)fd);
    pthread_mutex_unlock(&q->mutex);
    return fd;
}

static int quirk_close(void *ctx, int fd)
{
    struct quirk_fs *q = ctx;
    pthread_mutex_lock(&q->mutex);
    end_use(q, (uintptr_t)fd);
    pthread_mutex_unlock(&q->mutex);
    return tsm_fs_posix.close(NULL, fd);
}

static int quirk_mmap(void *ctx, int fd, size_t size, const uint8_t **p)
{
    struct quirk_fs *q = ctx;
    int e = tsm_fs_posix.mmap(NULL, fd, size, p);
    pthread_mutex_lock(&q->mutex);
    if (e == 0)
        begin_use(q, fd, (uintptr_t)*p);
    pthread_mutex_unlock(&q->mutex);
    return e;
}

static int quirk_munmap(void *ctx, const uint8_t *p, size_t size)
{
    struct quirk_fs *q = ctx;
    pthread_mutex_lock(&q->mutex);
    end_use(q, (uintptr_t)p);
    pthread_mutex_unlock(&q->mutex);
    return tsm_fs_posix.munmap(NULL, p, size);
}

static int quirk_unlink(void *ctx, const char *path)
{
    struct quirk_fs *q = ctx;
    struct path p;
    path = spelled(q, path, &p);
    pthread_mutex_lock(&q->mutex);
    int e = keep_if_in_use(q, path, -EBUSY);
    if (e == 0)
        e = tsm_fs_posix.unlink(NULL, path);
    pthread_mutex_unlock(&q->mutex);
    return e;
}

static int quirk_rename(void *ctx, const char *from, const char *to)
{
    struct quirk_fs *q = ctx;
    struct path a, b;
    if (is_refused(q, to))
        return -EINVAL;
    to = spelled(q, to, &b);
    pthread_mutex_lock(&q->mutex);
    int e = keep_if_in_use(q, to, -EACCES);
    if (e == 0)
        e = tsm_fs_posix.rename(NULL, spelled(q, from, &a), to);
    pthread_mutex_unlock(&q->mutex);
    return e;
}

/* e: the result of the call that has filled st. */
static int distort(struct quirk_fs *q, int e, struct tsm_fs_stat *st)
{
    const int64_t second = 1000000000;
    if (e != 0)
        return e;
    st->mtime = (q->quirks & QUIRK_FROZEN_TIMES ? 1500000000 * second : st->mtime) + q->skew;
    if (q->quirks & (QUIRK_WHOLE_SECONDS | QUIRK_TWO_SECONDS))
        st->mtime -= st->mtime % (q->quirks & QUIRK_TWO_SECONDS ? 2 * second : second);
    if (q->quirks & QUIRK_UNSTABLE_NODES)
        st->node = ++q->serial;
    if ((q->quirks & QUIRK_REUSED_NODES) && !st->is_dir)
        st->node = 1;
    if (q->quirks & QUIRK_NO_BLOCKS)
        st->used = 0;
    return 0;
}

static int quirk_fstat(void *ctx, int fd, struct tsm_fs_stat *st)
{
    return distort(ctx, tsm_fs_posix.fstat(NULL, fd, st), st);
}

static int quirk_stat(void *ctx, const char *path, struct tsm_fs_stat *st)
{
    struct path p;
    return distort(ctx, tsm_fs_posix.stat(NULL, spelled(ctx, path, &p), st), st);
}

static bool has(const struct quirk_fs *q, unsigned quirk)
{
    return q->quirks & quirk;
}

static int quirk_fsync(void *ctx, int fd)
{
    struct stat s;
    bool refused = has(ctx, QUIRK_NO_DIR_SYNC) && fstat(fd, &s) == 0 && S_ISDIR(s.st_mode);
    return refused ? -EINVAL : tsm_fs_posix.fsync(NULL, fd);
}

static int quirk_allocate(void *ctx, int fd, off_t size)
{
    return has(ctx, QUIRK_NO_ALLOCATE) ? -EOPNOTSUPP : tsm_fs_posix.allocate(NULL, fd, size);
}

static int quirk_link(void *ctx, const char *from, const char *to)
{
    struct path a, b;
    return has(ctx, QUIRK_NO_LINKS) ? -EPERM
           : is_refused(ctx, to)
               ? -EINVAL
               : tsm_fs_posix.link(NULL, spelled(ctx, from, &a), spelled(ctx, to, &b));
}

static int quirk_symlink(void *ctx, const char *target, const char *path)
{
    struct path p;
    return has(ctx, QUIRK_NO_SYMLINKS) ? -ENOSYS
                                       : tsm_fs_posix.symlink(NULL, target, spelled(ctx, path, &p));
}

static int quirk_rmdir(void *ctx, const char *path)
{
    struct path p;
    return tsm_fs_posix.rmdir(NULL, spelled(ctx, path, &p));
}

static int quirk_mkdir(void *ctx, const char *path, mode_t mode)
{
    struct path p;
    return is_refused(ctx, path) ? -EINVAL : tsm_fs_posix.mkdir(NULL, spelled(ctx, path, &p), mode);
}

static int quirk_list(void *ctx, const char *path, int (*each)(void *arg, const char *name),
                      void *arg)
{
    struct path p;
    return tsm_fs_posix.list(NULL, spelled(ctx, path, &p), each, arg);
}

static int quirk_lock(void *ctx, int fd, bool wait)
{
    return has(ctx, QUIRK_NO_LOCKS) ? -ENOLCK : tsm_fs_posix.lock(NULL, fd, wait);
}

static int quirk_is_locked(void *ctx, int fd)
{
    return has(ctx, QUIRK_NO_LOCKS) ? -ENOLCK : tsm_fs_posix.is_locked(NULL, fd);
}

static int quirk_space(void *ctx, const char *path, uint64_t *free_bytes, uint64_t *total_bytes)
{
    struct path p;
    int e = tsm_fs_posix.space(NULL, spelled(ctx, path, &p), free_bytes, total_bytes);
    if (e == 0 && has(ctx, QUIRK_NO_SPACE))
        *free_bytes = *total_bytes = 0;
    return e;
}

void quirk_fs_init(struct quirk_fs *q, unsigned quirks)
{
    *q = (struct quirk_fs){.fs = tsm_fs_posix, .quirks = quirks};
    pthread_mutex_init(&q->mutex, NULL);
    q->fs.ctx = q;
    q->fs.open = quirk_open;
    q->fs.close = quirk_close;
    q->fs.mmap = quirk_mmap;
    q->fs.munmap = quirk_munmap;
    q->fs.unlink = quirk_unlink;
    q->fs.rename = quirk_rename;
    q->fs.fstat = quirk_fstat;
    q->fs.stat = quirk_stat;
    q->fs.fsync = quirk_fsync;
    q->fs.allocate = quirk_allocate;
    q->fs.link = quirk_link;
    q->fs.symlink = quirk_symlink;
    q->fs.rmdir = quirk_rmdir;
    q->fs.mkdir = quirk_mkdir;
    q->fs.list = quirk_list;
    q->fs.lock = quirk_lock;
    q->fs.is_locked = quirk_is_locked;
    q->fs.space = quirk_space;
}

void quirk_fs_release(struct quirk_fs *q)
{
    while (q->hidden)
        forget_hidden(&q->hidden);
    while (q->uses)
        end_use(q, q->uses->handle);
    pthread_mutex_destroy(&q->mutex);
}
