/* tests/unit/test_csv.c: CSV into points: roles of columns, types, quotes, faults. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "base/alloc.h"
#include "format/recode.h"
#include "table/choice.h"
#include "table/decoding.h"
#include "table/columns/number.h"
#include "table/questions.h"
#include "table/reader.h"
#include "table/series/repeats.h"

static void note_reject(void *ctx, uint32_t line, struct tsm_str text, const char *cause)
{
    (void)text;
    tsm_buf_printf(ctx, "!%u %s\n", line, cause);
}

static void forget_rejects(void *ctx)
{
    tsm_buf_reset(ctx);
}

static void add_points(struct tsm_buf *out, const struct tsm_points *points)
{
    for (size_t i = 0; i < points->n; i++) {
        tsm_buf_printf(out, "%u ", points->points[i].line);
        tsm_line_point(out, &points->points[i], points->fields);
        tsm_buf_byte(out, '\n');
    }
}

/* All points as line protocol, then the rejects, in one text. Lines count from the first row. */
static char *convert(const char *header, const char *rows, struct tsm_csv_options opt)
{
    struct tsm_buf text = {0}, out = {0}, rejects = {0};
    struct tsm_csv_layout layout = {0};
    struct tsm_csv_known known = {0};
    struct tsm_points points = {0};
    struct tsm_err err;
    if (!opt.time.n && !strstr(header, "time")) /* most of the tests are about other columns */
        opt.time = TSM_STR("now");
    opt.duplicates = TSM_CSV_KEEP_LAST;
    opt.has_skip = true;
    opt.times.unit = opt.times.unit ? opt.times.unit : 1;
    tsm_buf_printf(&text, "%s\n%s", header, rows);
    assert_int_equal(tsm_csv_find_layout(&opt, tsm_buf_view(&text), true, &layout, &err), TSM_OK);
    struct tsm_csv_part part = {.text = tsm_str_of(rows),
                                .points = &points,
                                .reject = note_reject,
                                .forget = forget_rejects,
                                .ctx = &rejects};
    const struct tsm_csv_context context = {.name = "f", .now = 42, .known = &known};
    struct tsm_csv *csv = tsm_csv_open(&opt, &layout, tsm_str((char *)text.data, layout.rows),
                                       part.text, true, &context);
    do {
        if (tsm_csv_settle(csv, &part, 0, &err) != TSM_OK) {
            tsm_csv_add_as_line(&out, tsm_str_of(strchr(err.msg, ' ') + 1));
            break;
        }
        add_points(&out, &points);
        tsm_buf_str(&out, tsm_buf_view(&rejects));
    } while (part.text.n);
    tsm_points_release(&points);
    tsm_csv_close(csv);
    tsm_csv_known_release(&known);
    tsm_buf_release(&part.notes);
    tsm_buf_release(&rejects);
    tsm_buf_release(&text);
    return tsm_buf_detach(&out, NULL);
}

#define CHECK(header, rows, expected, ...)                                         \
    do {                                                                           \
        char *got_ = convert(header, rows, (struct tsm_csv_options){__VA_ARGS__}); \
        assert_string_equal(got_, expected);                                       \
        tsm_free(got_);                                                            \
    } while (0)

#define AS_FIELD "; to store it as a field, name it in --fields, not in --tags\n"
#define RETYPE "; for another type, load into a new measurement with --types "

static void columns_get_their_roles(void **state)
{
    (void)state;
    CHECK("time,host,region,v,w", "1,a,eu,1.5,2\n2,b,,3,\n",
          "1 m,host=a,region=eu v=1.5,w=2 1\n2 m,host=b v=3 2\n", .measurement = TSM_STR("m"),
          .tags = TSM_STR("region,host"));
    CHECK("when,host,v,w", "7,a,1.5,2", "1 m,host=a w=2 7\n", .measurement = TSM_STR("m"),
          .tags = TSM_STR("host"), .fields = TSM_STR("w"), .time = TSM_STR("when"));
    CHECK("name;v", "a b;1\n;2\n",
          "1 a\\ b v=1 42\n!2 unable to parse ';2': missing measurement (column 'name'); to store "
          "it as a field, name one measurement by --measurement\n",
          .measurement = TSM_STR("name"), .measurement_column = true, .separator = ';');
    CHECK("name,v", "a\\=b\\c,1\n", "1 a\\\\=b\\c v=1 42\n", .measurement = TSM_STR("name"),
          .measurement_column = true);
    CHECK("\xef\xbb\xbftime,v\r", "5,1\r\n\r\n6,2\r\n", "1 m v=1 5\n3 m v=2 6\n",
          .measurement = TSM_STR("m"));
}

