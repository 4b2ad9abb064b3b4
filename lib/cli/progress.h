/* cli/progress.h: shows the progress of the work, as one line on a terminal. */
#ifndef TSM_CLI_PROGRESS_H
#define TSM_CLI_PROGRESS_H

#include <stdint.h>

#include "base/buf.h"

/* A zeroed struct is switched off. */
struct tsm_progress {
    bool on;
    const char *program;
    int64_t started, shown; /* monotonic nanoseconds; shown 0: not yet */
};

/* On only when stderr is a terminal. */
void tsm_progress_start(struct tsm_progress *p, const char *program);
/* Whether it is time to show a new text. */
bool tsm_progress_due(const struct tsm_progress *p);
/* Replaces the last text. Cuts it to the width of the terminal. */
void tsm_progress_show(struct tsm_progress *p, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
/* Removes the line. Call this before writing anything else to stderr. */
void tsm_progress_clear(struct tsm_progress *p);

/* since the start, also when it is off */
double tsm_progress_seconds(const struct tsm_progress *p);

enum { TSM_AMOUNT_MAX = 24 };
/* "999", "1.2k", "10.0M", "3.1G": for people. Terminated. */
void tsm_amount(char out[TSM_AMOUNT_MAX], double v);
/* Appends `before` and "1 block" or "2 blocks". */
void tsm_add_count(struct tsm_buf *out, const char *before, uint64_t n, const char *what);

#endif
