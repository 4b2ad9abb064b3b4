/*
 * table/time/hour.h: rows of the hour that happens twice, when clocks are put back.
 *
 * A local time of that hour does not say which of the two it is, but the order of the rows does.
 * The parser takes the first one. Here a row gets the second one when its series has a row before
 * it that is not earlier. So the rows of a series have to come in order of time, or all
 * in the reverse order.
 */
#ifndef TSM_TABLE_TIME_HOUR_H
#define TSM_TABLE_TIME_HOUR_H

#include "base/map.h"
#include "format/line.h"

/* A zeroed struct is ready. */
struct tsm_csv_hour {
    bool descending; /* the newest row is first */
    struct tsm_map series;
    int64_t *last; /* time of the last row of each */
    size_t n, cap;
    struct tsm_arena keys;
};

/* The point has the first of its two times; the second is `later`. Points come in their order. */
void tsm_csv_hour_settle(struct tsm_csv_hour *h, struct tsm_point *p, int64_t later);
void tsm_csv_hour_release(struct tsm_csv_hour *h); /* leaves it ready for another file */

#endif