/* They would all get the same time, and overwrite each other. */
static void rows_without_a_column_of_times_are_refused(void **state)
{
    (void)state;
    CHECK("Datum,temp,now", "2020-01-01,1,2\n",
          "csv: no column 'times' with the times of the rows; name it by --time (or --time now: "
          "when they "
          "arrive). The columns are: Datum, temp, now",
          .measurement = TSM_STR("m"), .time = TSM_STR("times"));
    CHECK("Datum,temp", "2020-01-01,1\n", "1 m Datum=\"2020-01-01\",temp=1 42\n",
          .measurement = TSM_STR("m"), .time = TSM_STR("now"));
    CHECK("now,temp", "7,1\n", "1 m temp=1 7\n", .measurement = TSM_STR("m"),
          .time = TSM_STR("now"));
}

static void tags_are_in_key_order_and_escaped(void **state)
{
    (void)state;
    CHECK("b,a c,aZ,v", "1=2,\"x,y\",z,1\n", "1 my\\ m,aZ=z,a\\ c=x\\,y,b=1\\=2 v=1 42\n",
          .measurement = TSM_STR("my m"), .tags = TSM_STR("b,a c,aZ"));
    CHECK("t,v", "a\\,1\n\"a\nb\",1\n",
          "!1 unable to parse 'a\\,1': invalid tag value: a\\ (column 't')" AS_FIELD
          "!2 unable to parse '\"a\nb\",1': invalid tag value: a\nb (column 't')" AS_FIELD,
          .measurement = TSM_STR("m"), .tags = TSM_STR("t"));
}

#define M .measurement = TSM_STR("m")

static void types_come_from_the_column(void **state)
{
    (void)state;
    CHECK("f,i,u,b,s,t", "-1.5e3,12i,12u,true,7,t\n2,13,1u,FALSE,abc,f\n3,4i,,True,-,t\n,,,,x,\n",
          "1 m f=-1500,i=12i,u=12u,b=true,s=\"7\",t=\"t\" 42\n"
          "2 m f=2,i=13i,u=1u,b=false,s=\"abc\",t=\"f\" 42\n"
          "3 m f=3,i=4i,b=true,s=\"-\",t=\"t\" 42\n4 m s=\"x\" 42\n",
          M);
    CHECK("v,w", "N/A,1\n 1.5 ,1\nunknown,1\nbroken,1\n2,1\n",
          "1 m w=1 42\n2 m v=1.5,w=1 42\n3 m w=1 42\n5 m v=2,w=1 42\n"
          "!4 unable to parse 'broken,1': invalid float: broken (column 'v'); to discard such "
          "cells, give --null broken" RETYPE "v:string\n",
          M);
    CHECK("v,w", "-999.0,1\n5,NA\n", "1 m w=1 42\n2 m v=5 42\n", M, .nulls = TSM_STR("-999"));
    CHECK("region,ip", "NA,10.100.200.100\nEU,\n",
          "1 m region=\"NA\",ip=\"10.100.200.100\" 42\n2 m region=\"EU\" 42\n", M);
    /* each measurement has its own */
    CHECK("k,v", "a,1\nb,x\nb,y\n", "1 a v=1 42\n2 b v=\"x\" 42\n3 b v=\"y\" 42\n",
          .measurement = TSM_STR("k"), .measurement_column = true);
}

