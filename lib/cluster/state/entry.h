/*
 * cluster/state/entry.h: what stands in an entry of the raft log, which checks its bytes.
 *
 *   byte      version: 3 for a batch and a change, from level 2 on; else 2. 1 was as 2, with
 *             batches that have no time
 *   byte      kind
 *   byte      of a batch, from level 3 on: enum tsm_entry_limits; else 0. From level 7 on, its
 *             upper six bits may be n > 0: the time may be up to 2^n ns earlier than the batch says
 *   byte      of a batch or a change, from level 5 on: enum tsm_entry_guard; else 0. From level 8
 *             on, a batch has enum tsm_fit in the upper six bits
 *   4 bytes   length of what follows, big-endian; behind it zeros up to a multiple of 8
 *
 *   batch     8 bytes, big-endian: when it was taken in
 *             id; only in version 3
 *             uvarint version of the map by which a proxy has chosen the group, plus 1; uvarint its
 *             epoch; 0: by none, and no epoch follows; only in version 3
 *             uvarint unit of the points without a time, 0: there are none; only in version 3
 *             uvarint future limit, uvarint past limit; only with TSM_LIMITS_GIVEN
 *             uvarint length, database; uvarint length, retention policy (empty: the default)
 *             uvarint bytes of the points; the points (format/batch.h) as an LZ4 block; or from
 *             level 7 on: 0, and packed points
 *   change    8 bytes, big-endian: the time of now(); only in version 3
 *             id; only in version 3
 *             query/change/change.h
 *   flush     all members write their points to files. 8 bytes each, big-endian: shards whose files
 *             have to be listed again
 *   files     lists of files (cluster/inventory/files.h)
 *   compact   compactions (cluster/compactor.h)
 *   level     8 bytes, big-endian: what entries do from here on
 *   runs      last runs of continuous queries (query/last_runs.h)
 *   sent      how far subscribers have got their writes (cluster/subscriptions.h)
 *   watch     only for the leader that logs it (cluster/state/watches.h)
 *
 *   id        of a write or a change (format/write_id.h): uvarint number; 0: it has none, and
 *             nothing follows. uvarint number minus first; 8 bytes sender, big-endian
 *
 * In version 3 the time is that of the leader, which fills it in when the entry comes to its log:
 * tsm_entry_stamp(). So a wrong clock does no harm on any other member. Points without a time of
 * their own have it, too.
 *
 * All members have to do the same with an entry, also while some of them run an older program. So
 * what an entry does changes only with the level of the group (meta/level.h). A log begins at 1,
 * and takes no other entry before the leader has raised that to the floor. The leader goes higher
 * when all members know the next level. A member that does not know it applies nothing more, until
 * it has a newer program.
 */
#ifndef TSM_CLUSTER_ENTRY_H
#define TSM_CLUSTER_ENTRY_H

#include "base/clocks.h"
#include "format/line.h"
#include "meta/meta_map.h"
#include "format/write_id.h"
#include "query/change/change.h"

enum { TSM_ENTRY_ALIGN = 8 };
enum tsm_entry_kind {
    TSM_ENTRY_BATCH = 1,
    TSM_ENTRY_CHANGE = 2,
    TSM_ENTRY_FLUSH = 3,
    TSM_ENTRY_FILES = 4,
    TSM_ENTRY_COMPACT = 5,
    TSM_ENTRY_LEVEL = 6,
    TSM_ENTRY_RUNS = 7,
    TSM_ENTRY_WATCH = 8,
    TSM_ENTRY_SENT = 9,
};

/* Whether an entry is part of an edit. One that the leader has made void has no effect. */
enum tsm_entry_guard { TSM_GUARD_NONE, TSM_GUARD_WATCHED, TSM_GUARD_VOID };

/* The write limits that hold for a batch. Only single nodes up to release 0.4.0 gave them in the
 * entry. */
enum tsm_entry_limits { TSM_LIMITS_NONE, TSM_LIMITS_OF_POLICY, TSM_LIMITS_GIVEN };

