/* query/schedule.c: when continuous queries run. */
#include "query/schedule.h"

#include "base/local_time.h"
#include "influxql/extension.h"
#include "base/banned.h"

int tsm_schedule_of(const struct tsm_continuous_clauses *c, struct tsm_schedule *s,
                    struct tsm_err *err)
{
    *s = (struct tsm_schedule){.every = c->every, .range = c->range, .zone = c->select->location};
    const char *fault = tsm_select_interval(c->select, &s->interval);
    if (fault)
        return tsm_err_set(err, TSM_EQUERY, "%s", fault);
    if (s->interval <= 0)
        return TSM_OK;
    if (c->select->raw)
        return tsm_err_set(err, TSM_EQUERY, "continuous queries must be aggregate queries");
    for (size_t i = 0; i < c->select->ndimensions; i++) {
        const struct tsm_expr *d = c->select->dimensions[i];
        if (d->kind != TSM_EXPR_CALL || !tsm_str_eq(d->u.call.name, TSM_STR("time")))
            continue;
        if (d->u.call.args[0]->kind == TSM_EXPR_MONTHS) {
            s->months.zone = s->zone;
            fault = tsm_months_of(d, &s->months);
            s->interval = s->months.length * TSM_MONTH;
            return fault ? tsm_err_set(err, TSM_EQUERY, "%s", fault) : TSM_OK;
        }
        if (d->u.call.nargs < 2)
            break;
        const struct tsm_expr *offset = d->u.call.args[1];
        if (offset->kind != TSM_EXPR_DURATION) {
            struct tsm_buf text = {0};
            tsm_expr_print(&text, offset);
            int rc = tsm_err_set(err, TSM_EQUERY, "invalid time dimension offset: %s",
                                 tsm_buf_cstr(&text));
            tsm_buf_release(&text);
            return rc;
        }
        s->offset = offset->u.integer % s->interval;
        break;
    }
    return TSM_OK;
}

static int64_t offset_at(const struct tsm_schedule *s, int64_t t)
{
    return s->zone ? tsm_zone_offset(s->zone, t) : 0;
}

/* Durations may be as long as an int64 allows. Sums wrap around, as in Go. */
static int64_t add(int64_t a, int64_t b)
{
    return (int64_t)((uint64_t)a + (uint64_t)b);
}

static int64_t sub(int64_t a, int64_t b)
{
    return (int64_t)((uint64_t)a - (uint64_t)b);
}

static int64_t magnitude(int64_t v)
{
    return v < 0 ? -v : v;
}

/* Rounds t down to a multiple of d plus the offset, in local time counted from 1970. If the clock
 * is put forward or back in between, local time counts. */
static int64_t floor_to(const struct tsm_schedule *s, int64_t t, int64_t d)
{
    if (tsm_is_local_days(s->zone, d))
        return tsm_local_days(s->zone, d, s->offset, t).start;
    t = sub(t, s->offset);
    int64_t offset = offset_at(s, t), over = add(t, offset) % d;
    if (over < 0)
        over += d;
    t = sub(t, over);
    int64_t change = offset - offset_at(s, t);
    return add(change && magnitude(change) < d ? t + change : t, s->offset);
}

static int64_t next_run(const struct tsm_schedule *s, int64_t last, int64_t every)
{
    if (tsm_is_local_days(s->zone, every))
        return tsm_local_days(s->zone, every, s->offset, last).end;
    int64_t next = add(last, every),
            change = offset_at(s, sub(last, 1)) - offset_at(s, sub(next, 1));
    return change && magnitude(change) < every ? next + change : next;
}

/* The start of the interval of months that t is in, or of a later one. */
static int64_t months_start(const struct tsm_schedule *s, int64_t t, int64_t later)
{
    return tsm_months_start(&s->months, tsm_months_number(&s->months, t) + later);
}

/* When the last run that is not after t was due. */
static int64_t run_until(const struct tsm_schedule *s, int64_t t)
{
    return s->every ? floor_to(s, t, s->every) : tsm_schedule_floor(s, t);
}

/* Months need not begin when a run is due. So the interval of the run before is computed again. */
static void choose_months(const struct tsm_schedule *s, int64_t before, int64_t next, int64_t now,
                          struct tsm_schedule_run *run)
{
    int64_t first = sub(sub(add(next, s->interval), s->range), 1);
    run->start = months_start(s, s->range && first < before ? first : before, 0);
    run->end = s->every && s->every < s->interval ? months_start(s, sub(run->last, 1), 1)
                                                  : months_start(s, now, 0);
}

struct tsm_schedule_run tsm_schedule_at(const struct tsm_schedule *s, const int64_t *last,
                                        int64_t now)
{
    struct tsm_schedule_run run = {0};
    int64_t every = s->every ? s->every : s->interval;
    if (last && sub(*last, every) > now)
        last = NULL;
    int64_t next = last ? tsm_schedule_after(s, *last) : now;
    if (next > now)
        return run;
    run.due = true;
    run.last = run_until(s, now);
    if (s->months.length) {
        choose_months(s, last ? *last : sub(now, 1), next, now, &run);
        return run;
    }
    int64_t range = s->range ? s->range : s->interval < every ? every : s->interval;
    if (s->interval < every)
        every = s->interval;
    int64_t first = sub(sub(add(next, s->interval), range), 1);
    if (tsm_is_local_days(s->zone, s->interval) && range > s->interval) /* a day may have 25h */
        first = tsm_local_first(s->zone, (__int128)first + offset_at(s, sub(next, 1)));
    run.start = floor_to(s, first, s->interval);
    run.end = floor_to(s, sub(add(now, s->interval), every), s->interval);
    return run;
}

int64_t tsm_schedule_before(const struct tsm_schedule *s, int64_t now)
{
    return run_until(s, sub(run_until(s, now), 1));
}

int64_t tsm_schedule_after(const struct tsm_schedule *s, int64_t last)
{
    if (s->months.length && !s->every)
        return months_start(s, last, 1);
    return next_run(s, last, s->every ? s->every : s->interval);
}

int64_t tsm_schedule_floor(const struct tsm_schedule *s, int64_t t)
{
    if (s->months.length)
        return months_start(s, t, 0);
    return floor_to(s, t, s->interval);
}

int64_t tsm_schedule_ceiling(const struct tsm_schedule *s, int64_t t)
{
    int64_t start = tsm_schedule_floor(s, t);
    /* the middle of the next one, whose start a change of local time may move */
    return start == t ? t : tsm_schedule_floor(s, add(add(start, s->interval), s->interval / 2));
}

int64_t tsm_schedule_next(const struct tsm_schedule *s, int64_t t)
{
    int64_t next = tsm_schedule_ceiling(s, add(t, 1));
    return next > t ? next : add(t, s->interval); /* Local time has gone back. */
}
