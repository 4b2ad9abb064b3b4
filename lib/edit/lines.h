/* edit/lines.h: splits a long text of line protocol into batches, and parses them. */
#ifndef TSM_EDIT_LINES_H
#define TSM_EDIT_LINES_H

#include "format/line.h"

/* Returns the length of the whole lines in the first `most` bytes, doubling `most` if none fits. */
size_t tsm_edit_batch_length(struct tsm_str lines, size_t most);

/* tsm_edit_parse() parses lines with nanosecond times on `jobs` threads. take() gets the batches in
 * order, one at a time, on any thread. The first bad line gives TSM_EQUERY. */
typedef int tsm_edit_points_fn(void *ctx, struct tsm_points *points, struct tsm_err *err);
int tsm_edit_parse(struct tsm_str lines, int64_t now, unsigned jobs, tsm_edit_points_fn *take,
                   void *ctx, struct tsm_err *err);

/* A callback for rejected lines. Keeps the first cause in `first`, a zeroed struct tsm_err. */
void tsm_edit_reject(void *first, uint32_t line, struct tsm_str text, const char *cause);

#endif
