/*
 * proxy/crew.h: a condition variable for threads that do the same work, which always wakes the
 * lowest-numbered one. pthread_cond_signal() would take them in turn, each with a cold cache.
 *
 * One mutex of the caller guards all calls between init and release.
 */
#ifndef TSM_PROXY_CREW_H
#define TSM_PROXY_CREW_H

#include "base/assert.h"
#include "base/wait.h"

enum { TSM_CREW_MOST = 8 };

struct tsm_crew {
    pthread_cond_t woken[TSM_CREW_MOST];
    unsigned size;
    unsigned resting; /* a bit for each thread that waits and has not been woken */
};

static inline void tsm_crew_init(struct tsm_crew *c)
{
    c->size = c->resting = 0;
    for (unsigned i = 0; i < TSM_CREW_MOST; i++)
        pthread_cond_init(&c->woken[i], NULL);
}

static inline void tsm_crew_release(struct tsm_crew *c)
{
    for (unsigned i = 0; i < TSM_CREW_MOST; i++)
        pthread_cond_destroy(&c->woken[i]);
}

/* Returns the number of the calling thread. */
static inline unsigned tsm_crew_join(struct tsm_crew *c)
{
    TSM_ASSERT(c->size < TSM_CREW_MOST);
    return c->size++;
}

/* As tsm_cond_wait_for(). */
static inline void tsm_crew_rest(struct tsm_crew *c, unsigned number, pthread_mutex_t *mutex,
                                 int64_t nanoseconds)
{
    c->resting |= 1u << number;
    tsm_cond_wait_for(&c->woken[number], mutex, nanoseconds);
    c->resting &= ~(1u << number);
}

/* False: no thread rests. */
static inline bool tsm_crew_wake(struct tsm_crew *c)
{
    if (!c->resting)
        return false;
    pthread_cond_signal(&c->woken[__builtin_ctz(c->resting)]);
    c->resting &= c->resting - 1;
    return true;
}

#endif
