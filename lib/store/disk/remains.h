/*
 * store/disk/remains.h: what deletes leave of a key in a data file.
 *
 * A key and its type exist until each block lies within one tombstone, as readers decide that by the
 * index. So who deletes the last value of a key adds a tombstone over the gaps.
 */
#ifndef TSM_STORE_REMAINS_H
#define TSM_STORE_REMAINS_H

#include "format/tsm_reader.h"

enum tsm_remains {
    TSM_REMAINS_NOTHING,
    TSM_REMAINS_GAPS,   /* between the deletes, without a value */
    TSM_REMAINS_VALUES, /* or a block that would tell is not read */
};

/* Whether deletes cover this inclusive range without a gap. */
typedef bool tsm_covers_fn(const void *ctx, int64_t tmin, int64_t tmax);
/* Reads blocks only if both ends of all of them are deleted. Evicted ones are read unless `away`
 * is NULL, which gets the error if the pool fails. */
enum tsm_remains tsm_remains_of(const struct tsm_reader *r, size_t key, tsm_covers_fn *covers,
                                const void *ctx, struct tsm_err *away);
/* The tombstone over all blocks of a key, which is called `name`. */
struct tsm_tombstone tsm_remains_cover(const struct tsm_reader *r, size_t key, struct tsm_str name);

/* The tombstones of one key, as tsm_tombstones_find() gives them, and their tsm_covers_fn. */
struct tsm_key_tombstones {
    const struct tsm_tombstones *all;
    size_t from, to;
};
tsm_covers_fn tsm_key_tombstones_cover;

#endif
