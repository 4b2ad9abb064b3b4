/* edit/lines.h: takes a long text of line protocol apart. */
#ifndef TSM_EDIT_LINES_H
#define TSM_EDIT_LINES_H

#include "format/line.h"

/* The length of the first whole lines within `most` bytes; more for a long line. */
size_t tsm_edit_batch_length(struct tsm_str lines, size_t most);

/* Parses lines with times in nanoseconds on so many threads. take() gets the batches in order, one
 * at a time, on any of them. TSM_EQUERY for the first bad line. */
typedef int tsm_edit_points_fn(void *ctx, struct tsm_points *points, struct tsm_err *err);
int tsm_edit_parse(struct tsm_str lines, int64_t now, unsigned jobs, tsm_edit_points_fn *take,
                   void *ctx, struct tsm_err *err);

/* A tsm_reject_fn that keeps the first cause in a zeroed struct tsm_err, as TSM_EQUERY. */
void tsm_edit_reject(void *first, uint32_t line, struct tsm_str text, const char *cause);

#endif
