/*
 * cluster/transfer/copy.h: a copy of this node's files and of its meta.db as of one moment, for a
 * member that is too far behind. What the node does meanwhile does not change the copy: it consists
 * of hard links in DIR/raft/copy-NUMBER, and of open descriptors where no link can be made.
 *
 * Another member asks for it (raft/peers.h), in texts:
 *
 *   "copy"                     makes a copy. 8 bytes its number, and a snapshot
 *                              (store/disk/snapshot.h). The snapshot's index is the last entry of
 *                              which the copy may have something already.
 *   "first copy"               the same, for who has an empty checkpoint: there is an answer only
 *                              while no entry has been applied
 *   "file NUMBER N OFFSET"     the content of the Nth file of the snapshot, counted from 0 over all
 *                              shards, from this offset on
 *   "copy-digest NUMBER N"     8 bytes digest of that file.
 *   "done NUMBER"              removes the copy. Answers nothing.
 *
 * A copy that nobody has asked for during ten minutes is removed, too.
 *
 * A backup gets its copy in the same way, and opens the files itself: tsm_pin_copy().
 */
#ifndef TSM_CLUSTER_COPY_H
#define TSM_CLUSTER_COPY_H

#include <stdatomic.h>

#include "backup/pin.h"
#include "raft/peers.h"

struct tsm_copies;
struct tsm_engine;

/* dir: the data directory. Removes what an earlier process has left. */
struct tsm_copies *tsm_copies_new(const struct tsm_fs *fs, const char *dir);
void tsm_copies_free(struct tsm_copies *c); /* and removes them; NULL is allowed */

/* Answers a question for a file, or "done". False: there is no answer. Any thread. may_keep() is
 * asked when a file has been sent, and is in the page cache: whether it counts as an answer. */
bool tsm_copies_answer(struct tsm_copies *c, struct tsm_str question,
                       bool (*may_keep)(void *ctx, const struct tsm_backup_file *f), void *ctx,
                       struct tsm_raft_answer *answer);
/* Answers "copy". meta is the node's, index that of the last entry that it has begun to apply; it
 * may have something of entries up to `least` all the same. The snapshot has the digests of the
 * inventory. False also if a shard differs from its inventory, or is lossy. Any thread. */
bool tsm_copies_make(struct tsm_copies *c, const struct tsm_meta *meta, const atomic_ullong *index,
                     uint64_t least, struct tsm_raft_answer *answer);
/* The same for a backup: appends what the answer would be. Damaged files are marked in it, and so
 * are the shards that the engine has stopped. */
int tsm_copies_take(struct tsm_copies *c, const struct tsm_meta *meta, const atomic_ullong *index,
                    struct tsm_engine *engine, struct tsm_buf *out, struct tsm_err *err);
/* Somebody still uses this copy, or is done with it. False: there is none. Any thread. */
bool tsm_copies_use(struct tsm_copies *c, uint64_t number, bool done);
/* For a backup on another machine. mtime is that of the copy's list. */
struct tsm_copy_piece {
    uint64_t copy, file, mtime, offset;
    uint64_t size; /* the most bytes that are wanted; 0: any number */
    bool digest;   /* 8 bytes, in place of the content */
};
/* Appends up to 4 MiB. TSM_EBUSY: there is no such copy any more. Any thread. */
int tsm_copies_read(struct tsm_copies *c, const struct tsm_copy_piece *piece, struct tsm_buf *out,
                    struct tsm_err *err);
/* As tsm_pin_check_complete(), for a shard that had files in an earlier backup. */
int tsm_copies_check_shard(struct tsm_copies *c, uint64_t number, uint64_t shard,
                           struct tsm_err *err);
/* Removes copies that nobody has asked for lately. To be called now and then. */
void tsm_copies_tidy(struct tsm_copies *c);

/* A question like "WORD 1 2 3". False: another word, or not so many numbers. */
bool tsm_question_parse(struct tsm_str question, const char *word, uint64_t *numbers, size_t n);
/* Answers with the content of a file, from this offset on. */
bool tsm_answer_file(const struct tsm_fs *fs, const char *path, uint64_t offset,
                     struct tsm_raft_answer *answer);

#endif
