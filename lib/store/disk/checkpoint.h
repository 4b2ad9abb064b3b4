/*
 * store/disk/checkpoint.h: a file that says how far the input files of a load are durable. A load
 * that was killed goes on from there.
 *
 *   tsmkit checkpoint 1 TAB directory TAB database TAB policy
 *   offset TAB open TAB lines TAB size TAB digest TAB path [TAB database TAB policy]
 *
 * The first line names the target. Then there is a line for each input:
 *
 *   offset     in the text (decompressed): the end of the last whole line that is durable
 *   open       bytes after it that are durable, too: a last line without an end
 *   lines      number of whole lines up to the offset
 *   size       bytes of the file that had been read
 *   digest     XXH3-64 of the beginning of the text, in hexadecimal: TSM_CHECKPOINT_HEAD bytes, or
 *              up to offset + open if that is less
 *   path       absolute
 *   database and policy
 *              where the points after the offset belong, if a comment in the input said so
 *              (format/import_line.h)
 *
 * In names, \t, \n, \r and \\ stand for a tab, the ends of a line and a backslash. The file is
 * always replaced as a whole, and never promises more than what is durable.
 */
#ifndef TSM_STORE_CHECKPOINT_H
#define TSM_STORE_CHECKPOINT_H

#include "base/str.h"
#include "sys/fs.h"

enum { TSM_CHECKPOINT_HEAD = 4096 };

struct tsm_checkpoint_place {
    uint64_t offset, open, lines, size, digest;
    /* May be empty. Those that the checkpoint gives are valid as long as it exists; those that it
     * gets are copied. */
    struct tsm_str database, rp;
};

/* The target: where the points go. */
struct tsm_checkpoint_target {
    struct tsm_str dir, database, rp;
};

struct tsm_checkpoint;

/* Reads the file, if there is one. TSM_EUSAGE when it belongs to another target, TSM_EPARSE when it
 * is none. */
int tsm_checkpoint_open(const struct tsm_fs *fs, const char *path,
                        const struct tsm_checkpoint_target *target, struct tsm_checkpoint **c,
                        struct tsm_err *err);
void tsm_checkpoint_free(struct tsm_checkpoint *c); /* does not write; NULL is allowed */
bool tsm_checkpoint_empty(const struct tsm_checkpoint *c);
/* Forgets all inputs, because their points are no longer in the target. */
void tsm_checkpoint_clear(struct tsm_checkpoint *c);

/* Begins to load an input. place gets how far it is durable; all zero: nothing is. False when the
 * input has been begun before. Any thread. */
bool tsm_checkpoint_begin(struct tsm_checkpoint *c, struct tsm_str path,
                          struct tsm_checkpoint_place *place);

/* The input has been written up to `place`. This is durable when `mark` is (tsm_engine_mark()).
 * Marks never get smaller. The input must have been begun. */
void tsm_checkpoint_note(struct tsm_checkpoint *c, struct tsm_str path,
                         const struct tsm_checkpoint_place *place, uint64_t mark);
/* All notes up to the mark `durable` are durable now. True when there is something to save. */
bool tsm_checkpoint_advance(struct tsm_checkpoint *c, uint64_t durable);
int tsm_checkpoint_save(struct tsm_checkpoint *c, struct tsm_err *err);

#endif