struct tsm_raft_entry {
    enum tsm_entry_kind kind;
    int64_t now;      /* of a batch: when it was taken in, by which points expire; 0: not known */
    int64_t doubt;    /* of a batch: the time may be so much earlier */
    int64_t unit;     /* open_unit of its points */
    enum tsm_fit fit; /* of its points */
    struct tsm_str db, rp;
    struct tsm_str packed; /* the points */
    size_t size;           /* of the points, unpacked */
    bool packs;            /* by tsm_batch_pack(), not by LZ4 */
    size_t work;           /* the bytes that it counts for until a flush; at least its own */
    struct tsm_change change;
    struct tsm_write_id id;     /* of a batch or a change */
    struct tsm_map_version map; /* of a batch */
    enum tsm_entry_limits limited;
    struct tsm_write_limits limits; /* TSM_LIMITS_GIVEN; else 0 */
    uint64_t level;
    struct tsm_str body;  /* of the other kinds */
    uint64_t index;       /* its place in the log; the caller's */
    struct tsm_str bytes; /* all of it; the caller's */
    bool ours;            /* this process has proposed it; the caller's */
};

/* Working memory, reusable; by one thread at a time. */
struct tsm_entry_encoder;
struct tsm_entry_encoder *tsm_entry_encoder_new(void);
void tsm_entry_encoder_free(struct tsm_entry_encoder *e);

/* The points [from, to) as an entry, at bytes of tsm_alloc(). head has the rest: now, id, map, db,
 * rp, limited, fit, packs. */
uint8_t *tsm_entry_batch(struct tsm_entry_encoder *e, const struct tsm_raft_entry *head,
                         const struct tsm_points *points, size_t from, size_t to, size_t *len);
uint8_t *tsm_entry_change(const struct tsm_change *c, size_t *len);
uint8_t *tsm_entry_body(enum tsm_entry_kind kind, struct tsm_str body, size_t *len);

uint8_t *tsm_entry_level(uint64_t level, size_t *len);

/* The time of a batch, or of a change of version 3; 0: of any other entry. Any bytes may be
 * given. */
int64_t tsm_entry_time(const uint8_t *p, size_t len);
/* Replaces the time in an entry of version 3; any other stays as it is. */
void tsm_entry_stamp(uint8_t *p, size_t len, int64_t now);
/* The same for a time that is not confirmed. A batch gets the whole range, or is made void if it
 * needs a time that is disputed. A change keeps the time of the server that accepted it. */
void tsm_entry_stamp_in_doubt(uint8_t *p, size_t len, struct tsm_clock_reading clock);

/* These read only the head. Any bytes may be given. */
int64_t tsm_entry_doubt(const uint8_t *p, size_t len);
enum tsm_entry_guard tsm_entry_guard(const uint8_t *p, size_t len);
bool tsm_entry_is_watch(const uint8_t *p, size_t len);
void tsm_entry_make_void(uint8_t *p);

/* The highest level that this program knows. */
uint64_t tsm_entry_level_known(void);
/* TSM_EUSAGE: this program is too old for a group at that level. */
int tsm_entry_check_level(uint64_t level, struct tsm_err *err);

/* Texts borrow from p. Any bytes may be given: TSM_ECORRUPT. */
int tsm_entry_decode(const uint8_t *p, size_t len, struct tsm_raft_entry *entry,
                     struct tsm_err *err);
/* The points of a batch, added to out; they borrow from *unpacked, which they replace.
 * If that is NULL, their texts are in the arena of out. */
int tsm_entry_points(const struct tsm_raft_entry *entry, struct tsm_buf *unpacked,
                     struct tsm_points *out, struct tsm_err *err);

/* Whether an entry can hold the point. The engine would reject the others, too: with the message
 * that is appended to why. */
bool tsm_entry_can_hold(const struct tsm_points *points, const struct tsm_point *p,
                        struct tsm_buf *why);

#endif