static void no_digit_is_lost(void **state)
{
    (void)state;
    CHECK("a,b,c,d",
          "9007199254740992,9007199254740993,18446744073709551615,18446744073709551617\n1,1,1,1\n",
          "1 m a=9007199254740992,b=9007199254740993i,c=18446744073709551615u,"
          "d=\"18446744073709551617\" 42\n2 m a=1,b=1i,c=1u,d=\"1\" 42\n",
          M);
    CHECK("v", "1.5\n9007199254740993\n",
          "1 m v=1.5 42\n!2 unable to parse '9007199254740993': a float would lose digits; give "
          "--types v:float to round, or integer: 9007199254740993 (column 'v')" RETYPE "v:string\n",
          M);
    assert_false(tsm_csv_loses_digits(TSM_STR("100000000000000000000000"), 1e23));
}

static void decimal_marks_come_from_the_column(void **state)
{
    (void)state;
    CHECK("a;b;c", "1.234,5;0.125;1,234\n1.234;1.234;7\n",
          "csv: '1,234' in 'c' may have a fraction or thousands: give --decimal . or --decimal ,",
          M);
    CHECK("a;b;c", "1.234,5;0.125;1,234\n1.234;1.234;7\n",
          "1 m a=1234.5,b=0.125,c=1.234 42\n2 m a=1234,b=1.234,c=7 42\n", M, .decimal = ',');
    CHECK("a,b", "\"1,234\",2.5\n", "1 m a=1234,b=2.5 42\n", M);
    CHECK("a,b", "\"1,2\",2.5\n",
          "csv: '1,2' in 'a' may be a number: give --decimal , or --types a:string", M);
    CHECK("a", "\"+0072,5\"\n", "1 m a=\"+0072,5\" 42\n", M, .decimal = '.');
    CHECK("a;b",
          "\xe2\x88\x92"
          "1 234,5;1'234'567.5\n",
          "1 m a=-1234.5,b=1234567.5 42\n", M);
    CHECK("a;b", "1,5;1\n0.12;1\n1.234;1\n",
          "1 m a=1.5,b=1 42\n2 m a=0.12,b=1 42\n!3 unable to parse '1.234;1': its column has both "
          "decimal marks, so this is ambiguous: 1.234 (column 'a')" RETYPE "a:string\n",
          M, .decimal = ',');
}

static void types_come_from_the_options(void **state)
{
    (void)state;
    CHECK("f,i,u,b,s",
          "1,1,1,t,1\n1e400,1,1,t,1\n1,1.5,1,t,1\n1,1,-1,t,1\n1,1,1,yes,1\n1,2i,3u,false,\n,,,,x\n,"
          ",,,\n",
          "1 m f=1,i=1i,u=1u,b=true,s=\"1\" 42\n6 m f=1,i=2i,u=3u,b=false 42\n7 m s=\"x\" 42\n"
          "!2 unable to parse '1e400,1,1,t,1': invalid float: 1e400 (column 'f')" RETYPE
          "f:string\n"
          "!3 unable to parse '1,1.5,1,t,1': invalid integer: 1.5 (column 'i')" RETYPE "i:float\n"
          "!4 unable to parse '1,1,-1,t,1': invalid unsigned: -1 (column 'u')" RETYPE "u:float\n"
          "!5 unable to parse '1,1,1,yes,1': invalid boolean: yes (column 'b'); to discard such "
          "cells, give --null yes" RETYPE "b:string\n",
          .measurement = TSM_STR("m"),
          .fields = TSM_STR("f:float,i:integer,u:unsigned,b:boolean,s:string"));
    CHECK("a:integer,b", "1,2\n", "1 m a:integer=1 42\n", .measurement = TSM_STR("m"),
          .fields = TSM_STR("a:integer"));
}

static void times_have_units_or_dates(void **state)
{
    (void)state;
    CHECK("time,v", "3,1\n2000-01-01T00:00:00Z,1\n9223372037,1\nx,1\n,1\n",
          "1 m v=1 3000000000\n2 m v=1 946684800000000000\n"
          "!3 unable to parse '9223372037,1': time outside range: 9223372037 (column 'time'); if "
          "it has another unit, load such rows separately with --precision\n"
          "!4 unable to parse 'x,1': bad timestamp: x (column 'time'); if it has another form, "
          "load such rows separately with --time-format\n"
          "!5 unable to parse ',1': the row has no time (column 'time')\n",
          M, .times.unit = 1000000000);
}

