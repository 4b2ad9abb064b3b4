/* query/catch_up.c: the next run of a continuous query that may be behind. */
#include "query/catch_up.h"

#include <stdckdint.h>

#include "base/time.h"

#include "base/banned.h"

#define JOINED_MOST (10 * TSM_MINUTE)
#define ZONE_STEP (15 * TSM_MINUTE) /* local time changes by multiples of this */
enum { WORSE_ROUNDS = 3, DOUBLINGS_MOST = 20 };

static int64_t minus(int64_t a, int64_t b)
{
    int64_t d;
    return !ckd_sub(&d, a, b) ? d : b > 0 ? INT64_MIN : INT64_MAX;
}

static int64_t later(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static int64_t earlier(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

/* When the next run is due, or was. */
static int64_t due_at(const struct tsm_schedule *s, const struct tsm_run_progress *p)
{
    return p->fresh ? p->last : tsm_schedule_after(s, p->last);
}

/* The time of the oldest run that is still made. */
static int64_t oldest(const struct tsm_catch_up *c)
{
    return later(minus(minus(c->now, c->limit), c->slack), 0);
}

/* ---- the clock ------------------------------------------------------------------------------- */

static int64_t run_until(const struct tsm_catch_up *c, int64_t t)
{
    return tsm_schedule_at(c->schedule, NULL, t).last;
}

/* Whether a clock that was so far ahead may have made the final run of an interval before its end.
 * With RESAMPLE FOR, that run comes later. */
static bool may_have_cut(const struct tsm_schedule *s, int64_t ahead)
{
    return ahead > minus(minus(s->range, s->interval), s->every ? s->every : s->interval);
}

/* step: how far the clock went back. */
static void go_back(const struct tsm_catch_up *c, struct tsm_run_progress *p, int64_t step)
{
    int64_t from = p->fresh ? run_until(c, p->last) : p->last;
    if (p->last > c->now)
        p->last = p->fresh ? c->now : run_until(c, c->now);
    if (step <= c->slack)
        return;
    if (!p->anchor || p->anchor > c->now) { /* It may be behind now. */
        p->anchor = later(p->anchor, from);
    } else if (may_have_cut(c->schedule, step)) { /* It may have been ahead since the anchor. */
        p->last = earlier(p->last, later(p->anchor, tsm_schedule_before(c->schedule, oldest(c))));
        p->fresh = false;
    }
    p->jumped = c->now;
}

bool tsm_catch_up_follow_clock(const struct tsm_catch_up *c, struct tsm_run_progress *p)
{
    int64_t seen = p->seen ? p->seen : c->now, step = minus(later(p->last, seen), c->now);
    bool far = step > c->slack;
    p->seen = c->now;
    if (minus(minus(p->last, p->jumped), c->slack) > c->limit)
        p->anchor = p->jumped = 0;
    if (far || p->last > c->now) {
        go_back(c, p, step);
        return far;
    }
    if (minus(c->now, earlier(seen, due_at(c->schedule, p))) <= c->slack)
        return false;
    /* It was far behind, and is right again: nothing before the anchor was missed. */
    if (p->anchor > p->last && p->anchor <= c->now && p->last < oldest(c))
        p->last = p->anchor;
    if (!p->anchor || (p->anchor > p->last && p->anchor <= c->now))
        p->anchor = p->fresh ? run_until(c, p->last) : p->last;
    p->jumped = c->now;
    return false;
}

/* ---- steps ----------------------------------------------------------------------------------- */

/* The run after `last`, joined with later ones. *at: when the last of them was due. */
static struct tsm_schedule_run run_after(const struct tsm_catch_up *c, int64_t last, unsigned runs,
                                         int64_t *at)
{
    const struct tsm_schedule *s = c->schedule;
    *at = last;
    do {
        int64_t next = tsm_schedule_after(s, *at);
        *at = next > *at ? earlier(next, c->now) : c->now;
    } while (--runs && *at < c->now);
    struct tsm_schedule_run run = tsm_schedule_at(s, &last, *at);
    while (run.due && run.last <= last &&
           *at < c->now) { /* in an hour of local time that comes twice */
        *at = earlier(minus(*at, -ZONE_STEP), c->now);
        run = tsm_schedule_at(s, &last, *at);
    }
    return run;
}

/* With EVERY below the interval, many runs compute the same. Of late ones the last will do. */
static bool is_repeated(const struct tsm_catch_up *c, const struct tsm_schedule_run *run)
{
    int64_t at;
    struct tsm_schedule_run next = run_after(c, run->last, 1, &at);
    return next.due && next.start == run->start && next.end == run->end;
}

/* The start of the first whole interval, if points have expired since the run was due. What is left
 * of an earlier one must not replace its result. */
static int64_t whole_from(const struct tsm_catch_up *c, int64_t due)
{
    int64_t kept = c->kept_from ? c->kept_from(c->ctx, c->now) : INT64_MIN;
    if (kept == INT64_MIN || minus(c->now, due) <= c->slack || kept <= c->kept_from(c->ctx, due))
        return INT64_MIN;
    return tsm_schedule_ceiling(c->schedule, kept);
}

struct tsm_catch_up_step tsm_catch_up_step(const struct tsm_catch_up *c,
                                           const struct tsm_run_progress *p, unsigned runs)
{
    const struct tsm_schedule *s = c->schedule;
    struct tsm_catch_up_step step = {.at = p->last, .next = *p};
    struct tsm_schedule_run run;
    int64_t due = due_at(s, p), from = p->last;
    if (due > c->now)
        return step;
    int64_t whole = whole_from(c, due);
    if (p->fresh) {
        run = tsm_schedule_at(s, NULL, due);
    } else {
        if (due < oldest(c))
            from = later(from, tsm_schedule_before(s, oldest(c)));
        if (whole > from)
            from = later(from, tsm_schedule_before(s, earlier(whole, c->now)));
        run = run_after(c, from, runs, &step.at);
    }
    step.due = run.due && (p->fresh || run.last > p->last);
    step.next.last = run.last;
    step.next.fresh = false;
    step.expired = whole > run.start;
    step.start = later(run.start, whole);
    step.end = !p->fresh && is_repeated(c, &run) ? step.start : run.end;
    step.lost_from = step.lost_to = tsm_schedule_floor(s, p->last);
    step.done_to = later(tsm_schedule_floor(s, run.last), step.lost_from);
    if (from > p->last || step.expired)
        step.lost_to = later(step.lost_from, earlier(step.start, step.done_to));
    if (due_at(s, &step.next) > c->now)
        step.at = c->now;
    return step;
}

unsigned tsm_catch_up_pace(const struct tsm_catch_up *c, const struct tsm_run_progress *p,
                           struct tsm_pace *pace)
{
    const struct tsm_schedule *s = c->schedule;
    int64_t lag = minus(c->now, due_at(s, p)), every = s->every ? s->every : s->interval;
    bool behind = lag > c->slack;
    pace->worse = behind && pace->lag && lag > pace->lag ? pace->worse + 1 : 0;
    pace->lag = behind ? lag : 0;
    if (!behind && pace->doublings)
        pace->doublings--;
    if (pace->worse >= WORSE_ROUNDS && pace->doublings < DOUBLINGS_MOST &&
        every <= JOINED_MOST >> (pace->doublings + 1))
        pace->doublings++;
    return 1U << pace->doublings;
}
