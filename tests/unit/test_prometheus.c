/* tests/unit/test_prometheus.c: remote write to points, remote read to InfluxQL, an answer to a
 * read response. */
#include <math.h>
#include <setjmp.h>
#include <snappy-c.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/account.h"
#include "base/map.h"
#include "base/protobuf.h"
#include "api/prometheus.h"

static void label(struct tsm_buf *series, const char *name, const char *value)
{
    struct tsm_buf b = {0};
    tsm_pb_put_bytes(&b, 1, tsm_str_of(name));
    tsm_pb_put_bytes(&b, 2, tsm_str_of(value));
    tsm_pb_put_bytes(series, 1, tsm_buf_view(&b));
    tsm_buf_release(&b);
}

static void sample(struct tsm_buf *series, double v, int64_t ms)
{
    struct tsm_buf b = {0};
    uint64_t bits;
    memcpy(&bits, &v, 8);
    tsm_pb_put_fixed64(&b, 1, bits);
    tsm_pb_put_varint(&b, 2, (uint64_t)ms);
    tsm_pb_put_bytes(series, 2, tsm_buf_view(&b));
    tsm_buf_release(&b);
}

static double stale(void)
{
    double v;
    memcpy(&v, &(uint64_t){0x7ff0000000000002}, sizeof v);
    return v;
}

#define KEY "http\\ requests,__name__=http\\ requests,code=200,path=/a\\ b\\,c\\=d"

static void writes(void **state)
{
    (void)state;
    struct tsm_buf request = {0}, series = {0};
    label(&series, "__name__", "http requests");
    label(&series, "code", "200");
    label(&series, "empty", "");
    label(&series, "path", "/a b,c=d");
    sample(&series, 1.5, 1600000000123);
    sample(&series, NAN, 1600000001000);
    sample(&series, INFINITY, 1600000002000);
    sample(&series, -INFINITY, 1600000003000);
    sample(&series, stale(), 1600000004000);
    sample(&series, -2, -1);
    tsm_pb_put_bytes(&request, 1, tsm_buf_view(&series));
    tsm_buf_reset(&series);
    label(&series, "job", "x");
    sample(&series, 7, 5);
    tsm_pb_put_bytes(&request, 1, tsm_buf_view(&series));

    struct tsm_points points = {0};
    struct tsm_prometheus_dropped dropped;
    struct tsm_err err = {0};
    assert_int_equal(
        tsm_prometheus_write(TSM_PROMETHEUS_1, tsm_buf_view(&request), &points, &dropped, &err), 0);
    assert_int_equal(dropped.not_finite, 4);
    assert_int_equal(points.n, 7);
    struct tsm_buf lines = {0};
    for (size_t i = 0; i < points.n; i++) {
        assert_true(points.points[i].hash == tsm_hash(points.points[i].raw_key));
        tsm_line_point(&lines, &points.points[i], points.fields);
        tsm_buf_byte(&lines, '\n');
    }
    assert_string_equal(tsm_buf_cstr(&lines),
                        KEY " value=1.5 1600000000123000000\n" KEY
                            " __marker__=\"NaN\" 1600000001000000000\n" KEY
                            " __marker__=\"+Inf\" 1600000002000000000\n" KEY
                            " __marker__=\"-Inf\" 1600000003000000000\n" KEY
                            " __marker__=\"stale\" 1600000004000000000\n" KEY " value=-2 -1000000\n"
                            "prom_metric_not_specified,job=x value=7 5000000\n");
    for (size_t cut = 1; cut < request.len;
         cut++) { /* whatever is left of it: no crash, and never more points */
        tsm_points_reset(&points);
        (void)tsm_prometheus_write(TSM_PROMETHEUS_1, tsm_str((char *)request.data, cut), &points,
                                   &dropped, &err);
        assert_true(points.n <= 7);
    }
    tsm_buf_release(&lines);
    tsm_points_release(&points);
    tsm_buf_release(&request);
    tsm_buf_release(&series);
}

