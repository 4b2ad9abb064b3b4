/*
 * tests/fuzz/fuzz_jsonl.c: reads any bytes as JSON lines; the first byte chooses options. Each
 * point must be valid line protocol, and the result must not depend on where the text is cut into
 * pieces.
 */
#include <stdio.h>
#include <stdlib.h>

#include "base/time.h"
#include "base/utf8.h"
#include "table/reader.h"

static void require(bool ok, const char *what)
{
    if (!ok) {
        fprintf(stderr, "fuzz_jsonl: %s\n", what);
        abort();
    }
}

static void count_reject(void *count, uint32_t line, struct tsm_str text, const char *cause)
{
    require(line > 0 && text.n > 0 && *cause, "a reject says what and where");
    ++*(size_t *)count;
}

static void check_lines(struct tsm_str lines, const struct tsm_points *points)
{
    const struct tsm_line_options opt = {.unit = 1};
    struct tsm_points again = {0};
    size_t rejects = 0, nfields = 0;
    for (size_t i = 0; i < points->n; i++)
        nfields += points->points[i].nfields;
    require(tsm_utf8_valid(lines), "points are UTF-8");
    tsm_line_parse(lines, &opt, &again, count_reject, &rejects);
    require(!rejects && again.n == points->n && again.nfields == nfields, "points are read back");
    tsm_points_release(&again);
}

static void add_points(struct tsm_buf *out, struct tsm_points *points, bool live)
{
    const size_t before = out->len;
    for (size_t i = 0; i < points->n; i++) {
        if (live) /* Times of arrival differ from run to run. */
            points->points[i].time = 0;
        tsm_line_point(out, &points->points[i], points->fields);
        tsm_buf_byte(out, '\n');
    }
    if (points->n)
        check_lines(tsm_str((char *)out->data + before, out->len - before), points);
}

/* Returns the points as line protocol, followed by the outcome. */
static struct tsm_buf load(const struct tsm_csv_options *opt, bool live, struct tsm_str text,
                           size_t cut)
{
    const struct tsm_csv_layout layout = {.json = true, .most = 1000};
    struct tsm_csv_known known = {0};
    const struct tsm_csv_context context = {.name = "f",
                                            .stem = TSM_STR("my m"),
                                            .now = 1800000000 * TSM_SEC,
                                            .live = live,
                                            .run = tsm_csv_run_for(opt, &known, true, 1 << 20),
                                            .known = &known};
    struct tsm_csv *csv = tsm_csv_open(opt, &layout, TSM_STR(""), text, true, &context);
    const struct tsm_str pieces[] = {{text.p, cut}, {text.p + cut, text.n - cut}};
    struct tsm_points points = {0};
    struct tsm_buf out = {0};
    struct tsm_err err;
    size_t rejects = 0;
    int rc = TSM_OK;
    for (size_t i = 0; i < 2 && rc == TSM_OK; i++) {
        struct tsm_csv_part part = {
            .text = pieces[i], .points = &points, .reject = count_reject, .ctx = &rejects};
        tsm_csv_parse(csv, &part);
        rc = tsm_csv_settle(csv, &part, 0, &err);
        tsm_buf_release(&part.notes);
        add_points(&out, &points, live);
        tsm_points_reset(&points);
    }
    tsm_csv_close(csv);
    tsm_csv_run_free(context.run);
    tsm_buf_printf(&out, "%d %zu", rc, rejects);
    tsm_points_release(&points);
    tsm_csv_known_release(&known);
    return out;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 2)
        return 0;
    const struct tsm_str text = {(const char *)data + 1, size - 1};
    const struct tsm_csv_options opt = {
        .measurement = tsm_str_of(data[0] & 1 ? "m" : ""),
        .measurement_column = data[0] & 1,
        .tags = tsm_str_of(data[0] & 2 ? "a,b c" : ""),
        .types = tsm_str_of(data[0] & 4 ? "v:integer,x:string,y:boolean,z:unsigned" : ""),
        .time = tsm_str_of(data[0] & 8 ? "d,t" : ""),
        .duplicates = data[0] & 16   ? TSM_CSV_KEEP_ALL
                      : data[0] & 64 ? 0
                                     : TSM_CSV_KEEP_LAST,
        .nulls = tsm_str_of(data[0] & 128 ? "-1,x" : ""),
    };
    const char *end = memrchr(text.p, '\n', text.n * 2 / 3);
    struct tsm_buf whole = load(&opt, data[0] & 32, text, 0);
    struct tsm_buf cut = load(&opt, data[0] & 32, text, end ? (size_t)(end + 1 - text.p) : 0);
    /* A row that clashes refuses the file if it is in the first piece, and else is rejected. */
    require(!opt.duplicates || tsm_str_eq(tsm_buf_view(&whole), tsm_buf_view(&cut)),
            "pieces give the same");
    tsm_buf_release(&whole);
    tsm_buf_release(&cut);
    return 0;
}
