/* tests/torture/late.c: preloaded, it stops a program (SIGSTOP) before it first lists a folder
 * whose path contains LATE_AT. Each sleep just advances the clock by a second, so timeouts pass. */
#include <dirent.h>
#include <dlfcn.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static thread_local long skipped;

DIR *opendir(const char *path)
{
    static atomic_flag stopped = ATOMIC_FLAG_INIT;
    const char *at = getenv("LATE_AT");
    if (at && strstr(path, at) && !atomic_flag_test_and_set(&stopped))
        raise(SIGSTOP);
    return ((typeof(opendir) *)dlsym(RTLD_NEXT, "opendir"))(path);
}

int nanosleep(const struct timespec *duration, struct timespec *left)
{
    (void)duration, (void)left;
    skipped++;
    return 0;
}

int clock_gettime(clockid_t clock, struct timespec *now)
{
    int r = (int)syscall(SYS_clock_gettime, clock, now);
    if (r == 0 && clock == CLOCK_MONOTONIC)
        now->tv_sec += skipped;
    return r;
}
