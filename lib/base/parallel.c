/* base/parallel.c: ordered parallel tasks over plain threads. */
#include "base/parallel.h"

#include <pthread.h>

#include "base/account.h"
#include "base/alloc.h"
#include "base/job.h"
#include "base/banned.h"

/* Under a limit on memory, a run gets only as many threads as there is room for, but FEW anyway. */
enum { FEW = 2, AHEAD = 4 /* tasks per thread */, THREAD_BYTES = 2 << 20 };

struct run {
    const struct tsm_parallel *p;
    struct tsm_account *account; /* of the caller's memory, and so of the threads' */
    pthread_mutex_t lock;
    pthread_cond_t moved; /* next_emit advanced, or stop was set */
    size_t next_task;
    size_t next_emit;
    size_t ahead;
    size_t room; /* in the account, when the run began */
    bool emitting;
    struct slot {
        void *data;
        bool done;
    } * slots; /* ring of `ahead` tasks */
    int code;
    struct tsm_err err;
};

struct thread {
    struct run *run;
    unsigned number;
};

static void fail(struct run *r, int code, const struct tsm_err *err)
{
    if (r->code)
        return;
    r->code = code;
    r->err = *err;
    pthread_cond_broadcast(&r->moved);
}

/* Emits every task that is ready and next; called and returns with the lock held. */
static void emit_ready(struct run *r)
{
    if (r->emitting)
        return;
    r->emitting = true;
    while (!r->code && r->next_emit < r->next_task && r->slots[r->next_emit % r->ahead].done) {
        size_t task = r->next_emit;
        void *data = r->slots[task % r->ahead].data;
        r->slots[task % r->ahead] = (struct slot){0};
        if (r->p->emit) {
            struct tsm_err err = {0};
            pthread_mutex_unlock(&r->lock);
            int code = r->p->emit(r->p->ctx, task, data, &err);
            pthread_mutex_lock(&r->lock);
            if (code)
                fail(r, code, &err);
        }
        r->next_emit = task + 1;
        pthread_cond_broadcast(&r->moved);
    }
    r->emitting = false;
}

static size_t room_below(const struct tsm_account *a, size_t quarters)
{
    size_t limit = a ? atomic_load(&a->limit) / 4 * quarters : 0;
    if (!limit)
        return SIZE_MAX;
    long long held = atomic_load(&a->held);
    return held < 0 ? limit : (size_t)held < limit ? limit - (size_t)held : 0;
}

/* More threads must not take the last memory of other requests either. */
static size_t room_in(const struct tsm_account *a)
{
    size_t own = room_below(a, 4), all = room_below(a ? a->parent : NULL, 3);
    return own < all ? own : all;
}

/* While half of its room is taken, a run goes on as if it had FEW threads. */
static bool may_start(const struct run *r, unsigned thread)
{
    size_t open = r->next_task - r->next_emit;
    bool modest = thread < FEW && open < (size_t)FEW * AHEAD;
    return open < r->ahead && (modest || room_in(r->account) > r->room / 2);
}

static void *thread_main(void *arg)
{
    struct thread *t = arg;
    struct run *r = t->run;
    struct tsm_account *before = tsm_account_enter(r->account);
    pthread_mutex_lock(&r->lock);
    while (!r->code && r->next_task < r->p->tasks) {
        if (!may_start(r, t->number)) {
            pthread_cond_wait(&r->moved, &r->lock);
            continue;
        }
        size_t task = r->next_task++;
        struct tsm_err err = {0};
        void *data = NULL;
        pthread_mutex_unlock(&r->lock);
        int code = r->p->work(r->p->ctx, task, t->number, &data, &err);
        pthread_mutex_lock(&r->lock);
        r->slots[task % r->ahead] = (struct slot){data, true};
        if (code)
            fail(r, code, &err);
        emit_ready(r);
    }
    pthread_mutex_unlock(&r->lock);
    tsm_account_enter(before);
    return NULL;
}

int tsm_parallel_run(const struct tsm_parallel *p, struct tsm_err *err)
{
    unsigned jobs = p->jobs ? p->jobs : 1;
    if (jobs > p->tasks)
        jobs = p->tasks ? (unsigned)p->tasks : 1;
    size_t room = room_in(tsm_account_thread.account);
    if (jobs > FEW + room / THREAD_BYTES)
        jobs = (unsigned)(FEW + room / THREAD_BYTES);
    struct run r = {.p = p,
                    .room = room,
                    .account = tsm_account_thread.account,
                    .ahead = p->ahead ? p->ahead : (size_t)jobs * AHEAD};
    r.slots = tsm_calloc(r.ahead, sizeof *r.slots);
    pthread_mutex_init(&r.lock, NULL);
    pthread_cond_init(&r.moved, NULL);

    struct thread *threads = tsm_calloc(jobs, sizeof *threads);
    struct tsm_job *ids = tsm_calloc(jobs, sizeof *ids);
    unsigned started = 1;
    threads[0] = (struct thread){&r, 0};
    for (; started < jobs; started++) {
        threads[started] = (struct thread){&r, started};
        if (tsm_job_start(&ids[started], thread_main, &threads[started], NULL) != TSM_OK)
            break; /* fewer threads do the same work */
    }
    thread_main(&threads[0]);
    for (unsigned i = 1; i < started; i++)
        tsm_job_stop(&ids[i]);

    for (size_t i = 0; i < r.ahead; i++)
        if (r.slots[i].done && p->drop)
            p->drop(p->ctx, r.slots[i].data);
    if (r.code && err)
        *err = r.err;
    tsm_free(ids);
    tsm_free(threads);
    tsm_free(r.slots);
    pthread_cond_destroy(&r.moved);
    pthread_mutex_destroy(&r.lock);
    return r.code;
}
