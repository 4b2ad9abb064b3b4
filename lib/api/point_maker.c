/* api/point_maker.c: checks the keys of points that came without lines. */
#include "api/point_maker.h"

#include <inttypes.h>

#include "base/account.h"
#include "base/assert.h"
#include "base/map.h"
#include "base/utf8.h"
#include "format/line_fit.h"
#include "base/banned.h"

enum { NAME_SHOWN = 100 }; /* bytes of a metric's name in a message */

/* text: the cause, perhaps with details. */
static void count(struct tsm_maker *d, struct tsm_str metric, const char *cause, const char *text,
                  uint64_t points)
{
    struct tsm_maker_faults *all = d->faults;
    size_t i = 0;
    while (i < all->n && strcmp(all->list[i].cause, cause) != 0)
        i++;
    if (i == all->n) {
        struct tsm_buf shown = {0};
        TSM_ASSERT(i < TSM_MAKER_CAUSES);
        tsm_utf8_quote(&shown, tsm_str(metric.p, metric.n < NAME_SHOWN ? metric.n : NAME_SHOWN));
        text = tsm_arena_printf(&d->out->arena, "metric %s: %s", tsm_buf_cstr(&shown), text);
        all->list[all->n++] = (struct tsm_maker_fault){cause, text, 0};
        tsm_buf_release(&shown);
    }
    all->list[i].points += points;
    all->points += points;
}

void tsm_maker_reject(struct tsm_maker *d, struct tsm_str metric, const char *cause,
                      uint64_t points)
{
    count(d, metric, cause, cause, points);
}

/* Returns NULL, or the cause of a failure, whose message is in err. */
static const char *make_key(struct tsm_maker *d, const struct tsm_series *s, size_t length,
                            struct tsm_str name, struct tsm_err *err)
{
    const struct tsm_field field = {.name = name, .type = TSM_FLOAT};
    size_t rest = TSM_FIELD_SEPARATOR.n + name.n;
    bool expressed = false;
    /* The store would reject it too, but names only the first of its causes. */
    for (size_t i = 0; length <= TSM_KEY_MAX && i < s->ntags; i++)
        if (tsm_str_eq(s->tags[i].key, TSM_STR("time"))) {
            tsm_err_set(err, TSM_EPARSE, "invalid tag key: input tag \"time\" is invalid");
            return "tag named time";
        }
    length += s->measurement.n + rest;
    /* Escapes may double the length. */
    if (2 * length <= TSM_KEY_MAX && tsm_line_make_usual_key(&d->made, s))
        return NULL;
    if (length <= TSM_KEY_MAX) {
        expressed = tsm_line_make_key(&d->made, s);
        length = d->made.len + rest;
    }
    const struct tsm_point p = {.raw_key = tsm_buf_view(&d->made), .nfields = 1};
    if (length > TSM_KEY_MAX) {
        tsm_err_set(err, TSM_EPARSE, "max key length exceeded: %zu > %d", length, TSM_KEY_MAX);
        return "long key";
    }
    if (!expressed || !tsm_line_fits(&p, &field)) {
        tsm_line_misfit(p.raw_key, err);
        return TSM_LINE_MISFIT;
    }
    tsm_buf_reset(&d->sorted);
    return tsm_line_key(p.raw_key, &d->sorted, err) == TSM_OK ? NULL : "invalid key";
}

bool tsm_maker_series(struct tsm_maker *d, const struct tsm_series *s, size_t length,
                      struct tsm_str field, uint64_t points)
{
    struct tsm_err why;
    tsm_buf_reset(&d->made);
    const char *cause = make_key(d, s, length, field, &why);
    d->bytes += d->made.len;
    d->counted = true;
    if (cause) {
        count(d, s->measurement, cause, why.msg, points);
        return false;
    }
    d->key = tsm_arena_str(&d->out->arena, tsm_buf_view(&d->made));
    d->hash = tsm_hash(d->key);
    return true;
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
