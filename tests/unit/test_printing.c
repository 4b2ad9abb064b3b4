/*
 * test_printing.c: JSON that several threads have printed has the bytes of a single job's, which
 * prints nothing ahead.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/time.h"
#include "query_cases.h"
#include "result/writer.h"
#include "temp_dir.h"

enum { HOSTS = 600, STEPS = 112, SHORT_SERIES = 9000, LONG_TAG = 3000, MEMORY = 128 << 20 };
enum printed { NONE, SOME, ALL };

struct client {
    struct tsm_buf text;
    struct tsm_query_control control;
    size_t kill_at; /* bytes; 0: never */
};

static struct tsm_sink writer; /* its own callbacks */
static size_t plain_rows, printed_rows, whole_series;

static int on_rows(struct tsm_sink *s, const struct tsm_rows *rows, struct tsm_err *err)
{
    plain_rows += rows->n;
    return writer.rows(s, rows, err);
}

static int on_printed(struct tsm_sink *s, struct tsm_printed rows, size_t n, struct tsm_err *err)
{
    printed_rows += n;
    return writer.printed_rows(s, rows, n, err);
}

static int on_series(struct tsm_sink *s, const struct tsm_printed_series *all, size_t n,
                     bool *taken, struct tsm_err *err)
{
    int rc = writer.printed_series(s, all, n, taken, err);
    whole_series += *taken ? n : 0;
    return rc;
}

static int put(void *ctx, const void *p, size_t n, struct tsm_err *err)
{
    struct client *c = ctx;
    (void)err;
    tsm_buf_add(&c->text, p, n);
    if (c->kill_at && c->text.len >= c->kill_at)
        tsm_control_end(&c->control, TSM_END_KILLED);
    return TSM_OK;
}

static int ask(struct client *c, const char *query, struct tsm_result_options how, unsigned jobs)
{
    struct tsm_query_options o = {.fs = &tsm_fs_posix,
                                  .dir = in_temp("data"),
                                  .database = TSM_STR("db"),
                                  .now = STEPS * TSM_SEC - 1,
                                  .jobs = jobs,
                                  .memory = MEMORY,
                                  .control = &c->control};
    struct tsm_output out;
    struct tsm_err err = {0};
    tsm_output_init_put(&out, put, c);
    how.format = TSM_FORMAT_JSON;
    struct tsm_sink *s = tsm_result_writer_new(&how, &out);
    writer = *s;
    s->rows = on_rows;
    s->printed_rows = on_printed;
    s->printed_series = on_series;
    plain_rows = printed_rows = whole_series = 0;
    int rc = tsm_query_run(&o, tsm_str_of(query), s, NULL, &err);
    assert_int_equal(tsm_result_writer_finish(s, &err), TSM_OK);
    assert_int_equal(tsm_output_flush(&out, &err), TSM_OK);
    tsm_output_release(&out);
    return rc;
}

static void check(const char *query, struct tsm_result_options how, enum printed want,
                  size_t kill_at)
{
    struct client one = {.kill_at = kill_at}, many = {.kill_at = kill_at};
    int rc = kill_at ? TSM_EQUERY : how.row_limit ? TSM_ESTOP : TSM_OK;
    assert_int_equal(ask(&one, query, how, 1), rc);
    assert_true(plain_rows && !printed_rows);
    assert_int_equal(ask(&many, query, how, 5), rc);
    if (want != (!printed_rows ? NONE : plain_rows ? SOME : ALL))
        fail_msg("%s: %zu rows printed ahead, %zu not", query, printed_rows, plain_rows);
    if (!tsm_str_eq(tsm_buf_view(&one.text), tsm_buf_view(&many.text)))
        fail_msg("%s: the answers differ", query);
    tsm_buf_release(&one.text);
    tsm_buf_release(&many.text);
}

static const struct tsm_result_options compact;

static void check_forms(const char *query, enum printed want)
{
    static const struct tsm_result_options forms[] = {
        {.epoch_unit = TSM_MSEC},          {.pretty = true},   {.chunk_rows = 7},
        {.chunk_rows = 1, .pretty = true}, {.row_limit = 401},
    };
    for (size_t i = 0; i < sizeof forms / sizeof *forms; i++)
        check(query, forms[i], want, 0);
}

static void rows_of_many_groups(void **state)
{
    (void)state;
    check_forms("SELECT * FROM m GROUP BY host ORDER BY time DESC LIMIT 1", ALL);
    check_forms("SELECT s, rack, f, f FROM m GROUP BY * LIMIT 9 tz('Asia/Kolkata')", ALL);
    check("SELECT * FROM weeks GROUP BY host LIMIT 3; SELECT i FROM m, weeks GROUP BY * LIMIT 1",
          compact, ALL, 0);
}

static void rows_of_one_group(void **state)
{
    (void)state;
    check("SELECT host, rack, i FROM m", compact, ALL, 0);
    check("SELECT i FROM m", (struct tsm_result_options){.chunk_rows = 10000}, ALL, 0);
    check("SELECT i FROM m", (struct tsm_result_options){.row_limit = 12345}, ALL, 0);
}

static void rows_of_short_series(void **state)
{
    (void)state;
    check("SELECT * FROM short WHERE i != 3", compact, ALL, 0);
    struct client whole = {0}, sliced = {0};
    assert_int_equal(ask(&whole, "SELECT * FROM short WHERE i > 5", compact, 5), TSM_OK);
    assert_int_equal(ask(&sliced, "SELECT * FROM short WHERE i > 5 LIMIT 99999", compact, 5),
                     TSM_OK);
    assert_true(tsm_str_eq(tsm_buf_view(&whole.text), tsm_buf_view(&sliced.text)));
    tsm_buf_release(&whole.text);
    tsm_buf_release(&sliced.text);
}

