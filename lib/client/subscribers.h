/*
 * client/subscribers.h: sends written points to the destinations of CREATE SUBSCRIPTION:
 * Kapacitor, or another server. http://HOST:PORT gets them by POST /write, udp://HOST:PORT as
 * datagrams.
 *
 * Each destination has a thread, and gets the writes in their order. With ALL it has a queue of its
 * own. With ANY the destinations share one and take turns; what one fails to take goes to the next.
 * A write waits while nobody can be reached, and is sent again when its request got no answer. One
 * that does not fit the queue, or that is refused, is lost; this is logged and counted.
 *
 * A write with an index is in the queues of all members of a group. Only the one that leads sends
 * it, or counts it as lost. The others keep it until its position has come.
 *
 * Any thread may call these functions. Only the three that end it wait for a destination.
 */
#ifndef TSM_NET_SUBSCRIBERS_H
#define TSM_NET_SUBSCRIBERS_H

#include "meta/meta_db.h"

struct tsm_subscribers;

struct tsm_subscribers_options {
    size_t memory;   /* bytes that may wait in one queue; a single write always may */
    int64_t timeout; /* nanoseconds for a request; 0: 10 s */
    void *ctx;       /* of the functions below */
    void (*log)(void *ctx, const char *message);
    /* Appends the lines of a write, on the thread of a destination. NULL: writes are lines. */
    int (*render)(void *ctx, struct tsm_str write, struct tsm_buf *lines, struct tsm_err *err);
    /* Called before a write is sent that has waited, as its subscription may have been dropped
     * elsewhere. It returns when tsm_subscribers_update() has got the newest catalog that can be
     * had. False: nothing is to be sent for now. NULL: updates come in time. */
    bool (*catch_up)(void *ctx);
};

struct tsm_subscribers *tsm_subscribers_new(const struct tsm_subscribers_options *opt);
/* When this returns, catch_up() has ended and is not called again. NULL is allowed. */
void tsm_subscribers_detach(struct tsm_subscribers *s);
/* Gives what is waiting two seconds to get out. */
void tsm_subscribers_drain(struct tsm_subscribers *s);
/* NULL is allowed. */
void tsm_subscribers_free(struct tsm_subscribers *s);

/* These are the subscriptions from here on; the caller gives catalogs in their order. One that is
 * gone or was made again loses its queue, and starts no further request. */
void tsm_subscribers_update(struct tsm_subscribers *s, const struct tsm_meta *m);

/* Whether there is any subscription. Takes no lock. NULL is allowed. */
bool tsm_subscribers_exist(const struct tsm_subscribers *s);
/* Copies a write of so many points for the subscriptions of a policy; rp empty: the default one.
 * Its lines have times in nanoseconds. index: in the log; 0: no other member has this write. */
void tsm_subscribers_send(struct tsm_subscribers *s, struct tsm_str database, struct tsm_str rp,
                          uint64_t index, struct tsm_str write, uint64_t points);

/* ---- among members and across restarts; docs/format/raft-log.md has the bytes ---- */

/* At first it does not. When it begins to, the gaps in its queues are logged and counted. */
void tsm_subscribers_lead(struct tsm_subscribers *s, bool leads);
/* Appends the positions that this member has reached, and that have not come back yet. */
void tsm_subscribers_positions(struct tsm_subscribers *s, struct tsm_buf *out);
/* Forgets the writes up to such positions. s may be NULL. Any bytes may be given: TSM_ECORRUPT. */
[[nodiscard]] int tsm_subscribers_advance(struct tsm_subscribers *s, struct tsm_str positions,
                                          struct tsm_err *err);
/* Appends the waiting writes that have an index. Beyond 4 MiB they are only counted, as a gap. NULL
 * is allowed. */
void tsm_subscribers_save(struct tsm_subscribers *s, struct tsm_buf *out);
/* Replaces the writes that have an index. Any bytes may be given: TSM_ECORRUPT. */
[[nodiscard]] int tsm_subscribers_load(struct tsm_subscribers *s, struct tsm_str saved,
                                       struct tsm_err *err);

/* ---- figures; client/subscriber_figures.h prints them ---- */

struct tsm_destination_state {
    struct tsm_str url;        /* without credentials */
    uint64_t points, failures; /* that it has taken; requests that have failed */
    bool up;                   /* the last one has not */
};

struct tsm_subscription_state {
    struct tsm_str database, rp, name, mode;
    uint64_t queue_bytes, lost_writes, lost_points; /* with ALL, summed over the destinations */
    uint64_t unlogged;                              /* queues with a position that the log lacks */
    struct tsm_destination_state *destinations;
    size_t n;
};

struct tsm_subscribers_state {
    /* Once for each subscription, also for those that are gone: points of writes that have arrived
     * wherever they should, and writes that have not. */
    uint64_t points, lost_writes;
    uint64_t start_failures; /* of threads */
    struct tsm_subscription_state *subscriptions;
    size_t n;
};

/* Its texts and arrays are in the arena. */
struct tsm_subscribers_state tsm_subscribers_state(struct tsm_subscribers *s, struct tsm_arena *a);

#endif
