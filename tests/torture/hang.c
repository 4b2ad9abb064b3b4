/*
 * tests/torture/hang.c: preloaded into a program, its disk hangs as long as the file $HANG is
 * there: what writes or syncs a file waits, as in the kernel when a disk does not answer. Reading
 * goes on, out of the cache. In the same way folders cannot be listed while $HANG_FOLDERS is there.
 * $HANG_UNNAMED holds up only the writes to files without a name.
 *
 * Name lookups wait for $HANG_NAMES. If the folder $NAMES is given, it stands for the name server:
 * a symbolic link in it leads from a name to its address, and other names fail with EAI_AGAIN.
 *
 * A file that holds a number makes each sync, listing or lookup take so many milliseconds instead.
 */
#include <arpa/inet.h>
#include <dirent.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/types.h>
#include <time.h>
#include <unistd.h>

enum { MOMENT_MS = 10 };

/* LONG_MAX if the file is empty, and 0 if there is none. */
static long delay_ms(const char *variable)
{
    char text[16] = "";
    const char *path = getenv(variable);
    int fd = path ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (fd < 0)
        return 0;
    ssize_t n = read(fd, text, sizeof text - 1);
    close(fd);
    return n > 0 ? strtol(text, NULL, 10) : LONG_MAX;
}

static void sleep_ms(long ms)
{
    nanosleep(&(struct timespec){.tv_nsec = ms * 1000000}, NULL);
}

static void wait_while(const char *variable)
{
    for (long waited = 0, left; (left = delay_ms(variable) - waited) > 0; waited += MOMENT_MS)
        sleep_ms(left < MOMENT_MS ? left : MOMENT_MS);
}

int fsync(int fd)
{
    wait_while("HANG");
    return (int)syscall(SYS_fsync, fd);
}

int fdatasync(int fd)
{
    wait_while("HANG");
    return (int)syscall(SYS_fdatasync, fd);
}

ssize_t pwrite(int fd, const void *p, size_t n, off_t offset)
{
    while (delay_ms("HANG") == LONG_MAX)
        sleep_ms(MOMENT_MS);
    struct stat st;
    if (getenv("HANG_UNNAMED") && fstat(fd, &st) == 0 && !st.st_nlink)
        wait_while("HANG_UNNAMED");
    return syscall(SYS_pwrite64, fd, p, n, offset);
}

DIR *opendir(const char *path)
{
    DIR *(*real)(const char *path);
    *(void **)&real = dlsym(RTLD_NEXT, "opendir");
    wait_while("HANG_FOLDERS");
    return real(path);
}

int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints,
                struct addrinfo **found)
{
    typeof(getaddrinfo) *real;
    *(void **)&real = dlsym(RTLD_NEXT, "getaddrinfo");
    if (!name || strchr(name, ':') || inet_pton(AF_INET, name, &(struct in_addr){0}) == 1 ||
        (hints && (hints->ai_flags & AI_NUMERICHOST)))
        return real(name, service, hints, found);
    wait_while("HANG_NAMES");
    const char *folder = getenv("NAMES");
    if (!folder)
        return real(name, service, hints, found);
    char path[PATH_MAX], address[INET6_ADDRSTRLEN] = "";
    snprintf(path, sizeof path, "%s/%s", folder, name);
    if (readlink(path, address, sizeof address - 1) < 0)
        return EAI_AGAIN;
    return real(address, service, hints, found);
}