static void times_have_many_forms(void **state)
{
    (void)state;
    static const struct {
        const char *format, *text;
        bool wrong;
    } cases[] = {
        {NULL, "2024-03-05 20:15", false},
        {NULL, "2024-03-05T21:15:00+0100", false},
        {NULL, "2024-03-05 15:15:00.000-05", false},
        {NULL, "2024/3/5 8:15 pm", false},
        {NULL, "5.3.2024, 20:15", false},
        {NULL, "5.3.24, 20:15", true},
        {"%v:%K", "Mar 5 24:20:15", true},
        {NULL, "Tue, 05 Mar 2024 20:15:00 GMT", false},
        {NULL, "March 5, 2024 12:15 PM PST", false},
        {NULL, "5-Mar-24 21:15 GMT+1", false},
        {NULL, "05-Mar-24 20:15", true},
        {NULL, "20240305T201500Z", false},
        {NULL, "2024-03-05 21:15:00 +0100 CET", false},
        {NULL, "2024-03-05 14:15 CST", true},
        {NULL, "03/05/2024 20:15", true},
        {NULL, "2024-03-05 20:15 AM", true},
        {NULL, "2024-03-05 24:15", true},
        {NULL, "2024-02-30", true},
        {"%s", "1709669700", false},
        {"%Y-%m-%d %H:%M %p", "2024-03-05 8:15 PM", false},
        {"%Y-%m-%d %I:%M %p %Z", "2024-03-05 12:15 PM PST", false},
        {"%Y-%m-%d %H:%M:%S.%f", "2024-03-05 20:15:00.000", false},
        {"%Y-%m-%d %H:%M %Z", "2024-03-05 20:15 IST", true},
        {TSM_CSV_DAY_NUMBERS, "45356.84375", false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct tsm_csv_time how = {.format = cases[i].format, .unit = 1};
        int64_t t = 0, later;
        const char *cause;
        bool read = tsm_csv_time(&how, tsm_str_of(cases[i].text), &t, &later, &cause);
        if (read == cases[i].wrong || (read && t != INT64_C(1709669700000000000)))
            fail_msg("%s: %lld", cases[i].text, (long long)t);
    }
    CHECK("day,time,v", "2024-03-04,24:00,1\n", "1 m v=1 1709596800000000000\n", M);
    CHECK("time,v", "03/04/2024,1\n13/04/2024,1\n",
          "1 m v=1 1712102400000000000\n2 m v=1 1712966400000000000\n", M);
    CHECK("time,v", "04/13/2024,1\n13/04/2024,1\n",
          "csv: the dates in 'time', as 04/13/2024, disagree on what is first: give --date-order "
          "dmy or --date-order mdy",
          M);
}

static void quotes_and_shapes(void **state)
{
    (void)state;
    CHECK("a,b", "\"x,y\",\"line\nline\"\nz, \"\" ,\n",
          "1 m a=\"x,y\",b=\"line\nline\" 42\n3 m a=\"z\",b=\"\" 42\n",
          .measurement = TSM_STR("m"));
    CHECK("a,b", "1\n1,2,3\n\"x\"y,1\nx\"\"y,1\nz,6\n",
          "4 m a=\"x\\\"\\\"y\",b=1 42\n5 m a=\"z\",b=6 42\n"
          "!1 unable to parse '1': fewer columns than the header's 2\n"
          "!2 unable to parse '1,2,3': more columns than the header's 2\n"
          "!3 unable to parse '\"x\"y,1': wrong quotes: enclose the whole cell, and double each "
          "quote in it\n",
          .measurement = TSM_STR("m"));
    /* a second stray quote does not close the first */
    CHECK("time,s", "1600000001,\"a\n1600000002,b\n1600000003,5\"\n",
          "2 m s=\"b\" 1600000002\n3 m s=\"5\\\"\" 1600000003\n"
          "!1 unable to parse '1600000001,\"a': wrong quotes: enclose the whole cell, and double "
          "each quote in it\n",
          M);
    CHECK("time,s", "1600000001,\"a\n1600000002,b\"\n", "1 m s=\"a\n1600000002,b\" 1600000001\n",
          M);
    /* a quote that is never closed costs its own line */
    CHECK("a,b", "1,2\n3,\"4\n5,6\n",
          "1 m a=1,b=2 42\n3 m a=5,b=6 42\n!2 unable to parse '3,\"4': wrong quotes: enclose the "
          "whole cell, and double each quote in it\n",
          .measurement = TSM_STR("m"));
}

static void wrong_options_are_named(void **state)
{
    (void)state;
    CHECK("a,b", "", "csv needs one of the options --measurement and --measurement-column",
          .separator = ',');
    CHECK("a,b", "", "csv: no column 'c' for --tags", .measurement = TSM_STR("m"),
          .tags = TSM_STR("a,c"));
    CHECK("a,b", "", "csv: no column 'c' for --measurement-column", .measurement = TSM_STR("c"),
          .measurement_column = true);
    CHECK("a,b", "",
          "csv: column 'a' is used twice: name it only once in --time, --tags, --fields and "
          "--measurement-column",
          .measurement = TSM_STR("m"), .tags = TSM_STR("a"), .fields = TSM_STR("a"));
    CHECK("date,a,date", "",
          "csv: two columns are named 'date'; if each has the times of a table of its own, load "
          "one at a time by --time and --fields; other names are given by --skip 1 --columns "
          "date,a,date_3",
          .measurement = TSM_STR("m"));
    CHECK(
        "a,\"b", "",
        "csv: wrong quotes in the header line: give the names by --columns, and --skip the header",
        .measurement = TSM_STR("m"));
    CHECK("a", "", "csv: 'm\\' cannot be a measurement's name: give another by --measurement",
          .measurement = TSM_STR("m\\"));
    CHECK("a,b\\", "",
          "csv: column 'b\\' cannot be a tag's name; other names are given by --skip 1 --columns "
          "a,b_",
          .measurement = TSM_STR("m"), .tags = TSM_STR("b\\"));
}

static void long_keys_are_refused(void **state)
{
    (void)state;
    char *row = tsm_alloc(70000);
    memset(row, 'x', 65536);
    memcpy(row + 65536, ",1", 3);
    char *got = convert(
        "t,v", row, (struct tsm_csv_options){.measurement = TSM_STR("m"), .tags = TSM_STR("t")});
    assert_non_null(strstr(got, "max key length exceeded: 65540 > 65535"));
    tsm_free(got);
    memcpy(row + 65530, ",1", 3);
    got = convert("t,v", row,
                  (struct tsm_csv_options){.measurement = TSM_STR("m"), .tags = TSM_STR("t")});
    assert_non_null(strstr(got, "max key length exceeded: 65539 > 65535"));
    tsm_free(got);
    tsm_free(row);
}

static void records_end_outside_quotes(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        size_t n;
    } cases[] = {{"", 0},          {"a", 0},        {"a\n", 2},         {"a\nb", 2},
                 {"a\nb\n", 4},    {"\"a\nb", 0},   {"\"a\nb\"\nc", 6}, {"a\n\"b\n", 2},
                 {"a\n\"b\nc", 2}, {"a\"\"\nb", 4}, {"\"\"\"\n", 0},    {"x\n\"a\"\"\n", 2}};
    const struct tsm_csv_shape shape = {.separator = ','};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_int_equal(tsm_csv_records(&shape, tsm_str_of(cases[i].text)), cases[i].n);
}

