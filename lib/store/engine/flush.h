/*
 * store/engine/flush.h: writes a frozen memtable to TSM files.
 *
 * The frontier of a key is the newest time that any file of the shard has for it. Values after the
 * frontier go to an ordered file, all others to an out-of-order file.
 */
#ifndef TSM_STORE_FLUSH_H
#define TSM_STORE_FLUSH_H

#include "store/memory/frontier.h"
#include "store/memory/memtable.h"
#include "store/disk/shard_files.h"
#include "store/memory/turn.h"

struct tsm_flush_shard {
    struct tsm_shard_files *files;
    struct tsm_frontier frontier;
    atomic_bool frontier_outdated;
    atomic_bool dropped; /* the shard has been dropped: its points are not written */
    bool made;           /* its folder exists, durably */
    /* fields.idx has been removed: influxd would believe that it names all fields */
    bool derived_removed;
};

struct tsm_flush {
    const struct tsm_fs *fs;
    const struct tsm_memtable *table;
    struct tsm_flush_shard **shards; /* by the memtable's shard numbers */
    /* By the same numbers. 1: the shard has to be written. 0: it has been written, or the memtable
     * has no points for it. */
    uint8_t *left;
    size_t nshards;
    struct tsm_turn *turn; /* the fair lock of readers, held while columns are moved; may be NULL */
    unsigned jobs;
    size_t index_memory; /* for the index of the file that is being written */
    bool dense;          /* the format of the files */
    /* The data directory; files are TSM while it has no guard (meta/dense_guard.h). NULL: no guard
     * is needed. */
    const char *guarded;
    /* From so many shards with points on, they share syncs (flush_batch.h); 0: never. end() then
     * comes before the files are installed. Not with `leave`. */
    size_t batch_from;
    tsm_shard_damage_fn *damage;
    /* Called when a shard could not be written. True: it stays in `left`, and the others are
     * written. False, or NULL: the flush ends. */
    bool (*leave)(void *ctx, struct tsm_flush_shard *shard, const struct tsm_err *err);
    /* Called before and after writing each shard; may be NULL. end is only called when begin
     * succeeded. */
    int (*begin)(void *ctx, uint32_t shard, struct tsm_err *err);
    int (*end)(void *ctx, uint32_t shard, bool flushed, struct tsm_err *err);
    void *ctx;
    /* Results; each run adds to them. */
    uint64_t late;
    uint64_t files, file_bytes;
    char *policy; /* private: the last folder of a policy that this run has made durable */
    struct tsm_flush_batch *batch; /* private: that of the shard at hand, or NULL */
};

/* After a failure the finished files stay, and there is no unfinished one. The same call again goes
 * on with the shard that failed; if only its end() failed, with the next shard. If a batch
 * failed, all its shards are written again. */
int tsm_flush_run(struct tsm_flush *f, struct tsm_err *err);

#endif
