/*
 * query/rollup_slice.h: compares the source, the target and the records of a rollup over a few
 * intervals, and stores what is missing or outdated. docs/design/rollups.md has the rules.
 */
#ifndef TSM_QUERY_ROLLUP_SLICE_H
#define TSM_QUERY_ROLLUP_SLICE_H

#include "query/continuous.h"
#include "query/continuous_list.h"

#define TSM_UNRECORDED "raw points were not counted, so late ones may only fill gaps"

enum tsm_slice_job {
    TSM_SLICE_SWEEP,
    TSM_SLICE_BEFORE_RUN,    /* Only records the counts, as a run is about to store all values. */
    TSM_SLICE_AFTER_FAILURE, /* Takes those counts back, so that a sweep stores the values. */
};

/* A walk through the intervals of one rollup. */
struct tsm_rollup_walk {
    enum tsm_slice_job job;
    int64_t from, to;      /* What is left; both are borders of intervals. */
    int64_t expiring_to;   /* Raw points before this time are about to expire; or INT64_MIN. */
    unsigned width;        /* The intervals in the next slice, at least 1. */
    uint64_t stored, kept; /* Values that were written, and that differ but stay. */
    int64_t kept_from, kept_to;
    struct tsm_err unrecorded; /* Why records were rejected, if its code is set. */
};

/* Handles the next slice of q, which is in l, and advances w->from. A slice that proves too wide
 * only narrows w->width. After an error that may pass, w->from stays. */
int tsm_rollup_step(const struct tsm_continuous_options *opt, const struct tsm_continuous_list *l,
                    const struct tsm_continuous_item *q, int64_t now, struct tsm_rollup_walk *w,
                    struct tsm_err *err);

/* Whether a value of q may depend on the last reading before its interval. */
bool tsm_rollup_looks_back(const struct tsm_continuous_item *q);

#endif
