/* store/read/key_facts.h: what is known of a key without reading its blocks. */
#ifndef TSM_STORE_KEY_FACTS_H
#define TSM_STORE_KEY_FACTS_H

#include "store/read/key_blocks.h"

/* The part of [tmin, tmax] in which any key of the shard may have values. It may be empty. */
struct tsm_span tsm_shard_span(const struct tsm_shard *s, int64_t tmin, int64_t tmax);
/* The first and last time of a key, from the indexes and the log, without regard to tombstones. */
void tsm_key_range(const struct tsm_shard *shard, size_t key, int64_t *tmin, int64_t *tmax);
/* The number of blocks of a key in [tmin, tmax], for estimates. */
size_t tsm_key_blocks(const struct tsm_shard *shard, size_t key, int64_t tmin, int64_t tmax);

struct tsm_key_cost {
    uint64_t files, blocks, bytes; /* without blocks that are completely deleted */
    uint64_t cached;               /* values in the log */
};
/* Adds what a scan of a key in [tmin, tmax] has to read. */
void tsm_key_cost(const struct tsm_shard *shard, size_t key, int64_t tmin, int64_t tmax,
                  struct tsm_key_cost *cost);

/* The last value of a key in [tmin, tmax], or the first one, and its time. The value is as in a
 * summary (codec/summary.h). False: the blocks have to be read. */
bool tsm_key_end(const struct tsm_shard *shard, size_t key, int64_t tmin, int64_t tmax, bool last,
                 int64_t *t, uint64_t *value);
/* The same, and false if the key has another type. */
bool tsm_key_end_as(const struct tsm_shard *s, size_t key, enum tsm_type type,
                    struct tsm_span range, bool last, int64_t *t, uint64_t *value);

struct tsm_key_edge {
    int64_t t;
    uint64_t value;
    enum tsm_type type; /* TSM_NONE: the blocks have to be read */
};
/* The last or first values of n keys, whatever their times. peek: memory is read by
 * tsm_live_peek(), so other reads of these keys may see another moment. */
void tsm_keys_ends(const struct tsm_shard *s, const uint32_t *keys, size_t n, bool last, bool peek,
                   struct tsm_key_edge *out);

/* A hint that its last value is asked for soon. */
void tsm_key_warm_last(const struct tsm_shard *s, size_t key);
/* Prefetches what tsm_key_warm_last() reads first. */
void tsm_key_warm_place(const struct tsm_shard *s, size_t key);
/* Whether some file has a tombstone for the key. */
bool tsm_key_is_cut(const struct tsm_shard *s, size_t key);

#endif
