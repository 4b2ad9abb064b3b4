/* store/engine/flush_file.h: writes the TSM files of one shard during a flush, either ordered or
 * out-of-order ones. One file is open at a time. */
#ifndef TSM_STORE_FLUSH_FILE_H
#define TSM_STORE_FLUSH_FILE_H

#include "format/tsm_writer.h"
#include "store/inventory/inventory.h"
#include "store/disk/shard_files.h"

/* Files that are complete, but neither synced nor installed. */
struct tsm_flush_waiting {
    struct tsm_flush_file *items;
    size_t n, cap;
};

/* A zeroed struct with fs, files and late set has no file open. */
struct tsm_flush_file {
    const struct tsm_fs *fs;
    struct tsm_shard_files *files;
    bool late;
    /* for the index of the open file; the rest of the index goes to a temporary file */
    size_t index_memory;
    bool dense;
    const char *guarded; /* as in struct tsm_flush */
    /* Both or neither: files are written through this table, and wait in this list. */
    const struct tsm_fs *unsynced;
    struct tsm_flush_waiting *waiting;
    struct tsm_writer *writer;
    struct tsm_inventory_edit edit; /* of the complete file, as the next two */
    char *path;
    uint64_t size;
    struct tsm_file_name name;
    struct tsm_buf first, last; /* keys */
    int64_t tmin, tmax;
    uint64_t count, bytes; /* files installed */
};

int tsm_flush_file_block(struct tsm_flush_file *f, struct tsm_str key, enum tsm_type type,
                         int64_t tmin, int64_t tmax, const uint8_t *block, size_t len,
                         const struct tsm_summary *summary, struct tsm_err *err);
/* Installs the open file, if there is one, or lets it wait. */
int tsm_flush_file_finish(struct tsm_flush_file *f, struct tsm_err *err);
/* The two halves of installing a file that waits. Its content must be durable before the first, and
 * its name before the second. That one is also due after an error, which is rc and is returned. */
int tsm_flush_file_rename(struct tsm_flush_file *f, struct tsm_err *err);
int tsm_flush_file_record(struct tsm_flush_file *f, int rc, struct tsm_err *err);
/* Removes the open file, if there is one, and frees the memory. */
void tsm_flush_file_release(struct tsm_flush_file *f);

#endif
