/*
 * store/disk/remains.h: finds out whether deletes have left any value of a key in a data file.
 *
 * Readers go by the index, so a key and its type exist until each block lies within one tombstone.
 * influxd also needs the gaps between blocks deleted. A delete of a key's last value therefore adds
 * one tombstone that covers all the key's blocks.
 */
#ifndef TSM_STORE_REMAINS_H
#define TSM_STORE_REMAINS_H

#include "format/tsm_reader.h"

/* Returns true if deletes cover this inclusive time range without a gap. */
typedef bool tsm_covers_fn(const void *ctx, int64_t tmin, int64_t tmax);
/* Returns true if the key has an undeleted value, or a needed block is unreadable. Blocks are read
 * only if both ends of every block are deleted. Evicted blocks are read only if `away` is not NULL;
 * *away receives the error if the pool fails. */
bool tsm_remains_any(const struct tsm_reader *r, size_t key, tsm_covers_fn *covers, const void *ctx,
                     struct tsm_err *away);
/* Returns a tombstone that covers all blocks of key number `key`, whose text is `name`. */
struct tsm_tombstone tsm_remains_cover(const struct tsm_reader *r, size_t key, struct tsm_str name);

/* Items [from, to) of `all` are one key's tombstones, as tsm_key_tombstones_cover() takes them. */
struct tsm_key_tombstones {
    const struct tsm_tombstones *all;
    size_t from, to;
};
tsm_covers_fn tsm_key_tombstones_cover;

#endif
