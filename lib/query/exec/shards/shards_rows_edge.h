/*
 * query/exec/shards/shards_rows_edge.h: finds the first row of series in the order of the answer,
 * without a scan. Many series are looked up together, so they share their waits for memory.
 */
#ifndef TSM_QUERY_SHARDS_ROWS_EDGE_H
#define TSM_QUERY_SHARDS_ROWS_EDGE_H

#include "query/exec/shards/shards_rows_load.h"
#include "store/read/key_facts.h"

enum { TSM_EDGE_INPUTS = 64 };

struct tsm_raw_edges { /* a batch of inputs of one unit; zero it before its first use */
    const struct tsm_raw_loader *l;
    const struct tsm_unit *unit;
    size_t ninputs, next;          /* next: the input whose row is given next */
    size_t first[TSM_EDGE_INPUTS]; /* per input: its first key, or SIZE_MAX */
    uint32_t *keys;
    struct tsm_key_edge *ends;
    size_t nkeys, capkeys, capends;
};

void tsm_raw_edges_begin(struct tsm_raw_edges *e, const struct tsm_raw_loader *l);
/* False: the input is left for the next batch. The first one never is. */
bool tsm_raw_edges_add(struct tsm_raw_edges *e, const struct tsm_raw_segment *seg,
                       const struct tsm_raw_input *in);
void tsm_raw_edges_find(struct tsm_raw_edges *e);
/* The row of the next input: a value for each wanted field. NULL: its series must be scanned, as
 * when its fields end at different times, or their summaries do not tell. */
const struct tsm_key_edge *tsm_raw_edges_row(struct tsm_raw_edges *e,
                                             const struct tsm_raw_segment *seg);
void tsm_raw_edges_release(struct tsm_raw_edges *e);

#endif
