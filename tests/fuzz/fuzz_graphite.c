/* tests/fuzz/fuzz_graphite.c: the first line is the separator. Of the others, one that begins with
 * T is a template, with G a tag, and any other is converted. What comes out is one point with one
 * float, and does not swallow the next line. */
#include <math.h>
#include <stdlib.h>

#include "format/graphite.h"
#include "format/line.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

static void reject(void *ctx, uint32_t line, struct tsm_str text, const char *cause)
{
    (void)ctx, (void)line, (void)text, (void)cause;
    abort();
}

static void convert(const struct tsm_graphite *g, struct tsm_str line)
{
    struct tsm_buf out = {0};
    struct tsm_points points = {0};
    struct tsm_err err;
    size_t n = 0;
    for (int i = 0; i < 2; i++)
        n += tsm_graphite_convert(g, line, 1, &out, &err) == TSM_GRAPHITE_POINT;
    if (out.len)
        tsm_line_parse(tsm_buf_view(&out), &(struct tsm_line_options){.unit = 1}, &points, reject,
                       NULL);
    if (points.n != n || points.nfields != n)
        abort();
    if (n && (points.fields->type != TSM_FLOAT || !isfinite(points.fields->value.f)))
        abort();
    tsm_points_release(&points);
    tsm_buf_release(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    enum { SEPARATOR_MOST = 4 };
    struct tsm_arena arena = {0};
    struct tsm_graphite *g = NULL;
    struct tsm_err err;
    for (size_t at = 0; at < n;) {
        const uint8_t *end = memchr(p + at, '\n', n - at);
        struct tsm_str s = tsm_str((const char *)p + at, (end ? (size_t)(end - p) : n) - at);
        at += s.n + 1;
        if (!g)
            g = tsm_graphite_new(tsm_str(s.p, s.n < SEPARATOR_MOST ? s.n : SEPARATOR_MOST), &arena);
        else if (*s.p == 'T')
            (void)tsm_graphite_add_template(g, tsm_str(s.p + 1, s.n - 1), &err);
        else if (*s.p == 'G')
            (void)tsm_graphite_add_tag(g, tsm_str(s.p + 1, s.n - 1), &err);
        else
            convert(g, s);
    }
    tsm_arena_release(&arena);
    return 0;
}
