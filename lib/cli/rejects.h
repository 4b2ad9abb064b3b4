/* cli/rejects.h: reports rejected lines on stderr, and saves them to a file that can be
 * loaded again. */
#ifndef TSM_CLI_REJECTS_H
#define TSM_CLI_REJECTS_H

#include "base/buf.h"
#include "base/err.h"
#include "base/str.h"
#include "store/engine/load.h"
#include "sys/fs.h"

struct tsm_rejects {
    const struct tsm_fs *fs;
    const char *path; /* NULL: the lines are not saved */
    bool append;      /* keeps what the file has: this run goes on where another one ended */
    uint64_t show;    /* how many lines are reported */
    uint64_t count;
    void (*before)(void *ctx); /* called before stderr is written to; may be NULL */
    void *ctx;
    /* for rejects.c alone: */
    struct tsm_file file;
    bool open;
    bool conflict;         /* a line that was reported has a type conflict */
    struct tsm_buf header; /* the last header that was written */
};

/* Creates the file, if there is to be one. */
int tsm_rejects_open(struct tsm_rejects *r, struct tsm_err *err);
int tsm_rejects_add(struct tsm_rejects *r, const struct tsm_load_reject *line, struct tsm_err *err);
/* Makes the saved lines durable. */
int tsm_rejects_sync(struct tsm_rejects *r, struct tsm_err *err);
/* Prints how many lines were not reported, and makes the file durable. */
int tsm_rejects_close(struct tsm_rejects *r, struct tsm_err *err);

#endif
