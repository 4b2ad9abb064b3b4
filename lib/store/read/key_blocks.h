/*
 * store/read/key_blocks.h: where in time the blocks of a key are, in files, the log and memory.
 * Nothing is decoded. Blocks may overlap, and their values may be overwritten or deleted. So they
 * only tell where a key has no values, and which values it cannot have.
 */
#ifndef TSM_STORE_KEY_BLOCKS_H
#define TSM_STORE_KEY_BLOCKS_H

#include "store/read/shard.h"

struct tsm_span {
    int64_t tmin, tmax; /* inclusive */
};

/* Of the blocks that begin at or before t: raises *last to their latest beginning and their latest
 * end. last->tmin > last->tmax: there was none so far. */
void tsm_key_last_block(const struct tsm_shard *s, size_t key, int64_t t, struct tsm_span *last);

/* Calls each() for the blocks that touch the range, in no order. summary NULL: there is none. */
void tsm_key_each_block(const struct tsm_shard *s, size_t key, struct tsm_span range,
                        void (*each)(void *ctx, struct tsm_span block,
                                     const struct tsm_summary *summary),
                        void *ctx);

#endif
