/*
 * tests/unit/test_http_source.c: a SELECT whose points are behind a daemon's POST /source: the
 * answers, who may ask, and a query that ends early.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>

#include "base/alloc.h"
#include "client/client.h"
#include "query/change/directory.h"
#include "query/change/password.h"
#include "query/context/rows_stream.h"
#include "query/exec/source.h"
#include "query_cases.h"
#include "served.h"
#include "temp_dir.h"

static struct tsm_directory *directory;
static const char *data; /* its path */

static int set_up(void **state)
{
    struct tsm_buf lines = {0};
    if (set_up_served(state))
        return -1;
    data = tsm_strdup(in_temp("data"));
    for (int i = 0; i < 20000; i++)
        tsm_buf_printf(&lines, "m,host=h%d,rack=r%d v=%d.5,i=%di %d\n", i % 7, i % 2,
                       i * 7919 % 1009, i % 13, 1000 + i);
    query_cases_write(data, "d", "", tsm_buf_view(&lines));
    tsm_buf_release(&lines);
    struct tsm_directory_options place = {
        .fs = &tsm_fs_posix, .dir = data, .program = "test", .jobs = 1, .memory = 64 << 20};
    directory = tsm_directory_new(&place);
    served.service.backend = tsm_directory_backend(directory);
    return 0;
}

static int tear_down(void **state)
{
    tsm_directory_close(directory, NULL);
    tsm_free((void *)(uintptr_t)data);
    return tear_down_served(state);
}

static struct tsm_query_options options(void)
{
    struct tsm_query_options o = {.fs = &tsm_fs_posix, .dir = data, .database = TSM_STR("d")};
    o.now = 100000;
    o.jobs = 1;
    o.memory = 64 << 20;
    return o;
}

struct http_source {
    struct tsm_client *client;
    struct tsm_query_control *control;
};

static int feed(void *reader, const char *type, const uint8_t *p, size_t n, struct tsm_err *err)
{
    assert_string_equal(type, TSM_ROWS_CONTENT_TYPE);
    return tsm_rows_reader_feed(reader, p, n, err);
}

static int post_question(void *ctx, struct tsm_str question, struct tsm_sink *sink,
                         struct tsm_err *err)
{
    const struct http_source *s = ctx;
    const struct tsm_client_request r = {.path = "/source?consistency=strong",
                                         .body = question,
                                         .accept = TSM_ROWS_CONTENT_TYPE,
                                         .control = s->control,
                                         .take = feed,
                                         .ctx = tsm_rows_reader_new(sink)};
    uint64_t rows;
    int rc = tsm_client_call(s->client, &r, NULL, err);
    if (rc == TSM_OK)
        rc = tsm_rows_reader_end(r.ctx, &rows, err);
    tsm_rows_reader_free(r.ctx);
    return rc;
}

/* The answer of a query whose points come from the server. */
static char *ask_far(const char *user, struct tsm_query_control *control, const char *query)
{
    char url[64];
    struct tsm_query_options o = options();
    struct tsm_client *c;
    snprintf(url, sizeof url, "http://127.0.0.1:%u", tsm_api_port(served.server));
    struct tsm_client_options to = {.url = url, .user = user, .password = user ? "x" : NULL};
    assert_int_equal(tsm_client_new(&to, &c, NULL), TSM_OK);
    struct tsm_remote_source remote = {.ctx = &(struct http_source){c, control},
                                       .ask = post_question};
    tsm_remote_source_init(&remote);
    o.source = &remote.source;
    o.control = control;
    char *answer = query_answer(&o, tsm_str_of(query));
    tsm_client_free(c);
    return answer;
}

static void assert_far(const char *user, const char *query, const char *part)
{
    char *got = ask_far(user, NULL, query);
    if (!strstr(got, part))
        fail_msg("'%s' is not in: %.500s", part, got);
    tsm_free(got);
}

static void test_answers(void **state)
{
    static const char *const queries[] = {
        "SELECT * FROM m", /* longer than what the server keeps in memory */
        "SELECT mean(v), max(i) FROM /m/ WHERE host != 'h1' GROUP BY time(10us), rack fill(none)",
        "SELECT median(x) FROM (SELECT v * 2 AS x FROM m LIMIT 200) GROUP BY host",
        "SELECT v FROM none",
    };
    struct tsm_query_options near = options();
    (void)state;
    start_server(NULL);
    for (size_t i = 0; i < sizeof queries / sizeof *queries; i++) {
        char *want = query_answer(&near, tsm_str_of(queries[i])),
             *got = ask_far(NULL, NULL, queries[i]);
        assert_string_equal(got, want);
        tsm_free(want);
        tsm_free(got);
    }
    assert_true(wait_no_tasks());
    stop_server();
}

static void change(const char *text)
{
    struct tsm_query_options o = options();
    char *answer = query_answer(&o, tsm_str_of(text));
    assert_null(strstr(answer, "error"));
    tsm_free(answer);
}

static void test_rights(void **state)
{
    struct tsm_buf b = {0};
    (void)state;
    change("CREATE USER root WITH PASSWORD 'x' WITH ALL PRIVILEGES; CREATE USER reader WITH "
           "PASSWORD 'x'; CREATE USER other WITH PASSWORD 'x'; GRANT READ ON d TO reader");
    start_server(with_auth);
    assert_far("root", "SELECT count(v) FROM m", "20000");
    assert_far("reader", "SELECT count(v) FROM m", "20000");
    assert_far("other", "SELECT count(v) FROM m", "not authorized: this needs READ on d");
    assert_int_equal(ask("POST /source HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\n1", &b),
                     401);
    tsm_buf_release(&b);
    stop_server();
}

static void test_ends(void **state)
{
    struct tsm_query_control control = {.end = TSM_END_KILLED};
    (void)state;
    start_server(NULL);
    char *got = ask_far(NULL, &control, "SELECT count(v) FROM m");
    assert_non_null(strstr(got, "query interrupted"));
    tsm_free(got);
    stop_server();
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_answers),
                                       cmocka_unit_test(test_rights), cmocka_unit_test(test_ends)};
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
