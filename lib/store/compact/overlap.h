/*
 * store/compact/overlap.h: finds files that have overlapping blocks of the same key, and estimates
 * what a merge would do to the blocks. Reads indexes only.
 */
#ifndef TSM_STORE_OVERLAP_H
#define TSM_STORE_OVERLAP_H

#include "format/tsm_reader.h"

enum { TSM_SHARED_REACH = 64 };

/* A zeroed struct is valid: no files. */
struct tsm_overlaps {
    size_t n, words;
    uint64_t *bits;   /* n rows of `words` words */
    uint32_t *most;   /* for each file: the largest number of entries that a key has */
    uint64_t *blocks; /* of each file */
    /* shared[i][d]: the keys of file i for which the next file with that key is i + 1 + d */
    uint32_t (*shared)[TSM_SHARED_REACH];
};

/* files may contain NULL, which overlaps nothing. Deleted blocks count as well. */
void tsm_overlaps_find(struct tsm_overlaps *o, struct tsm_reader *const *files, size_t n);
bool tsm_overlaps_get(const struct tsm_overlaps *o, size_t a, size_t b);
void tsm_overlaps_release(struct tsm_overlaps *o);

/* The blocks of a file, and how many of them are completely deleted. */
struct tsm_dead_blocks {
    uint64_t blocks, dead;
    uint64_t dead_bytes;
    uint64_t cut; /* blocks that are deleted in part */
};
struct tsm_dead_blocks tsm_dead_blocks_count(const struct tsm_reader *r);

/* What a merge would do to the blocks. Deleted ones are not counted. */
struct tsm_merge_estimate {
    uint64_t copy, join, merge;
};
struct tsm_merge_estimate tsm_merge_estimate(struct tsm_reader *const *files, size_t n);

#endif
