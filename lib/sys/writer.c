/*
 * sys/writer.c: which other process writes to a file.
 *
 * The kernel gives a read lease (fcntl(2), F_SETLEASE) only while nobody has the file open for
 * writing. That costs three calls and looks through all containers. Who it is stands in /proc, as
 * far as we may read it.
 */
#include "sys/writer.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/banned.h"

/* ---- by lease ---- */

/* Another user's file needs CAP_LEASE, which root does not have in many containers. There it may
 * ask as the file's owner. */
static int take_lease_as_owner(int fd)
{
    struct stat s;
    if (geteuid() != 0 || fstat(fd, &s) != 0)
        return -EACCES;
    int self = setfsuid(s.st_uid); /* of this thread alone */
    int r = fcntl(fd, F_SETLEASE, F_RDLCK) == 0 ? 0 : -errno;
    (void)setfsuid((uid_t)self);
    return r;
}

/* NFS 4 and SMB also refuse a lease when the server does not let this machine cache the file. */
static bool is_on_server(int fd)
{
    static const unsigned nfs = 0x6969, cifs = 0xFF534D42, smb2 = 0xFE534D42; /* statfs(2) */
    struct statfs s;
    unsigned type = fstatfs(fd, &s) == 0 ? (unsigned)s.f_type : 0;
    return type == nfs || type == cifs || type == smb2;
}

/* 1: somebody writes to it; 0: nobody does; else a negative errno value: it cannot be told. */
static int ask_by_lease(int fd)
{
    /* Somebody may open the file for writing just now. The holder of a lease then gets a signal:
     * SIGIO, which would end this process, unless another one is set. SIGURG does nothing. */
    (void)fcntl(fd, F_SETSIG, SIGURG);
    int r = fcntl(fd, F_SETLEASE, F_RDLCK) == 0 ? 0 : -errno;
    if (r == -EACCES || r == -EPERM)
        r = take_lease_as_owner(fd);
    if (r == 0)
        (void)fcntl(fd, F_SETLEASE, F_UNLCK);
    return r == -EAGAIN && !is_on_server(fd) ? 1 : r;
}

/* ---- by /proc ---- */

enum holding { HOLDS_NOT, HOLDS, HIDDEN };

/* Whether the process with the descriptors in `fds` (/proc/PID/fd) has the file open for
 * writing. */
static enum holding holds(const char *fds, const struct stat *file)
{
    struct stat s, link;
    enum holding found = HOLDS_NOT;
    DIR *d = opendir(fds);
    if (!d)
        return errno == EACCES ? HIDDEN : HOLDS_NOT;
    for (const struct dirent *e; found != HOLDS && (e = readdir(d));) {
        if (fstatat(dirfd(d), e->d_name, &s, 0) != 0)
            found = errno == EACCES ? HIDDEN : found;
        else if (s.st_ino == file->st_ino && s.st_dev == file->st_dev &&
                 fstatat(dirfd(d), e->d_name, &link, AT_SYMLINK_NOFOLLOW) == 0 &&
                 (link.st_mode & S_IWUSR))
            found = HOLDS; /* the link's mode is that of the descriptor */
    }
    closedir(d);
    return found;
}

static void read_name(const char *pid, char *name, size_t size)
{
    char path[64];
    snprintf(path, sizeof path, "/proc/%.20s/comm", pid);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t n = fd < 0 ? 0 : read(fd, name, size - 1);
    name[n > 0 ? n : 0] = '\0';
    name[strcspn(name, "\n")] = '\0';
    if (fd >= 0)
        close(fd);
}

/* Looks for the writer among the processes. With a suspect, one of that name counts that hides its
 * descriptors. */
static bool search_processes(const struct stat *file, const char *suspect, char *who, size_t size)
{
    bool found = false;
    DIR *d = opendir("/proc");
    for (const struct dirent *e; d && !found && (e = readdir(d));) {
        char path[64], name[64];
        if (!isdigit((unsigned char)e->d_name[0]) || strtol(e->d_name, NULL, 10) == (long)getpid())
            continue;
        snprintf(path, sizeof path, "/proc/%.20s/fd", e->d_name);
        enum holding h = holds(path, file);
        if (h == HOLDS_NOT || (h == HIDDEN && !suspect))
            continue;
        read_name(e->d_name, name, sizeof name);
        found = h == HOLDS || strcmp(name, suspect) == 0;
        if (found)
            snprintf(who, size, "%s, process %.20s", name, e->d_name);
    }
    if (d)
        closedir(d);
    return found;
}

/* ---- both ---- */

int tsm_find_writer(void *ctx, const char *path, const char *suspect, char *who, size_t size)
{
    struct stat file;
    (void)ctx;
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0)
        return -errno;
    int r = fstat(fd, &file) == 0 ? ask_by_lease(fd) : -errno;
    close(fd);
    if (r == 0)
        return 0;
    snprintf(who, size, "another process");
    return search_processes(&file, r < 0 ? suspect : NULL, who, size) || r > 0;
}
