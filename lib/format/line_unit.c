/* format/line_unit.c: a time of today costs one comparison. */
#include "format/line_unit.h"

#include <inttypes.h>

#include "base/assert.h"
#include "base/time.h"
#include "base/banned.h"

constexpr int64_t WEEK = 7 * TSM_DAY;
constexpr int64_t CLOCK_IS_SET = 3650 * TSM_DAY; /* a machine without a clock begins in 1970 */

bool tsm_time_is_round(int64_t time, int64_t step)
{
    return time % step < TSM_MSEC || time % step > step - TSM_MSEC;
}

const char *tsm_unit_between(int64_t number, int64_t from, int64_t to)
{
    static const char *const names[] = {"us", "ms", "s"};
    int64_t unit = TSM_USEC;
    for (size_t i = 0; i < sizeof names / sizeof *names; i++, unit *= 1000)
        if (number >= from / unit && number <= to / unit)
            return tsm_time_is_round(number, TSM_HOUR) ? nullptr : names[i];
    return nullptr;
}

void tsm_unit_advice(struct tsm_buf *out, int64_t number, const char *unit, const char *option)
{
    tsm_buf_printf(out,
                   "the time %" PRId64 " is in 1970 as nanoseconds: give %s%s, or %sns if 1970 is "
                   "meant",
                   number, option, unit, option);
}

static unsigned width(int64_t time)
{
    return 64 - (unsigned)__builtin_clzll((uint64_t)time | 1);
}

/* Whether there are far smaller times, and also some on the way from these. Each kind alone may be
 * a clock that was not set yet, or old dates. For a whole second, one kind is enough. */
static bool counts_from_zero(const struct tsm_unit_check *c, int64_t time)
{
    uint64_t below_half = c->widths & ((1ull << (width(time) - 1)) - 1);
    uint64_t tiny = c->widths & ((1ull << (width(time) - 6)) - 1);
    return tsm_time_is_round(time, TSM_SEC) ? below_half != 0 : tiny && below_half != tiny;
}

/* Rejects the points that are between an eighth and twice this time. */
static void reject_dates(struct tsm_points *points, size_t first, int64_t time, const char *unit,
                         const char *option, tsm_reject_fn *reject, void *ctx)
{
    struct tsm_buf cause = {}, message = {};
    size_t kept = first;
    for (size_t i = first; i < points->n; i++) {
        const struct tsm_point *p = &points->points[i];
        if (p->time < time / 8 || p->time > time * 2) {
            points->points[kept++] = *p;
            continue;
        }
        tsm_buf_reset(&cause);
        tsm_buf_reset(&message);
        tsm_unit_advice(&cause, p->time, unit, option);
        tsm_line_error(&message, p->text, tsm_buf_cstr(&cause));
        reject(ctx, p->line, p->text, tsm_buf_cstr(&message));
    }
    points->n = kept;
    tsm_buf_release(&cause);
    tsm_buf_release(&message);
}

void tsm_points_check_unit(struct tsm_points *points, size_t first, struct tsm_unit_check *c,
                           int64_t now, tsm_reject_fn *reject, void *ctx)
{
    TSM_ASSERT(first <= points->n && c->option);
    if (now < CLOCK_IS_SET || now > TSM_TIME_MAX - WEEK)
        return;
    const uint64_t latest = (uint64_t)((now + WEEK) / TSM_USEC);
    uint64_t widths = 0;
    for (size_t i = first; i < points->n; i++)
        if ((uint64_t)points->points[i].time <= latest)
            widths |= 1ull << width(points->points[i].time);
    c->widths |= widths;
    for (size_t i = first; widths && i < points->n;) {
        int64_t time = points->points[i++].time;
        const char *unit = tsm_unit_between(time, now - WEEK, now + WEEK);
        /* A clock in ms ends in nine zeros for one millisecond in eleven days. */
        if (unit && time % TSM_SEC && !counts_from_zero(c, time)) {
            reject_dates(points, first, time, unit, c->option, reject, ctx);
            i = first; /* once for each unit at most */
        }
    }
}
