/*
 * query/expr/merge.h: the order in which influxd gives the points of several series.
 *
 * influxd merges sorted inputs with a binary heap. When two points are equal for the heap's
 * comparison, their order depends on how the heap is built and changed. This order can be seen: in
 * the order of rows, and in the last digit of a sum of floats. So we use the same heap (Go's
 * container/heap; influxd v1.6 query/iterator.gen.go: sorted merge and merge iterators).
 */
#ifndef TSM_QUERY_MERGE_H
#define TSM_QUERY_MERGE_H

#include <stddef.h>
#include <stdint.h>

#include "query/context/control.h"

struct tsm_row_ref {
    uint32_t input, row;
};

struct tsm_merge_input {
    const int64_t *t; /* strictly ascending; a descending merge reads it from the end */
    size_t n;
};

/* Whether x comes before y, when both have the same time. influxd compares the strings beside
 * them. */
typedef bool tsm_tie_less(void *ctx, struct tsm_row_ref x, struct tsm_row_ref y);

/*
 * Puts all rows in the order of their times. less may be NULL. out has room for all rows.
 *
 * This and the functions below stop early when the query must end (tsm_control_ended()). Then out
 * has existing rows, but in any order.
 */
void tsm_merge_rows(const struct tsm_merge_input *in, size_t n, bool descending, tsm_tie_less *less,
                    void *ctx, struct tsm_row_ref *out, struct tsm_query_control *control);

/* Where an input comes from. Inputs of the same shard, run and source must stand together. The runs
 * of a source must come in the order of the answer, and their times must not overlap. */
struct tsm_merge_place {
    unsigned source, run;
    const void *shard;
};

/* Puts all rows in influxd's order: it merges the series of each shard, then the shards of each
 * run, and then the sources. The inputs that less() gets are numbered as in `in`. */
void tsm_merge_places(const struct tsm_merge_input *in, const struct tsm_merge_place *places,
                      size_t n, bool descending, tsm_tie_less *less, void *ctx,
                      struct tsm_row_ref *out, struct tsm_query_control *control);

/* The same merge, in slices of time. Begin with the first rows of all inputs. Then call
 * tsm_merge_slice() for each slice. For this, `in` must have the rows of every input in the slice,
 * and the next row after them. (If less() looks at rows, at least the row that is due must be
 * there.) The rows up to bound are given; the others stay in the heap. */
struct tsm_merge_heap {
    struct tsm_merge_item *items;
    size_t n;
    bool descending;
    /* With several shards each has a heap of its series, and the items above are the shards. */
    struct tsm_merge_heap *shards;
    size_t nshards;
    size_t from, to; /* its inputs */
};
void tsm_merge_begin(struct tsm_merge_heap *h, const struct tsm_merge_input *in,
                     const struct tsm_merge_place *places, size_t n, bool descending,
                     tsm_tie_less *less, void *ctx);
/* Returns how many rows out has got. An input without rows in this slice keeps its place. */
size_t tsm_merge_slice(struct tsm_merge_heap *h, const struct tsm_merge_input *in, int64_t bound,
                       tsm_tie_less *less, void *ctx, struct tsm_row_ref *out,
                       struct tsm_query_control *control);
/* Sets for each input whether it has no more rows, or else the time of its next one. */
void tsm_merge_due(const struct tsm_merge_heap *h, bool *over, int64_t *due);
void tsm_merge_end(struct tsm_merge_heap *h);

/* The order of rows when the number of the input decides at equal times: input 0 comes first, or
 * last when descending. */
void tsm_merge_ranked(const struct tsm_merge_input *in, size_t n, bool descending,
                      struct tsm_row_ref *out, struct tsm_query_control *control);

/* The order of points when each input has one point for each window of time. t has the windows.
 * This is influxd's merge iterator: after an input's point is taken, the input goes back into the
 * heap if its next point is in a later window. */
void tsm_merge_windows(const struct tsm_merge_input *in, size_t n, bool descending,
                       struct tsm_row_ref *out, struct tsm_query_control *control);

#endif
