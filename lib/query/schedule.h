/*
 * query/schedule.h: when a continuous query is due, and which intervals it computes then. The rules
 * are InfluxDB's (influxdb v1.8 services/continuous_querier/service.go). Times and durations are in
 * nanoseconds.
 */
#ifndef TSM_QUERY_SCHEDULE_H
#define TSM_QUERY_SCHEDULE_H

#include "base/zone.h"
#include "influxql/ast.h"

struct tsm_schedule {
    int64_t interval, offset;    /* GROUP BY time(interval, offset) */
    int64_t every, range;        /* RESAMPLE EVERY and FOR; 0: not given */
    const struct tsm_zone *zone; /* tz(), NULL: UTC */
    struct tsm_months months;    /* then interval is their average length, and offset is 0 */
};

/* Reads the schedule of a CREATE CONTINUOUS QUERY. The zone stays the statement's. interval is 0
 * for a query that never runs. TSM_EQUERY with influxd's text. */
int tsm_schedule_of(const struct tsm_continuous_clauses *c, struct tsm_schedule *s,
                    struct tsm_err *err);

struct tsm_schedule_run {
    bool due;
    int64_t last;       /* if due: the caller gives this as `last` next time */
    int64_t start, end; /* if due: compute [start, end); nothing when it is empty */
};

/* last: the time of the last run; NULL: the query has never run. A last run more than one interval
 * after `now` is ignored, because the clock must have been set back. (InfluxDB would wait until the
 * clock reaches that time again.) */
struct tsm_schedule_run tsm_schedule_at(const struct tsm_schedule *s, const int64_t *last,
                                        int64_t now);
/* The last run but one of a query that has always been in time. If this is given as the last run,
 * the latest complete interval is due. */
int64_t tsm_schedule_before(const struct tsm_schedule *s, int64_t now);
/* When the run after this one is due. */
int64_t tsm_schedule_after(const struct tsm_schedule *s, int64_t last);
/* The last start of an interval that is not after t, and the first that is not before it. */
int64_t tsm_schedule_floor(const struct tsm_schedule *s, int64_t t);
int64_t tsm_schedule_ceiling(const struct tsm_schedule *s, int64_t t);
/* The first start of an interval after t. */
int64_t tsm_schedule_next(const struct tsm_schedule *s, int64_t t);

#endif
