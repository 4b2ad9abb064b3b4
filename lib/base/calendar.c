/* base/calendar.c: local time is counted in seconds since 1970, so that nothing overflows. */
#include "base/calendar.h"

#include <strings.h>

#include "base/local_time.h"
#include "base/banned.h"

enum { MINUTE = 60, HOUR = 3600, DAY = 86400, THURSDAY = 4 };

static const char *const names[TSM_DATE_PARTS] = {
    "year",        "quarter",     "month",      "week", "day",    "hour", "minute", "second",
    "millisecond", "microsecond", "nanosecond", "dow",  "isodow", "doy",  "epoch"};

enum tsm_date_part tsm_date_part_find(struct tsm_str name)
{
    enum tsm_date_part part = TSM_PART_YEAR;
    while (part < TSM_DATE_PARTS &&
           (name.n != strlen(names[part]) || strncasecmp(name.p, names[part], name.n) != 0))
        part++;
    return part;
}

const char *tsm_date_part_name(enum tsm_date_part part)
{
    return names[part];
}

/* ---- dates ----------------------------------------------------------------------------------- */

static int64_t floor_div(int64_t x, int64_t d)
{
    return x / d - (x % d < 0);
}

static int64_t floor_mod(int64_t x, int64_t d)
{
    return x % d + (x % d < 0 ? d : 0);
}

/* Months are counted from January 1970. *day begins at 1. */
static int64_t month_of(int64_t days, int *day)
{
    int year, month;
    tsm_date_of_days(days, &year, &month, day);
    return (int64_t)(year - 1970) * 12 + month - 1;
}

static int64_t first_day(int64_t month)
{
    const int64_t far = 12000; /* beyond all time */
    int64_t days = 0;
    month = month < -far ? -far : month > far ? far : month;
    tsm_date_days((int)(1970 + floor_div(month, 12)), (int)floor_mod(month, 12) + 1, 1, &days);
    return days;
}

static int64_t days_since_monday(int64_t days)
{
    return floor_mod(days + THURSDAY - 1, 7);
}

static int64_t day_of_year(int64_t days)
{
    int day;
    int64_t month = month_of(days, &day);
    return days - first_day(month - floor_mod(month, 12)) + 1;
}

static int64_t part_of_day(enum tsm_date_part part, int64_t days)
{
    int day;
    int64_t month = month_of(days, &day);
    switch (part) {
    case TSM_PART_YEAR:
        return 1970 + floor_div(month, 12);
    case TSM_PART_QUARTER:
        return floor_mod(month, 12) / 3 + 1;
    case TSM_PART_MONTH:
        return floor_mod(month, 12) + 1;
    case TSM_PART_WEEK:
        return (day_of_year(days - days_since_monday(days) + THURSDAY - 1) - 1) / 7 + 1;
    case TSM_PART_DOW:
        return (days_since_monday(days) + 1) % 7;
    case TSM_PART_ISODOW:
        return days_since_monday(days) + 1;
    case TSM_PART_DOY:
        return day_of_year(days);
    default:
        return day;
    }
}

/* Nanoseconds of a unit that is shorter than a day; else 0. */
static int64_t length_of(enum tsm_date_part unit)
{
    static const int64_t lengths[TSM_DATE_PARTS] = {
        [TSM_PART_HOUR] = TSM_HOUR,        [TSM_PART_MINUTE] = TSM_MINUTE,
        [TSM_PART_SECOND] = TSM_SEC,       [TSM_PART_MILLISECOND] = TSM_MSEC,
        [TSM_PART_MICROSECOND] = TSM_USEC, [TSM_PART_NANOSECOND] = 1};
    return lengths[unit];
}

void tsm_date_parts(const struct tsm_zone *zone, enum tsm_date_part part, const int64_t *t,
                    size_t n, int64_t *out)
{
    int64_t from = 0, to = 0, offset = 0, value = 0, unit = length_of(part);
    int64_t lasts = part == TSM_PART_EPOCH ? 1 : unit ? unit / TSM_SEC : DAY, known = INT64_MIN;
    for (size_t i = 0; i < n;) {
        int64_t first = t[i], seconds = floor_div(first, TSM_SEC),
                fraction = floor_mod(first, TSM_SEC);
        if (seconds < from || seconds >= to)
            offset = tsm_zone_lookup(zone, seconds, &from, &to);
        int64_t local = seconds + offset, days = floor_div(local, DAY);
        if (part == TSM_PART_EPOCH)
            value = seconds;
        else if (part == TSM_PART_HOUR)
            value = floor_mod(local, DAY) / HOUR;
        else if (part == TSM_PART_MINUTE)
            value = floor_mod(local, HOUR) / MINUTE;
        else if (unit)
            value = (floor_mod(local, MINUTE) * TSM_SEC + fraction) / unit;
        else if (days != known)
            value = part_of_day(part, days);
        known = days;
        out[i++] = value;
        if (lasts < MINUTE)
            continue;
        /* The following times mostly lie in the same minute, hour or day. */
        int64_t end = seconds + lasts - (uint32_t)floor_mod(local, DAY) % (uint32_t)lasts;
        uint64_t left = (uint64_t)(((end < to ? end : to) - seconds) * TSM_SEC - fraction);
        while (i < n && t[i] >= first && (uint64_t)t[i] - (uint64_t)first < left)
            out[i++] = value;
    }
}

