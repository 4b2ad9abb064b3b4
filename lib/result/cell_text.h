/*
 * result/cell_text.h: prints a single value, for all writers.
 */
#ifndef TSM_RESULT_CELL_TEXT_H
#define TSM_RESULT_CELL_TEXT_H

#include <math.h>

#include "base/num.h"
#include "base/time.h"
#include "query/context/sink.h"

/* Prints times. Keeps the date of the last day, as most times are on the same day as the one
 * before. */
struct tsm_time_text {
    int64_t unit; /* nanoseconds per unit of an epoch; 0: RFC 3339 */
    /* Instead of RFC 3339: "2006-01-02 15:04:05", and only with a zone "+01:00" behind it. */
    bool readable;
    const struct tsm_zone *zone;
    int64_t from, to; /* seconds; `offset` is valid in [from, to) */
    int32_t offset;
    int64_t day;   /* the day whose date is in `date`, counted from 1970; INT64_MIN: none */
    char date[11]; /* 2006-01-02T */
};

static inline void tsm_time_text_init(struct tsm_time_text *t, int64_t unit)
{
    *t = (struct tsm_time_text){.unit = unit, .day = INT64_MIN};
}

/* The zone of the next times; NULL: UTC. It must exist until another one is set. */
static inline void tsm_time_text_zone(struct tsm_time_text *t, const struct tsm_zone *zone)
{
    t->zone = zone;
    t->from = t->to = 0;
}

/* Any value but a string, at most TSM_NUM_MAX bytes: numbers as in JSON, true, false. */
size_t tsm_plain_text(struct tsm_time_text *t, char *p, const struct tsm_cells *c, size_t row);

/* Text for a table or a chart: one line without control characters, tabs included. */
void tsm_printable(struct tsm_buf *out, struct tsm_str s);

/* A JSON string with its quotes, escaped as Go's encoding/json does (<, >, &, U+2028 and U+2029
 * too). */
void tsm_json_string(struct tsm_buf *out, struct tsm_str s);

/* A value as JSON. */
void tsm_json_cell(struct tsm_time_text *t, struct tsm_buf *out, const struct tsm_cells *c,
                   size_t row);
/* The values of n columns as JSON, each with a comma behind it. */
void tsm_json_cells(struct tsm_time_text *t, struct tsm_buf *out, const struct tsm_cells *columns,
                    size_t n, size_t row);

static inline bool tsm_cell_is_null(const struct tsm_cells *c, size_t row)
{
    return c->nulls && c->nulls[row];
}

/* False for an infinite sum. */
static inline bool tsm_cell_is_finite(const struct tsm_cells *c, size_t row)
{
    return c->type != TSM_FLOAT || isfinite(c->v.f[row]);
}

#endif
