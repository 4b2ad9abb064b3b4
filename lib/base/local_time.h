/*
 * base/local_time.h: from the clocks of a zone to instants, also where they skip or repeat a time.
 * NULL is UTC. Results that lie outside of all time become TSM_TIME_MIN or INT64_MAX.
 */
#ifndef TSM_BASE_LOCAL_TIME_H
#define TSM_BASE_LOCAL_TIME_H

#include "base/time.h"

/* When the clocks first show this time, in nanoseconds since 1970, or a later one. */
int64_t tsm_local_first(const struct tsm_zone *zone, __int128 local);

/* As tsm_parse_time_in(), but a local midnight is the first instant of its day. */
bool tsm_local_parse(const struct tsm_zone *zone, struct tsm_str text, int64_t *t);

/* Whether intervals of this length are those of tsm_local_days(). */
static inline bool tsm_is_local_days(const struct tsm_zone *zone, int64_t length)
{
    return zone && length > 0 && length % TSM_DAY == 0;
}

/* The interval [start, end) that has t. Intervals begin when the clocks first reach a multiple of
 * length, plus offset. So they have no gaps, and never overlap. */
struct tsm_local_days {
    int64_t start, end;
};
struct tsm_local_days tsm_local_days(const struct tsm_zone *zone, int64_t length, int64_t offset,
                                     int64_t t);

#endif
