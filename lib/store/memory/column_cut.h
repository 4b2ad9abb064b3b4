/*
 * store/memory/column_cut.h: cuts a column into blocks for files. Merges its late part in, in order
 * of time, and begins a new block after the frontier.
 *
 * The frontier of a column is the newest time that the files of the shard have for it.
 */
#ifndef TSM_STORE_COLUMN_CUT_H
#define TSM_STORE_COLUMN_CUT_H

#include "store/memory/column.h"

struct tsm_cut_block {
    int64_t tmin, tmax;
    const uint8_t *bytes; /* NULL: at `offset` in the output's buffer */
    size_t offset;
    uint32_t len;
    struct tsm_summary summary;
    bool late; /* up to the frontier: belongs into an out-of-order file */
};

struct tsm_cut_output {
    struct tsm_cut_block *blocks;
    size_t n, cap;
    struct tsm_buf bytes;
};

/* Reusable working memory. A zeroed struct is ready. */
struct tsm_cutter {
    bool dense; /* the format of the blocks that it gives */
    struct tsm_values tail, late, block, merged, collected, rest;
    struct tsm_encoded **order;
    size_t caporder;
};

/* Appends the blocks of c. frontier INT64_MIN: no file has values of this column. */
int tsm_column_cut(struct tsm_cutter *w, const struct tsm_column *c, int64_t frontier,
                   struct tsm_cut_output *out, struct tsm_err *err);
void tsm_cutter_release(struct tsm_cutter *w);
void tsm_cut_output_release(struct tsm_cut_output *out);

#endif
