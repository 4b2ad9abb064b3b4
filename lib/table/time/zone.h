/*
 * table/time/zone.h: time zones as files and users write them.
 *
 *   region   Europe/Berlin, CET/CEST, Eastern Time, (UTC+01:00) Amsterdam
 *   offset   +01:00, -0400, UTC+1, GMT-04:00; hours, as -7 or 5.5; seconds, as -14400
 *   name     UTC, CEST, Eastern Daylight Time
 */
#ifndef TSM_TABLE_TIME_ZONE_H
#define TSM_TABLE_TIME_ZONE_H

#include "base/err.h"
#include "base/zone.h"

struct tsm_csv_zone {
    const char *name;             /* the name in the syntax of --time-zone, or NULL if unset */
    const struct tsm_zone *rules; /* the region's rules, or NULL if `offset` holds all year */
    int32_t offset;               /* seconds east of UTC */
};

static inline bool tsm_csv_zone_is_utc(const struct tsm_csv_zone *z)
{
    return !z->rules && !z->offset;
}

/* The time zones that a text may mean. second.name is NULL unless the text is ambiguous. */
struct tsm_csv_meaning {
    struct tsm_csv_zone first, second;
};

/* This thread-safe cache owns the time zones that were parsed. */
struct tsm_csv_zones;
struct tsm_csv_zones *tsm_csv_zones_new(void);
void tsm_csv_zones_free(struct tsm_csv_zones *zones); /* NULL is allowed */

/* Parses a text that is expected to name a time zone. Returns false if the zone is unknown. */
bool tsm_csv_zone_read(struct tsm_csv_zones *zones, struct tsm_str text, struct tsm_csv_meaning *m);
/* Finds a time zone within a longer text, or returns false. Ignores bare numbers, and lower-case
 * abbreviations other than utc and gmt. */
bool tsm_csv_zone_find(struct tsm_csv_zones *zones, struct tsm_str text, struct tsm_csv_meaning *m);
/* Parses --time-zone, preferring tz database names. Returns TSM_EUSAGE for an unknown zone or an
 * ambiguous word such as IST. An ambiguous phrase gets its first meaning. */
int tsm_csv_zone_option(struct tsm_csv_zones *zones, const char *text, struct tsm_csv_zone *zone,
                        struct tsm_err *err);
/* Gets the seconds east of UTC for a word such as CEST. Returns false if unknown or ambiguous. */
bool tsm_csv_zone_abbreviation(struct tsm_str word, int32_t *offset);

#endif
