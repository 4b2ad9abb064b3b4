/* query/change/removal.c: encodes and decodes removals. Adjacent spans share their series key. */
#include "query/change/removal.h"

#include <stdckdint.h>

#include "base/pack.h"
#include "format/line.h"
#include "influxql/parser.h"
#include "base/banned.h"

size_t tsm_removal_encode(const struct tsm_removal *r, size_t most, struct tsm_buf *out)
{
    size_t n = 0;
    tsm_pack_text(out, r->rp);
    tsm_pack_text(out, r->measurement);
    tsm_pack_text(out, r->field);
    for (; n < r->n && (n == 0 || out->len < most); n++) {
        const struct tsm_series_span *s = &r->spans[n];
        tsm_pack_text(out, n && tsm_str_eq(s->series, s[-1].series) ? TSM_STR("") : s->series);
        tsm_pack_number(out, (uint64_t)s->first);
        tsm_pack_number(out, (uint64_t)s->last - (uint64_t)s->first);
    }
    return n;
}

static bool read_names(struct tsm_unpacker *u, struct tsm_removal *r)
{
    return tsm_unpack_text(u, &r->rp) && tsm_unpack_text(u, &r->measurement) &&
           tsm_unpack_text(u, &r->field) && r->rp.n && r->measurement.n;
}

/* A line may have more backslashes in its measurement than the stored key. Both will do. */
static bool is_series_of(struct tsm_str series, struct tsm_str measurement)
{
    struct tsm_arena a = {0};
    struct tsm_str raw = tsm_series_measurement(series);
    bool is = tsm_str_eq(tsm_unescape(raw, TSM_MEASUREMENT_SPECIALS, &a), measurement) ||
              tsm_str_eq(tsm_line_measurement(series, &a), measurement);
    tsm_arena_release(&a);
    return is && tsm_series_check(series, NULL) == TSM_OK;
}

/* spans: room for all, or NULL to check them. Returns how many; 0: malformed. */
static size_t read_spans(struct tsm_unpacker u, struct tsm_str measurement,
                         struct tsm_series_span *spans)
{
    struct tsm_series_span s = {0};
    size_t n = 0;
    for (; u.p != u.end; n++) {
        struct tsm_str series;
        uint64_t first, length;
        if (!tsm_unpack_text(&u, &series) || !tsm_unpack_number(&u, UINT64_MAX, &first) ||
            !tsm_unpack_number(&u, UINT64_MAX, &length))
            return 0;
        s.series = series.n ? series : s.series;
        s.first = (int64_t)first;
        if (!s.series.n || ckd_add(&s.last, s.first, length))
            return 0;
        if (spans)
            spans[n] = s;
        else if (series.n && !is_series_of(series, measurement))
            return 0;
    }
    return n;
}

/* Gives all of r but its spans, which are left in u. */
static int check(struct tsm_str bytes, struct tsm_unpacker *u, struct tsm_removal *r,
                 struct tsm_err *err)
{
    const uint8_t *p = (const uint8_t *)(bytes.n ? bytes.p : "");
    *u = (struct tsm_unpacker){p, p + bytes.n};
    *r = (struct tsm_removal){0};
    if (read_names(u, r))
        r->n = read_spans(*u, r->measurement, NULL);
    return r->n ? TSM_OK : tsm_err_set(err, TSM_EQUERY, "the list of spans is malformed");
}

int tsm_removal_decode(struct tsm_str bytes, struct tsm_arena *a, struct tsm_removal *r,
                       struct tsm_err *err)
{
    struct tsm_unpacker u;
    int rc = check(bytes, &u, r, err);
    if (rc != TSM_OK)
        return rc;
    struct tsm_series_span *spans = tsm_arena_alloc(a, r->n * sizeof *spans);
    read_spans(u, r->measurement, spans);
    r->spans = spans;
    return TSM_OK;
}

bool tsm_removal_has_field(struct tsm_str bytes)
{
    struct tsm_unpacker u;
    struct tsm_removal r;
    return check(bytes, &u, &r, NULL) == TSM_OK && r.field.n;
}

/* The statement deletes nothing by itself, as messages show it to people. If InfluxQL cannot spell
 * the measurement, it names none, and so goes to all groups. */
static struct tsm_str routing_text(struct tsm_str measurement, struct tsm_arena *a)
{
    struct tsm_buf text = {0};
    struct tsm_ast ast;
    tsm_buf_puts(&text, "DELETE FROM ");
    tsm_quote_ident(&text, measurement);
    tsm_buf_puts(&text, " WHERE time > 0 AND time < 0");
    bool spelt = tsm_parse_query(tsm_buf_view(&text), &ast, NULL) == TSM_OK &&
                 ast.statements->u.show.nsources == 1 &&
                 tsm_str_eq(ast.statements->u.show.sources->name, measurement);
    struct tsm_str result = spelt ? tsm_arena_str(a, tsm_buf_view(&text))
                                  : TSM_STR("DELETE WHERE time > 0 AND time < 0");
    tsm_ast_release(&ast);
    tsm_buf_release(&text);
    return result;
}

int tsm_removal_change(struct tsm_str bytes, struct tsm_str database, int64_t now,
                       struct tsm_arena *a, struct tsm_change *c, struct tsm_err *err)
{
    struct tsm_unpacker u;
    struct tsm_removal r;
    *c = (struct tsm_change){.database = database, .now = now, .spans = bytes};
    int rc = check(bytes, &u, &r, err);
    if (rc == TSM_OK)
        c->text = routing_text(r.measurement, a);
    return rc;
}
