/*
 * edit/edit.h: renames, retags and converts stored points, and takes that back.
 *
 * An edit has two halves. gather.c reads and checks all old points, and saves them in a saved file.
 * apply.c changes the database from that file alone, so it can be repeated, and run backwards.
 * Both work on chunks: some series and times of one shard, whose new values go to one shard, too.
 */
#ifndef TSM_EDIT_EDIT_H
#define TSM_EDIT_EDIT_H

#include "edit/store.h"
#include "store/disk/room.h"

enum { TSM_EDIT_WORDS = 4 };

/* The command line of tsm-edit(1). An argument that is not given is NULL. */
struct tsm_edit_arguments {
    const char *database, *rp, *where;
    const char *words[TSM_EDIT_WORDS]; /* the command and its operands */
    const char *on_conflict, *on_invalid, *by;
};

struct tsm_edit_options {
    const struct tsm_fs *fs;
    const char *file;  /* the saved file's path; NULL chooses one in the current folder */
    const char *place; /* the edited directory or server, hashed into the default saved file name */
    const char *links; /* the folder with symbolic links to the saved files of edits, or NULL */
    bool shared;       /* Other clients can write during the edit. */
    bool dry_run, skip_expired;
    bool again;                 /* set-field may be applied to its own earlier results. */
    bool ignore_deletes;        /* convert continues even if it may restore deleted values. */
    struct tsm_reserve reserve; /* the space to leave free on the saved file's disk */
    uint64_t memory;            /* the memory limit for the values processed at once, in bytes */
    unsigned jobs;              /* the number of threads, at least 1 */
    int64_t (*now)(void);       /* the clock, normally tsm_now */
    void *ctx;
    void (*notify)(void *ctx, const char *text);
    void (*warn)(void *ctx, const char *text); /* Reports what the user has to act on. */
    /* Reports progress. `total` is 0 if it is unknown. */
    void (*progress)(void *ctx, const char *work, uint64_t values, uint64_t total);
};

/* The outcome of an edit or an undo. All numbers but saved_bytes count field values. */
struct tsm_edit_result {
    uint64_t matched; /* the selected values, including those that need no change */
    uint64_t values;  /* the values that the edit changes */
    uint64_t conflicts, invalid;
    uint64_t expired;     /* values skipped because the retention policy would reject them */
    uint64_t overwritten; /* values skipped because another client changed or deleted them */
    uint64_t revived;     /* values that an undo restored although their edited form was gone */
    /* The number of values that a resumed type conversion wrote in the shard where it had been
     * interrupted, without knowing whether another client had deleted them meanwhile. */
    uint64_t blind;
    uint64_t left;          /* values that still have the old name or type afterwards */
    uint64_t saved_bytes;   /* the approximate size of a new saved file, also in a dry run */
    bool repeated;          /* An earlier run has finished the same command. */
    bool unfinished;        /* An error has left the database partly changed. */
    bool undoing;           /* An undo is unfinished, so only an undo can continue. */
    struct tsm_buf file;    /* the path of the saved file, which has the old values; or empty */
    struct tsm_buf samples; /* a dry run's old lines after "- ", and new ones after "+ " */
};

void tsm_edit_result_release(struct tsm_edit_result *r);

/* Returns TSM_EUSAGE if the request is invalid regardless of the database. */
int tsm_edit_check(const struct tsm_edit_arguments *request, struct tsm_err *err);
/* Executes or resumes the request. Release *result even after an error. */
int tsm_edit_run(const struct tsm_edit_store *store, const struct tsm_edit_arguments *request,
                 const struct tsm_edit_options *opt, struct tsm_edit_result *result,
                 struct tsm_err *err);
/* Undoes the edit that is saved in opt->file, even an unfinished one. */
int tsm_edit_undo(const struct tsm_edit_store *store, const struct tsm_edit_options *opt,
                  struct tsm_edit_result *result, struct tsm_err *err);
/* Appends the name of the database whose edit is recorded in the saved file opt->file. */
int tsm_edit_database(const struct tsm_edit_options *opt, struct tsm_buf *name,
                      struct tsm_err *err);

#endif
