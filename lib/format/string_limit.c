/* format/string_limit.c: finds strings that are too long. */
#include "format/string_limit.h"

#include "base/utf8.h"
#include "base/banned.h"

enum { LONGEST = 1 << 20 };

static const struct tsm_field *long_field(const struct tsm_points *all, const struct tsm_point *p)
{
    for (uint32_t i = 0; i < p->nfields; i++) {
        const struct tsm_field *f = &all->fields[p->first_field + i];
        if (f->type == TSM_STRING && f->value.s.n > LONGEST)
            return f;
    }
    return NULL;
}

void tsm_points_limit_strings(struct tsm_points *points, tsm_reject_fn *reject, void *ctx)
{
    size_t kept = 0;
    for (size_t i = 0; i < points->n; i++) {
        const struct tsm_point *p = &points->points[i];
        const struct tsm_field *f = long_field(points, p);
        if (!f) {
            points->points[kept++] = *p;
            continue;
        }
        struct tsm_buf cause = {0};
        struct tsm_arena a = {0};
        tsm_buf_puts(&cause, "input field ");
        tsm_utf8_quote(&cause, f->name);
        tsm_buf_puts(&cause, " on measurement ");
        tsm_utf8_quote(
            &cause, tsm_unescape(tsm_series_measurement(p->raw_key), TSM_MEASUREMENT_SPECIALS, &a));
        tsm_buf_printf(&cause, " is too long, %zu > %d", f->value.s.n, LONGEST);
        reject(ctx, p->line, p->text, tsm_buf_cstr(&cause));
        tsm_buf_release(&cause);
        tsm_arena_release(&a);
    }
    points->n = kept;
}