/* Appends what comes of a series. Behind an unknown field its labels take no shortcut. */
static void outcome(struct tsm_str series, bool unknown_first, struct tsm_buf *out)
{
    struct tsm_buf request = {0};
    struct tsm_points points = {0};
    struct tsm_prometheus_dropped d;
    if (unknown_first)
        tsm_pb_put_varint(&request, 9, 0);
    tsm_buf_str(&request, series);
    tsm_pb_wrap(&request, 1, 0);
    int rc = tsm_prometheus_write(TSM_PROMETHEUS_1, tsm_buf_view(&request), &points, &d, NULL);
    tsm_buf_printf(out, "%d %d ", rc, (int)d.invalid.points);
    for (size_t i = 0; i < d.invalid.n; i++)
        tsm_buf_puts(out, d.invalid.list[i].first);
    for (size_t i = 0; i < points.n; i++)
        tsm_line_point(out, &points.points[i], points.fields);
    tsm_points_release(&points);
    tsm_buf_release(&request);
}

static void short_labels_with_any_byte_changed(void **state)
{
    (void)state;
    struct tsm_buf series = {0}, fast = {0}, plain = {0};
    label(&series, "__name__", "up");
    label(&series, "a", "");
    label(&series, "job", "x y");
    sample(&series, 1, 2);
    label(&series, "z", "1");
    for (size_t i = 0; i < 256 * series.len; i++) {
        series.data[i / 256]++;
        tsm_buf_reset(&fast);
        tsm_buf_reset(&plain);
        outcome(tsm_buf_view(&series), false, &fast);
        outcome(tsm_buf_view(&series), true, &plain);
        assert_true(tsm_str_eq(tsm_buf_view(&fast), tsm_buf_view(&plain)));
    }
    assert_string_equal(tsm_buf_cstr(&fast), "0 0 up,__name__=up,job=x\\ y,z=1 value=1 2000000");
    tsm_buf_release(&series);
    tsm_buf_release(&fast);
    tsm_buf_release(&plain);
}

static void versions(void **state)
{
    (void)state;
    static const struct {
        const char *type;
        enum tsm_prometheus_version version;
    } all[] = {
        {"", TSM_PROMETHEUS_1},
        {"application/x-protobuf", TSM_PROMETHEUS_1},
        {"application/x-protobuf;", TSM_PROMETHEUS_1},
        {"application/x-protobuf;proto=prometheus.WriteRequest", TSM_PROMETHEUS_1},
        {"application/x-protobuf;proto=io.prometheus.write.v2.Request", TSM_PROMETHEUS_2},
        {"application/x-protobuf; a=b ; Proto=\"io.prometheus.write.v2.Request\"",
         TSM_PROMETHEUS_2},
        {"application/x-protobuf;proto=io.prometheus.write.v3.Request", TSM_PROMETHEUS_UNKNOWN},
        {"application/x-protobuf;proto=", TSM_PROMETHEUS_UNKNOWN},
    };
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        assert_int_equal(tsm_prometheus_version_of(tsm_str_of(all[i].type)), all[i].version);
}

/* A series of 2.0 with one sample, behind these fields. */
static void series_2(struct tsm_buf *request, struct tsm_str fields, double v, int64_t ms)
{
    struct tsm_buf series = {0};
    tsm_buf_str(&series, fields);
    sample(&series, v, ms);
    tsm_pb_put_bytes(request, 5, tsm_buf_view(&series));
    tsm_buf_release(&series);
}

