/*
 * base/calendar.h: days, months and years by the clocks of a time zone. NULL is UTC. Results that
 * lie outside of all time become TSM_TIME_MIN or INT64_MAX.
 */
#ifndef TSM_BASE_CALENDAR_H
#define TSM_BASE_CALENDAR_H

#include "base/time.h"

#define TSM_MONTH (2629746 * TSM_SEC) /* on average */
enum { TSM_MONTHS_MAX = 12 * 200 };   /* of a duration */

/* The numbers go to other machines (query/exec/remote/question.c). */
enum tsm_date_part {
    TSM_PART_YEAR,
    TSM_PART_QUARTER,
    TSM_PART_MONTH,
    TSM_PART_WEEK, /* of ISO 8601: it begins on Monday, and its Thursday decides the year */
    TSM_PART_DAY,
    TSM_PART_HOUR,
    TSM_PART_MINUTE,
    TSM_PART_SECOND,
    TSM_PART_MILLISECOND, /* these three count from the start of the minute */
    TSM_PART_MICROSECOND,
    TSM_PART_NANOSECOND,
    TSM_PART_DOW, /* Sunday is 0. From here on, the parts are no units of time. */
    TSM_PART_ISODOW,
    TSM_PART_DOY,
    TSM_PART_EPOCH,
    TSM_DATE_PARTS
};

/* In any case of letters. TSM_DATE_PARTS: there is no such part. */
enum tsm_date_part tsm_date_part_find(struct tsm_str name);
const char *tsm_date_part_name(enum tsm_date_part part);

void tsm_date_parts(const struct tsm_zone *zone, enum tsm_date_part part, const int64_t *t,
                    size_t n, int64_t *out);
/* A time after t until which the part keeps its value. For parts of the date, the next midnight at
 * the latest. */
int64_t tsm_date_part_end(const struct tsm_zone *zone, enum tsm_date_part part, int64_t t);
/* The first instant of the unit that t is in. unit < TSM_PART_DOW. */
int64_t tsm_date_trunc(const struct tsm_zone *zone, enum tsm_date_part unit, int64_t t);
/* The same day and local time in another month, or its last day. As in SQL, a local time that comes
 * twice means the second one, and one that is skipped moves forward with the clock. */
int64_t tsm_add_months(const struct tsm_zone *zone, int64_t t, int64_t months);

/* Intervals of whole months. Number 0 begins `shift` months and `offset` nanoseconds of local time
 * after the start of 1970. */
struct tsm_months {
    int64_t length; /* 0: there are no such intervals */
    int64_t shift, offset;
    const struct tsm_zone *zone;
};
int64_t tsm_months_number(const struct tsm_months *m, int64_t t);
int64_t tsm_months_start(const struct tsm_months *m, int64_t number);

#endif
