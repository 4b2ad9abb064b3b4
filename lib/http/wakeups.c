/* http/wakeups.c: a queue under a mutex, and an eventfd that is written only if the loop sleeps. */
#include "http/wakeups.h"

#include <sys/eventfd.h>
#include <unistd.h>

#include "base/banned.h"

bool tsm_wakeups_init(struct tsm_wakeups *q)
{
    *q = (struct tsm_wakeups){0};
    pthread_mutex_init(&q->mutex, NULL);
    q->bell = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    return q->bell >= 0;
}

void tsm_wakeups_release(struct tsm_wakeups *q)
{
    if (q->bell >= 0)
        close(q->bell);
    pthread_mutex_destroy(&q->mutex);
}

void tsm_wakeups_ring(struct tsm_wakeups *q)
{
    (void)eventfd_write(q->bell, 1); /* its counter would be full after 2^64 calls */
}

void tsm_wakeups_add(struct tsm_wakeup *w)
{
    struct tsm_wakeups *q = w->queue;
    pthread_mutex_lock(&q->mutex);
    w->next = NULL;
    *(q->first ? &q->last->next : &q->first) = w;
    q->last = w;
    bool sleeps = q->sleeps;
    q->sleeps = false;
    pthread_mutex_unlock(&q->mutex); /* the connection may end from here on */
    if (sleeps)
        tsm_wakeups_ring(q);
}

bool tsm_wakeups_may_sleep(struct tsm_wakeups *q)
{
    pthread_mutex_lock(&q->mutex);
    bool sleeps = q->sleeps = !q->first;
    pthread_mutex_unlock(&q->mutex);
    return sleeps;
}

struct tsm_wakeup *tsm_wakeups_take(struct tsm_wakeups *q)
{
    pthread_mutex_lock(&q->mutex);
    struct tsm_wakeup *list = q->first;
    q->first = NULL;
    q->sleeps = false;
    pthread_mutex_unlock(&q->mutex);
    return list;
}
