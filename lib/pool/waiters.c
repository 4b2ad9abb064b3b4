/* pool/waiters.c: the list of waiting queries, and the thread that looks at it. */
#include "pool/waiters.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/time.h"
#include "base/banned.h"

enum { HELD_MOST = 96 }; /* each keeps one of the server's spare threads (api/api.c) */
#define TICK (50 * TSM_MSEC)
#define LATE (250 * TSM_MSEC) /* without a byte for any query */
#define SILENT (2 * TSM_SEC)  /* the same; or for one read while bytes come */

struct tsm_pool_waiter {
    struct tsm_account *query;
    unsigned threads;
    int64_t since;
    bool held;
    struct tsm_pool_waiter *next;
};

static void set_held(struct tsm_waiters *all, struct tsm_pool_waiter *w, bool held)
{
    if (w->held == held)
        return;
    w->held = held;
    all->held = held ? all->held + 1 : all->held - 1;
    all->held_up(w->query, held);
}

static void *watch(void *waiters)
{
    struct tsm_waiters *all = waiters;
    for (bool ticking = true; tsm_job_wait(&all->thread, ticking ? TICK : INT64_MAX);) {
        pthread_mutex_lock(&all->mutex);
        int64_t now = tsm_monotonic(), quiet = now - atomic_load(&all->heard);
        for (struct tsm_pool_waiter *w = all->list; w; w = w->next)
            if (all->held < HELD_MOST ? quiet > LATE || now - w->since > SILENT : quiet > SILENT)
                set_held(all, w, true);
        ticking = all->ticking = all->list != NULL;
        pthread_mutex_unlock(&all->mutex);
    }
    return NULL;
}

static struct tsm_pool_waiter **find_own(struct tsm_waiters *all)
{
    struct tsm_pool_waiter **at = &all->list;
    while (*at && (*at)->query != tsm_account_thread.account)
        at = &(*at)->next;
    return at;
}

/* If the thread cannot be started, queries keep their places. */
int tsm_waiters_enter(struct tsm_waiters *all, struct tsm_err *err)
{
    if (!all->held_up || !tsm_account_thread.account)
        return TSM_OK;
    int64_t now = tsm_monotonic();
    pthread_mutex_lock(&all->mutex);
    if (!all->list)
        atomic_store(&all->heard, now);
    struct tsm_pool_waiter **at = find_own(all);
    if (!*at && (all->held < HELD_MOST || now - atomic_load(&all->heard) <= SILENT)) {
        *at = tsm_alloc(sizeof **at);
        **at = (struct tsm_pool_waiter){.query = tsm_account_thread.account, .since = now};
    }
    bool admitted = *at && ++(*at)->threads;
    if (!all->ticking && (all->thread.runs || !tsm_job_start(&all->thread, watch, all, NULL)))
        tsm_job_wake(&all->thread);
    all->ticking = all->thread.runs;
    pthread_mutex_unlock(&all->mutex);
    return admitted ? TSM_OK : tsm_err_set(err, TSM_EBUSY, "too many queries wait for it");
}

void tsm_waiters_leave(struct tsm_waiters *all)
{
    if (!all->held_up || !tsm_account_thread.account)
        return;
    pthread_mutex_lock(&all->mutex);
    struct tsm_pool_waiter **at = find_own(all), *w = *at;
    TSM_ASSERT(w);
    set_held(all, w, false);
    w->since = tsm_monotonic();
    if (!--w->threads) {
        *at = w->next;
        tsm_free(w);
    }
    pthread_mutex_unlock(&all->mutex);
}

void tsm_waiters_release(struct tsm_waiters *all)
{
    tsm_job_stop(&all->thread);
    pthread_mutex_destroy(&all->mutex);
}
