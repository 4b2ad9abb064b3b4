/*
 * store/compact/compaction.h: one compaction, and how it is written as a line of a plan.
 *
 *   action TAB db TAB rp TAB shard TAB inputs TAB output
 *       TAB copy=N TAB join=N TAB merge=N TAB bytes=N [TAB dense=1]
 *
 *   action   merge  inputs, ascending, separated by commas, become output; what does not fit into
 *                   this file goes into more files, with the next levels
 *            move   an out-of-order file that overlaps nothing gets an ordered name: one rename
 *            drop   files in which everything is deleted; output is -
 *            expire a shard that fell out of its retention policy; inputs and output are -
 *   names    without their suffix: 000000007-000000002
 *   db, rp   with \t, \n, \r and \\ for a tab, the ends of a line and a backslash
 *   N        blocks that will be copied, joined and merged, and bytes of the inputs; a plan that is
 *            read may leave these out
 *   dense=1  the outputs of this merge are dense files
 *
 * Every merge keeps these rules, whoever made the plan (store/compact/compaction_check.h):
 * 1. The output has the lowest generation of the ordered inputs. When all inputs are out of order,
 *    it has the lowest of all and is out of order itself. Its level is above that of every input
 *    and of every file of its generation, by 100 at the most. So the names of further outputs are
 *    free, and nothing lies between them.
 * 2. An out-of-order file may only become part of an ordered output together with all out-of-order
 *    files before it, and with every ordered file that has a block that overlaps one of its blocks.
 * 3. Files between the output's place and an input must not overlap that input, unless they are
 *    inputs, too. Otherwise another value would win after the merge.
 * 4. The inputs must be readable, and so must all files between the output's place and the last
 *    input.
 *
 * A move gives the file a free generation below the highest one of the ordered files. Its level and
 * its content stay the same. The file has no tombstones. It overlaps no ordered file, and no
 * out-of-order file before it.
 *
 * A drop takes files whose blocks are all deleted. The same inputs always give the same bytes.
 */
#ifndef TSM_STORE_COMPACTION_H
#define TSM_STORE_COMPACTION_H

#include "base/arena.h"
#include "base/buf.h"
#include "base/err.h"
#include "format/tsm_file.h"

enum tsm_compaction_action {
    TSM_COMPACTION_MERGE,
    TSM_COMPACTION_MOVE,
    TSM_COMPACTION_DROP,
    TSM_COMPACTION_EXPIRE,
};

struct tsm_compaction {
    enum tsm_compaction_action action;
    struct tsm_str db, rp; /* owned by the maker of this struct */
    uint64_t shard;
    struct tsm_file_name *inputs; /* ascending */
    size_t ninputs;
    struct tsm_file_name output;
    uint64_t copy, join, merge; /* blocks, estimated */
    uint64_t bytes;             /* of the inputs */
    bool dense;                 /* the format of the outputs */
    /* Not in the line, and only with tsm_plan_options.estimate: the bytes of the outputs, about. 0:
     * the inputs have their format. */
    uint64_t converted;
};

const char *tsm_compaction_action_name(enum tsm_compaction_action action);
bool tsm_file_name_late(struct tsm_file_name name); /* whether it is out of order */
/* Appends the line with its newline. */
void tsm_compaction_print(struct tsm_buf *out, const struct tsm_compaction *c);
/* Parses a line without its newline. What *c points to is in the arena. TSM_EPARSE with the name of
 * the column and the cause. Checks what can be known without the shard: that names may be folders,
 * that inputs ascend, that a level is above those of the inputs. */
int tsm_compaction_parse(struct tsm_str line, struct tsm_arena *a, struct tsm_compaction *c,
                         struct tsm_err *err);

#endif
