/* query/exec/time_cutter.c: slices shrink when they overflow, and grow when they are small. */
#include "query/exec/time_cutter.h"

#include "base/wide.h"
#include "base/banned.h"

struct tsm_time_cutter tsm_time_cutter_of(const struct tsm_compiled *c, int64_t tmin, int64_t tmax,
                                          bool whole)
{
    return (struct tsm_time_cutter){
        .tmin = tmin, .tmax = tmax, .c = c, .whole = whole, .end = c->descending ? tmin : tmax};
}

/* Lets the slice end one width after `from`. */
static void cut(struct tsm_time_cutter *k, int64_t from)
{
    if (k->c->descending) {
        int64_t t = tsm_clamp((__int128)from - k->width, k->end, k->tmax);
        k->tmin = k->whole ? tsm_clamp(tsm_window_at(k->c, t).start, k->end, t) : t;
    } else {
        int64_t t = tsm_clamp((__int128)from + k->width, k->tmin, k->end);
        k->tmax = k->whole ? tsm_clamp(tsm_window_at(k->c, t).end - 1, t, k->end) : t;
    }
}

bool tsm_time_cutter_shrink(struct tsm_time_cutter *k, int64_t tmin, int64_t tmax)
{
    struct tsm_time_cutter was = *k;
    tmin = tsm_clamp(tmin, k->tmin, k->tmax);
    tmax = tsm_clamp(tmax, tmin, k->tmax);
    k->width = ((uint64_t)tmax - (uint64_t)tmin) / 4;
    cut(k, k->c->descending ? tmax : tmin);
    return k->tmin > was.tmin || k->tmax < was.tmax;
}

bool tsm_time_cutter_next(struct tsm_time_cutter *k, size_t bytes, size_t most)
{
    bool down = k->c->descending;
    if ((down ? k->tmin : k->tmax) == k->end)
        return false;
    if (bytes < most / 3 && k->width < INT64_MAX)
        k->width = 2 * k->width + 1;
    k->tmin = k->tmax = down ? k->tmin - 1 : k->tmax + 1;
    cut(k, k->tmin);
    return true;
}