static void writes_2(void **state)
{
    (void)state;
    static const char *const symbols[] = {"", "__name__", "up", "job", "a b", "C:\\", "x\ny"};
    struct tsm_buf request = {0}, lines = {0};
    series_2(&request, TSM_STR("\x0a\x04\1\2\3\4"), 1, 1);
    series_2(&request, TSM_STR("\x08\1\x0a\x02\2\3\x08\0"), 2, 2); /* in pieces; an empty value */
    series_2(&request, TSM_STR("\x0a\x02\1\2\x1a\0\x22\0\x22\0\x2a\0"), 3, 3);
    series_2(&request, TSM_STR("\x0a\x02\1\2"), NAN, 4);
    series_2(&request, TSM_STR("\x0a\x02\1\2"), 5, INT64_MAX);
    series_2(&request, TSM_STR("\x0a\x03\1\2\3"), 6, 6);     /* a name without a value */
    series_2(&request, TSM_STR("\x0a\x04\1\2\3\7"), 7, 7);   /* no such symbol */
    series_2(&request, TSM_STR("\x0a\x04\1\2\3\5"), 8, 8);   /* a backslash at the end */
    series_2(&request, TSM_STR("\x0a\x04\1\2\3\6"), 9, 9);   /* a newline */
    series_2(&request, TSM_STR("\x0a\x04\3\2\3\4"), 10, 10); /* a label twice */
    series_2(&request, TSM_STR("\x0a\x04\1\2\0\4"), 11, 11); /* a value without a name */
    series_2(&request, TSM_STR("\x0a\x7f"), 12, 12);         /* cut off */
    series_2(&request, TSM_STR("\x0a\x02\1\3"), 13, 13);
    for (size_t i = 0; i < sizeof symbols / sizeof *symbols; i++)
        tsm_pb_put_bytes(&request, 4, tsm_str_of(symbols[i]));

    struct tsm_points points = {0};
    struct tsm_prometheus_dropped dropped;
    struct tsm_str message = tsm_buf_view(&request);
    assert_int_equal(tsm_prometheus_write(TSM_PROMETHEUS_2, message, &points, &dropped, NULL), 0);
    for (size_t i = 0; i < points.n; i++) {
        tsm_line_point(&lines, &points.points[i], points.fields);
        tsm_buf_byte(&lines, '\n');
    }
    assert_string_equal(tsm_buf_cstr(&lines), "up,__name__=up,job=a\\ b value=1 1000000\n"
                                              "up,__name__=up value=2 2000000\n"
                                              "up,__name__=up value=3 3000000\n"
                                              "up,__name__=up __marker__=\"NaN\" 4000000\n"
                                              "job,__name__=job value=13 13000000\n");
    assert_int_equal(dropped.not_finite, 1);
    assert_int_equal(dropped.histograms, 1);
    assert_int_equal(dropped.exemplars, 2);
    assert_int_equal(dropped.invalid.points, 8);
    assert_string_equal(dropped.invalid.list[0].first, "metric \"up\": time outside range");
    assert_int_equal(dropped.invalid.list[0].points, 1);
    assert_int_equal(tsm_prometheus_write(TSM_PROMETHEUS_1, message, &points, &dropped, NULL),
                     TSM_EUSAGE);
    tsm_points_release(&points);
    tsm_buf_release(&request);
    tsm_buf_release(&lines);
}

static void matcher(struct tsm_buf *query, uint64_t type, const char *name, const char *value)
{
    struct tsm_buf b = {0};
    tsm_pb_put_varint(&b, 1, type);
    tsm_pb_put_bytes(&b, 2, tsm_str_of(name));
    tsm_pb_put_bytes(&b, 3, tsm_str_of(value));
    tsm_pb_put_bytes(query, 3, tsm_buf_view(&b));
    tsm_buf_release(&b);
}

