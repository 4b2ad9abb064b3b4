/*
 * store/compact/alignment.h: chooses the round times at which a merge ends the blocks of a key.
 *
 * A summary answers GROUP BY time() only if its block lies within one interval. So a key gets a
 * period, an hour or a day of UTC, and none of its blocks spans two periods. The period is the
 * shortest one that adds less than a tenth to the key's size, by an estimate from the inputs.
 * In a dense file the fields of a series share their times only if they are cut alike. So there the
 * estimate is for the whole series.
 */
#ifndef TSM_STORE_ALIGNMENT_H
#define TSM_STORE_ALIGNMENT_H

#include "store/read/scan.h"

/* Ordered outputs of this level and above are aligned. The level is in the line of a plan, so all
 * members of a group agree on it. */
enum { TSM_ALIGNED_LEVEL = 3 };

/* The totals of a key's blocks. A zeroed struct is empty. */
struct tsm_key_extent {
    uint64_t points, bytes;
    int64_t tmin, tmax;
};

/* Ignores a block within the times of earlier ones, since it may only overwrite their values. */
void tsm_key_extent_add(struct tsm_key_extent *x, const struct tsm_entry *e, size_t points);
/* The same for all blocks of a key in a shard's files. Adds all of them to *blocks and *points. */
int tsm_key_extent_of(const struct tsm_shard *s, size_t key, struct tsm_key_extent *x,
                      uint64_t *blocks, uint64_t *points, struct tsm_err *err);
/* Returns true if a conversion to a dense file cuts all of the key's blocks anew. That
 * excludes sparse keys, which are never cut, and fast ones: there one missing value would shift all
 * later blocks, and the field would no longer share its times with the others. */
bool tsm_alignment_refills(const struct tsm_key_extent *x);
/* Returns the nanoseconds at whose multiples the key's blocks end, or 0 if it is not aligned. */
int64_t tsm_alignment_period(const struct tsm_key_extent *x, enum tsm_type type);

/* What is known of the series whose keys go into a dense file. A zeroed struct knows nothing. */
struct tsm_series_alignment {
    size_t from, to;  /* its keys in the shard */
    bool hours, days; /* it can afford these periods */
};
/* As tsm_alignment_period(), for a key of a dense file. At a new series, it samples each of its keys
 * with the scan. */
int tsm_alignment_dense_period(struct tsm_series_alignment *a, const struct tsm_shard *s,
                               size_t key, const struct tsm_key_extent *x, struct tsm_scan *scan,
                               int64_t *period, struct tsm_err *err);

/* Finds the first multiple of period after t. Returns false if there is none, or period is 0. */
bool tsm_alignment_next(int64_t period, int64_t t, int64_t *next);
/* Whether a local file is worth rewriting only to align it. Reads block headers of a few keys. */
bool tsm_alignment_pays(const struct tsm_reader *r);

#endif
