/* tests/torture/pause.c: preloaded, it stops a program (SIGSTOP) before its PAUSE_AT-th call that
 * changes a name or sends a request. A test then kills the program there, or acts beside it.
 * While the file PAUSE_WHILE exists, it stops again after as many calls. */
#include <dlfcn.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

/* Counts a call, and returns the C library's function. */
static void *count(const char *name)
{
    static atomic_long calls;
    const char *at = getenv("PAUSE_AT"), *file = getenv("PAUSE_WHILE");
    long call = ++calls, period = at ? strtol(at, NULL, 10) : 0;
    if (call == period || (period > 0 && call % period == 0 && file && access(file, F_OK) == 0))
        raise(SIGSTOP);
    return dlsym(RTLD_NEXT, name);
}

#define COUNTED(name) ((typeof(name) *)count(#name))

int rename(const char *from, const char *to)
{
    return COUNTED(rename)(from, to);
}

int link(const char *from, const char *to)
{
    return COUNTED(link)(from, to);
}

int unlink(const char *path)
{
    return COUNTED(unlink)(path);
}

ssize_t send(int fd, const void *bytes, size_t n, int flags)
{
    return COUNTED(send)(fd, bytes, n, flags);
}
