/*
 * api/point_maker.h: makes points of messages that have no lines, as those of Prometheus and
 * OpenTelemetry. For each series: tsm_maker_series(). For each of its points: tsm_maker_field()
 * for each field, then tsm_maker_point().
 *
 * Such a message names a text once and uses it for many points. So there is a limit on the bytes of
 * all their keys and field names, which a proxy writes out as lines.
 */
#ifndef TSM_API_POINT_MAKER_H
#define TSM_API_POINT_MAKER_H

#include "base/alloc.h"
#include "format/line.h"

enum { TSM_MAKER_CAUSES = 16 }; /* more than any decoder has */

/* The points that were rejected, by cause. */
struct tsm_maker_faults {
    uint64_t points;
    size_t n;
    struct tsm_maker_fault {
        const char *cause;
        const char *first; /* the message about the first such point, in the points' arena */
        uint64_t points;
    } list[TSM_MAKER_CAUSES];
};

struct tsm_maker {
    struct tsm_points *out;
    struct tsm_maker_faults *faults;
    uint64_t bytes, most;
    struct tsm_str key; /* of the series at hand, in out's arena */
    uint64_t hash;
    bool counted;   /* bytes has the key for the next point already */
    size_t nfields; /* of the point at hand */
    struct tsm_buf made, sorted;
};

/* Begins a series. length: of all its tags, each with two delimiters; if that is above TSM_KEY_MAX,
 * they are not looked at. field: the longest name. False: it cannot be stored, and that many points
 * were rejected. */
bool tsm_maker_series(struct tsm_maker *d, const struct tsm_series *s, size_t length,
                      struct tsm_str field, uint64_t points);

/* The name must outlive the points, and needs no escapes. */
static inline void tsm_maker_field(struct tsm_maker *d, struct tsm_field f)
{
    struct tsm_points *out = d->out;
    TSM_GROW(out->fields, out->nfields + d->nfields + 1, out->capfields);
    out->fields[out->nfields + d->nfields++] = f;
    d->bytes += f.name.n;
}

static inline void tsm_maker_point(struct tsm_maker *d, int64_t time)
{
    struct tsm_points *out = d->out;
    TSM_GROW(out->points, out->n + 1, out->cap);
    out->points[out->n] = (struct tsm_point){.raw_key = d->key,
                                             .hash = d->hash,
                                             .time = time,
                                             .first_field = (uint32_t)out->nfields,
                                             .nfields = (uint32_t)d->nfields,
                                             .line = (uint32_t)out->n + 1,
                                             .text = d->key};
    out->n++;
    out->nfields += d->nfields;
    d->nfields = 0;
    d->bytes += d->counted ? 0 : d->key.n;
    d->counted = false;
}

/* Releases d. Returns rc, unless this thread's account has failed, or d was over its limit:
 * TSM_ELIMIT. */
int tsm_maker_end(struct tsm_maker *d, int rc, struct tsm_err *err);

/* Counts points of a metric as rejected. The cause is a constant. */
void tsm_maker_reject(struct tsm_maker *d, struct tsm_str metric, const char *cause,
                      uint64_t points);

#endif
