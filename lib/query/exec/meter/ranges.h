/* query/exec/meter/ranges.h: the time ranges with which nested SELECTs are read. */
#ifndef TSM_QUERY_RANGES_H
#define TSM_QUERY_RANGES_H

#include "query/exec/meter/look_back.h"

/* Before the sources of r are opened: sets the range of its shards. */
void tsm_ranges_of_shards(struct tsm_run *r);
/* When all SELECTs have their dimensions and conditions: sets the ranges of those below r. */
int tsm_ranges_set(struct tsm_run *r, tsm_select_fn *select, struct tsm_err *err);

/* The most that a call of r looks back. intervals: leaves out what fill(carry) reads. */
uint64_t tsm_most_before(const struct tsm_run *r, bool intervals);

#endif
