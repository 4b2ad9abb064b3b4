/* query/plan/shift_time.c: finds the same local time on another day. */
#include "query/plan/shift_time.h"

#include "base/local_time.h"
#include "base/wide.h"
#include "base/banned.h"

struct tsm_shift_step tsm_shift_step_of(const struct tsm_select *s, const struct tsm_zone *zone)
{
    return s->shift->kind == TSM_EXPR_MONTHS
               ? (struct tsm_shift_step){.months = s->shift->u.integer, .zone = zone}
               : (struct tsm_shift_step){.nanoseconds = s->shift->u.integer, .zone = zone};
}

/* Months are counted from the year 0, days from 1970. */
static int64_t first_day(int64_t month)
{
    int64_t days = 0;
    tsm_date_days((int)(month / 12), (int)(month % 12) + 1, 1, &days);
    return days;
}

bool tsm_shift_local(const struct tsm_shift_step *step, __int128 *local)
{
    *local += step->nanoseconds;
    if (!step->months)
        return true;
    const __int128 length = (__int128)TSM_DAY;
    int year, month, day;
    int64_t from = tsm_floor_div(*local - step->day_start, TSM_DAY);
    tsm_date_of_days(from, &year, &month, &day);
    int64_t other = (int64_t)year * 12 + month - 1 + step->months;
    int64_t to = first_day(other) + day - 1, end = first_day(other + 1);
    *local = to < end ? *local + (to - from) * length : end * length + step->day_start;
    return to < end;
}

/* A stretch of local time that the clocks show twice. */
struct repeat {
    int64_t length; /* in seconds; 0: there is none */
    int64_t left;   /* seconds until this pass ends */
    bool second;    /* this is the second pass */
};

static struct repeat repeat_at(const struct tsm_zone *zone, int64_t t)
{
    int64_t seconds = tsm_floor_div(t, TSM_SEC), first = seconds, from, change;
    int64_t length = zone ? tsm_zone_twice(zone, &first) : 0;
    if (!length)
        return (struct repeat){0};
    tsm_zone_lookup(zone, first, &from, &change);
    return (struct repeat){length, change - first, first != seconds};
}

static bool assign(int64_t *t, __int128 value)
{
    *t = value < TSM_TIME_MIN ? TSM_TIME_MIN : value > INT64_MAX ? INT64_MAX : (int64_t)value;
    return *t == value;
}

bool tsm_shift_instant(const struct tsm_shift_step *step, int64_t *t)
{
    const struct tsm_zone *zone = step->zone;
    int64_t from = *t;
    if (!step->months && (!zone || step->nanoseconds % TSM_DAY))
        return assign(t, (__int128)from + step->nanoseconds);
    __int128 local = (__int128)from + tsm_zone_offset(zone, from);
    bool exists = tsm_shift_local(step, &local);
    *t = tsm_local_first(zone, local);
    exists = exists && (__int128)*t + tsm_zone_offset(zone, *t) == local;
    struct repeat here = repeat_at(zone, from);
    if (!here.second)
        return exists;
    struct repeat there = repeat_at(zone, *t);
    if (exists && there.length == here.length && there.left == here.left)
        return assign(t, *t + (__int128)here.length * TSM_SEC);
    if (assign(t, ((__int128)tsm_floor_div(from, TSM_SEC) + here.left) * TSM_SEC))
        tsm_shift_instant(step, t);
    return false;
}

int64_t tsm_shift_last(struct tsm_shift_step step, int64_t last)
{
    if (last >= TSM_TIME_MAX || last <= TSM_TIME_MIN)
        return last;
    last++;
    tsm_shift_instant(&step, &last);
    return last - 1;
}
