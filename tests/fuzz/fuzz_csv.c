/*
 * tests/fuzz/fuzz_csv.c: CSV from any bytes. The first two bytes choose options; the rest is a file
 * whose layout, time and types are decided. With the same sample it gives the same when it is cut
 * where tsm_csv_records() says, and when its second piece is parsed ahead.
 */
#include <stdio.h>
#include <stdlib.h>

#include "base/time.h"
#include "table/reader.h"

struct outcome {
    struct tsm_buf points;
    size_t rejects;
    bool failed, one_header;
};

static void require(int ok, const char *what)
{
    if (!ok) {
        fprintf(stderr, "fuzz_csv: %s\n", what);
        abort();
    }
}

static void note_reject(void *ctx, uint32_t line, struct tsm_str text, const char *cause)
{
    require(line > 0 && text.n > 0 && *cause, "a reject says what and where");
    ++*(size_t *)ctx;
}

static void forget(void *ctx)
{
    *(size_t *)ctx = 0;
}

static void hear(void *ctx, enum tsm_csv_news news, const char *message)
{
    (void)ctx;
    require(*message || news == TSM_CSV_FIRST || news == TSM_CSV_CLOSED, "news has a text");
}

static void take_points(const struct tsm_points *points, struct tsm_buf *out)
{
    for (size_t i = 0; i < points->n; i++) {
        require(points->points[i].nfields > 0, "a point has a field");
        tsm_line_point(out, &points->points[i], points->fields);
    }
}

static struct outcome load(const struct tsm_csv_options *opt, const struct tsm_csv_layout *layout,
                           struct tsm_str text, size_t cut, bool sampled, bool ahead)
{
    struct outcome o = {0};
    struct tsm_csv_known known = {0};
    const struct tsm_csv_context context = {.name = "f",
                                            .stem = TSM_STR("my m"),
                                            .now = 1800000000 * TSM_SEC,
                                            .run = tsm_csv_run_for(opt, &known, true, 1 << 20),
                                            .known = &known,
                                            .tell = hear};
    struct tsm_str rows = tsm_str(text.p + layout->rows, text.n - layout->rows);
    struct tsm_csv *csv = tsm_csv_open(opt, layout, tsm_str(text.p, layout->rows),
                                       tsm_str(rows.p, sampled ? rows.n : 0), sampled, &context);
    struct tsm_points points[3] = {0};
    struct tsm_csv_part parts[3];
    size_t rejects[3] = {0};
    const size_t ends[] = {0, 0, cut, rows.n};
    for (size_t i = 0; i < 3; i++)
        parts[i] = (struct tsm_csv_part){.text = tsm_str(rows.p + ends[i], ends[i + 1] - ends[i]),
                                         .points = &points[i],
                                         .reject = note_reject,
                                         .forget = forget,
                                         .ctx = &rejects[i]};
    for (size_t i = 0; i < 3 && !o.failed; i++) {
        struct tsm_err err;
        if (i == 1 && ahead)
            tsm_csv_parse(csv, &parts[2]);
        do {
            o.failed = tsm_csv_settle(csv, &parts[i], 0, &err) != TSM_OK;
            take_points(&points[i], &o.points);
            o.rejects += rejects[i];
        } while (!o.failed && parts[i].text.n);
    }
    o.one_header = tsm_csv_may_resume(csv);
    for (size_t i = 0; i < 3; i++) {
        tsm_points_release(&points[i]);
        tsm_buf_release(&parts[i].notes);
    }
    tsm_csv_close(csv);
    tsm_csv_run_free(context.run);
    tsm_csv_known_release(&known);
    return o;
}

static void compare(struct outcome a, struct outcome b, bool must, const char *what)
{
    require(!must || (a.failed == b.failed && a.rejects == b.rejects &&
                      tsm_str_eq(tsm_buf_view(&a.points), tsm_buf_view(&b.points))),
            what);
    tsm_buf_release(&a.points);
    tsm_buf_release(&b.points);
}

static void read_file(const struct tsm_csv_options *opt, struct tsm_str text)
{
    struct tsm_csv_layout layout = {0};
    struct tsm_err err;
    (void)tsm_csv_line_end(text, true);
    if (tsm_csv_find_layout(opt, text, true, &layout, &err) != TSM_OK)
        return;
    require(layout.header <= layout.rows && layout.rows <= text.n, "the header is in the text");
    struct tsm_str rows = tsm_str(text.p + layout.rows, text.n - layout.rows);
    size_t cut = tsm_csv_records(&layout.shape, tsm_str(rows.p, rows.n * 2 / 3));
    require(cut == 0 || rows.p[cut - 1] == '\n', "whole records end with a newline");
    struct outcome whole = load(opt, &layout, text, 0, true, false);
    /* A row that clashes refuses the file if it is in the first piece, and else is rejected. */
    compare(whole, load(opt, &layout, text, cut, true, true),
            whole.one_header && (opt->duplicates || !whole.failed), "parts give the same");
    compare(load(opt, &layout, text, cut, false, false), load(opt, &layout, text, cut, false, true),
            true, "parsing ahead changes nothing");
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const formats[] = {NULL, "%s", "%d/%m/%y %I:%M:%S.%f %p %Z", "spreadsheet"};
    if (size < 3)
        return 0;
    struct tsm_str text = {(const char *)data + 2, size - 2};
    const struct tsm_csv_options opt = {
        .measurement = data[0] & 1 ? TSM_STR("m") : TSM_STR(""),
        .measurement_column = data[0] & 1,
        .tags = data[0] & 2 ? TSM_STR("a,b c") : TSM_STR(""),
        .fields = data[0] & 4 ? TSM_STR("v:integer,w,x:string,y:boolean,z:unsigned") : TSM_STR(""),
        .time = data[0] & 8 ? TSM_STR("t") : TSM_STR(""),
        .separator = data[0] & 16 ? ';' : '\0',
        .decimal = data[0] & 64 ? ',' : '\0',
        .columns = data[1] & 1 ? TSM_STR("t,v,") : TSM_STR(""),
        .nulls = data[1] & 2 ? TSM_STR("-1,x") : tsm_str(NULL, 0),
        .duplicates = (data[1] >> 4) % 3,
        .times = {.unit = data[0] & 128 ? 1000000000 : 0, .format = formats[data[1] >> 2 & 3]},
    };
    read_file(&opt, text);
    return 0;
}
