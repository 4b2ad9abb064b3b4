/* base/job.h: a background thread. Every thread of tsmkit is one. */
#ifndef TSM_BASE_JOB_H
#define TSM_BASE_JOB_H

#include "base/err.h"
#include "base/wait.h"

/* Zeroed, it does not run. It must not be moved while it runs. */
struct tsm_job {
    bool runs;
    atomic_bool stop; /* the thread is to end; may be given to a client or to tsm_sleep() */
    bool woken;
    pthread_t thread;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
};

/* TSM_EIO: the system has no thread. A job that was stopped may be started again. */
int tsm_job_start(struct tsm_job *job, void *(*run)(void *), void *arg, struct tsm_err *err);
/* For the thread: waits that long, or until it is woken. False: it is to end. */
bool tsm_job_wait(struct tsm_job *job, int64_t nanoseconds);
/* Ends the present wait, or else the next one. Any thread, until tsm_job_stop() is called. */
void tsm_job_wake(struct tsm_job *job);
/* Tells the thread to end. If it blocks on something else, the caller has to release that. */
void tsm_job_cancel(struct tsm_job *job);
/* The same, and waits until it has ended. Both accept a job that does not run. */
void tsm_job_stop(struct tsm_job *job);

#endif