static void questions(void **state)
{
    (void)state;
    struct tsm_buf request = {0}, query = {0}, text = {0};
    struct tsm_err err = {0};
    tsm_pb_put_varint(&query, 1, 1000);
    tsm_pb_put_varint(&query, 2, 2000);
    matcher(&query, 0, "__name__", "up \"x\"");
    matcher(&query, 1, "job", "it's");
    matcher(&query, 2, "path", "/a|b");
    matcher(&query, 3, "q", "");
    tsm_pb_put_bytes(&request, 1, tsm_buf_view(&query));
    tsm_buf_reset(&query);
    matcher(&query, 2, "__name__", "a.*");
    tsm_pb_put_bytes(&request, 1, tsm_buf_view(&query));
    tsm_buf_reset(&query);
    matcher(&query, 1, "__name__", "a");
    tsm_pb_put_varint(&query, 2, (uint64_t)INT64_MAX);
    tsm_pb_put_bytes(&request, 1, tsm_buf_view(&query));
    assert_int_equal(tsm_prometheus_read(request.data, request.len, &text, &err), 0);
    assert_string_equal(tsm_buf_cstr(&text),
                        "SELECT \"value\", __marker__::string FROM \"up \\\"x\\\"\" WHERE time >= "
                        "1000000000 AND time <= "
                        "2000000000 AND job::tag != 'it\\'s' "
                        "AND path::tag =~ /^(?:\\/a|b)$/ AND q::tag !~ /^(?:)$/ GROUP BY *; "
                        "SELECT \"value\", __marker__::string FROM /^(?:a.*)$/ WHERE time >= 0 AND "
                        "time <= 0 GROUP BY *; "
                        "SELECT \"value\", __marker__::string FROM /.*/ WHERE time >= 0 AND time "
                        "<= 9223372036854775806 AND "
                        "__name__::tag != 'a' GROUP BY *");
    tsm_buf_reset(&query);
    matcher(&query, 4, "a", "b");
    tsm_buf_reset(&request);
    tsm_pb_put_bytes(&request, 1, tsm_buf_view(&query));
    assert_int_equal(tsm_prometheus_read(request.data, request.len, &text, &err), TSM_EPARSE);
    assert_int_equal(tsm_prometheus_read(NULL, 0, &text, &err), TSM_EPARSE);
    tsm_buf_release(&request);
    tsm_buf_release(&query);
    tsm_buf_release(&text);
}

static void answers(void **state)
{
    (void)state;
    struct tsm_prometheus_answer *a = tsm_prometheus_answer_new();
    struct tsm_sink *s = tsm_prometheus_answer_sink(a);
    struct tsm_tag tags[] = {{TSM_STR("a"), TSM_STR("1")}, {TSM_STR("b"), TSM_STR("")}};
    struct tsm_column_head columns[] = {{TSM_STR("time"), TSM_ROLE_TIME},
                                        {TSM_STR("value"), TSM_ROLE_FIELD},
                                        {TSM_STR("__marker__"), TSM_ROLE_FIELD}};
    struct tsm_series_head head = {
        .name = TSM_STR("m"), .tags = tags, .ntags = 2, .columns = columns, .ncolumns = 3};
    int64_t t[] = {1000000, 2999999, -1, 5000000};
    double v[] = {0.5, 1, 2, 0};
    uint8_t nulls[] = {0, 1, 0, 1}, unmarked[] = {1, 0, 0, 0};
    struct tsm_str markers[] = {TSM_STR(""), TSM_STR("other"), TSM_STR("NaN"), TSM_STR("stale")};
    struct tsm_cells cells[] = {{.type = TSM_TIME, .v.i = t},
                                {.type = TSM_FLOAT, .v.f = v, .nulls = nulls},
                                {.type = TSM_STRING, .v.s = markers, .nulls = unmarked}};
    struct tsm_rows rows = {4, cells};
    assert_int_equal(tsm_sink_statement_begin(s, 0, NULL), 0);
    assert_int_equal(tsm_sink_series_begin(s, &head, NULL), 0);
    assert_int_equal(s->rows(s, &rows, NULL), 0);
    assert_int_equal(tsm_sink_series_end(s, NULL), 0);
    assert_int_equal(tsm_sink_statement_end(s, NULL, NULL), 0);

    struct tsm_buf packed = {0}, got = {0}, series = {0}, result = {0}, want = {0};
    struct tsm_err err;
    assert_int_equal(tsm_prometheus_answer_pack(a, &packed, &err), TSM_OK);
    assert_int_equal(tsm_prometheus_unpack(packed.data, packed.len, 1 << 20, &got, NULL), 0);
    label(&series, "a", "1");
    sample(&series, 0.5, 1);
    sample(&series, 2, -1);
    sample(&series, stale(), 5);
    tsm_pb_put_bytes(&result, 1, tsm_buf_view(&series));
    tsm_pb_put_bytes(&want, 1, tsm_buf_view(&result));
    assert_true(tsm_str_eq(tsm_buf_view(&got), tsm_buf_view(&want)));
    assert_int_equal(tsm_prometheus_unpack(packed.data, packed.len, 3, &got, NULL), TSM_ELIMIT);
    assert_int_equal(
        tsm_prometheus_unpack((const uint8_t *)"\xff\xff\xff\xff\xff\xff", 6, 1 << 20, &got, NULL),
        TSM_EPARSE);
    tsm_prometheus_answer_free(a);

    struct tsm_account account;
    tsm_account_init(&account, NULL, 300);
    tsm_account_enter(&account);
    a = tsm_prometheus_answer_new();
    s = tsm_prometheus_answer_sink(a);
    tsm_sink_statement_begin(s, 0, NULL);
    tsm_sink_series_begin(s, &head, NULL);
    s->rows(s, &rows, NULL);
    assert_int_equal(tsm_sink_series_end(s, NULL), TSM_ELIMIT);
    assert_int_equal(tsm_prometheus_answer_pack(a, &packed, &err), TSM_ELIMIT);
    tsm_prometheus_answer_free(a);
    tsm_account_enter(NULL);
    tsm_buf_release(&packed);
    tsm_buf_release(&got);
    tsm_buf_release(&series);
    tsm_buf_release(&result);
    tsm_buf_release(&want);
}

