/*
 * proxy/backlog.h: the spool of one target: parcels on disk, in order, until the target has them.
 *
 *   DIR/000000001.log   records as in format/wal.h, whose payload is a parcel: 1 byte kind, 4 bytes
 *                       length of the database's name, 4 bytes length of the policy's name, both
 *                       names, the content
 *   DIR/done            which parcels have left, and which are on their way under what id
 *                       (docs/format/spool.md). This is written in turn at the offsets 0 and 4096,
 *                       so a loss of power spares the state before
 *
 * A segment is removed when all of it has left. Damage costs the damaged records alone: it is
 * reported, and the segment stays as NAME.damaged. Without a sound `done` all that is there leaves
 * once more, in order.
 *
 * One thread appends and one takes out, at the same time.
 */
#ifndef TSM_PROXY_BACKLOG_H
#define TSM_PROXY_BACKLOG_H

#include "format/write_id.h"
#include "proxy/parcel.h"
#include "sys/fs.h"

struct tsm_backlog_options {
    const struct tsm_fs *fs;
    const char *dir; /* is made when it is missing */
    void (*log)(void *ctx, const char *message);
    void *log_ctx;
};

struct tsm_backlog;

int tsm_backlog_open(const struct tsm_backlog_options *opt, struct tsm_backlog **b,
                     struct tsm_err *err);
void tsm_backlog_close(struct tsm_backlog *b); /* NULL is allowed */
/* Whether a folder is one in which something waits. */
bool tsm_backlog_exists(const struct tsm_fs *fs, const char *dir);

struct tsm_backlog_state {
    uint64_t last, done; /* sequences; equal: nothing waits */
    uint64_t bytes;      /* on disk, of what waits */
    uint64_t taken;      /* on disk, too: bytes of the batch that has not left yet */
    uint64_t damaged;    /* stretches that were passed over */
};
void tsm_backlog_state(struct tsm_backlog *b, struct tsm_backlog_state *s); /* any thread */

/* Adds parcels at the end. They are durable when this returns TSM_OK; else some may be there all
 * the same. */
int tsm_backlog_append(struct tsm_backlog *b, struct tsm_parcel *const *parcels, size_t n,
                       struct tsm_err *err);

enum { TSM_BACKLOG_AHEAD = 8192 };

/* Parcels that leave before their turn: a set of sequences in (base, last]. */
struct tsm_backlog_ahead {
    uint64_t base, last;
    uint8_t bits[TSM_BACKLOG_AHEAD / 8];
};

/* What leaves next: a statement, or the oldest parcel with later ones for the same policy. They
 * pass only points for other policies. */
struct tsm_backlog_batch {
    enum tsm_parcel_kind kind;
    struct tsm_str database, rp; /* in names */
    bool any_number;             /* as in its parcels */
    struct tsm_buf names, content;
    uint64_t last;                  /* it has all that waits up to this sequence */
    struct tsm_write_id id;         /* sender 0: it was not sent before, and has none yet */
    struct tsm_backlog_ahead ahead; /* and these behind `last` */
};
void tsm_backlog_batch_release(struct tsm_backlog_batch *b);
/* Only in memory. */
void tsm_backlog_batch_rename(struct tsm_backlog_batch *b, struct tsm_str database);

/* One parcel, and more as long as the points take at most so many bytes. TSM_ENOTFOUND: nothing
 * waits. The batch before must have left. */
int tsm_backlog_next(struct tsm_backlog *b, size_t most, struct tsm_backlog_batch *batch,
                     struct tsm_err *err);
/* The batch is about to be sent under its id. If this process ends before it has left, it comes out
 * of the backlog as it is now, with the same id. That may also be so after an error. */
int tsm_backlog_send(struct tsm_backlog *b, const struct tsm_backlog_batch *batch,
                     struct tsm_err *err);
/* The batch has left. Durable when this returns TSM_OK. */
int tsm_backlog_leave(struct tsm_backlog *b, const struct tsm_backlog_batch *batch,
                      struct tsm_err *err);

struct tsm_sieve {
    /* May take points out of a parcel that waits, or readdress it, and sets *changed then. */
    int (*sift)(void *ctx, struct tsm_parcel *p, bool *changed, struct tsm_err *err);
    /* Makes what was taken out durable elsewhere. Then its segment is replaced. */
    int (*secure)(void *ctx, struct tsm_err *err);
    void *ctx;
};
/* For who takes out; nobody appends meanwhile. What is left of a batch that was taken comes out
 * again, with its id. After an error some segments may be replaced. */
int tsm_backlog_sift(struct tsm_backlog *b, const struct tsm_sieve *sieve, struct tsm_err *err);

#endif