/* ---- from local time to instants ------------------------------------------------------------- */

static int64_t offset_at(const struct tsm_zone *zone, int64_t seconds)
{
    int64_t from, to;
    return tsm_zone_lookup(zone, seconds, &from, &to);
}

static int64_t local_of(const struct tsm_zone *zone, int64_t t)
{
    int64_t seconds = floor_div(t, TSM_SEC);
    return seconds + offset_at(zone, seconds);
}

static int64_t instant(int64_t seconds, int64_t nanoseconds)
{
    __int128 t = (__int128)seconds * TSM_SEC + nanoseconds;
    return t < TSM_TIME_MIN ? TSM_TIME_MIN : t > INT64_MAX ? INT64_MAX : (int64_t)t;
}

int64_t tsm_date_trunc(const struct tsm_zone *zone, enum tsm_date_part unit, int64_t t)
{
    int day;
    int64_t local = local_of(zone, t), days = floor_div(local, DAY), month = month_of(days, &day),
            nanoseconds = floor_mod(t, TSM_SEC);
    if (length_of(unit)) {
        int64_t over = (floor_mod(local, HOUR) * TSM_SEC + nanoseconds) % length_of(unit);
        return instant(floor_div(t, TSM_SEC), nanoseconds - over);
    }
    if (unit == TSM_PART_WEEK)
        days -= days_since_monday(days);
    else if (unit != TSM_PART_DAY)
        days = first_day(month - floor_mod(month, unit == TSM_PART_YEAR      ? 12
                                                  : unit == TSM_PART_QUARTER ? 3
                                                                             : 1));
    return tsm_local_first(zone, (__int128)days * DAY * TSM_SEC);
}

int64_t tsm_date_part_end(const struct tsm_zone *zone, enum tsm_date_part part, int64_t t)
{
    int64_t unit = part == TSM_PART_EPOCH ? TSM_SEC : length_of(part) ? length_of(part) : TSM_DAY;
    int64_t from, to, seconds = floor_div(t, TSM_SEC), nanoseconds = floor_mod(t, TSM_SEC);
    int64_t local = seconds + tsm_zone_lookup(zone, seconds, &from, &to);
    int64_t over = (floor_mod(local, DAY) * TSM_SEC + nanoseconds) % unit;
    int64_t end = instant(seconds, nanoseconds - over + unit), change = instant(to, 0);
    return change > t && change < end ? change : end;
}

int64_t tsm_add_months(const struct tsm_zone *zone, int64_t t, int64_t months)
{
    int day;
    int64_t local = local_of(zone, t), month = month_of(floor_div(local, DAY), &day) + months,
            days = first_day(month) + day - 1, last = first_day(month + 1) - 1;
    if (months == 0)
        return t;
    local = (days < last ? days : last) * DAY + floor_mod(local, DAY);
    int64_t offset = offset_at(zone, local + DAY);
    if (offset_at(zone, local - offset) != offset)
        offset = offset_at(zone, local - DAY);
    return instant(local - offset, floor_mod(t, TSM_SEC));
}

/* ---- intervals of months --------------------------------------------------------------------- */

int64_t tsm_months_start(const struct tsm_months *m, int64_t number)
{
    __int128 days = first_day(number * m->length + m->shift);
    return tsm_local_first(m->zone, days * DAY * TSM_SEC + m->offset);
}

int64_t tsm_months_number(const struct tsm_months *m, int64_t t)
{
    int day;
    int64_t local = local_of(m->zone, t) - floor_div(m->offset, TSM_SEC) -
                    (floor_mod(t, TSM_SEC) < floor_mod(m->offset, TSM_SEC)),
            number = floor_div(month_of(floor_div(local, DAY), &day) - m->shift, m->length);
    /* A clock that is put back may show the last day again. */
    return number + (m->zone && day >= 28 && t < INT64_MAX && tsm_months_start(m, number + 1) <= t);
}
