/*
 * store/compact/merge_gain.h: chooses the neighbouring files that a merge would shrink enough.
 *
 * The weight of a file is its size, and a fixed amount for each block, which costs a query time
 * however small it is. The output of a merge has each key once, and small blocks are joined. The
 * weight that goes in this way is the gain. It is estimated from the number of shared keys and a
 * sample of blocks.
 */
#ifndef TSM_STORE_MERGE_GAIN_H
#define TSM_STORE_MERGE_GAIN_H

#include "store/compact/compaction_check.h"

struct tsm_gain_rule {
    unsigned generations; /* the minimum number of input generations; at least 2 */
    unsigned price;       /* The output must weigh less than `price` times the gain. */
    size_t max_files;     /* the maximum number of input files of a merge */
    uint64_t max_bytes;   /* the maximum total size of the input files */
};

/* Chooses merges of whole generations among files [from, to), which are open and not evicted. Sets
 * ends[a] = b for a merge of files [a, b). No file is in two of them. */
void tsm_merges_by_gain(const struct tsm_compaction_view *v, size_t from, size_t to,
                        const struct tsm_gain_rule *rule, size_t *ends);

#endif
