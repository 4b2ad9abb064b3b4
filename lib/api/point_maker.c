/* api/point_maker.c: checks the keys of points that came without lines. */
#include "api/point_maker.h"

#include <inttypes.h>

#include "base/account.h"
#include "base/map.h"
#include "base/utf8.h"
#include "format/line_fit.h"
#include "base/banned.h"

enum { NAME_SHOWN = 100 }; /* bytes of a metric's name in a message */

static int make_key(struct tsm_maker *d, const struct tsm_series *s, size_t length,
                    struct tsm_str name, struct tsm_err *err)
{
    const struct tsm_field field = {.name = name, .type = TSM_FLOAT};
    size_t rest = TSM_FIELD_SEPARATOR.n + name.n;
    bool expressed = false;
    length += s->measurement.n + rest;
    /* Escapes may double the length. */
    if (2 * length <= TSM_KEY_MAX && tsm_line_make_usual_key(&d->made, s))
        return TSM_OK;
    if (length <= TSM_KEY_MAX) {
        expressed = tsm_line_make_key(&d->made, s);
        length = d->made.len + rest;
    }
    const struct tsm_point p = {.raw_key = tsm_buf_view(&d->made), .nfields = 1};
    if (length > TSM_KEY_MAX)
        return tsm_err_set(err, TSM_EPARSE, "max key length exceeded: %zu > %d", length,
                           TSM_KEY_MAX);
    if (!expressed || !tsm_line_fits(&p, &field)) {
        tsm_line_misfit(p.raw_key, err);
        return TSM_EPARSE;
    }
    tsm_buf_reset(&d->sorted);
    return tsm_line_key(p.raw_key, &d->sorted, err);
}

int tsm_maker_series(struct tsm_maker *d, const struct tsm_series *s, size_t length,
                     struct tsm_str field, struct tsm_err *err)
{
    tsm_buf_reset(&d->made);
    int rc = make_key(d, s, length, field, err);
    d->bytes += d->made.len;
    d->counted = true;
    if (rc == TSM_OK) {
        d->key = tsm_arena_str(&d->out->arena, tsm_buf_view(&d->made));
        d->hash = tsm_hash(d->key);
    }
    return rc;
}

int tsm_maker_end(struct tsm_maker *d, int rc, struct tsm_err *err)
{
    tsm_buf_release(&d->made);
    tsm_buf_release(&d->sorted);
    if (d->bytes > d->most)
        rc = tsm_err_set(err, TSM_ELIMIT,
                         "the points have over %" PRIu64 " bytes of names: send smaller batches",
                         d->most);
    int held = tsm_account_check(err);
    return held != TSM_OK ? held : rc;
}

void tsm_maker_blame(struct tsm_err *err, struct tsm_str metric, const char *cause)
{
    struct tsm_buf shown = {0};
    tsm_utf8_quote(&shown, tsm_str(metric.p, metric.n < NAME_SHOWN ? metric.n : NAME_SHOWN));
    tsm_err_set(err, TSM_EPARSE, "metric %s: %s", tsm_buf_cstr(&shown), cause);
    tsm_buf_release(&shown);
}
