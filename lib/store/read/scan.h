/*
 * store/read/scan.h: reads the values of one key of a shard in order of time. Where files overlap
 * the later file wins, and the log wins over all files. Deleted values are left out. Every CRC is
 * checked.
 *
 * A scan gives batches of values. They ascend, and do not overlap. Usually a batch is one decoded
 * block. Where blocks overlap, it is a part of the merged values. A scan holds at most one block of
 * each file at a time. A block of which the range leaves only the first or the last value is not
 * read, if its summary has that value.
 *
 * A damaged block ends the scan with TSM_ECORRUPT, and file, offset and cause. If the shard's
 * `damage` says so, the block is left out instead, and reported once for each shard.
 */
#ifndef TSM_STORE_SCAN_H
#define TSM_STORE_SCAN_H

#include "codec/block.h"
#include "store/read/ahead.h"

struct tsm_scan; /* reusable: keeps its buffers between keys; one per thread */

struct tsm_scan *tsm_scan_new(void);
/* NULL is allowed. A scan that has read evicted files is freed before their tsm_remote. */
void tsm_scan_free(struct tsm_scan *sc);

/* Starts reading a key, by its number in the shard, in [tmin, tmax]. Blocks outside are not read.
 * The shard must stay open until the scan has ended or starts on something else. */
int tsm_scan_start(struct tsm_scan *sc, const struct tsm_shard *shard, size_t key, int64_t tmin,
                   int64_t tmax, struct tsm_err *err);
/* The next batch, cut to [tmin, tmax]. It is never empty, and valid until the next call. *batch is
 * NULL at the end. */
int tsm_scan_next(struct tsm_scan *sc, const struct tsm_values **batch, struct tsm_err *err);
/* Whether it is known that no batch follows. */
bool tsm_scan_is_over(const struct tsm_scan *sc);
/* The last batch as its file has it, valid as long. Empty: it is not one whole block of it. */
struct tsm_str tsm_scan_block(const struct tsm_scan *sc);

/* For evicted files: which keys will probably be scanned after the one that is started next, in the
 * same range of time. They are fetched with it. next.keys must exist until the scan of that key has
 * ended. Without this call, only that key is fetched. */
void tsm_scan_expect(struct tsm_scan *sc, struct tsm_expected next);

/*
 * For callers that need not see all values. When a block comes that nothing overlaps and nothing
 * cuts, and that has a summary, a scan first calls block(). With *taken the summary was enough, and
 * the block is passed over without being read. Calls and batches come in order of time.
 */
struct tsm_skim {
    int (*block)(void *ctx, int64_t tmin, int64_t tmax, const struct tsm_summary *s, bool *taken,
                 struct tsm_err *err);
    /* Whether block() would take it. Changes nothing. May be NULL: unknown. */
    bool (*is_enough)(void *ctx, int64_t tmin, int64_t tmax, const struct tsm_summary *s);
    void *ctx;
    /* Else, if nothing overlaps the block and its times are regular, this may get its values in the
     * range, in place of a batch. May be NULL. */
    int (*regular)(void *ctx, const struct tsm_regular *values, bool *taken, struct tsm_err *err);
};
/* For all scans that start from here on; NULL: every block is read. skim must exist as long. */
void tsm_scan_skim(struct tsm_scan *sc, const struct tsm_skim *skim);

/* The same for callers that write files: blocks stay encoded where possible. Starts reading all
 * values of a key. */
int tsm_scan_start_pieces(struct tsm_scan *sc, const struct tsm_shard *shard, size_t key,
                          struct tsm_err *err);
/* Either a whole block: file is set and values is NULL. Nothing overlaps the block, no tombstone
 * cuts it, and its CRC has not been checked. Or decoded values: file is NULL. At the end both are
 * NULL. */
struct tsm_piece {
    const struct tsm_reader *file;
    size_t key; /* the number of the key in the file */
    struct tsm_entry entry;
    size_t number;                   /* of the entry, among those of the key in the file */
    const struct tsm_values *values; /* valid until the next call */
};
int tsm_scan_piece(struct tsm_scan *sc, struct tsm_piece *piece, struct tsm_err *err);

/* Figures since the scan was made, without those of tsm_scan_count(). */
struct tsm_scan_figures {
    /* values that were left out because of a newer value or a tombstone */
    uint64_t overwritten, deleted;
    uint64_t merged, merged_bytes; /* decoded blocks, and their sizes */
};
const struct tsm_scan_figures *tsm_scan_figures(const struct tsm_scan *sc);

/* The number of values in [tmin, tmax]. Mostly reads only the headers of blocks. Decodes the times
 * of blocks that overlap, or that the range or a tombstone cuts. */
int tsm_scan_count(struct tsm_scan *sc, const struct tsm_shard *shard, size_t key, int64_t tmin,
                   int64_t tmax, uint64_t *count, struct tsm_err *err);

#endif
