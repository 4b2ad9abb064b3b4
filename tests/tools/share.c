/*
 * tests/tools/share.c: preloaded, gives the disk quirks that are below the table of sys/fs.h:
 *
 * - Binding a socket named raftd.sock fails and leaves an empty file, as on exfat-fuse.
 * - Files have no shared mappings, as on FUSE with direct_io.
 * - Leases are refused, as on NFS 4 without delegations.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <sys/vfs.h>
#include <unistd.h>

int bind(int fd, const struct sockaddr *a, socklen_t size)
{
    if (a->sa_family != AF_UNIX || !strstr(((const struct sockaddr_un *)a)->sun_path, "raftd.sock"))
        return (int)syscall(SYS_bind, fd, a, size);
    close(creat(((const struct sockaddr_un *)a)->sun_path, 0600));
    errno = EIO;
    return -1;
}

void *mmap(void *at, size_t size, int access, int flags, int fd, off_t offset)
{
    if (fd < 0 || !(flags & MAP_SHARED))
        return mmap64(at, size, access, flags, fd, offset);
    errno = ENODEV;
    return MAP_FAILED;
}

int fcntl(int fd, int command, ...)
{
    va_list ap;
    va_start(ap, command);
    void *argument = va_arg(ap, void *);
    va_end(ap);
    if (command != F_SETLEASE)
        return fcntl64(fd, command, argument);
    errno = EAGAIN;
    return -1;
}

int fstatfs(int fd, struct statfs *s)
{
    int result = (int)syscall(SYS_fstatfs, fd, s);
    s->f_type = 0x6969;
    return result;
}
