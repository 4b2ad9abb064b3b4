/* http/wakeups.h: the queue by which any thread gives suspended connections back to their loop. */
#ifndef TSM_HTTP_WAKEUPS_H
#define TSM_HTTP_WAKEUPS_H

#include <pthread.h>

struct tsm_wakeups {
    pthread_mutex_t mutex;
    struct tsm_wakeup *first, *last;
    bool sleeps; /* the loop may be waiting for events, and nobody has rung since */
    int bell;    /* an eventfd that the loop watches */
};

/* A connection's place in the queue. It is the first member of the connection. */
struct tsm_wakeup {
    struct tsm_wakeups *queue;
    struct tsm_wakeup *next;
};

/* Returns false and sets errno if there is no descriptor. Release the queue in both cases. */
bool tsm_wakeups_init(struct tsm_wakeups *q);
void tsm_wakeups_release(struct tsm_wakeups *q);
/* Resumes a connection. Call it once for each time that the connection was suspended. */
void tsm_wakeups_add(struct tsm_wakeup *w);
/* Ends the loop's wait for events, also without a connection. */
void tsm_wakeups_ring(struct tsm_wakeups *q);

/* For the loop: returns true if the queue is empty. Then the next addition rings the bell. */
bool tsm_wakeups_may_sleep(struct tsm_wakeups *q);
/* For the loop: empties the queue, and returns its list. */
struct tsm_wakeup *tsm_wakeups_take(struct tsm_wakeups *q);

#endif
