/*
 * query/exec/time_cutter.h: cuts a range of time into slices that fit into memory, when only trying
 * tells how much a slice holds. Private to the executor.
 */
#ifndef TSM_QUERY_TIME_CUTTER_H
#define TSM_QUERY_TIME_CUTTER_H

#include "query/exec/window.h"

struct tsm_time_cutter {
    int64_t tmin, tmax; /* of the slice to try, inclusive */

    const struct tsm_compiled *c;
    bool whole; /* no interval is cut */
    int64_t end;
    uint64_t width;
};

/* The first slice is the whole range. Slices follow each other in the order of the answer. */
struct tsm_time_cutter tsm_time_cutter_of(const struct tsm_compiled *c, int64_t tmin, int64_t tmax,
                                          bool whole);
/* Shortens the slice, since its part [tmin, tmax] holds too much. False: it cannot be shorter. */
bool tsm_time_cutter_shrink(struct tsm_time_cutter *k, int64_t tmin, int64_t tmax);
/* Goes on after a slice that took `bytes` of `most`. False: that was the last one. */
bool tsm_time_cutter_next(struct tsm_time_cutter *k, size_t bytes, size_t most);

#endif
