/*
 * tests/tools/bad_sector.c: preloaded, makes a page of a file unreadable, for mmap and pread.
 *
 *   BAD_INODE=N    the file
 *   BAD_OFFSET=N   a byte of the page
 *   BAD_AFTER=N    mappings lose the page only at the Nth call of memchr or memcmp, so that the
 *                  program may have checked it before
 */
#define _GNU_SOURCE
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static long inode = -1, offset, page;
static _Atomic long after;
static char *_Atomic latest; /* mapping of the file */

static long number(const char *variable)
{
    const char *text = getenv(variable);
    return text ? strtol(text, NULL, 10) : 0;
}

__attribute__((constructor)) static void start(void)
{
    page = sysconf(_SC_PAGESIZE);
    inode = number("BAD_INODE");
    offset = number("BAD_OFFSET") / page * page;
    after = number("BAD_AFTER");
}

static int is_bad(int fd)
{
    struct stat st;
    return fd >= 0 && fstat(fd, &st) == 0 && (long)st.st_ino == inode && offset < st.st_size;
}

/* A page of an empty file raises SIGBUS. */
static void lose_page(char *mapping)
{
    int fd = memfd_create("empty", 0);
    if (mapping)
        syscall(SYS_mmap, mapping + offset, page, PROT_READ, MAP_SHARED | MAP_FIXED, fd, 0L);
    close(fd);
}

void *mmap(void *address, size_t n, int protection, int flags, int fd, off_t at)
{
    char *p = (char *)syscall(SYS_mmap, address, n, protection, flags, fd, at); // NOLINT
    if (p != MAP_FAILED && is_bad(fd)) {
        latest = p;
        if (after <= 0)
            lose_page(p);
    }
    return p;
}

int munmap(void *p, size_t n)
{
    if (p == latest)
        latest = NULL;
    return (int)syscall(SYS_munmap, p, n);
}

ssize_t pread(int fd, void *p, size_t n, off_t at)
{
    if (at < offset + page && at + (off_t)n > offset && is_bad(fd)) {
        if (at >= offset) {
            errno = EIO;
            return -1;
        }
        n = (size_t)(offset - at);
    }
    return syscall(SYS_pread64, fd, p, n, at);
}

static void step(void)
{
    if (latest && after > 0 && --after == 0)
        lose_page(latest);
}

void *memchr(const void *p, int c, size_t n)
{
    step();
    for (const unsigned char *s = p; n > 0; s++, n--)
        if (*s == (unsigned char)c)
            return (void *)s;
    return NULL;
}

int memcmp(const void *a, const void *b, size_t n)
{
    step();
    for (const unsigned char *x = a, *y = b; n > 0; x++, y++, n--)
        if (*x != *y)
            return *x - *y;
    return 0;
}
