/*
 * test_ending.c: small queries that make much work. Each gives its answer, is refused, or stops
 * soon after it is ended. The bound is on processor time, so a busy machine does not matter.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <cmocka.h>

#include "base/alloc.h"
#include "base/job.h"
#include "base/time.h"
#include "influxql/parser.h"
#include "query/change/directory.h"
#include "query/context/control.h"
#include "query_cases.h"

constexpr int64_t BEFORE_END = 300 * TSM_MSEC;
constexpr int64_t AFTER_END = 2 * TSM_SEC; /* twice the promise, for builds with sanitizers */

static char dir[] = "/tmp/tsmkit-test-XXXXXX";

/* head; `each` n times, with its number for every #, and `between` between; tail. */
struct list {
    const char *head, *each, *between;
    unsigned n;
    const char *tail;
};

static void put_list(struct tsm_buf *out, struct list l)
{
    tsm_buf_puts(out, l.head ? l.head : "");
    for (unsigned i = 0; i < l.n; i++) {
        tsm_buf_puts(out, i ? l.between : "");
        for (const char *p = l.each; *p; p++)
            if (*p == '#')
                tsm_buf_printf(out, "%u", i);
            else
                tsm_buf_byte(out, (uint8_t)*p);
    }
    tsm_buf_puts(out, l.tail ? l.tail : "");
}

static void put_letters(struct tsm_buf *out, size_t n, uint64_t *seed)
{
    while (n--) {
        *seed = *seed * 6364136223846793005U + 1442695040888963407U;
        tsm_buf_byte(out, (uint8_t) "ab"[*seed >> 63]);
    }
}

static int setup(void **)
{
    static const struct list data[] = {
        {.head = "m v=1 60000000000\nx a=1,b=1 1\nx a=\"s\",b=\"s\" 6000000000000000\n"},
        {"wide ", "f#=1", ",", 60000, " 1\n"},
        {"tags,", "t#=1", ",", 3000, " v=1 1\n"},
        {"", "many,host=h#,k=k v=1 1", "\n", 20000, "\n"},
        {"same s=\"", "a", "", 60000, "\" 1\n"},
    };
    struct tsm_buf lines = {};
    uint64_t seed = 1;
    if (!mkdtemp(dir))
        return -1;
    for (size_t i = 0; i < sizeof data / sizeof *data; i++)
        put_list(&lines, data[i]);
    for (int i = 0; i < 500; i++) {
        tsm_buf_puts(&lines, "text s=\"");
        put_letters(&lines, 10000, &seed);
        tsm_buf_printf(&lines, "\" %d\n", i);
    }
    query_cases_write(dir, "db", "", tsm_buf_view(&lines));
    tsm_buf_release(&lines);
    return 0;
}

static int teardown(void **)
{
    return tsm_fs_remove_tree(&tsm_fs_posix, dir, nullptr);
}

static char *ask(struct tsm_query_control *control, struct tsm_buf *query)
{
    const struct tsm_query_options o = {.fs = &tsm_fs_posix,
                                        .dir = dir,
                                        .database = TSM_STR("db"),
                                        .now = TSM_DAY * 100,
                                        .jobs = 1,
                                        .memory = 512 << 20,
                                        .control = control};
    char *answer = query_answer(&o, tsm_buf_view(query));
    tsm_buf_release(query);
    return answer;
}

static void expect(struct tsm_buf *query, const char *part)
{
    char *answer = ask(&(struct tsm_query_control){}, query);
    if (!strstr(answer, part))
        fail_msg("%.300s lacks %s", answer, part);
    tsm_free(answer);
}

/* ---- answers and refusals -------------------------------------------------------------------- */

