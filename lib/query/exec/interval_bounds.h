/*
 * query/exec/interval_bounds.h: a table that cuts a range of time into pieces. Within a piece nothing
 * changes: neither the interval, nor a part of GROUP BY date_part(), nor the result of a condition
 * on date parts. So the calendar is asked once for each piece, not for each series or value.
 *
 * Pieces with the same interval and parts share a slot. Their values are folded to one point.
 */
#ifndef TSM_QUERY_INTERVAL_BOUNDS_H
#define TSM_QUERY_INTERVAL_BOUNDS_H

#include "query/exec/run.h"

struct tsm_time_piece {
    int64_t end; /* excluded; the next piece begins here */
    uint32_t slot;
    bool passes; /* the condition */
};

struct tsm_interval_bounds {
    int64_t start;
    struct tsm_time_piece *pieces; /* NULL: there is no table */
    size_t n, cap;
    /* Per slot, ascending: the start of its interval. With date parts, its first time. */
    int64_t *times;
    size_t nslots, capslots;
    bool filters; /* `passes` stands for every filter of the plan */
};

/* The usual length of the SELECT's pieces in nanoseconds. 0: it needs no table, as a division finds
 * its intervals. The series must have been listed. */
int64_t tsm_interval_bounds_step(const struct tsm_run *r);
/* Fills a zeroed table for [tmin, tmax], where tsm_windows_tile() must hold. */
int tsm_interval_bounds_make(struct tsm_interval_bounds *b, const struct tsm_run *r, int64_t tmin,
                             int64_t tmax, struct tsm_err *err);
void tsm_interval_bounds_release(struct tsm_interval_bounds *b);

/* The number of the piece that has t; b->n: none has. */
size_t tsm_interval_bounds_find(const struct tsm_interval_bounds *b, int64_t t);

#endif
