/*
 * store/compact/compaction_check.h: checks the rules of a compaction (store/compact/compaction.h),
 * for planning one and for running one.
 */
#ifndef TSM_STORE_COMPACTION_CHECK_H
#define TSM_STORE_COMPACTION_CHECK_H

#include "store/compact/compaction.h"
#include "store/compact/file_set.h"
#include "store/compact/overlap.h"

/* Checks c against the shard as it is now. TSM_ENOTFOUND: an input is gone, the input of a move has
 * tombstones, or the output exists already. TSM_ECORRUPT: rule 4 forbids it. TSM_EPARSE: it breaks
 * another rule, which the message names.
 *
 * When only the inputs matter no file is opened, so a damaged input is noticed later. Until the
 * caller takes the shard's lock, files and tombstones may change. */
int tsm_compaction_check(const struct tsm_fs *fs, const char *dir, const struct tsm_compaction *c,
                         struct tsm_err *err);

/* ---- for the planner: the files of a shard, and which of them a merge has to take along ---- */

struct tsm_compaction_view {
    struct tsm_file_set set;
    struct tsm_reader **readers; /* of the set's files, by number; NULL as there */
    struct tsm_overlaps overlaps;
};

/* Finds which of the opened files overlap. */
void tsm_compaction_view_compare(struct tsm_compaction_view *v);
void tsm_compaction_view_release(struct tsm_compaction_view *v);

enum tsm_compaction_rule {
    TSM_RULE_NONE,
    TSM_RULE_LATE_BEFORE,     /* an out-of-order file comes before an input */
    TSM_RULE_ORDERED_OVERLAP, /* an ordered file overlaps an input */
    TSM_RULE_BETWEEN,    /* a file between the output's place and an input overlaps that input */
    TSM_RULE_UNREADABLE, /* a file that is needed, or lies between, cannot be read */
};

/* The inputs of a merge. A set of files is a row of bits, as in struct tsm_overlaps. */
struct tsm_merge_set {
    uint64_t *in;
    uint32_t least_level; /* of the output */
    /* Out-of-order inputs take along the ordered files that they overlap, even when no input is
     * ordered yet. */
    bool into_order;
    bool disjoint; /* an ordered output takes along every ordered file that overlaps an input */
    struct tsm_file_name output; /* out */
    /* Result: the first reason why a file was added, or why the merge is impossible. */
    enum tsm_compaction_rule rule;
    size_t file; /* the file that this is about */
};

/* Adds files to m->in until the rules hold, and names the output. m->in must not be empty. False
 * when an unreadable file makes it impossible. */
bool tsm_merge_set_close(const struct tsm_compaction_view *v, struct tsm_merge_set *m);
bool tsm_file_bit(const uint64_t *set, size_t i);
void tsm_file_bit_set(uint64_t *set, size_t i);

#endif
