/*
 * store/disk/remains.h: what deletes leave of a key in a data file.
 *
 * A key and its type exist until each block lies within one tombstone, as readers decide that by
 * the index. For influxd the times between the blocks must be deleted, too. So who deletes the last
 * value of a key adds one tombstone over all its blocks.
 */
#ifndef TSM_STORE_REMAINS_H
#define TSM_STORE_REMAINS_H

#include "format/tsm_reader.h"

/* Whether deletes cover this inclusive range without a gap. */
typedef bool tsm_covers_fn(const void *ctx, int64_t tmin, int64_t tmax);
/* Whether a value is left, or a block that would tell cannot be read. Reads blocks only if both
 * ends of all of them are deleted. Evicted ones are read unless `away` is NULL, which gets the
 * error if the pool fails. */
bool tsm_remains_any(const struct tsm_reader *r, size_t key, tsm_covers_fn *covers, const void *ctx,
                     struct tsm_err *away);
/* The tombstone over all blocks of a key, which is called `name`. */
struct tsm_tombstone tsm_remains_cover(const struct tsm_reader *r, size_t key, struct tsm_str name);

/* The tombstones of one key, as tsm_tombstones_find() gives them, and their tsm_covers_fn. */
struct tsm_key_tombstones {
    const struct tsm_tombstones *all;
    size_t from, to;
};
tsm_covers_fn tsm_key_tombstones_cover;

#endif
