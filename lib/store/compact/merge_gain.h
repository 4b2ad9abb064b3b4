/*
 * store/compact/merge_gain.h: chooses the neighbouring files that a compaction would shrink enough.
 *
 * A file's weight is its size plus a fixed amount per block, since even a small block costs query
 * time. A compaction stores each key once and joins small blocks. Its gain is the weight that this
 * saves, estimated from the number of shared keys and a sample of blocks.
 */
#ifndef TSM_STORE_MERGE_GAIN_H
#define TSM_STORE_MERGE_GAIN_H

#include "store/compact/compaction_check.h"

struct tsm_gain_rule {
    unsigned generations; /* the minimum number of input generations; at least 2 */
    unsigned price;       /* a merge must save more than 1/price of its output's weighted size */
    size_t max_files;     /* the maximum number of input files of a merge */
    uint64_t max_bytes;   /* the maximum total size of the input files */
};

/* Chooses worthwhile compactions of whole generations among files [from, to), which must be open
 * and stored locally. Sets ends[a] = b to compact files [a, b). These ranges do not overlap. */
void tsm_merges_by_gain(const struct tsm_compaction_view *v, size_t from, size_t to,
                        const struct tsm_gain_rule *rule, size_t *ends);

#endif
