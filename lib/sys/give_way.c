/* sys/give_way.c: the pause is a multiple of the time that the thread has waited for a CPU. */
#include "sys/give_way.h"

#include <sys/resource.h>
#include <time.h>

#include "base/time.h"
#include "base/wait.h"
#include "base/banned.h"

#define LOOK (4 * TSM_MSEC)
#define STALE (200 * TSM_MSEC)
#define PAUSE_MOST (40 * TSM_MSEC)
enum { FACTOR = 3 };

struct look {
    int64_t at, cpu;
    long preempted;
};

static thread_local struct look last;

void tsm_give_way(void)
{
    struct timespec cpu;
    struct rusage usage;
    int64_t at = tsm_monotonic(), passed = at - last.at;
    if (passed < LOOK || clock_gettime(CLOCK_THREAD_CPUTIME_ID, &cpu) != 0 ||
        getrusage(RUSAGE_THREAD, &usage) != 0)
        return;
    struct look now = {at, cpu.tv_sec * TSM_SEC + cpu.tv_nsec, usage.ru_nivcsw};
    int64_t ran = now.cpu - last.cpu, waited = passed - ran;
    if (passed < STALE && now.preempted != last.preempted && waited > ran / 2) {
        tsm_sleep(FACTOR * waited < PAUSE_MOST ? FACTOR * waited : PAUSE_MOST, NULL);
        now.at = tsm_monotonic();
    }
    last = now;
}
