/* sys/place.c: resolves and compares paths with realpath() and statx(). */
#include "sys/place.h"

#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/banned.h"

const char *tsm_place_parent(const char *path, struct tsm_arena *a)
{
    return dirname(tsm_arena_printf(a, "%s", path));
}

const char *tsm_place_resolve(const char *path, struct tsm_arena *a)
{
    char *real = realpath(path, NULL);
    const char *found = real ? tsm_arena_printf(a, "%s", real) : NULL;
    free(real);
    const char *parent = tsm_place_parent(path, a);
    if (found || strcmp(parent, path) == 0)
        return found ? found : path;
    const char *name = basename(tsm_arena_printf(a, "%s", path));
    parent = tsm_place_resolve(parent, a);
    if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
        return name[1] ? tsm_place_parent(parent, a) : parent;
    return tsm_arena_printf(a, "%s/%s", strcmp(parent, "/") == 0 ? "" : parent, name);
}

bool tsm_place_is_within(const char *path, const char *folder)
{
    size_t n = strlen(folder);
    return n == 1 || (strncmp(path, folder, n) == 0 && (!path[n] || path[n] == '/'));
}

const char *tsm_place_relative(const char *from, const char *to, struct tsm_arena *a)
{
    const char *up = "";
    for (; !tsm_place_is_within(to, from); from = tsm_place_parent(from, a))
        up = tsm_arena_printf(a, "%s/..", up);
    const char *way = tsm_arena_printf(a, "%s%s", up, to + (from[1] ? strlen(from) : 0));
    return *way && way[1] ? way + 1 : ".";
}

bool tsm_place_is_same(const char *one, const char *other)
{
    struct stat x, y;
    if (stat(one, &x) == 0 && stat(other, &y) == 0 && x.st_dev == y.st_dev && x.st_ino == y.st_ino)
        return true;
    struct tsm_arena a = {0};
    bool is = strcmp(tsm_place_resolve(one, &a), tsm_place_resolve(other, &a)) == 0;
    tsm_arena_release(&a);
    return is;
}

static const char *nearest_existing(const char *path, struct tsm_arena *a)
{
    while (strlen(path) > 1 && access(path, F_OK) != 0)
        path = tsm_place_parent(path, a);
    return path;
}

/* Bind mounts of one disk have the same device number. statx() tells them apart only since Linux
 * 5.8, and /proc since 3.15. 0: not known. */
static uint64_t mount_of(const char *path, struct tsm_arena *a)
{
    struct statx s;
    if (statx(AT_FDCWD, path, 0, STATX_MNT_ID, &s) == 0 && (s.stx_mask & STATX_MNT_ID))
        return s.stx_mnt_id;
    char text[256] = "";
    int fd = open(path, O_PATH | O_CLOEXEC);
    if (fd < 0)
        return 0;
    int info = open(tsm_arena_printf(a, "/proc/self/fdinfo/%d", fd), O_RDONLY | O_CLOEXEC);
    bool known = info >= 0 && read(info, text, sizeof text - 1) > 0;
    const char *id = known ? strstr(text, "mnt_id:") : NULL;
    if (info >= 0)
        close(info);
    close(fd);
    return id ? strtoull(id + strlen("mnt_id:"), NULL, 10) : 0;
}

bool tsm_place_same_mount(const char *one, const char *other)
{
    struct tsm_arena a = {0};
    struct stat x, y;
    one = nearest_existing(one, &a);
    other = nearest_existing(other, &a);
    bool same = stat(one, &x) == 0 && stat(other, &y) == 0 && x.st_dev == y.st_dev &&
                mount_of(one, &a) == mount_of(other, &a);
    tsm_arena_release(&a);
    return same;
}

bool tsm_place_is_writable(const char *folder)
{
    struct tsm_arena a = {0};
    bool is = access(nearest_existing(folder, &a), W_OK | X_OK) == 0;
    tsm_arena_release(&a);
    return is;
}

uint64_t tsm_place_birth(const char *path)
{
    struct statx s;
    if (statx(AT_FDCWD, path, 0, STATX_BTIME, &s) != 0 || !(s.stx_mask & STATX_BTIME))
        return 0;
    return (uint64_t)s.stx_btime.tv_sec * 1000000000 + s.stx_btime.tv_nsec;
}
