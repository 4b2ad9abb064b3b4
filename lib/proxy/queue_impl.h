/* proxy/queue_impl.h: the inside of a queue, only for the files queue*.c. */
#ifndef TSM_PROXY_QUEUE_IMPL_H
#define TSM_PROXY_QUEUE_IMPL_H

#include <pthread.h>

#include "base/job.h"
#include "base/time.h"
#include "proxy/crew.h"
#include "proxy/queue.h"
#include "proxy/write_order.h"

enum {
    /* For the answer of a target. When it is away for longer, nobody is kept waiting. Elections
     * take two seconds, and longer on a machine that has much to do. */
    PATIENCE_MS = 10000,
    TURN_MS = 60000, /* for a parcel's turn, while the target takes those before it */
    ELECTION_MS = 3000,
    TRANSIT_MS = 5000, /* for a parcel's way through the backlog, if all is well */
    SENDERS = TSM_CREW_MOST,
};

struct item {
    struct item *next;
    struct tsm_parcel *parcel;
    enum tsm_queue_way way;
    uint64_t after; /* sequence in the backlog that leaves before it */
    int64_t until;  /* monotonic */
    bool flies;     /* its series are counted in `flying` */
    bool rerouted;  /* its write is counted there instead */
    /* Of the request with which it was sent; sender 0: it was not, or the target knows no ids.
     * Those with the same one are behind each other, and stay together. */
    struct tsm_write_id id;
    bool unsure; /* it was sent, and nobody knows whether the target has it */
    tsm_delivered_fn *done;
    void *ctx;
};

struct list {
    struct item *first, **end;
};

struct tsm_queue {
    struct tsm_queue_options opt;
    struct tsm_backlog *backlog;
    struct tsm_drain *drain;
    atomic_bool closing;
    struct tsm_job threads[SENDERS + 1];
    unsigned nthreads;

    pthread_mutex_t mutex; /* for all below */
    struct tsm_crew senders;
    pthread_cond_t to_keep;
    struct list direct, keep;
    struct list parked; /* taken from the front of `direct`: see awaits_rerouting() */
    struct tsm_in_flight flying;
    bool asked;       /* somebody wants to know whether the target is there */
    bool looking;     /* a thread looks */
    bool looked;      /* it has answered /health, and taken nothing of the backlog since */
    bool refuses;     /* it answers, but does not take the backlog: only that tells when it does */
    bool keeping;     /* parcels are on their way into the backlog */
    int64_t moved_at; /* monotonic: when the target last took parcels from memory */
    /* Sequences in the backlog: the last one known to be held up, and one whose way is timed. */
    uint64_t missed, timed;
    int64_t timed_at; /* monotonic; 0: none is timed */
    struct tsm_queue_state state;
};

/* Here and below the caller holds the mutex. */
static inline bool is_overdue(const struct tsm_queue *q)
{
    return q->timed_at && tsm_monotonic() - q->timed_at > TRANSIT_MS * TSM_MSEC;
}

/* After parcels have come or left. */
static inline struct tsm_backlog_state note_backlog(struct tsm_queue *q)
{
    struct tsm_backlog_state s;
    tsm_backlog_state(q->backlog, &s);
    if (q->state.away || is_overdue(q))
        q->missed = s.last;
    if (s.done >= q->timed) {
        q->timed = s.last;
        q->timed_at = s.done < s.last ? tsm_monotonic() : 0;
    }
    return s;
}

static inline bool is_long_away(const struct tsm_queue *q)
{
    return q->state.away && tsm_monotonic() - q->state.since > PATIENCE_MS * TSM_MSEC;
}

#endif