/* Compares with a count for each key. With little memory most records are in temporary files. */
static void every_record_is_found_again(void **state)
{
    (void)state;
    enum { KEYS = 3000, RECORDS = 6000 };
    struct __attribute__((packed)) record {
        struct tsm_csv_seen head;
        uint32_t number;
    };
    for (unsigned seed = 0; seed < 4; seed++) {
        struct tsm_csv_repeats r;
        struct tsm_buf found = {0};
        struct tsm_err err;
        uint32_t counts[KEYS] = {0};
        unsigned random = seed;
        tsm_csv_repeats_init(&r, seed % 2 ? 4 << 20 : 64 << 10);
        for (int i = 0; i < RECORDS; i++) {
            int key = rand_r(&random) % KEYS;
            struct tsm_csv_search search = {.key = tsm_csv_mix((uint64_t)key, 12345)};
            uint64_t numbers = 0;
            for (const struct record *old; (old = tsm_csv_repeats_next(&r, &search, &found));)
                numbers += UINT64_C(1) << old->number;
            assert_int_equal(numbers, (UINT64_C(1) << counts[key]) - 1);
            const struct record record = {{search.key, sizeof record}, counts[key]++};
            tsm_csv_repeats_add(&r, &record.head);
        }
        assert_int_equal(tsm_csv_repeats_check(&r, &err), TSM_OK);
        assert_int_equal(r.list.filed > 0, seed % 2 == 0);
        tsm_csv_repeats_clear(&r);
        tsm_buf_release(&found);
    }
}

