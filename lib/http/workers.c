/*
 * http/workers.c: each client has a queue of its own, found by its hash, and the queues are
 * served in turn, however long they are.
 */
#include "http/workers.h"

#include <pthread.h>
#include <sys/resource.h>

#include "base/alloc.h"
#include "base/job.h"
#include "base/time.h"
#include "base/wait.h"

#include "base/banned.h"

enum {
    CLIENTS = 256,
    QUEUE_SHARE = 4, /* one client may have a quarter of the queue */
};
#define LOOK_AGAIN (200 * TSM_MSEC) /* for jobs that wait for a place: they may have been ended */

struct client {
    struct tsm_work *first, *last; /* waiting jobs; by next */
    size_t queued;
    unsigned running;
};

struct tsm_workers {
    struct tsm_workers_options opt;
    pthread_mutex_t mutex;
    pthread_cond_t work, place;
    struct client clients[CLIENTS];
    unsigned turn; /* the client that was served last */
    size_t queued;
    struct tsm_work *slow; /* jobs that wait for their clients, the longest first; by next */
    struct tsm_job *threads;
    unsigned nthreads, idle, parked;
    unsigned running;   /* jobs that have a place */
    unsigned returning; /* jobs that had a place and want it back */
    bool stopping;
};

/* ---- with the mutex held --------------------------------------------------------------------- */

/* The client whose turn it is, among those with a job that may have a place now; NULL: none. */
static struct client *next_client(struct tsm_workers *p)
{
    if (!p->queued || p->returning || p->running >= p->opt.places)
        return NULL;
    for (unsigned i = 1; i <= CLIENTS; i++) {
        struct client *c = &p->clients[(p->turn + i) % CLIENTS];
        if (c->first && c->running < p->opt.client_places)
            return c;
    }
    return NULL;
}

/* Takes a job off the queue. */
static struct tsm_work *next_job(struct tsm_workers *p)
{
    struct client *c = next_client(p);
    if (!c)
        return NULL;
    struct tsm_work *job = c->first;
    c->first = job->next;
    job->next = NULL;
    c->queued--;
    p->queued--;
    p->turn = job->slot;
    return job;
}

static void *run_thread(void *arg);

static size_t most_threads(const struct tsm_workers *p, size_t parked)
{
    size_t most = p->opt.threads > p->opt.places ? p->opt.queue / QUEUE_SHARE : 0;
    return p->opt.threads + (parked < most ? parked : most);
}

static bool add_thread(struct tsm_workers *p)
{
    if (p->nthreads >= most_threads(p, p->parked) ||
        tsm_job_start(&p->threads[p->nthreads], run_thread, p, NULL) != TSM_OK)
        return false;
    p->nthreads++;
    return true;
}

/* Wakes or starts a thread if a job can run. If all threads wait for slow clients, the job that
 * has waited for the longest is ended. */
static void call_thread(struct tsm_workers *p)
{
    if (!next_client(p))
        return;
    if (p->idle)
        pthread_cond_signal(&p->work);
    else if (!add_thread(p) && p->slow)
        p->slow->end(p->slow);
}

static void change_running(struct tsm_workers *p, unsigned client, int by)
{
    p->running += (unsigned)by;
    p->clients[client].running += (unsigned)by;
}

/* A place has become free. */
static void offer_place(struct tsm_workers *p)
{
    if (p->returning)
        pthread_cond_signal(&p->place);
    else
        call_thread(p);
}

/* ---- threads --------------------------------------------------------------------------------- */

static void *run_thread(void *arg)
{
    struct tsm_workers *p = arg;
    if (p->opt.nice) /* on Linux it concerns this thread, and those that it starts */
        (void)setpriority(PRIO_PROCESS, 0, p->opt.nice);
    pthread_mutex_lock(&p->mutex);
    for (;;) {
        struct tsm_work *job = next_job(p);
        if (job) {
            unsigned client = job->slot; /* run() may free the job */
            change_running(p, client, 1);
            call_thread(p); /* there may be more */
            pthread_mutex_unlock(&p->mutex);
            job->run(job);
            pthread_mutex_lock(&p->mutex);
            change_running(p, client, -1);
            if (p->returning)
                pthread_cond_signal(&p->place);
        } else if (p->stopping && !p->queued) {
            break;
        } else {
            p->idle++;
            pthread_cond_wait(&p->work, &p->mutex);
            p->idle--;
        }
    }
    pthread_cond_broadcast(&p->work);
    pthread_mutex_unlock(&p->mutex);
    return NULL;
}

