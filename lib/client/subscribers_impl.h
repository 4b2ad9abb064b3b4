/* client/subscribers_impl.h: the queues of client/subscribers.h. Callers hold the mutex. */
#ifndef TSM_NET_SUBSCRIBERS_IMPL_H
#define TSM_NET_SUBSCRIBERS_IMPL_H

#include "base/job.h"
#include "client/destination.h"
#include "client/subscribers.h"

/* The queues of a subscription share it. Without bytes it is a gap: it stands for writes of one
 * queue that were not kept, and has the index of the last. A leader's queues have no gaps. */
struct write {
    size_t users, n;
    uint64_t index, writes, points;
    int64_t came; /* monotonic, as all times here */
    bool lost;    /* in some queue */
    bool left;    /* to another member, or to the next start */
    char bytes[];
};

struct item {
    struct item *next;
    struct write *write;
    bool alone;     /* it is not joined with others */
    bool refused[]; /* by each lane of the queue */
};

struct lane {
    struct queue *queue;
    struct tsm_destination destination; /* the thread's own */
    struct tsm_destination_state state;
    struct tsm_job thread;
    struct item *busy; /* the items of its request */
    int64_t pause, paused_until, shunned_until, complained;
};

struct queue {
    struct feed *feed;
    struct lane *lanes;
    size_t nlanes, turn;
    pthread_cond_t changed;
    struct item *first, **end;
    size_t bytes; /* also of items that are under way */
    uint64_t lost_writes, lost_points, told;
    int64_t complained;
    struct tsm_str key;    /* the same on all members */
    uint64_t last;         /* the highest index that has come */
    uint64_t done, agreed; /* positions: as this member has sent, and as the log says */
    bool moved;            /* `done` is out of date */
};

/* A subscription. */
struct feed {
    struct feed *next;
    struct tsm_subscribers *all;
    struct tsm_arena arena;
    struct tsm_str database, rp, name, mode;
    uint64_t created;
    bool is_default; /* its policy */
    struct lane *lanes;
    struct queue *queues;
    size_t nlanes, nqueues, threads;
    atomic_bool ended;
    const char *why_ended;
};

struct tsm_subscribers {
    struct tsm_subscribers_options opt;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    struct feed *feeds, *ended; /* the second: until their threads are gone */
    atomic_bool exist;          /* feeds */
    bool leads, catching_up;
    int64_t caught_up;
    uint64_t points, lost_writes, start_failures;
};

static inline void widen_gap(struct write *gap, const struct write *w)
{
    gap->index = w->index > gap->index ? w->index : gap->index;
    gap->writes += w->writes;
    gap->points += w->points;
}

/* The queue after q, of any subscription. NULL gives the first one, and follows the last. */
static inline struct queue *next_queue(const struct tsm_subscribers *s, struct queue *q)
{
    if (q && q + 1 < q->feed->queues + q->feed->nqueues)
        return q + 1;
    struct feed *f = q ? q->feed->next : s->feeds;
    while (f && !f->nqueues)
        f = f->next;
    return f ? f->queues : nullptr;
}

/* The items that are under way at lane k; after the last lane, those that wait. */
static inline const struct item *items_of(const struct queue *q, size_t k)
{
    return k < q->nlanes ? q->lanes[k].busy : q->first;
}

/* Queues a write with the index and the counts of `head`, or a gap if there are no bytes. */
void tsm_queue_add(struct queue *q, const struct write *head, struct tsm_str bytes);
/* Removes the waiting writes that have an index up to this one. They do not count as lost. */
void tsm_queue_forget(struct queue *q, uint64_t index);

#endif
