/*
 * store/read/ahead.h: which blocks of an evicted file are fetched together, so that few requests
 * fetch many of them.
 *
 * Whoever scans says which keys come next (tsm_scan_expect()). So what is fetched is what the scans
 * will want: blocks of these keys in the same range of time. Only gaps are read in vain, where that
 * costs less than another request. A query may end early, as with a LIMIT; so at first little is
 * fetched ahead, and then more each time.
 */
#ifndef TSM_STORE_AHEAD_H
#define TSM_STORE_AHEAD_H

#include "store/read/shard.h"

/* Keys of a shard that will be scanned after the present one: keys[0], keys[step] and so on, n of
 * them. Numbers that the shard does not have are passed over. NULL: the n keys that follow it. */
struct tsm_expected {
    const uint32_t *keys;
    size_t n, step;
};

struct tsm_ahead {
    /* The block that is wanted now, set by the caller. */
    const struct tsm_shard *shard;
    size_t key;          /* in the shard */
    struct tsm_place at; /* in a file */
    size_t entry;
    int64_t tmin, tmax; /* of the scan */
    struct tsm_expected next;
    /* Whether a summary is enough for a block in this time range, so that it will not be read.
     * NULL: all blocks are read. */
    bool (*is_enough)(void *ctx, int64_t tmin, int64_t tmax, const struct tsm_summary *s);
    void *ctx;

    uint64_t reach; /* bytes that the last fetch was allowed; 0 at first */
};

/* For struct tsm_remote_plan, with a struct tsm_ahead as ctx. */
size_t tsm_ahead_ranges(void *ctx, struct tsm_remote_room room,
                        struct tsm_range ranges[TSM_REMOTE_RANGES]);

/* Fetches the blocks of the keys a->next before they are scanned: one fetch of the largest size for
 * each evicted file. The caller sets neither key, at nor entry, and holds the remote. Errors are
 * those of tsm_reader_load(). Damage that the shard skips is left for the scans to report. */
int tsm_ahead_fetch(const struct tsm_ahead *a, struct tsm_err *err);

/* What reads the shard's evicted files. NULL: it has none, or they cannot be read. */
struct tsm_remote *tsm_shard_remote(const struct tsm_shard *s);

#endif
