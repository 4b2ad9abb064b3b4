/* base/local_time.h: converts a zone's local times to instants, even if clocks skip or repeat them.
 * A NULL zone is UTC. Results out of range are clamped to TSM_TIME_MIN or INT64_MAX. */
#ifndef TSM_BASE_LOCAL_TIME_H
#define TSM_BASE_LOCAL_TIME_H

#include "base/time.h"

/* Returns the first instant whose local time is `local` or later, both in ns since 1970. */
int64_t tsm_local_first(const struct tsm_zone *zone, __int128 local);

/* Parses a time, which is local to `zone` unless it has an offset. Local midnight means the first
 * instant of that day, even if clocks skip or repeat it. Returns false for invalid text. */
bool tsm_local_parse(const struct tsm_zone *zone, struct tsm_str text, int64_t *t);

/* Returns true if a zone is given and `length` (in ns) is a positive whole number of days. */
static inline bool tsm_is_local_days(const struct tsm_zone *zone, int64_t length)
{
    return zone && length > 0 && length % TSM_DAY == 0;
}

/* tsm_local_days() returns the interval [start, end) that contains t. An interval begins when local
 * time first reaches a multiple of length, plus offset, so there are no gaps or overlaps. */
struct tsm_local_days {
    int64_t start, end;
};
struct tsm_local_days tsm_local_days(const struct tsm_zone *zone, int64_t length, int64_t offset,
                                     int64_t t);

#endif
