/*
 * store/read/share.h: what a query may see of a shard, in a cluster of several groups.
 *
 * While a measurement or a part of it moves, two groups have its points. Each group shows only the
 * series that the map (meta/meta_map.h) gives to it. So no point is read twice.
 */
#ifndef TSM_STORE_SHARE_H
#define TSM_STORE_SHARE_H

#include "meta/meta_map.h"

struct tsm_choice;

struct tsm_share {
    const struct tsm_database *db; /* of the shard; NULL: all is seen */
    uint64_t group;                /* that is asked */
};

/* By what the series of a measurement are chosen; NULL: all are seen. */
const struct tsm_placement *tsm_share_rule(const struct tsm_share *s, struct tsm_str measurement);
/* Takes the series of a measurement that belong to other groups out of a choice. */
int tsm_share_apply(const struct tsm_share *s, struct tsm_str measurement, struct tsm_choice *c,
                    struct tsm_err *err);

#endif
