/*
 * tests/unit/test_crowd.c: clients that want all there is of the HTTP server: its threads, its
 * places for queries, its time for passwords. Others are served all the same, and who looks after
 * the server above all.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "base/time.h"
#include "query/change/password.h"
#include "sys/machine.h"
#include "served.h"

enum { MANY = 200, SOCKETS = 4096 };

#define WAIT GET("/query?q=SHOW+STATS") /* for release_queries() */

static int ask_from(int fd, const char *text, struct tsm_buf *out)
{
    say(fd, text);
    int status = hear(fd, out);
    close(fd);
    return status;
}

/* The queries that a server of this machine runs at a time. */
static size_t places(void)
{
    return tsm_cpu_count() < 2 ? 16 : 8 * tsm_cpu_count();
}

/* One client has half of the places, however much it asks for; with two of them all are taken, and
 * the operator gets in. */
static void test_queries_that_take_long(void **state)
{
    struct tsm_buf b = {0};
    size_t many = places() + 4;
    int fd[SOCKETS];
    (void)state;
    if (2 * many > SOCKETS) {
        print_message("# skip too many CPUs for the sockets of this test\n");
        skip();
    }
    start_server(NULL);
    hold_queries();
    for (size_t i = 0; i < many; i++) {
        fd[i] = dial_from(2);
        say(fd[i], WAIT);
    }
    assert_int_equal(wait_holding(places() / 2), places() / 2);
    assert_int_equal(ask(GET("/query?q=SHOW+USERS"), &b), 200);
    for (size_t i = many; i < 2 * many; i++) {
        fd[i] = dial_from(3);
        say(fd[i], WAIT);
    }
    assert_int_equal(wait_holding(places()), places());
    assert_int_equal(ask(GET("/query?q=SHOW+QUERIES"), &b), 200);
    assert_has(&b, "SHOW STATS");
    assert_int_equal(ask(GET("/query?q=KILL+QUERY+12345"), &b), 200);
    assert_has(&b, "no such query id: 12345");
    assert_int_equal(ask_from(dial_local(), GET("/query?q=SHOW+USERS"), &b), 200);
    assert_int_equal(ask(WRITE, &b), 204);
    release_queries();
    for (size_t i = 0; i < 2 * many; i++) {
        assert_int_equal(hear(fd[i], &b), 200);
        close(fd[i]);
    }
    stop_server();
    tsm_buf_release(&b);
}

/* Queries that nobody waits for are answered at once, seen by SHOW QUERIES, and run a few at a
 * time. */
static void test_queries_in_the_background(void **state)
{
    struct tsm_buf b = {0};
    (void)state;
    start_server(NULL);
    hold_queries();
    for (int i = 0; i < MANY; i++)
        assert_int_equal(ask(GET("/query?async=true&q=SHOW+STATS"), &b), 204);
    assert_int_equal(tsm_tasks_count(served.tasks), MANY);
    assert_int_equal(wait_holding(places() / 4), places() / 4);
    assert_int_equal(ask(GET("/query?q=SHOW+USERS"), &b), 200);
    for (uint64_t id = places(); id < MANY; id++)
        (void)tsm_tasks_kill(served.tasks, id, NULL);
    release_queries();
    assert_true(wait_no_tasks());
    hold_queries();
    assert_int_equal(ask(GET("/query?async=true&q=SHOW+STATS"), &b), 204);
    assert_int_equal(wait_holding(1), 1);
    release_queries();
    stop_server(); /* while the last ones may still run */
    tsm_buf_release(&b);
}

/* More readers that have stopped than there are threads for them: the slowest one's query makes
 * room. */
static void test_slow_readers(void **state)
{
    struct tsm_buf b = {0};
    size_t n = places() + 112 + 10;
    int fd[SOCKETS];
    (void)state;
    if (n > SOCKETS) {
        print_message("# skip too many CPUs for the sockets of this test\n");
        skip();
    }
    start_server(NULL);
    for (size_t i = 0; i < n; i++) {
        fd[i] = dial_slow();
        say(fd[i], GET("/query?q=SHOW+DATABASES;SHOW+DATABASES"));
    }
    assert_int_equal(ask(GET("/query?q=SHOW+USERS"), &b), 200);
    assert_int_equal(hear(fd[n - 1], &b), 200); /* one that reads is served to its end */
    assert_true(b.len > 4000000);
    for (size_t i = 0; i < n; i++)
        close(fd[i]);
    assert_true(wait_no_tasks());
    stop_server();
    tsm_buf_release(&b);
}

/* ---- connections
 * --------------------------------------------------------------------------------- */

static void with_few_connections(struct served_options *o)
{
    o->http.max_connections = 20;
}

static bool is_closed(int fd)
{
    char byte;
    return recv(fd, &byte, 1, MSG_DONTWAIT) == 0;
}

