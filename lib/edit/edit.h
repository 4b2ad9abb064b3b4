/*
 * edit/edit.h: renames, retags and converts stored points, and takes that back.
 *
 * An edit has two halves. gather.c reads and checks all old points, and saves them in a file.
 * apply.c changes the database from that file alone, so it can be repeated, and run backwards.
 * Both work on chunks: some series and times of one shard, whose new values go to one shard, too.
 */
#ifndef TSM_EDIT_EDIT_H
#define TSM_EDIT_EDIT_H

#include "edit/store.h"
#include "store/disk/room.h"

enum { TSM_EDIT_WORDS = 4 };

/* As on the command line of tsm-edit(1). A text that is not given is NULL. */
struct tsm_edit_arguments {
    const char *database, *rp, *where;
    const char *words[TSM_EDIT_WORDS]; /* the command and its operands */
    const char *on_conflict, *on_invalid, *by;
};

struct tsm_edit_options {
    const struct tsm_fs *fs;
    const char *file;  /* for the old points; NULL: one in the current folder */
    const char *place; /* the directory or server, for the name of that file */
    const char *links; /* a folder that leads to the files of other runs; or NULL */
    bool shared;       /* others can write meanwhile */
    bool dry_run, skip_expired;
    bool again;                 /* set-field may meet results of the same assignment */
    bool ignore_deletes;        /* convert goes on though it may write deleted values */
    struct tsm_reserve reserve; /* of the disk that gets the file */
    uint64_t memory;            /* bytes for a chunk */
    unsigned jobs;              /* threads, at least 1 */
    int64_t (*now)(void);       /* tsm_now */
    void *ctx;
    void (*tell)(void *ctx, const char *text);
    void (*warn)(void *ctx, const char *text); /* for what the user has to act on */
    void (*progress)(void *ctx, const char *work, uint64_t values, uint64_t total); /* 0: unknown */
};

/* All numbers but saved_bytes count values. */
struct tsm_edit_result {
    uint64_t matched; /* also those that need no change */
    uint64_t values;  /* that the edit changes */
    uint64_t conflicts, invalid;
    uint64_t expired;       /* left alone, as the policy would reject them */
    uint64_t overwritten;   /* left alone, as somebody else has changed or deleted them */
    uint64_t revived;       /* that an undo has restored though their edited form was gone */
    uint64_t blind;         /* that convert has written in the shard where it was interrupted */
    uint64_t left;          /* that still have the old name or type afterwards */
    uint64_t saved_bytes;   /* about the size of a new file, also in a dry run */
    bool repeated;          /* an earlier run has finished the same command */
    bool unfinished;        /* after an error: the database is partly changed */
    bool undoing;           /* then only an undo can go on */
    struct tsm_buf file;    /* that has the old points; empty: none */
    struct tsm_buf samples; /* of a dry run: old lines after "- ", new ones after "+ " */
};

void tsm_edit_result_release(struct tsm_edit_result *r);

/* TSM_EUSAGE: the request is wrong for any database. */
int tsm_edit_check(const struct tsm_edit_arguments *request, struct tsm_err *err);
/* Carries out the request, or goes on with it. *result is to be released in any case. */
int tsm_edit_run(const struct tsm_edit_store *store, const struct tsm_edit_arguments *request,
                 const struct tsm_edit_options *opt, struct tsm_edit_result *result,
                 struct tsm_err *err);
/* Takes back the edit of opt->file, also an unfinished one. */
int tsm_edit_undo(const struct tsm_edit_store *store, const struct tsm_edit_options *opt,
                  struct tsm_edit_result *result, struct tsm_err *err);
/* Appends the name of the database that opt->file belongs to. */
int tsm_edit_database(const struct tsm_edit_options *opt, struct tsm_buf *name,
                      struct tsm_err *err);

#endif
