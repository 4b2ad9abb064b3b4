/*
 * sys/output.h: writes data in large pieces, to a descriptor (standard output) or to a function.
 * No error is lost, not even that of close().
 */
#ifndef TSM_SYS_OUTPUT_H
#define TSM_SYS_OUTPUT_H

#include "base/buf.h"
#include "base/err.h"

/* Takes n bytes. TSM_EPIPE when the reader has gone. */
typedef int tsm_put_fn(void *ctx, const void *p, size_t n, struct tsm_err *err);

struct tsm_output {
    int fd;          /* -1 with put */
    tsm_put_fn *put; /* or NULL */
    void *ctx;
    struct tsm_buf buf;
    size_t limit;     /* flushed when buf holds more */
    uint64_t written; /* bytes written so far */
    /* For a terminal: what it would obey is written as by tsm_utf8_line(), except for line ends.
     * So buf must hold whole characters when it is flushed. */
    bool escapes;
};

/* The limit is 64 KiB. On a terminal it is 0, so that each check writes, and `escapes` is set. */
void tsm_output_init(struct tsm_output *o, int fd);
void tsm_output_init_put(struct tsm_output *o, tsm_put_fn *put, void *ctx);
/* Writes buf when it has grown over the limit. Call this after appending to o->buf. */
int tsm_output_check(struct tsm_output *o, struct tsm_err *err);
int tsm_output_flush(struct tsm_output *o, struct tsm_err *err);
/* Flushes and closes the descriptor. Reports the errors of both. */
int tsm_output_close(struct tsm_output *o, struct tsm_err *err);
void tsm_output_release(struct tsm_output *o);

#endif
