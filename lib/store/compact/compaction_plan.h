/*
 * store/compact/compaction_plan.h: decides what to compact in a shard. Reads indexes, and the
 * heads of some blocks.
 *
 * A plan is made by the rules below, in their order. Each file is in at most one compaction. A
 * compaction that needs the result of another one waits for the next plan. A shard is cold when its
 * newest file is older than tsm_plan_options.cold.
 *
 * 1. Files in which everything is deleted are dropped.
 * 2. Out-of-order files that overlap nothing are moved among the ordered files, as long as there is
 *    a free generation for them.
 * 3. The other out-of-order files, up to TSM_PLAN_LATE of them, are merged with the ordered files
 *    that they overlap, if that is worth it. It is worth it when they have at least a quarter of
 *    the bytes of those ordered files, when there are 8 of them with at least a sixteenth, or when
 *    the shard is cold. When some overlap nothing but no generation is free, the smallest ordered
 *    file is merged with them. While it is not worth it, 8 or more out-of-order files of about the
 *    same size become one.
 * 4. In a cold shard the same merge also takes all files of level 1, and ordered files that overlap
 *    each other; those are influxd's. Its output has level 3 or above. Ordered files of level 2 and
 *    above that overlap nothing are left out.
 * 5. Neighbouring ordered files of level 1 become one of level 2 (3 in a cold shard) when there are
 *    4 of them, or together they have 64 MiB; in a cold shard when there are 2. Not more at a time
 *    than fit into one file.
 * 6. Neighbouring small ordered files of about the same size become one: 16 of them, or 8 in a cold
 *    shard.
 * 7. A file is rewritten when tombstones delete blocks with a tenth of its bytes; in a cold shard
 *    when they delete anything; and when there are 256, plus 4 for each key, and one per 4 KiB.
 * 8. A file in the wrong format is rewritten: a TSM file of a cold shard, when those are to be
 *    dense; a dense file, when none are.
 * 9. With tsm_plan_options.inherited, a file without summaries is rewritten. Every output has them.
 * 10. With tsm_plan_options.align, when nothing else is left to do in a cold shard, a file below
 *    level 3 is rewritten if aligning its blocks pays (store/compact/alignment.h).
 *
 * Neighbouring generations of any size are also merged for their gain (store/compact/merge_gain.h):
 * 4 or more if it is half of the output's weight; in a cold shard 2 or more if it is a sixteenth.
 * This comes before rule 5, to which a hot shard leaves its newest files while they fit into one.
 *
 * The outputs of a merge are dense when all files are to be. When those of cold shards are, so are
 * the outputs there, and those that have a dense input.
 *
 * With tsm_plan_options.sections another rule replaces all of these: a file without summaries or
 * without a list of its keys is rewritten.
 *
 * So a byte is written once by the flush, once by rule 3, 4 or 5, and once more by rule 6 each time
 * that files grow by a factor of 8 to 16. An ordered byte is written once more for each quarter of
 * its file's size that comes late. Weight is gained only once, so all merges by gain in a hot shard
 * write at most twice the weight that its keys and blocks had without their values.
 *
 * Planning and running come to an end: every plan leaves fewer files, or fewer that are out of
 * order or overlap, or fewer tombstones. A merge may make several files, but these do not overlap.
 * A merge by gain moves values to a lower generation, however wrong its estimate is. No other merge
 * is planned that would only make as many files again.
 *
 * Nothing is merged or moved past an unreadable file. While an ordered file is unreadable, no
 * out-of-order file becomes ordered.
 */
#ifndef TSM_STORE_COMPACTION_PLAN_H
#define TSM_STORE_COMPACTION_PLAN_H

#include "meta/dense_guard.h"
#include "store/compact/compaction.h"
#include "store/disk/damage.h"
#include "sys/fs.h"

enum {
    TSM_PLAN_LATE = 256, /* the most out-of-order files in one plan */
    /* The most ordered files in one plan. When there are more, only the first ones of level 1 are
     * merged. */
    TSM_PLAN_ORDERED = 4096,
    TSM_PLAN_INPUTS = 512, /* the most inputs of a merge of ordered files */
};

struct tsm_plan_options {
    int64_t now;
    int64_t cold; /* a shard is cold after so many nanoseconds without a new file; 0: always */
    uint32_t max_level; /* no merge whose first output is above this level; 0: no limit */
    /* of a file, as in the run (store/compact/compaction_run.h); 0: TSM_MAX_FILE_SIZE */
    uint64_t max_size;
    bool sections;                     /* only complete what files know about themselves */
    const struct tsm_file_name *avoid; /* damaged files: they are treated like unreadable ones */
    size_t navoid;
    enum tsm_dense dense;
    bool keep_format; /* instead: the choice is not known. Outputs are dense if an input is */
    bool inherited;   /* apply rule 9 */
    bool align;       /* apply rule 10 */
    bool estimate;    /* fill tsm_compaction.converted, which reads some blocks */
};

/* The compactions of a shard. Run them in this order, one after the other. Any of them may be left
 * out. Everything in the list is in its arena. */
struct tsm_compactions {
    struct tsm_compaction *items;
    size_t n, cap;
    struct tsm_arena arena;
    bool cold; /* the shard is cold */
};

/* dir: the folder of the shard. A missing one gives an empty plan. Damaged files are reported to
 * damage, whatever its skip says, and left alone. Needs 8 bytes of memory for each key of each file
 * in the plan. */
int tsm_compaction_plan(const struct tsm_fs *fs, const char *dir, struct tsm_str db,
                        struct tsm_str rp, uint64_t shard, const struct tsm_plan_options *opt,
                        const struct tsm_damage *damage, struct tsm_compactions *out,
                        struct tsm_err *err);
void tsm_compactions_release(struct tsm_compactions *l);

/* Whether rule 9 would find a file in this shard. Much cheaper than a plan, which is left to report
 * what cannot be read. */
bool tsm_compaction_finds_inherited(const struct tsm_fs *fs, const char *dir);

#endif
