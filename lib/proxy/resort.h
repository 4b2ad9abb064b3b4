/* proxy/resort.h: one pass over the spools, which brings points to the spools of their owners. */
#ifndef TSM_PROXY_RESORT_H
#define TSM_PROXY_RESORT_H

#include "proxy/group_lanes.h"
#include "proxy/placer.h"

struct tsm_resort {
    struct tsm_group_lanes *lanes;
    struct tsm_placer *placer;
    const struct tsm_meta *meta;
    const struct tsm_meta *before; /* the spools were in the order of this map; or NULL */
    /* Called before a point is copied. */
    int (*begin)(void *ctx, struct tsm_err *err);
    void *ctx;
};

/* Nothing else may enter a spool meanwhile. After an error points may be in two spools, and the
 * pass has to be repeated with the same map. *unplaced: points have stayed, because their
 * measurement was not in this map. The catalog has it now. */
int tsm_resort(const struct tsm_resort *opt, bool *unplaced, struct tsm_err *err);

#endif
