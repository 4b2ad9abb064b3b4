/*
 * base/account.h: how much memory is held for one purpose, such as a query, and the limits on it.
 *
 * Nobody counts by hand. A thread enters an account, and from then on base/alloc.h counts there
 * what the thread allocates and frees. tsm_parallel_run() enters the caller's account on its
 * threads. Any other thread that works for the same purpose enters the account itself. Memory that
 * outlives the purpose, such as a cache, is allocated and freed outside of the account: after
 * tsm_account_enter(NULL).
 *
 * An allocation never fails. Instead, every loop that grows with the data or the request asks
 * whether it may go on: by tsm_account_step(), or in a query by tsm_control_check(). Before one
 * large allocation the caller asks tsm_account_fits(). A limit can only be exceeded by what is
 * allocated between two questions.
 *
 * The same question tells when the work has to end for another reason, such as a timeout: see
 * tsm_account_ends(). So code that knows nothing of queries, such as the parser, ends in time, too.
 *
 * An account may have a parent, which stands for all requests together. When the parent is over its
 * limit, a request fails if it holds more than its share. The share is the limit divided by the
 * number of requests that hold memory. So small requests go on.
 */
#ifndef TSM_BASE_ACCOUNT_H
#define TSM_BASE_ACCOUNT_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#include "base/err.h"

/* Whether the work has to end: TSM_OK, or why. Any thread. */
typedef int tsm_account_ended_fn(void *ctx, struct tsm_err *err);

struct tsm_account {
    struct tsm_account *parent; /* lives longer, and has no parent itself; or NULL */
    atomic_size_t limit;        /* in bytes; 0: none; may be changed at any time */
    atomic_llong held;          /* in bytes; threads add what they count in steps */
    atomic_llong most;          /* the largest value of `held` so far */
    atomic_bool alarm;    /* when something was counted last, there was a reason for a check */
    atomic_int failed;    /* the code of the first check that failed */
    atomic_llong leaving; /* what it has held since a check failed because of the parent's limit */
    atomic_bool holds;    /* it counts in the parent's `holders` */
    tsm_account_ended_fn *ended; /* or NULL */
    void *ended_ctx;
    /* The following is used in a parent: */
    atomic_uint holders; /* accounts below it that hold a noticeable amount */
    /* What the failed requests hold. They will free it soon, so it does not count against the
     * others, as long as it is at most half of the limit. */
    atomic_llong all_leaving;
};

void tsm_account_init(struct tsm_account *a, struct tsm_account *parent, size_t limit);
/* From here on each check also asks ended(), and so does a thread whenever it has counted 64 KiB.
 * Called by the thread that begins the work, before other threads join in. */
void tsm_account_ends(struct tsm_account *a, tsm_account_ended_fn *ended, void *ctx);
/* Call this when all threads have left the account. What it still holds is subtracted from the
 * parent, and counted nowhere from here on. */
void tsm_account_end(struct tsm_account *a);

/* From here on this account counts what the thread allocates and frees; NULL: nothing is counted.
 * Returns the account that the thread was in before, so that the caller can enter it again. */
struct tsm_account *tsm_account_enter(struct tsm_account *a);

/*
 * Whether work for the account of this thread may go on. TSM_OK also when there is no account.
 *   …           what ended() says
 *   TSM_ELIMIT  the account holds more than its own limit
 *   TSM_EBUSY   all requests together hold more than the parent's limit, and this one holds more
 *               than its share
 * Once a check has failed, all further checks fail, on any thread: work that ended early has no
 * result.
 */
int tsm_account_check(struct tsm_err *err);
int tsm_account_within(struct tsm_err *err); /* the same, but does not ask ended() */
/* Whether there is a reason for a check. Costs almost nothing, so every round of a loop can ask. */
static inline bool tsm_account_alarmed(void);
/* Checks when there is a reason to, and whenever this thread has done 64 Ki operations. For every
 * round of a loop that allocates, or that may be long. Once it has failed, it goes on failing. */
static inline int tsm_account_step(struct tsm_err *err);
/* The same for a round of about so many simple operations, such as comparisons of names. */
static inline int tsm_account_work(size_t operations, struct tsm_err *err);
/* Adds memory to this thread's account that a library has allocated, or freed (negative). */
static inline void tsm_account_add(long long bytes);
/* Whether the account could hold so many bytes more. Asked before one large allocation. Nothing is
 * reserved, and a failure here does not make later checks fail. */
int tsm_account_fits(size_t bytes, struct tsm_err *err);
/* n pieces of this size */
int tsm_account_fits_array(uint64_t n, size_t size, struct tsm_err *err);

/* For base/alloc.c alone: what this thread has counted and not added to the account yet. */
struct tsm_account_thread {
    struct tsm_account *account;
    long long balance;
    size_t work; /* operations since the last check */
};
extern thread_local struct tsm_account_thread tsm_account_thread;
enum { TSM_ACCOUNT_STEP = 64 << 10 };
void tsm_account_settle(void); /* adds it to the account */

static inline bool tsm_account_alarmed(void)
{
    const struct tsm_account *a = tsm_account_thread.account;
    return a && atomic_load_explicit(&a->alarm, memory_order_relaxed);
}

static inline int tsm_account_work(size_t operations, struct tsm_err *err)
{
    bool due = (tsm_account_thread.work += operations) >= TSM_ACCOUNT_STEP;
    return due || tsm_account_alarmed() ? tsm_account_check(err) : TSM_OK;
}

static inline int tsm_account_step(struct tsm_err *err)
{
    return tsm_account_work(64, err);
}

static inline void tsm_account_count(long long bytes)
{
    struct tsm_account_thread *t = &tsm_account_thread;
    t->balance += bytes;
    if (t->balance >= TSM_ACCOUNT_STEP || t->balance <= -TSM_ACCOUNT_STEP)
        tsm_account_settle();
}

static inline void tsm_account_add(long long bytes)
{
    if (tsm_account_thread.account)
        tsm_account_count(bytes);
}

#endif
