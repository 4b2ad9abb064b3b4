/*
 * proxy/queue.h: the way of parcels to one target.
 *
 * - Parcels that wait for the target's answer stay in memory. Those for the same policy are joined
 *   into one request. Several requests are on their way at a time, but never two with points of the
 *   same series.
 * - Parcels that must not wait go to the backlog (backlog.h), and are acknowledged when they are
 *   durable there. They leave in order, and before everything that came after they were
 *   acknowledged.
 *
 * Threads: some send from memory, one writes to the backlog, one sends out of it (drain.h).
 */
#ifndef TSM_PROXY_QUEUE_H
#define TSM_PROXY_QUEUE_H

#include "proxy/drain.h"
#include "api/rejected.h"
#include "client/target.h"
#include "sys/fs.h"

/* What became of a parcel. Texts are valid until tsm_delivered_fn returns. */
struct tsm_delivered {
    const struct tsm_parcel *parcel;
    /* TSM_OK: the target has it, except what it rejected; or it is in the backlog. TSM_ENOTFOUND:
     * the database or the policy is gone, and its points with it. TSM_EBUSY and so on: as in struct
     * tsm_write_result. */
    int code;
    bool spooled;                    /* it is in the backlog */
    uint64_t rejected;               /* points */
    struct tsm_str message;          /* the cause of a failure, or of the first rejection */
    struct tsm_response head;        /* of the response that rejected points */
    struct tsm_str answer;           /* to a statement: JSON */
    const struct tsm_rejected *list; /* the rejected points; nlist 0: not known */
    size_t nlist;
    uint64_t first_rejected; /* the index of that point in the parcel; 0 if it is not known */
    bool withheld;           /* as in struct tsm_delivery */
};
typedef void tsm_delivered_fn(void *ctx, const struct tsm_delivered *d);

enum tsm_queue_way {
    TSM_WAY_DIRECT, /* waits for the target; fails when that takes too long */
    TSM_WAY_SAFE,   /* the same, but goes to the backlog when the target does not answer */
    TSM_WAY_SPOOL,  /* goes to the backlog at once */
};

struct tsm_queue_options {
    const struct tsm_fs *fs;
    const char *dir; /* of the backlog and of rejects.lp; NULL: all is TSM_WAY_DIRECT */
    struct tsm_target *target;
    uint64_t group;       /* its number, for messages; 0: it has none */
    bool single;          /* one request at a time: all goes in the order of tsm_queue_put() */
    uint64_t pending;     /* bytes in memory */
    uint64_t spool_size;  /* bytes on disk */
    uint64_t drain_limit; /* bytes a second; 0: no limit */
    /* The target has no such database or policy. TSM_OK: it has now. TSM_ENOTFOUND: it was dropped.
     * Else: try again later. NULL: it was dropped. */
    int (*missing)(void *ctx, struct tsm_target *t, struct tsm_str database, struct tsm_str rp,
                   struct tsm_err *err);
    /* The target has a newer map than the one by which points in memory came to it. Sends those
     * points to other groups that belong there now. *stay: a new parcel with the rest, or NULL.
     * *rejected, cause: how many points other groups have refused, and why. TSM_ENOTFOUND: the
     * database was dropped. Any other error: try again later. NULL: there is no map. */
    int (*moved)(void *ctx, struct tsm_target *t, const struct tsm_parcel *p,
                 struct tsm_str content, struct tsm_parcel **stay, uint64_t *rejected,
                 struct tsm_buf *cause, struct tsm_err *err);
    tsm_steer_fn *steer; /* for the backlog; NULL: there is no map */
    /* Before each request. TSM_ECONFLICT: the target is to get nothing for now. Any other error: it
     * does not answer. May be NULL. */
    int (*admits)(void *ctx, struct tsm_target *t, enum tsm_parcel_kind kind, struct tsm_err *err);
    /* The first parcel is in the backlog, and was not acknowledged yet. May be NULL. */
    void (*falls_behind)(void *ctx);
    /* The target has refused something out of the backlog, or may have missed a statement. May be
     * NULL. */
    void (*differs)(void *ctx);
    void *ctx; /* for all of them */
    void (*log)(void *ctx, const char *message);
    void *log_ctx;
};

struct tsm_queue;

int tsm_queue_open(const struct tsm_queue_options *opt, struct tsm_queue **q, struct tsm_err *err);
/* The backlog begins to leave. */
int tsm_queue_start(struct tsm_queue *q, struct tsm_err *err);
/* Ends the threads. Spools the parcels of TSM_WAY_SAFE; others and later ones get TSM_ECLOSING. */
void tsm_queue_stop(struct tsm_queue *q);
void tsm_queue_close(struct tsm_queue *q); /* NULL is allowed */

struct tsm_queue_state {
    bool away;     /* the target does not answer */
    int64_t since; /* monotonic: when it did last, if it is away */
    char why[256]; /* it does not */
    uint64_t pending_bytes, spool_bytes, spool_parcels, rejected, damaged;
    uint64_t spool_last; /* sequence of the last parcel that came into the backlog */
    bool behind;         /* the backlog has more than parcels in transit: some had to wait */
};
void tsm_queue_state(struct tsm_queue *q, struct tsm_queue_state *s);
/* Somebody has asked the target, and got no answer: the queue looks whether it is there. */
void tsm_queue_look(struct tsm_queue *q);

/* Waits until so many bytes fit into memory, as long as parcels leave it. until: monotonic.
 * TSM_EBUSY: not by then. */
int tsm_queue_await_room(struct tsm_queue *q, size_t bytes, int64_t until, struct tsm_err *err);
/* Whether a parcel of so many bytes may go this way now. TSM_EBUSY: too much waits, or the target
 * is away and the parcel may not be spooled. waited: by the function above; then it is no obstacle
 * that others have taken the room meanwhile. */
int tsm_queue_admit(struct tsm_queue *q, enum tsm_queue_way way, size_t bytes, bool waited,
                    struct tsm_err *err);
/* Takes a parcel in any case; admit first. done is called exactly once, from any thread. */
void tsm_queue_put(struct tsm_queue *q, enum tsm_queue_way way, struct tsm_parcel *p,
                   tsm_delivered_fn *done, void *ctx);

/* Waits until all that is in the backlog now has left it. until: monotonic. TSM_EBUSY: not by then,
 * or the target is away for longer than an election. */
int tsm_queue_await(struct tsm_queue *q, int64_t until, struct tsm_err *err);
/* tsm_backlog_sift(). No parcel may be on its way into the backlog. */
int tsm_queue_sift(struct tsm_queue *q, const struct tsm_sieve *sieve, struct tsm_err *err);
/* tsm_drain_shed(). */
int tsm_queue_shed(struct tsm_queue *q, uint64_t last, tsm_shed_fn *fn, void *ctx,
                   struct tsm_err *err);

#endif