static void test_nested_columns_are_followed_once(void **)
{
    static const struct {
        const char *outer, *level, *source, *answer;
    } cases[] = {
        {"SELECT v FROM ", "(SELECT v + v AS v FROM ", "m", ",1099511627776]"},
        {"SELECT sum(v) FROM ", "(SELECT v + v AS v FROM ", "m", ",1099511627776]"},
        {"SELECT v FROM ", "(SELECT v, v FROM ", "m", ",1]"},
        {"SELECT v FROM ", "(SELECT CASE WHEN v > 0 THEN v END AS v FROM ", "m", ",1]"},
        /* The empty first minute counts as 0 through all levels. */
        {"SELECT min(v) FROM ", "(SELECT v + v AS v FROM ",
         "(SELECT count(v) AS v FROM m WHERE time >= 0 AND time < 2m GROUP BY time(1m))", ",0]"},
        /* a and b have two types, which matters only if they reach the answer. */
        {"SELECT count(z) FROM ", "(SELECT a + b AS a, a - b AS b FROM ", "(SELECT a, b FROM x)",
         "{\"statement_id\":0}"},
        {"SELECT count(a) FROM ", "(SELECT a + b AS a, a - b AS b FROM ", "(SELECT a, b FROM x)",
         "has the types float and string"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct tsm_buf query = {};
        put_list(&query, (struct list){cases[i].outer, cases[i].level, "", 40, cases[i].source});
        put_list(&query, (struct list){"", ")", "", 40, ""});
        expect(&query, cases[i].answer);
    }
}

static void test_having_names_a_column_that_reads_its_own_name(void **)
{
    struct tsm_buf query = {};
    tsm_buf_puts(&query, "SELECT sum(n) FROM (SELECT count(v) AS n, g + g AS g FROM m WHERE time "
                         ">= 0 AND time < 5m GROUP BY time(1m), v * 2 AS g HAVING g > 0)");
    expect(&query, ",1]");
}

static void test_costly_patterns_are_refused(void **)
{
    struct tsm_buf query = {};
    tsm_buf_puts(&query, "SELECT count(s) FROM same WHERE s =~ /a[ab]{999}[ab]{999}c/");
    expect(&query, "takes too long on a text of 60000 bytes");
    tsm_buf_puts(&query, "SELECT count(s) FROM same WHERE s =~ /^a[ab]{999}[ab]{999}c|d/");
    expect(&query, "takes too long on a text of 60000 bytes");
    tsm_buf_puts(&query, "SELECT count(s) FROM same WHERE s =~ /a[ab]{9}/");
    expect(&query, ",1]");
    tsm_buf_puts(&query, "SELECT count(s) FROM same WHERE s !~ /^[\\pL\\d]{1,255}$/");
    expect(&query, ",1]");
    put_list(&query, (struct list){"SELECT count(s) FROM same WHERE s =~ /", "a?", "", 17000, "/"});
    expect(&query, "expression too large");
}

static void test_parameters_are_counted_at_each_use(void **)
{
    static char text[1 << 20];
    struct tsm_binding p = {TSM_STR("p"), TSM_TOK_STRING, tsm_str(text, sizeof text)};
    for (unsigned n = 31; n <= 32; n++) {
        struct tsm_buf query = {};
        struct tsm_ast ast;
        struct tsm_err err = {};
        put_list(&query, (struct list){"SELECT v FROM m WHERE ", "s = $p", " OR ", n, ""});
        assert_int_equal(tsm_parse_query_bound(tsm_buf_view(&query), &(struct tsm_bindings){&p, 1},
                                               TSM_DIALECT_1_8, &ast, &err),
                         n == 31 ? TSM_OK : TSM_EPARSE);
        if (n == 32)
            assert_string_equal(err.msg, "the parameters add 32 MiB or more to the query");
        tsm_ast_release(&ast);
        tsm_buf_release(&query);
    }
}

/* ---- ending ---------------------------------------------------------------------------------- */

struct countdown {
    struct tsm_query_control control;
    unsigned steps;
};

static int count_down(void *ctx, struct tsm_err *err)
{
    struct countdown *c = ctx;
    tsm_account_thread.work = TSM_ACCOUNT_STEP; /* so the next step asks again */
    if (c->steps && --c->steps)
        return TSM_OK;
    tsm_control_end(&c->control, TSM_END_KILLED);
    return tsm_control_check(&c->control, 0, err);
}

/* A walk that stops early leaves half a plan, which must never give another answer. */
static void test_an_end_at_any_step_gives_no_wrong_answer(void **)
{
    static const char *const queries[] = {
        "SELECT mean(w), count(w) FROM (SELECT v + v AS w FROM m) WHERE w > 0 GROUP BY host",
        ("SELECT min(n) FROM (SELECT count(v) AS n FROM m WHERE time >= 0 AND time < 3m "
         "GROUP BY time(1m) HAVING n < 5)"),
        "SELECT sum(COALESCE(v, u) + lag(v)) FROM m GROUP BY /./",
        "SELECT elapsed(v) + 1s FROM m",
        "SELECT sum(COALESCE(v, u)) FROM m WHERE host = 'a' + 'b' OR host !~ /x.*/",
        "SELECT g FROM m GROUP BY v * 2 AS g ORDER BY g",
        "SELECT l.v + r.v FROM (SELECT v FROM m) AS l JOIN (SELECT v FROM m) AS r",
        "SELECT count(a) FROM (SELECT a FROM x)",
        "SELECT sum(v), increase(v * 2) FROM m",
        "SELECT sum(v) FROM m",
        "SHOW SERIES FROM m WHERE host = 'a' OR host = ''",
        "EXPLAIN SELECT v FROM m WHERE v > 0",
    };
    for (size_t i = 0; i < sizeof queries / sizeof *queries; i++) {
        struct tsm_buf query = {};
        tsm_buf_puts(&query, queries[i]);
        char *whole = ask(nullptr, &query);
        if (strstr(whole, "\"error\"") && !strstr(whole, "has the types"))
            fail_msg("%s: %s", queries[i], whole);
        for (unsigned steps = 1, left = 0; !left; steps++) {
            struct countdown c = {.steps = steps};
            struct tsm_account account;
            tsm_buf_puts(&query, queries[i]);
            tsm_account_init(&account, nullptr, 0);
            tsm_account_ends(&account, count_down, &c);
            tsm_account_enter(&account);
            tsm_account_thread.work = TSM_ACCOUNT_STEP;
            char *answer = ask(&c.control, &query);
            tsm_account_enter(nullptr);
            left = c.steps;
            if (strcmp(answer, whole) != 0 && (left || !strstr(answer, "query interrupted")))
                fail_msg("%s at step %u: %s", queries[i], steps, answer);
            tsm_free(answer);
        }
        tsm_free(whole);
    }
}

static int64_t processor_time(void)
{
    struct timespec t;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
    return t.tv_sec * TSM_SEC + t.tv_nsec;
}

struct ender {
    struct tsm_job job;
    struct tsm_query_control control;
    enum tsm_query_end how;
    int64_t at; /* processor time */
};

static void *end_later(void *arg)
{
    struct ender *e = arg;
    while (tsm_job_wait(&e->job, 5 * TSM_MSEC))
        if (processor_time() >= e->at)
            tsm_control_end(&e->control, e->how);
    return nullptr;
}

/* A query is its lists, one after the other; those between the first and the last are repeated. */
static const struct shape {
    const char *name;
    struct list first, middle, last;
    unsigned repeats;
} shapes[] = {
    {.name = "columns of a subquery", {.head = "SELECT * FROM (SELECT * FROM wide)"}},
    {.name = "names in a join",
     {"SELECT ", "l.f#", ",", 60000,
      " FROM (SELECT * FROM wide) AS l JOIN (SELECT v FROM m) AS r"}},
    {.name = "unknown names in WHERE",
     {"SELECT ", "f#", ",", 30000, " FROM m WHERE "},
     .last = {"", "u# = ''", " AND ", 30000, ""}},
    {.name = "wildcards in GROUP BY", {"SELECT v FROM tags GROUP BY ", "*", ",", 300000, ""}},
    {.name = "durations in high trees",
     {.head = "SELECT elapsed(v)"},
     {", ", "v", "+", 4900, ""},
     {.head = " FROM m"},
     40},
    {.name = "dates in high trees",
     {.head = "DELETE FROM none WHERE v"},
     {"+ (v", "/2", "", 4900, ")"},
     {.head = " > 0"},
     40},
    {.name = "comparisons with text",
     {.head = "SELECT v FROM m WHERE v = 1"},
     {" OR v", "='a'", "", 4900, ""},
     {},
     40},
    {.name = "series of SHOW", {"SHOW SERIES FROM many WHERE ", "f# = g#", " OR ", 30000, ""}},
    {.name = "measurements of SHOW",
     {"SHOW MEASUREMENTS WHERE ", "host = 'z#'", " OR ", 30000, ""}},
    {.name = "cardinality",
     {"SHOW TAG VALUES EXACT CARDINALITY FROM many WITH KEY = host WHERE ", "host != 'z#'", " AND ",
      30000, ""}},
    {.name = "a pattern over many strings",
     {.head = "SELECT count(s) FROM text WHERE s =~ /a[ab]{999}[ab]{999}c/"}},
};

static void test_shape(void **state)
{
    const struct shape *s = *state;
    struct tsm_buf query = {};
    put_list(&query, s->first);
    for (unsigned i = 0; i < s->repeats; i++)
        put_list(&query, s->middle);
    put_list(&query, s->last);
    struct ender e = {.how = (s - shapes) % 2 ? TSM_END_KILLED : TSM_END_TIMEOUT,
                      .at = processor_time() + BEFORE_END};
    assert_int_equal(tsm_job_start(&e.job, end_later, &e, nullptr), TSM_OK);
    char *answer = ask(&e.control, &query);
    int64_t after = processor_time() - e.at;
    tsm_job_stop(&e.job);
    if (after > AFTER_END)
        fail_msg("went on for %lld ms", (long long)(after / TSM_MSEC));
    /* A fast machine may have the answer by then. */
    const char *error = strstr(answer, "\"error\"");
    if (error && !strstr(error, e.how == TSM_END_KILLED ? "query interrupted" : "query-timeout"))
        fail_msg("%.300s", error);
    tsm_free(answer);
}

int main(void)
{
    enum { OTHERS = 5, SHAPES = sizeof shapes / sizeof *shapes };
    struct CMUnitTest tests[OTHERS + SHAPES] = {
        cmocka_unit_test(test_nested_columns_are_followed_once),
        cmocka_unit_test(test_having_names_a_column_that_reads_its_own_name),
        cmocka_unit_test(test_costly_patterns_are_refused),
        cmocka_unit_test(test_parameters_are_counted_at_each_use),
        cmocka_unit_test(test_an_end_at_any_step_gives_no_wrong_answer),
    };
    for (size_t i = 0; i < SHAPES; i++)
        tests[OTHERS + i] = (struct CMUnitTest){
            .name = shapes[i].name, .test_func = test_shape, .initial_state = (void *)&shapes[i]};
    return cmocka_run_group_tests_name("ending", tests, setup, teardown);
}
