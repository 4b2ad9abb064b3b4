/*
 * csv/zone.h: time zones as files and users write them.
 *
 *   region   Europe/Berlin, CET/CEST, Eastern Time, (UTC+01:00) Amsterdam
 *   offset   +01:00, -0400, UTC+1, GMT-04:00; hours, as -7 or 5.5; seconds, as -14400
 *   name     UTC, CEST, Eastern Daylight Time
 */
#ifndef TSM_CSV_ZONE_H
#define TSM_CSV_ZONE_H

#include "base/err.h"
#include "base/zone.h"

struct tsm_csv_zone {
    const char *name;             /* as --time-zone takes it; NULL: nobody has named a zone */
    const struct tsm_zone *rules; /* NULL: the offset holds all year */
    int32_t offset;               /* seconds east of UTC */
};

static inline bool tsm_csv_zone_is_utc(const struct tsm_csv_zone *z)
{
    return !z->rules && !z->offset;
}

/* What a text may mean. The second has a name only if there is a doubt. */
struct tsm_csv_meaning {
    struct tsm_csv_zone first, second;
};

/* Owns the zones that were found. Any thread may use it. */
struct tsm_csv_zones;
struct tsm_csv_zones *tsm_csv_zones_new(void);
void tsm_csv_zones_free(struct tsm_csv_zones *zones); /* NULL is allowed */

/* For a text that is known to be a zone. False: it is none that we know. */
bool tsm_csv_zone_read(struct tsm_csv_zones *zones, struct tsm_str text, struct tsm_csv_meaning *m);
/* Finds a zone among other words. Abbreviations count in capitals only, bare numbers not at all. */
bool tsm_csv_zone_find(struct tsm_csv_zones *zones, struct tsm_str text, struct tsm_csv_meaning *m);
/* For --time-zone, where names of the tz database come first. TSM_EUSAGE: unknown or ambiguous. */
int tsm_csv_zone_option(struct tsm_csv_zones *zones, const char *text, struct tsm_csv_zone *zone,
                        struct tsm_err *err);
/* The offset of an abbreviation that stands with one time. False: it has none, or several. */
bool tsm_csv_zone_abbreviation(struct tsm_str word, int32_t *offset);

#endif