/* Above the limit the one that has been idle for the longest goes, and never one that is being
 * served. */
static void test_too_many_connections(void **state)
{
    struct tsm_buf b = {0};
    int fd[100], writer, closed = 0;
    (void)state;
    start_server(with_few_connections);
    set_mode(LATER);
    writer = dial();
    say(writer, WRITE);
    assert_int_equal(wait_pending(1), 1);
    for (int i = 0; i < 100; i++) {
        fd[i] = dial();
        if (i % 3 == 0)
            say(fd[i], "GET /ping HTTP/1.1\r\nHos"); /* to send the rest never */
    }
    assert_int_equal(ask(GET("/ping"), &b), 204);
    assert_int_equal(ask_from(dial_local(), GET("/ping"), &b), 204);
    assert_int_equal(release_pending(), 1);
    assert_int_equal(hear(writer, &b), 204);
    set_mode(TAKE);
    for (int i = 0; i < 100; i++)
        closed += is_closed(fd[i]);
    assert_in_range(closed, 100 - 20, 99);
    for (int i = 0; i < 100; i++)
        close(fd[i]);
    close(writer);
    stop_server();
    tsm_buf_release(&b);
}

/* ---- passwords
 * ----------------------------------------------------------------------------------- */

static void add_user(const char *name, bool admin, unsigned cost)
{
    struct tsm_buf hash = {0};
    assert_int_equal(tsm_password_hash(TSM_STR("right"), cost, &hash, NULL), TSM_OK);
    assert_int_equal(
        tsm_meta_create_user(&served.meta, tsm_str_of(name), tsm_buf_view(&hash), admin, NULL),
        TSM_OK);
    tsm_buf_release(&hash);
}

#define LOGIN(name, password) GET("/query?q=SHOW+USERS&u=" name "&p=" password)

/* Logins are looked at one after the other, and whoever is known already does not wait for them. */
static void test_wrong_passwords(void **state)
{
    struct tsm_buf b = {0};
    int fd[MANY], answered = 0;
    (void)state;
    add_user("boss", true, 10);
    start_server(with_auth);
    assert_int_equal(ask(LOGIN("boss", "right"), &b), 200);
    for (int i = 0; i < MANY; i++) {
        fd[i] = dial_from(2);
        say(fd[i], LOGIN("boss", "wrong"));
    }
    static char large[700000] =
        "POST /write?db=db&u=boss&p=right HTTP/1.1\r\nHost: x\r\nContent-Length: 600000\r\n\r\n";
    size_t head = strlen(large);
    for (size_t i = 0; i < 600000; i += 20)
        memcpy(large + head + i, "cpu value=1 1      \n", 20);
    int writer = dial();
    put(writer, large, head + 600000);
    assert_int_equal(hear(writer, &b), 204);
    close(writer);
    assert_int_equal(ask_from(dial_from(3), LOGIN("boss", "left"), &b),
                     401); /* its turn comes before the 200 end */
    for (int i = 0; i < MANY; i++) {
        char byte;
        answered += recv(fd[i], &byte, 1, MSG_DONTWAIT | MSG_PEEK) == 1;
    }
    assert_true(answered < MANY);
    for (int i = 0; i < MANY; i++)
        close(fd[i]);
    stop_server();
    tsm_buf_release(&b);
}

/* Processor time of this process, the server's included, for a login that fails. */
static double cost_of(const char *request)
{
    struct tsm_buf b = {0};
    struct timespec from, to;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &from);
    assert_int_equal(ask(request, &b), 401);
    assert_has(&b, "{\"error\":\"authorization failed\"}");
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &to);
    tsm_buf_release(&b);
    return (double)(to.tv_sec - from.tv_sec) * 1e9 + (double)(to.tv_nsec - from.tv_nsec);
}

/* Nobody learns from a wrong password whether there is a user of that name. */
static void test_unknown_names(void **state)
{
    (void)state;
    start_server(with_auth);
    (void)cost_of(LOGIN("boss", "wrong")); /* the first one has the users read */
    double known = cost_of(LOGIN("boss", "wrong")), unknown = cost_of(LOGIN("nobody", "wrong"));
    double right = cost_of(LOGIN("nobody", "right")); /* boss has it */
    if (unknown < known / 2 || unknown > known * 2 || right < known / 2)
        fail_msg("%.0f ns for a name that there is, %.0f and %.0f for one that there is not", known,
                 unknown, right);
    stop_server();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_queries_that_take_long),
        cmocka_unit_test(test_queries_in_the_background),
        cmocka_unit_test(test_slow_readers),
        cmocka_unit_test(test_wrong_passwords),
        cmocka_unit_test(test_unknown_names),
        cmocka_unit_test(test_too_many_connections),
    };
    return cmocka_run_group_tests(tests, set_up_served, tear_down_served);
}
