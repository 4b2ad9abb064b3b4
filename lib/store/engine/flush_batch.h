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

/* Zeroed it is empty. It must not move. */
struct tsm_flush_batch {
    struct tsm_fs unsynced; /* the table of the flush, but fsync does nothing */
    uint64_t disk;          /* 0: fd is not open */
    int fd;
    struct tsm_flush_waiting files;
    struct tsm_flush_member {
        uint32_t shard;
        bool whole; /* all its files are written; the caller sets it */
    } * members;
    size_t n, cap;
};

/* Call it before anything is written for the shard. False: that needs its own fsyncs. */
bool tsm_flush_batch_join(struct tsm_flush_batch *b, const struct tsm_flush *f, uint32_t shard);
/* Installs the files, takes the whole shards out of f->left, and empties the batch. After a failure
 * all stay there, and no temporary file is left. */
int tsm_flush_batch_commit(struct tsm_flush_batch *b, struct tsm_flush *f, struct tsm_err *err);

#endif
