/*
 * store/engine/flush_batch.h: installs the files of many shards with two syncs of their disk.
 *
 * The steps are those of a single file, each done for all: write under a temporary name, sync,
 * announce and rename, sync, record. So no name is durable before its content, and no inventory
 * lists a file before its name is durable.
 */
#ifndef TSM_STORE_FLUSH_BATCH_H
#define TSM_STORE_FLUSH_BATCH_H

#include "store/engine/flush.h"
#include "store/engine/flush_file.h"

/* A batch lets flushed shards share disk syncs. It starts zeroed, and must not move in memory. */
struct tsm_flush_batch {
    struct tsm_fs unsynced; /* the flush's file operations, with fsync disabled */
    uint64_t disk;          /* the id of the batch's disk, or 0 if fd is not open */
    int fd;
    struct tsm_flush_waiting files;
    struct tsm_flush_member {
        uint32_t shard;
        bool whole; /* The caller sets this once all files of the shard are written. */
    } * members;
    size_t n, cap;
};

/* Adds a shard before its files are written. Returns false if the shard needs its own fsyncs. */
bool tsm_flush_batch_join(struct tsm_flush_batch *b, const struct tsm_flush *f, uint32_t shard);
/* Syncs the batch's temporary files, gives them their final names, and empties the batch. Marks the
 * complete shards as flushed in f->left. A failure marks none, and leaves no temporary file. */
int tsm_flush_batch_commit(struct tsm_flush_batch *b, struct tsm_flush *f, struct tsm_err *err);

#endif
