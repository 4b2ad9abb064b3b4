/* query/exec/meter/meter_rows.h: the rows of a meter function's hidden subquery (plan/meter.h). */
#ifndef TSM_QUERY_METER_ROWS_H
#define TSM_QUERY_METER_ROWS_H

#include "base/time.h"
#include "query/exec/meter/meter_track.h"

struct tsm_meter_rows { /* set r and next, and zero the rest */
    struct tsm_run *r;
    struct tsm_operator *next;
    struct tsm_meter_row *rows;
    size_t n, cap;
};

/* Turns the cells of a track into rows of a series in r->series, and releases the track. */
int tsm_meter_rows_add(struct tsm_meter_rows *k, struct tsm_meter_track *track, uint32_t series,
                       struct tsm_err *err);
/* Gives the rows so far to next, in the order of the answer. */
int tsm_meter_rows_give(struct tsm_meter_rows *k, struct tsm_err *err);
void tsm_meter_rows_release(struct tsm_meter_rows *k);

/* Computes them from the rows of subqueries, for the output of r. */
tsm_operator_new tsm_meter_operator_new;
/* Up to when shards are read for a range. A value holds beyond now if any later point follows. */
static inline int64_t tsm_meter_reach(const struct tsm_meter *m, int64_t tmax)
{
    return m->fn == TSM_FN_TIME_WEIGHTED_MEAN && tmax > m->now ? TSM_TIME_MAX : tmax;
}
/* meter_shards.c: computes them from the series of the plan. */
int tsm_meter_shards(struct tsm_run *r, struct tsm_operator *next, struct tsm_err *err);

#endif