/* Small messages that become much: both ways end at the limit, long before all is made. */
static void test_limits(void **state)
{
    (void)state;
    static const struct tsm_str query = {"\x0a\x00", 2}, matcher = {"\x1a\x00", 2};
    struct tsm_buf queries = {0}, matchers = {0}, one = {0}, samples = {0};
    for (int i = 0; i < 1 << 20; i++) {
        tsm_buf_str(&queries, query);
        tsm_buf_add(&samples, "\x0a\x02\x12\x00", 4); /* a series with one */
        tsm_buf_str(&matchers, matcher);
    }
    tsm_pb_put_bytes(&one, 1, tsm_buf_view(&matchers));
    for (int i = 0; i < 3; i++) {
        struct tsm_account account;
        struct tsm_buf text = {0};
        struct tsm_points points = {0};
        struct tsm_prometheus_dropped dropped;
        const struct tsm_buf *request = i == 1 ? &one : &queries;
        tsm_account_init(&account, NULL, 1 << 20);
        tsm_account_enter(&account);
        int rc = i < 2 ? tsm_prometheus_read(request->data, request->len, &text, NULL)
                       : tsm_prometheus_write(TSM_PROMETHEUS_1,
                                              tsm_buf_view(i == 2 ? &samples : request), &points,
                                              &dropped, NULL);
        tsm_buf_release(&text);
        tsm_points_release(&points);
        tsm_account_enter(NULL);
        assert_int_equal(rc, TSM_ELIMIT);
        assert_in_range(atomic_load(&account.most), 1 << 20, 4 << 20);
    }
    tsm_buf_release(&queries);
    tsm_buf_release(&matchers);
    tsm_buf_release(&one);
    tsm_buf_release(&samples);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(writes),
        cmocka_unit_test(versions),
        cmocka_unit_test(writes_2),
        cmocka_unit_test(questions),
        cmocka_unit_test(answers),
        cmocka_unit_test(test_limits),
        cmocka_unit_test(short_labels_with_any_byte_changed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
