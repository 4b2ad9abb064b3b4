/* base/job.c: starts, wakes and stops threads. */
#include "base/job.h"

#include "base/time.h"
#include "base/banned.h"

int tsm_job_start(struct tsm_job *job, void *(*run)(void *), void *arg, struct tsm_err *err)
{
    *job = (struct tsm_job){
        .runs = true, .mutex = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};
    if (pthread_create(&job->thread, NULL, run, arg) == 0)
        return TSM_OK;
    job->runs = false;
    return tsm_err_set(err, TSM_EIO, "cannot start a thread");
}

bool tsm_job_wait(struct tsm_job *job, int64_t nanoseconds)
{
    int64_t began = tsm_monotonic(), passed = 0;
    pthread_mutex_lock(&job->mutex);
    while (!job->woken && !atomic_load(&job->stop) && passed < nanoseconds) {
        tsm_cond_wait_for(&job->changed, &job->mutex, nanoseconds - passed);
        passed = tsm_monotonic() - began;
    }
    job->woken = false;
    pthread_mutex_unlock(&job->mutex);
    return !atomic_load(&job->stop);
}

void tsm_job_wake(struct tsm_job *job)
{
    if (!job->runs)
        return;
    pthread_mutex_lock(&job->mutex);
    job->woken = true;
    pthread_cond_signal(&job->changed);
    pthread_mutex_unlock(&job->mutex);
}

void tsm_job_cancel(struct tsm_job *job)
{
    atomic_store(&job->stop, true);
    tsm_job_wake(job);
}

void tsm_job_stop(struct tsm_job *job)
{
    tsm_job_cancel(job);
    if (job->runs)
        pthread_join(job->thread, NULL);
    job->runs = false;
}
