/*
 * query/catch_up.h: which run of a continuous query a daemon makes next. It reads no clock.
 *
 * Missed runs are made one by one, each over the intervals that it would have had in time. One
 * statement over the whole gap would give other points: fill() and count() fill empty intervals,
 * and derivative() or LIMIT look across them.
 */
#ifndef TSM_QUERY_CATCH_UP_H
#define TSM_QUERY_CATCH_UP_H

#include "query/schedule.h"

struct tsm_run_progress {
    int64_t last; /* the last run, as of tsm_schedule_at() */
    bool fresh;   /* there was none, and `last` is when the query was created */
    /* A pause looks like a clock that has jumped. anchor is `last` before that, and jumped the time
     * after it. Both are 0 if there was none within the limit. */
    int64_t anchor, jumped;
    int64_t seen; /* `now` of the last look, which is not stored; 0: there was none */
};

struct tsm_catch_up {
    const struct tsm_schedule *schedule;
    int64_t now;
    int64_t slack; /* a run is in time if it is no later than this */
    int64_t limit; /* runs that are later by more than this are left out, but never the newest */
    /* The time from which the sources have all their points at the time t. NULL: none expires. */
    int64_t (*kept_from)(void *ctx, int64_t t);
    void *ctx;
};

/* Called before the steps at a new `now`. If the clock is back from the future, the runs that were
 * made too early become due again. Returns whether it was set back by more than the slack. */
bool tsm_catch_up_follow_clock(const struct tsm_catch_up *c, struct tsm_run_progress *p);

struct tsm_catch_up_step {
    bool due;
    int64_t at;         /* the time of now() */
    int64_t start, end; /* compute [start, end); nothing when it is empty */
    /* [lost_from, lost_to) is left out for good; [lost_to, done_to) is complete after this step. */
    int64_t lost_from, lost_to, done_to;
    bool expired;                 /* why: the source has expired; else the limit */
    struct tsm_run_progress next; /* after this step */
};

/* runs: so many become one step, at most; at least 1. */
struct tsm_catch_up_step tsm_catch_up_step(const struct tsm_catch_up *c,
                                           const struct tsm_run_progress *p, unsigned runs);

/* A query that takes longer than its interval would never catch up run by run. So runs are joined
 * while it keeps falling behind, up to ten minutes of them. A zeroed struct joins none. */
struct tsm_pace {
    int64_t lag;
    unsigned worse, doublings;
};

/* Called once before the steps at a new `now`. Returns `runs` for them. */
unsigned tsm_catch_up_pace(const struct tsm_catch_up *c, const struct tsm_run_progress *p,
                           struct tsm_pace *pace);

#endif