bool tsm_workers_run(struct tsm_workers *p, struct tsm_work *job)
{
    pthread_mutex_lock(&p->mutex);
    job->slot = (unsigned)(job->client % CLIENTS);
    struct client *c = &p->clients[job->slot];
    bool fits = !p->stopping && p->queued < p->opt.queue && c->queued * QUEUE_SHARE < p->opt.queue;
    if (fits) {
        job->waits = 0;
        job->next = NULL;
        *(c->first ? &c->last->next : &c->first) = job;
        c->last = job;
        c->queued++;
        p->queued++;
        call_thread(p);
    }
    pthread_mutex_unlock(&p->mutex);
    return fits;
}

void tsm_workers_yield(struct tsm_workers *p, struct tsm_work *job)
{
    pthread_mutex_lock(&p->mutex);
    if (!job->waits++)
        change_running(p, job->slot, -1);
    offer_place(p);
    pthread_mutex_unlock(&p->mutex);
}

void tsm_workers_leave(struct tsm_workers *p, struct tsm_work *job)
{
    struct tsm_work **at = &p->slow;
    pthread_mutex_lock(&p->mutex);
    while (*at)
        at = &(*at)->next;
    *at = job;
    job->next = NULL;
    pthread_mutex_unlock(&p->mutex);
    tsm_workers_yield(p, job);
}

void tsm_workers_return(struct tsm_workers *p, struct tsm_work *job)
{
    struct tsm_work **at = &p->slow;
    pthread_mutex_lock(&p->mutex);
    while (*at && *at != job)
        at = &(*at)->next;
    if (*at)
        *at = job->next;
    p->returning++;
    while (job->waits == 1 && p->running >= p->opt.places && !job->ended(job))
        tsm_cond_wait_for(&p->place, &p->mutex, LOOK_AGAIN);
    p->returning--;
    if (!--job->waits)
        change_running(p, job->slot, 1);
    offer_place(p); /* there may be more */
    pthread_mutex_unlock(&p->mutex);
}

void tsm_workers_resume(struct tsm_workers *p, struct tsm_work *job)
{
    pthread_mutex_lock(&p->mutex);
    if (!--job->waits)
        change_running(p, job->slot, 1);
    pthread_mutex_unlock(&p->mutex);
}

void tsm_workers_park(struct tsm_workers *p, bool waits)
{
    pthread_mutex_lock(&p->mutex);
    p->parked = waits ? p->parked + 1 : p->parked - 1;
    pthread_mutex_unlock(&p->mutex);
}

/* ---- life ------------------------------------------------------------------------------------ */

struct tsm_workers *tsm_workers_new(const struct tsm_workers_options *opt)
{
    struct tsm_workers *p = tsm_calloc(1, sizeof *p);
    pthread_mutex_init(&p->mutex, NULL);
    pthread_cond_init(&p->work, NULL);
    pthread_cond_init(&p->place, NULL);
    p->opt = *opt;
    p->threads = tsm_calloc(most_threads(p, SIZE_MAX), sizeof *p->threads);
    if (add_thread(p))
        return p;
    tsm_workers_free(p);
    return NULL;
}

void tsm_workers_free(struct tsm_workers *p)
{
    if (!p)
        return;
    pthread_mutex_lock(&p->mutex);
    p->stopping = true;
    pthread_cond_broadcast(&p->work);
    pthread_mutex_unlock(&p->mutex);
    for (unsigned i = 0; i < p->nthreads; i++)
        tsm_job_stop(&p->threads[i]);
    pthread_cond_destroy(&p->place);
    pthread_cond_destroy(&p->work);
    pthread_mutex_destroy(&p->mutex);
    tsm_free(p->threads);
    tsm_free(p);
}