static void aggregates(void **state)
{
    (void)state;
    check_forms("SELECT mean(f), max(i), mean(f) FROM m GROUP BY time(10s), *", ALL);
    check_forms("SELECT count(s) FROM m GROUP BY time(10s), host", SOME); /* most need fill() */
    check("SELECT 2 * sum(i) FROM m GROUP BY time(1m), host", compact, NONE, 0);
}

/* A single job needs two waves for so many groups. */
static void whole_series_at_once(void **state)
{
    (void)state;
    check("SELECT sum(i), max(i) FROM short WHERE time < 8 GROUP BY time(4ns), host", compact, ALL,
          0);
    assert_in_range(whole_series, SHORT_SERIES * 9 / 10, SHORT_SERIES);
    check("SELECT mean(i) FROM m, weeks GROUP BY time(1m), * fill(none) SLIMIT 700", compact, ALL,
          0);
}

static void whole_series_within_their_limit(void **state)
{
    static const char *const within[] = {
        "SELECT * FROM short GROUP BY host ORDER BY time DESC LIMIT 1",
        "SELECT i FROM short GROUP BY host",
    };
    (void)state;
    for (size_t i = 0; i < sizeof within / sizeof *within; i++) {
        check(within[i], compact, ALL, 0);
        assert_in_range(whole_series, SHORT_SERIES * 9 / 10, SHORT_SERIES);
    }
    check("SELECT i FROM short, short GROUP BY host LIMIT 3", compact, ALL, 0);
    check("SELECT i FROM weeks GROUP BY host", compact, ALL, 0); /* a group has two shards */
    check("SELECT i FROM short GROUP BY host LIMIT 1 SLIMIT 700 SOFFSET 200", compact, ALL, 0);
}

static void rows_that_change_later(void **state)
{
    (void)state;
    check("SELECT i * 2 FROM m GROUP BY host LIMIT 2", compact, NONE, 0);
    check("SELECT i, missing FROM m GROUP BY host LIMIT 2", compact, NONE, 0);
    check("SELECT i FROM m GROUP BY host LIMIT 2 OFFSET 1", compact, NONE, 0);
    check("SELECT i, f FROM m GROUP BY host fill(7) LIMIT 4", compact, NONE, 0);
    check("SELECT i FROM m GROUP BY host ORDER BY i LIMIT 2", compact, NONE, 0);
    check("SELECT * FROM (SELECT i FROM weeks GROUP BY host)", compact, NONE, 0);
}

static void text_beyond_memory(void **state)
{
    (void)state;
    check("SELECT * FROM long GROUP BY host", compact, SOME, 0);
}

static void error_in_the_middle(void **state)
{
    (void)state;
    check("SELECT i FROM m", compact, ALL, 100000);
    check("SELECT * FROM m GROUP BY host LIMIT 5", (struct tsm_result_options){.pretty = true}, ALL,
          1);
    /* Whole series are given many at a time, so this answer may end a few of them later. */
    struct client killed = {.kill_at = 1};
    assert_int_equal(ask(&killed, "SELECT * FROM short GROUP BY host LIMIT 5", compact, 5),
                     TSM_EQUERY);
    assert_in_range(whole_series, 1, SHORT_SERIES / 2);
    assert_non_null(strstr(tsm_buf_cstr(&killed.text), "}],\"error\":"));
    tsm_buf_release(&killed.text);
}

static int set_up(void **state)
{
    struct tsm_buf b = {0};
    make_temp(state);
    for (int h = 0; h < HOSTS; h++) {
        for (int t = 0; t < STEPS; t++) {
            tsm_buf_printf(&b, "m,host=h<%d%s i=%di", h, h % 9 ? ",rack=é" : "", h * t - 50);
            if ((h + t) % 3)
                tsm_buf_printf(&b, ",f=%d.25,b=%c", t, "tf"[h % 2]);
            if (h % 5 == 0 || t < 10)
                tsm_buf_printf(&b, ",s=\"\\\"%d\"", t);
            tsm_buf_printf(&b, " %d000000000\n", t);
        }
        for (int t = 0; t < 4; t++)
            tsm_buf_printf(&b, "weeks,host=h%d i=%di %d00000000000000%d\n", h, t, t / 2, t);
        for (int t = 0; t < 3; t++)
            tsm_buf_printf(&b, "long,host=h%d,tag=%0*d v=1 %d\n", h, LONG_TAG, h, t);
    }
    for (int i = 0; i < 8 * SHORT_SERIES; i++)
        tsm_buf_printf(&b, "short,host=h%d i=%di %d\n", i / 8, i % 7, i % 8);
    query_cases_write(in_temp("data"), "db", "", tsm_buf_view(&b));
    tsm_buf_release(&b);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rows_of_many_groups),
        cmocka_unit_test(rows_of_one_group),
        cmocka_unit_test(rows_that_change_later),
        cmocka_unit_test(text_beyond_memory),
        cmocka_unit_test(error_in_the_middle),
        cmocka_unit_test(rows_of_short_series),
        cmocka_unit_test(aggregates),
        cmocka_unit_test(whole_series_at_once),
        cmocka_unit_test(whole_series_within_their_limit),
    };
    return cmocka_run_group_tests(tests, set_up, remove_temp);
}
