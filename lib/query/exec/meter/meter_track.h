/*
 * query/exec/meter/meter_track.h: computes a meter function (plan/meter.h) for one series.
 *
 * A track has a cell for each interval and set of date parts. Its sums are exact, so the points may
 * be given in any pieces, and in any order of those, with the same result.
 */
#ifndef TSM_QUERY_METER_TRACK_H
#define TSM_QUERY_METER_TRACK_H

#include "base/exact.h"
#include "base/finder.h"
#include "query/exec/run.h"
#include "query/plan/meter.h"

struct tsm_meter_point {
    int64_t t;
    union tsm_num v; /* a boolean has become a float */
};

struct tsm_meter_cell {
    int64_t t;        /* some time in it, and in the range */
    int64_t interval; /* its start */
    struct tsm_exact sum;
    uint64_t held; /* nanoseconds */
};

struct tsm_meter_track { /* zeroed at first */
    struct tsm_meter_cell *cells;
    size_t n, cap;
    struct tsm_finder finder;
    struct tsm_arena wide;
    int64_t from, to; /* all of [from, to) belongs to `current` */
    size_t current;   /* SIZE_MAX: these times do not count */
};

struct tsm_meter_worker { /* one for each thread */
    const struct tsm_run *r;
    const struct tsm_expr_program *when;
    struct tsm_program_space *space;
    unsigned rounds;
};

void tsm_meter_worker_init(struct tsm_meter_worker *w, struct tsm_run *r);
void tsm_meter_worker_release(struct tsm_meter_worker *w);
void tsm_meter_track_release(struct tsm_meter_track *k); /* leaves it zeroed */

/* Adds what lies between n consecutive points, whose times ascend, as far as it is in the range. */
int tsm_meter_add(struct tsm_meter_worker *w, struct tsm_meter_track *k, const int64_t *t,
                  const union tsm_num *v, size_t n, struct tsm_err *err);
/* The same for two points, in any order. */
int tsm_meter_add_pair(struct tsm_meter_worker *w, struct tsm_meter_track *k,
                       struct tsm_meter_point p, struct tsm_meter_point q, struct tsm_err *err);
int tsm_meter_add_track(struct tsm_meter_worker *w, struct tsm_meter_track *k,
                        const struct tsm_meter_track *other, struct tsm_err *err);
/* Ends a series whose outermost points are p and q, in any order. */
int tsm_meter_add_ends(struct tsm_meter_worker *w, struct tsm_meter_track *k,
                       struct tsm_meter_point p, struct tsm_meter_point q, struct tsm_err *err);

double tsm_meter_value(const struct tsm_meter *m, const struct tsm_meter_cell *cell);

static inline union tsm_num tsm_meter_number(const struct tsm_cells *c, size_t i)
{
    return c->type == TSM_BOOLEAN ? (union tsm_num){.f = c->v.b[i] != 0}
                                  : (union tsm_num){.u = c->v.u[i]};
}

#endif
