/*
 * store/compact/compaction_run.h: running one compaction. The caller holds the shard's lock
 * (tsm_path_shard_lock). Deletes may come meanwhile; they concern the output, too
 * (store/compact/compaction_deletes.h).
 *
 * A merge goes through the inputs key by key (store/read/scan.h). A block that overlaps no other
 * one and has no deleted values is copied as it is. Neighbours that are much too small are joined.
 * Only blocks that overlap are decoded and merged.
 *
 * The result is one output or several (store/compact/compaction_output.h). Each is written under a
 * temporary name, fsynced, read again and checked: keys and times are in order; there are as many
 * points as the inputs have, less those that were overwritten or deleted; and it overlaps no other
 * file of the ordered set. Then all outputs get their final names. After the last rename the inputs
 * are removed in ascending order, each durably before the next. So an input that a crash leaves has
 * no value that an input already removed had overwritten.
 *
 * An output names its inputs (origins, format/tsm_file.h). With them tsm_compaction_clean() finds
 * what a crash has left.
 */
#ifndef TSM_STORE_COMPACTION_RUN_H
#define TSM_STORE_COMPACTION_RUN_H

#include "store/compact/compaction.h"
#include "store/compact/compaction_check.h"
#include "store/disk/damage.h"
#include "store/disk/room.h"
#include "sys/fs.h"

struct tsm_compaction_figures {
    /* `compactions` counts compactions, the others count files */
    uint64_t compactions, inputs, outputs, moved, dropped;
    uint64_t copied, joined, merged; /* blocks of the inputs: what was done with them */
    uint64_t copied_bytes, joined_bytes, merged_bytes;
    uint64_t read_bytes, written_bytes;    /* of files */
    uint64_t points, overwritten, deleted; /* points in the outputs, and points that are gone */
};

struct tsm_compaction_run {
    const struct tsm_fs *fs;
    const char *dir;    /* folder of the shard */
    const char *holder; /* for the lock of deletes; may be NULL */
    unsigned jobs;
    size_t memory;
    uint64_t io_limit; /* the most bytes written per second; 0: no limit */
    uint64_t max_size; /* bytes of an output, about; 0: TSM_MAX_FILE_SIZE */
    /* The data directory, whose guard dense outputs need (meta/dense_guard.h); NULL: they need
     * none. */
    const char *guarded;
    struct tsm_reserve reserve; /* room on the disk that the outputs leave free */
    /* Called now and then. True: the compaction ends with TSM_ESTOP. May be NULL. */
    bool (*stop)(void *ctx);
    /* Told of each output when the merge is done; may be NULL. */
    void (*made)(void *ctx, struct tsm_file_name name, uint64_t size);
    void *ctx;
    struct tsm_compaction_figures figures; /* added to by each call */
};

/* Finishes or undoes a merge that was killed: removes the inputs when all outputs are there, else
 * the outputs. */
int tsm_compaction_clean(struct tsm_compaction_run *r, struct tsm_err *err);

/* Checks and runs a merge, move or drop. TSM_ECORRUPT names the damaged input, which stays where it
 * is; nothing has changed then. TSM_ENOSPC when there is not room for the outputs. After any error
 * the answers are the same; tsm_compaction_clean() removes files that were left. */
int tsm_compaction_execute(struct tsm_compaction_run *r, const struct tsm_compaction *c,
                           struct tsm_err *err);

#endif
