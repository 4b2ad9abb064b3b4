/* base/wait.h: waits with a time limit, retries and rate limits. Times are nanoseconds. */
#ifndef TSM_BASE_WAIT_H
#define TSM_BASE_WAIT_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

/*
 * Waits until the condition is signalled, but at most so many nanoseconds. The caller holds the
 * mutex.
 *
 * This uses the monotonic clock: when somebody sets the machine's clock back by an hour, nobody
 * waits for an hour. libc's own function uses the wall clock, so base/banned.h bans it.
 */
void tsm_cond_wait_for(pthread_cond_t *condition, pthread_mutex_t *mutex, int64_t nanoseconds);

/* False: *stop is set, which ends the sleep within 50 ms. stop may be NULL. */
bool tsm_sleep(int64_t nanoseconds, const atomic_bool *stop);

/* Pauses between the tries of a request. A limit of 0 is none. */
struct tsm_backoff {
    int64_t pause, longest;  /* the next pause; it doubles up to the longest */
    unsigned tries;          /* that are left, with the one that has just failed */
    int64_t until;           /* monotonic: no pause begins later */
    const atomic_bool *stop; /* or NULL */
};
/* After a try has failed: pauses, for `least` or longer. False: give up. */
bool tsm_backoff_wait(struct tsm_backoff *b, int64_t least);

/* Counts n bytes against a limit for each second (0: none), and returns how long to wait. *due is
 * the state, 0 at first. Idle time earns a burst of 0.1 s at most. */
int64_t tsm_rate_delay(int64_t *due, uint64_t limit, uint64_t n);

#endif