/* The line of the first byte that no table may have, or 0. It must not depend on the parts. */
static uint64_t faulty_line(struct tsm_str text)
{
    struct tsm_csv_text_check whole = {0};
    tsm_csv_check_text(&whole, text, true);
    for (size_t step = 1; step < text.n; step++) {
        struct tsm_csv_text_check c = {0};
        for (size_t at = 0; at < text.n; at += step)
            tsm_csv_check_text(&c, tsm_str(text.p + at, text.n - at < step ? text.n - at : step),
                               at + step >= text.n);
        assert_int_equal(c.failed, whole.failed);
        assert_int_equal(c.lf, whole.lf);
    }
    return whole.failed ? whole.lf + 1 : 0;
}

static void text_is_checked_in_any_parts(void **state)
{
    (void)state;
#define LINE "0123456789 0123456789 012345678\n"
    assert_int_equal(faulty_line(TSM_STR(LINE "\xc3\xa4\n\xf0\x9f\x98\x80" LINE "\x7f")), 0);
    assert_int_equal(faulty_line(TSM_STR(LINE "\0" LINE LINE)), 2);
    assert_int_equal(faulty_line(TSM_STR(LINE LINE "\x80" LINE)), 3);
    assert_int_equal(faulty_line(TSM_STR(LINE "\xe4\n" LINE)), 2);
    assert_int_equal(faulty_line(TSM_STR("\xc0\x80" LINE)), 1);
    assert_int_equal(faulty_line(TSM_STR(LINE "\xf0\x9f\x98")), 2);
#undef LINE
}

static void utf16_may_be_cut_anywhere(void **state)
{
    (void)state;
    const struct tsm_str wide = TSM_STR("a\0\xe4\0\x3d\xd8\x00\xde\x00\xdez\0z");
    for (size_t cut = 0; cut <= wide.n; cut++) {
        struct tsm_recoder r;
        struct tsm_buf out = {0};
        assert_true(tsm_recoder_open(&r, "UTF-16LE"));
        tsm_recode(&r, tsm_str(wide.p, cut), false, &out);
        tsm_recode(&r, tsm_str(wide.p + cut, wide.n - cut), true, &out);
        assert_string_equal(tsm_buf_cstr(&out), "a\xc3\xa4\xf0\x9f\x98\x80\xffz\xff");
        tsm_recoder_release(&r);
        tsm_buf_release(&out);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(columns_get_their_roles),
        cmocka_unit_test(rows_without_a_column_of_times_are_refused),
        cmocka_unit_test(tags_are_in_key_order_and_escaped),
        cmocka_unit_test(types_come_from_the_column),
        cmocka_unit_test(no_digit_is_lost),
        cmocka_unit_test(decimal_marks_come_from_the_column),
        cmocka_unit_test(times_have_many_forms),
        cmocka_unit_test(every_record_is_found_again),
        cmocka_unit_test(text_is_checked_in_any_parts),
        cmocka_unit_test(utf16_may_be_cut_anywhere),
        cmocka_unit_test(types_come_from_the_options),
        cmocka_unit_test(times_have_units_or_dates),
        cmocka_unit_test(quotes_and_shapes),
        cmocka_unit_test(wrong_options_are_named),
        cmocka_unit_test(long_keys_are_refused),
        cmocka_unit_test(records_end_outside_quotes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
