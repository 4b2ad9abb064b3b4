/*
 * format/input.h: reads a file or a pipe, and unpacks it when it starts like gzip, LZ4, Zstandard,
 * xz or bzip2. The input may have several gzip members or several LZ4 frames.
 */
#ifndef TSM_FORMAT_INPUT_H
#define TSM_FORMAT_INPUT_H

#include "base/err.h"
#include "base/buf.h"

struct tsm_input;

/* Takes over fd (closes it). name is used in messages. */
struct tsm_input *tsm_input_open(int fd, const char *name);
/* Appends at most max bytes to out. *eof is set at the end. TSM_ECORRUPT when a compressed stream
 * is damaged or cut short; the text before that has been delivered.
 *
 * The descriptor is read at most once, and not at all while there is text left from before. So a
 * pipe gives what it has now, which may be nothing. */
int tsm_input_read(struct tsm_input *in, struct tsm_buf *out, size_t max, bool *eof,
                   struct tsm_err *err);
/* The same, but only for text that has been read from the descriptor already. Never waits. May give
 * nothing. */
int tsm_input_drain(struct tsm_input *in, struct tsm_buf *out, size_t max, struct tsm_err *err);
/* Skips at most n bytes of the text. *skipped is smaller than n only at the end. Plain files need
 * not be read for this. */
int tsm_input_skip(struct tsm_input *in, uint64_t n, uint64_t *skipped, struct tsm_err *err);
void tsm_input_close(struct tsm_input *in);

#endif
