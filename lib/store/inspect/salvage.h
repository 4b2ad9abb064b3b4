/*
 * store/inspect/salvage.h: finds the sound blocks of a damaged TSM file, and their keys.
 *
 * How much of the index can be trusted depends on its state:
 * - An index whose seal is right is used as it is.
 * - If the seal is wrong, and flipping a single bit in the index or in the seal makes them agree,
 *   that bit is corrected. The seal has 64 bits, so this cannot happen by chance.
 * - Of any other index, the readable records are used. After a damaged part, entries whose blocks
 *   are sound show where records go on.
 *
 * A block is sound when its CRC is right, it can be decoded, and its type and its first and last
 * time are those of its entry. When only one time or the position in the entry is wrong, the block
 * is believed, if it begins where the block before it ends.
 *
 * The index of a dense file is mended by its parity. Keys whose part of it stays damaged are lost.
 */
#ifndef TSM_STORE_SALVAGE_H
#define TSM_STORE_SALVAGE_H

#include "codec/values.h"
#include "format/tsm_reader.h"
#include "sys/fs.h"

struct tsm_salvaged_key {
    struct tsm_str key;
    enum tsm_type type;
    size_t from, to; /* its blocks are [from, to) */
};

struct tsm_salvage {
    struct tsm_map_file map;
    struct tsm_salvaged_key *keys; /* ascending */
    size_t nkeys, capkeys;
    struct tsm_entry *blocks; /* ascending in time for each key, disjoint */
    size_t nblocks, capblocks;
    uint64_t values;
    bool sound; /* the file has no damage */
    /* The index does not agree with its seal and could not be corrected: there may be unnoticed
     * errors in names, or missing blocks. */
    bool doubted;
    char cause[1020]; /* the first damage, with its offset, without the path */
    uint64_t lost_blocks, lost_keys, lost_bytes;
    int64_t lost_tmin, lost_tmax; /* of lost blocks that have an entry; tmin > tmax: none */
    struct tsm_buf index;         /* a corrected copy */
    struct tsm_reader *dense;     /* reads the blocks of a dense file; NULL: it is TSM */
};

/* Calls lost(), which may be NULL, for each block that is known and lost. TSM_OK even if the file
 * is damaged. */
int tsm_salvage_open(const struct tsm_fs *fs, const char *path,
                     void (*lost)(void *ctx, struct tsm_str key, const struct tsm_entry *e,
                                  const char *cause),
                     void *ctx, struct tsm_salvage *s, struct tsm_err *err);
void tsm_salvage_release(struct tsm_salvage *s);

#endif
