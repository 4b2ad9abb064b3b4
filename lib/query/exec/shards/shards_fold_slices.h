/*
 * query/exec/shards/shards_fold_slices.h: functions that keep values, over groups with many of
 * them. The shards are read in slices of time, each of them a wave, and the values go to tallies
 * (tally.h).
 *
 * Shards that overlap in time, or a single one, are a stretch. A slice has whole stretches, since
 * influxd's order of equal times begins anew in each. Only a stretch that does not fit into memory
 * is cut. Its merge goes on across the cuts, so the order stays the same.
 */
#ifndef TSM_QUERY_SLICES_H
#define TSM_QUERY_SLICES_H

#include "query/exec/aggregate/aggregate_rows.h"

struct tsm_agg_slices {
    const struct tsm_agg *a; /* only its calls with TSM_AGG_VALUES are computed */
    const uint32_t *groups;  /* of the plan; they are computed side by side */
    size_t ngroups;
    struct tsm_agg_group *results; /* per group; the results of these calls are replaced */
    size_t held;                   /* bytes of the query's memory that earlier results take */

    /* Both may be NULL, and are for a single group. */
    struct tsm_operator *states; /* gets the values; there are no results then */
    struct tsm_agg_rows *rows;   /* gets the group in pieces, if it has many points */

    bool given;    /* one of the two has got something */
    bool overflow; /* the error is a lack of memory, and nothing has been given */
};
int tsm_agg_slices_run(struct tsm_agg_slices *job, struct tsm_err *err);

/* Whether the index shows that the group has values for several slices. */
bool tsm_agg_is_long(struct tsm_agg *a, uint32_t group);

#endif
