/* base/wait.c: waiting by the monotonic clock. */
#include "base/wait.h"

#include <stdckdint.h>
#include <time.h>

#include "base/time.h"
#include "base/banned.h"

void tsm_cond_wait_for(pthread_cond_t *condition, pthread_mutex_t *mutex, int64_t nanoseconds)
{
    int64_t now = tsm_monotonic(), end;
    if (ckd_add(&end, now, nanoseconds))
        end = INT64_MAX;
    struct timespec until = {.tv_sec = (time_t)(end / TSM_SEC), .tv_nsec = (long)(end % TSM_SEC)};
    (void)pthread_cond_clockwait(condition, mutex, CLOCK_MONOTONIC, &until);
}

bool tsm_sleep(int64_t nanoseconds, const atomic_bool *stop)
{
    const int64_t step = 50 * TSM_MSEC;
    for (int64_t left = nanoseconds; left > 0 && !(stop && atomic_load(stop)); left -= step)
        nanosleep(&(struct timespec){.tv_nsec = left < step ? left : step}, NULL);
    return !(stop && atomic_load(stop));
}

bool tsm_backoff_wait(struct tsm_backoff *b, int64_t least)
{
    int64_t pause = b->pause;
    if (b->tries == 1 || (b->until && tsm_monotonic() >= b->until))
        return false;
    b->tries -= b->tries > 0;
    b->pause = b->longest && pause > b->longest / 2 ? b->longest : 2 * pause;
    return tsm_sleep(pause > least ? pause : least, b->stop);
}

int64_t tsm_rate_delay(int64_t *due, uint64_t limit, uint64_t n)
{
    if (!limit)
        return 0;
    int64_t now = tsm_monotonic(), earliest = *due ? now - TSM_SEC / 10 : now;
    *due = (*due > earliest ? *due : earliest) + (int64_t)((double)n / (double)limit * TSM_SEC);
    return *due > now ? *due - now : 0;
}
