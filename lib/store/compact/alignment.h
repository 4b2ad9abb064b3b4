/*
 * store/compact/alignment.h: chooses the round times at which a merge ends the blocks of a key.
 *
 * A summary answers GROUP BY time() only if its block lies within one interval. So a key gets a
 * period, an hour or a day of UTC, and none of its blocks spans two periods. The period is the
 * shortest one that adds less than a tenth to the key's size, by an estimate from the inputs.
 * Dense files are not aligned, as some would grow by more than that.
 */
#ifndef TSM_STORE_ALIGNMENT_H
#define TSM_STORE_ALIGNMENT_H

#include "format/tsm_reader.h"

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
/* Returns true if a conversion to a dense file joins the key's blocks into full ones again. That
 * excludes sparse keys, which are never cut, and fast ones: there one missing value would shift all
 * later blocks, and the field would no longer share its times with the others. */
bool tsm_alignment_refills(const struct tsm_key_extent *x);
/* Returns the nanoseconds at whose multiples the key's blocks end, or 0 if it is not aligned. */
int64_t tsm_alignment_period(const struct tsm_key_extent *x, enum tsm_type type);
/* Finds the first multiple of period after t. Returns false if there is none, or period is 0. */
bool tsm_alignment_next(int64_t period, int64_t t, int64_t *next);
/* Whether a local file is worth rewriting only to align it. Reads block headers of a few keys. */
bool tsm_alignment_pays(const struct tsm_reader *r);

#endif
