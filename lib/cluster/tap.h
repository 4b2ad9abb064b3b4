/*
 * cluster/tap.h: keeps the points of a measurement that come while the measurement moves to another
 * group (tsm-cluster move). Whoever moves it takes them away from time to time, in the order in
 * which they were applied. The memory is bounded.
 */
#ifndef TSM_CLUSTER_TAP_H
#define TSM_CLUSTER_TAP_H

#include "cluster/data_node.h"

struct tsm_taps;

struct tsm_taps *tsm_taps_new(void);
void tsm_taps_free(struct tsm_taps *t); /* NULL is allowed */

/* Begins to keep the points of a measurement, in all policies. */
void tsm_taps_begin(struct tsm_taps *t, struct tsm_str database, struct tsm_str measurement);
/* Appends what has come since the last call: for each policy its name and lines with times in
 * nanoseconds, each with its length (base/pack.h). An empty name is the default policy. end:
 * nothing more is wanted. TSM_ENOTFOUND: the tap is gone, because this node was started again, too
 * much came, or points were deleted meanwhile: the measurement has to be copied once more. */
int tsm_taps_take(struct tsm_taps *t, struct tsm_str database, struct tsm_str measurement, bool end,
                  struct tsm_buf *out, struct tsm_err *err);

/* By who applies entries: points were written; a statement is carried out, which may delete some.
 * Points beyond the limits are left out: the new group would take them. */
void tsm_taps_written(struct tsm_taps *t, struct tsm_str database, struct tsm_str rp,
                      const struct tsm_points *points, struct tsm_write_limits limits, int64_t now);
void tsm_taps_changed(struct tsm_taps *t, const struct tsm_change *c);

#endif
