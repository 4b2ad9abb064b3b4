/*
 * store/compact/compaction_output.h: the files that one merge writes.
 *
 * Usually a merge writes one file. It starts another one when the next block would make the file
 * too large, or would be one block too many for a key. All files of a merge have the same
 * generation, and their levels follow each other, as in InfluxDB. So no other file lies between
 * them in the order of files.
 *
 * The order of the steps makes a crash safe at any time:
 * 1. Each file is written and checked under a temporary name.
 * 2. All files get their final names.
 * 3. Only then are the inputs removed.
 *
 * A crash in step 2 leaves some of the outputs and all inputs. Some points are then there twice,
 * and the answers are the same. Each output names the inputs as its origins and says which part it
 * is. So the cleanup knows whether all outputs are there (store/compact/compaction_clean.c).
 */
#ifndef TSM_STORE_COMPACTION_OUTPUT_H
#define TSM_STORE_COMPACTION_OUTPUT_H

#include "format/tsm_writer.h"

struct tsm_output_file {
    struct tsm_file_name name;
    char *path;
    struct tsm_writer *writer; /* NULL: it has its name */
    const char *tmp;           /* the writer's name for the finished file */
    uint64_t size;             /* of the finished file */
};

/* Filled by the caller as far as `files`; owns nothing of that. */
struct tsm_merge_outputs {
    const struct tsm_fs *fs;
    const char *dir;
    /* the name of the first file; those that go on from it are free, too */
    struct tsm_file_name first;
    const struct tsm_origin *origins;
    size_t norigins;
    uint64_t max_size;   /* of a file; 0: TSM_MAX_FILE_SIZE */
    size_t index_memory; /* what an index needs besides waits in a file */
    bool dense;
    /* Looks at a file that is finished, under its temporary name. An error ends the merge. */
    int (*check)(void *ctx, const char *path, struct tsm_err *err);
    void *ctx;

    struct tsm_output_file *files; /* the last one is being written until tsm_outputs_end() */
    size_t n, cap;
};

/* Appends a block, which starts with its CRC. Starts another file when the block does not fit. */
int tsm_outputs_block(struct tsm_merge_outputs *o, struct tsm_str key, enum tsm_type type,
                      int64_t tmin, int64_t tmax, const uint8_t *block, size_t len,
                      const struct tsm_summary *summary, struct tsm_err *err);
/* Finishes the last file. Without a block there is none. */
int tsm_outputs_end(struct tsm_merge_outputs *o, struct tsm_err *err);
/* Gives all files their final names, durably. After an error some files may have them. */
int tsm_outputs_install(struct tsm_merge_outputs *o, struct tsm_err *err);
/* Removes the files that have no final name yet, and frees the memory. */
void tsm_outputs_release(struct tsm_merge_outputs *o);

#endif
