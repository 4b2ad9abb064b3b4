/*
 * edit/saved.h: the saved file ("saved file"), which has the old points of an edit. It is line
 * protocol, with all else in comments:
 *
 *   # tsm-edit 1 PHASE SIZE DONE REACH OVERWRITTEN SUM     the state, which is overwritten in place
 *   # SUM LENGTH name=value&...                            a record: first the request,
 *   lines                                                  then one for each chunk
 *
 * Numbers in capitals have 16 hexadecimal digits. A SUM is the XXH3-64 of the line before it, or of
 * the LENGTH bytes after the blank plus the record's offset.
 */
#ifndef TSM_EDIT_SAVED_H
#define TSM_EDIT_SAVED_H

#include "edit/chunk.h"
#include "http/form.h"
#include "sys/fs.h"

enum tsm_edit_phase {
    TSM_EDIT_SAVING, /* Old points are being saved, or the file is empty. Nothing is edited yet. */
    TSM_EDIT_EDITING,
    TSM_EDIT_EDITED,
    TSM_EDIT_UNDOING,
    TSM_EDIT_UNDONE,
};

/* This struct locates one chunk (a batch of old points) in the saved file. Times are inclusive. */
struct tsm_edit_entry {
    struct tsm_str rp;
    int64_t shard_from, shard_to, first, last;
    uint64_t values; /* the number of values that the chunk changes */
    uint64_t offset;
    uint64_t part; /* for tsm_edit_command_enter() */
};

struct tsm_edit_saved {
    const struct tsm_fs *fs; /* This is NULL while the file is closed. */
    const char *path;
    int fd;
    enum tsm_edit_phase phase;
    uint64_t size;
    /* These record the edit's progress through the file's batches of points: those before index
     * `done` are edited, those from `reach` on are untouched, and those between may be either. */
    uint64_t done, reach;
    uint64_t overwritten; /* values skipped in this phase because other clients changed them */
    struct tsm_parameters request;
    uint64_t first_chunk;           /* the file offset of the first chunk */
    struct tsm_edit_entry *entries; /* the chunks, listed by tsm_edit_saved_verify() */
    size_t n, cap;
    struct tsm_arena arena;
    struct tsm_buf text; /* the record last read or formatted; callers may reuse it between calls */
};

/* Opens an edit's saved file, and reads its progress and, unless the phase is TSM_EDIT_SAVING, its
 * command. flags is O_RDONLY or O_RDWR, which locks, and may include O_CREAT. Returns TSM_EEXISTS
 * for a file of another kind. Close s even after an error. */
int tsm_edit_saved_open(struct tsm_edit_saved *s, const struct tsm_fs *fs, const char *path,
                        int flags, struct tsm_err *err);
void tsm_edit_saved_close(struct tsm_edit_saved *s);
/* Rewrites the saved file's first line with the edit's phase and progress, and fsyncs the file. */
int tsm_edit_saved_sync(struct tsm_edit_saved *s, struct tsm_err *err);

/* Appends name=value to `out`, the query string that records the command in a saved file. */
void tsm_edit_saved_put(struct tsm_buf *out, const char *name, struct tsm_str value);
/* Returns a parameter of the saved request, or NULL. */
const char *tsm_edit_saved_get(struct tsm_edit_saved *s, const char *name);

/* Empties the saved file, and writes its first record: `request`, the edit's encoded arguments. */
int tsm_edit_saved_begin(struct tsm_edit_saved *s, struct tsm_str request, struct tsm_str database,
                         struct tsm_err *err);
/* Formats one record of the saved file in s->text, without I/O. It holds the policy and times in e,
 * the field types at the edit's destination, and the values of c before the edit. */
int tsm_edit_saved_print(struct tsm_edit_saved *s, const struct tsm_edit_entry *e,
                         const struct tsm_name_set *types, const struct tsm_edit_chunk *c,
                         unsigned jobs, struct tsm_err *err);
/* Appends the record in s->text to the file. */
int tsm_edit_saved_add(struct tsm_edit_saved *s, struct tsm_err *err);
/* Drops the records that were added since the file had this size. */
int tsm_edit_saved_cut(struct tsm_edit_saved *s, uint64_t size, struct tsm_err *err);
/* Fsyncs the saved file's new records, then checks all. Returns TSM_ECORRUPT if one is damaged. */
int tsm_edit_saved_verify(struct tsm_edit_saved *s, struct tsm_err *err);
/* Loads the saved file's i-th batch of old points into c, and the field types at their destination
 * into `types`. Both must be empty. The names are allocated in c's arena. */
int tsm_edit_saved_load(struct tsm_edit_saved *s, size_t i, struct tsm_name_set *types,
                        struct tsm_edit_chunk *c, unsigned jobs, struct tsm_err *err);

#endif
