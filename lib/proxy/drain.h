/*
 * proxy/drain.h: a thread that sends a backlog to its target, batch by batch. What the target
 * refuses for good goes to the file rejects.lp. So does a statement that got no answer and must
 * not be repeated (parcel.h), or that has outlasted the wait for its answer several times.
 */
#ifndef TSM_PROXY_DRAIN_H
#define TSM_PROXY_DRAIN_H

#include "proxy/backlog.h"
#include "proxy/delivery.h"

/* Whether a batch may go to this group now; it may get the version of a newer map. refused: the
 * group has a newer map than the batch. TSM_ENOTFOUND: its database or policy was dropped. Any
 * other error: later. */
typedef int tsm_steer_fn(void *ctx, uint64_t group, struct tsm_backlog_batch *b, bool refused,
                         struct tsm_err *err);

typedef int tsm_shed_fn(void *ctx, const struct tsm_backlog_batch *b,
                        void (*reject)(void *ctx, struct tsm_str line, struct tsm_str cause),
                        void *reject_ctx, struct tsm_err *err);

struct tsm_drain_options {
    const struct tsm_fs *fs;
    const char *dir;
    struct tsm_backlog *backlog; /* the drain alone takes out of it */
    struct tsm_target *target;
    uint64_t limit; /* bytes a second; 0: none */
    bool numbered;  /* batches get ids */
    uint64_t group;
    tsm_steer_fn *steer;        /* or NULL */
    void (*differs)(void *ctx); /* the target may lack what others have; or NULL */
    void *steer_ctx;            /* for both */
    enum tsm_delivery_end (*deliver)(void *ctx, const struct tsm_backlog_batch *b,
                                     struct tsm_delivery *d);
    bool (*is_ready)(void *ctx, struct tsm_delivery *d); /* deliver() would send now */
    void (*moves_on)(void *ctx);                         /* something may have left */
    void *ctx;
    void (*log)(void *ctx, const char *message);
    void *log_ctx;
};

struct tsm_drain;

/* Nothing is sent before tsm_drain_start(). The caller closes it, also after an error. */
int tsm_drain_open(const struct tsm_drain_options *opt, struct tsm_drain **d, struct tsm_err *err);
int tsm_drain_start(struct tsm_drain *d, struct tsm_err *err);
/* Here and below, but for sifting, d may be NULL. */
void tsm_drain_stop(struct tsm_drain *d);
void tsm_drain_close(struct tsm_drain *d);

/* There is more in the backlog, or the target is back. */
void tsm_drain_wake(struct tsm_drain *d);
uint64_t tsm_drain_rejected(const struct tsm_drain *d); /* points, since the start */
/* tsm_backlog_sift() between two batches. ask: a batch that may have arrived is first sent once
 * more, so that its points do not reach a second group. */
int tsm_drain_sift(struct tsm_drain *d, const struct tsm_sieve *sieve, bool ask,
                   struct tsm_err *err);
/* Takes the batches up to a sequence out, as a copy will bring their effect. Statements go to
 * fn(). */
int tsm_drain_shed(struct tsm_drain *d, uint64_t last, tsm_shed_fn *fn, void *ctx,
                   struct tsm_err *err);
/* A statement that was not in the backlog got no answer, and is not sent again. */
void tsm_drain_give_up(struct tsm_drain *d, const struct tsm_parcel *p, struct tsm_str why);

#endif
