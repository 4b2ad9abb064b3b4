/* tests/fuzz/decoded.h: what holds for the result of every decoder of format/decoded.h. */
#ifndef TSM_FUZZ_DECODED_H
#define TSM_FUZZ_DECODED_H

#include <math.h>
#include <stdlib.h>

#include "format/decoded.h"

static inline void must_not_reject(void *ctx, uint32_t line, struct tsm_str text, const char *cause)
{
    (void)ctx, (void)line, (void)text, (void)cause;
    abort();
}

/* Each line is read back as one point of finite floats. Releases them, and returns their number. */
static inline size_t check_decoded(struct tsm_decoded *d)
{
    struct tsm_points points = {0};
    size_t n = 0;
    for (size_t i = 0; i < d->lines.len; i++)
        n += d->lines.data[i] == '\n';
    if (d->lines.len)
        tsm_line_parse(tsm_buf_view(&d->lines), &(struct tsm_line_options){.unit = 1}, &points,
                       must_not_reject, NULL);
    if (points.n != n || (d->rejected && !*d->why.msg))
        abort();
    for (size_t i = 0; i < points.nfields; i++)
        if (points.fields[i].type != TSM_FLOAT || !isfinite(points.fields[i].value.f))
            abort();
    tsm_points_release(&points);
    tsm_buf_release(&d->lines);
    return n;
}

/* One line was decoded twice. Unless it is blank, each time gives a point, a NaN or a rejection. */
static inline void check_two_outcomes(struct tsm_decoded *d)
{
    uint64_t n = check_decoded(d) + d->nans + d->rejected;
    if (n != 0 && n != 2)
        abort();
}

#endif
