/*
 * store/compact/compaction_key.h: makes the blocks of the output from those of the inputs, key by
 * key.
 *
 * - A block that nothing overlaps and no tombstone cuts is copied as it is. Its CRC is not checked
 *   here, because all of the output is read again.
 * - If the output has the other format, such a block is converted. What a conversion or the dense
 *   encoder makes is decoded again, and compared bit by bit.
 * - A small block (fewer than half of TSM_BLOCK_POINTS values) is decoded and joined with decoded
 *   values or small blocks next to it. Without such neighbours it stays as it is.
 * - Blocks that overlap or are cut are decoded. Decoded values are encoded in blocks of
 *   TSM_BLOCK_POINTS. If the last block would be small, the last two get the same size.
 * - Nothing is joined across a fence.
 * - In an aligned output (store/compact/alignment.h), a block that spans two periods is decoded and
 *   cut, and nothing is joined across periods. A conversion to dense blocks cuts all anew.
 * - All blocks get a summary. That of a copied block is copied, too; where an input has none, it is
 *   made from the block.
 *
 * The result depends only on the blocks of a series, not on the limits that the caller sets.
 */
#ifndef TSM_STORE_COMPACTION_KEY_H
#define TSM_STORE_COMPACTION_KEY_H

#include "store/compact/compaction_fences.h"
#include "store/compact/compaction_run.h"
#include "store/read/scan.h"

/* A block of the output. */
struct tsm_out_block {
    /* Its CRC and bytes, in an input's mapping. NULL: they are at `offset` in
     * tsm_out_blocks.bytes. */
    const uint8_t *copied;
    size_t offset;
    size_t size;
    int64_t tmin, tmax;
    struct tsm_summary summary; /* n 0: it has none */
};

/* Blocks of some keys. A zeroed struct is empty. */
struct tsm_out_blocks {
    struct tsm_out_block *blocks;
    size_t n, cap;
    struct tsm_buf bytes;
    struct tsm_out_key {
        size_t key; /* of the shard */
        size_t end; /* the end of its blocks */
    } * keys;
    size_t nkeys, capkeys;
    struct tsm_compaction_figures figures; /* blocks, bytes and points */
    uint64_t in_blocks, in_points; /* of the inputs, counted from their indexes and headers */
};

void tsm_out_blocks_reset(struct tsm_out_blocks *o);
void tsm_out_blocks_release(struct tsm_out_blocks *o);

struct tsm_key_merger;

/* inputs and fences must exist longer. */
struct tsm_key_merger *tsm_key_merger_new(const struct tsm_shard *inputs,
                                          const struct tsm_fences *fences);
/* The blocks that come out are dense, or those of TSM, which is the default. */
void tsm_key_merger_format(struct tsm_key_merger *m, bool dense, bool aligned);
void tsm_key_merger_free(struct tsm_key_merger *m); /* NULL is allowed */
/* Starts on the keys [from, to). */
void tsm_key_merger_begin(struct tsm_key_merger *m, size_t from, size_t to);
/* Appends blocks to out until it holds about `limit` bytes, or all blocks: then *done is true. To
 * go on, call it again with an empty out. */
int tsm_key_merger_run(struct tsm_key_merger *m, struct tsm_out_blocks *out, size_t limit,
                       bool *done, struct tsm_err *err);

/* Whether a merge joins such a block with its small neighbours. */
bool tsm_block_is_small(size_t points, size_t bytes);

#endif
