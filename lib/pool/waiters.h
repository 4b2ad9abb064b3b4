/*
 * pool/waiters.h: notices the queries that a pool holds up, so that a server can run others.
 *
 * A thread of its own does that, as a reader may be stuck in a system call. A query is known by the
 * account of its threads (base/account.h).
 */
#ifndef TSM_POOL_WAITERS_H
#define TSM_POOL_WAITERS_H

#include "base/account.h"
#include "base/job.h"

struct tsm_remote;

/* The owner zeroes it and initialises the mutex. */
struct tsm_waiters {
    /* Is told when a query has waited for long, and when it goes on. It must not wait. Set it
     * before the first read. NULL: nothing is watched. */
    void (*held_up)(struct tsm_account *query, bool held);
    atomic_llong heard; /* monotonic: when a pool last sent bytes */
    pthread_mutex_t mutex;
    struct tsm_job thread;
    struct tsm_pool_waiter *list;
    unsigned held;
    bool ticking;
};

struct tsm_waiters *tsm_remote_waiters(struct tsm_remote *r);
void tsm_waiters_release(struct tsm_waiters *all);

/* These enclose each wait for a pool. TSM_EBUSY: so many queries wait for a silent pool that the
 * server would run out of threads; then the wait has not begun. */
int tsm_waiters_enter(struct tsm_waiters *all, struct tsm_err *err);
void tsm_waiters_leave(struct tsm_waiters *all);

#endif
