/*
 * tests/tools/odd_disk.c: preloaded, changes the disk as the environment says:
 *
 *   KILL_AT=N       the process is killed before its Nth rename or unlink
 *   HIDE=TEXT       listings lack the names that have this text
 *   KEEP=TEXT       files whose path has this text may not be removed
 *   NO_LINKS=1      there are no hard links
 *   NO_SYMLINKS=1   there are no symbolic links
 *   NO_COLONS=1     no new folder may have a colon in its name
 */
#define _GNU_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static void step(void)
{
    static _Atomic long steps;
    const char *at = getenv("KILL_AT");
    if (at && ++steps == strtol(at, NULL, 10))
        raise(SIGKILL);
}

static int has(const char *name, const char *variable)
{
    const char *text = getenv(variable);
    return text && strstr(name, text);
}

static int fail(int cause)
{
    errno = cause;
    return -1;
}

int rename(const char *from, const char *to)
{
    step();
    return renameat(AT_FDCWD, from, AT_FDCWD, to);
}

int unlink(const char *path)
{
    step();
    return has(path, "KEEP") ? fail(EACCES) : unlinkat(AT_FDCWD, path, 0);
}

int link(const char *from, const char *to)
{
    return getenv("NO_LINKS") ? fail(ENOTSUP) : linkat(AT_FDCWD, from, AT_FDCWD, to, 0);
}

int symlink(const char *from, const char *to)
{
    return getenv("NO_SYMLINKS") ? fail(EPERM) : symlinkat(from, AT_FDCWD, to);
}

int mkdir(const char *path, mode_t mode)
{
    return getenv("NO_COLONS") && strchr(path, ':') ? fail(EINVAL) : mkdirat(AT_FDCWD, path, mode);
}

struct dirent *readdir(DIR *dir)
{
    struct dirent *(*next)(DIR *) = (struct dirent * (*)(DIR *)) dlsym(RTLD_NEXT, "readdir");
    struct dirent *e = next(dir);
    while (e && has(e->d_name, "HIDE"))
        e = next(dir);
    return e;
}
