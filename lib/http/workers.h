/*
 * http/workers.h: a pool of threads that take jobs from a bounded queue. Clients take turns, so
 * that none of them can take all threads.
 *
 * A job has a place while it computes. One that waits for its client (a slow reader) or for another
 * server gives its place to others meanwhile, but keeps its thread.
 */
#ifndef TSM_NET_HTTP_WORKERS_H
#define TSM_NET_HTTP_WORKERS_H

#include <stddef.h>
#include <stdint.h>

struct tsm_workers;

/* Embedded in what is worked on. */
struct tsm_work {
    /* Set by the caller of tsm_workers_run(): */
    uint64_t client;                   /* a hash; jobs with the same one take turns as one client */
    void (*run)(struct tsm_work *job); /* may free the job */
    /* Of a job that leaves its place: makes run() return soon, and says whether it has to. */
    void (*end)(struct tsm_work *job);
    bool (*ended)(struct tsm_work *job);
    /* The pool's: */
    struct tsm_work *next;
    unsigned slot;  /* of the client */
    unsigned waits; /* under way, in any of its threads; it has a place if there is none */
};

struct tsm_workers_options {
    unsigned threads;       /* at most; all but the first start when there is work */
    unsigned places;        /* jobs that compute at a time; further threads wait for slow clients */
    unsigned client_places; /* of these places, for one client */
    size_t queue;           /* jobs that may wait for a place; a quarter of them for one client */
    int nice;               /* of the threads: 0, or TSM_WORKERS_YIELD */
};

/* For what may take long, as passwords: all other threads of the machine go before these when there
 * are not enough CPUs for all. */
enum { TSM_WORKERS_YIELD = 10 };

/* NULL: no more threads can be started. */
struct tsm_workers *tsm_workers_new(const struct tsm_workers_options *opt);
/* Runs the job on a thread of the pool when its client's turn has come. False: the queue is full,
 * or the client has more than its share of the queue. */
bool tsm_workers_run(struct tsm_workers *p, struct tsm_work *job);

/* Called by a running job before it waits for its client for long. When all threads wait for slow
 * clients and others have work, the job that has waited for the longest is ended (job->end). */
void tsm_workers_leave(struct tsm_workers *p, struct tsm_work *job);
/* The same before the job waits for another server. Such a job is never ended for its thread. */
void tsm_workers_yield(struct tsm_workers *p, struct tsm_work *job);
/* Called by the job afterwards: waits until there is a place again, or until the job has been
 * ended. */
void tsm_workers_return(struct tsm_workers *p, struct tsm_work *job);
/* The same for a job that may hold locks: it goes on at once, even if no place is free. */
void tsm_workers_resume(struct tsm_workers *p, struct tsm_work *job);
/* Called around a wait for other jobs of the pool. A pool with more threads than places may start
 * another thread meanwhile, so that such waits do not use up those for slow clients. */
void tsm_workers_park(struct tsm_workers *p, bool waits);

/* Waits for the threads. Nobody may add jobs any more. NULL is allowed. */
void tsm_workers_free(struct tsm_workers *p);

#endif
