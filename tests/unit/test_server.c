/*
 * tests/unit/test_server.c: the HTTP server with a service of the test's own behind it: writes that
 * wait, fail and come late; readers that are slow or go away; bodies, heads and methods that are
 * wrong; the end of the server while all of this goes on.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <arpa/inet.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/time.h"
#include "base/wait.h"
#include "api/call.h"
#include "http/request.h"
#include "served.h"
#include "temp_dir.h"

/* ---- tests
 * --------------------------------------------------------------------------------------- */

static void test_writes(void **state)
{
    struct tsm_buf b = {0};
    (void)state;
    start_server(NULL);
    set_mode(TAKE);
    assert_int_equal(ask(WRITE, &b), 204);
    assert_has(&b, "X-Tsmkit-Version: ");
    assert_string_equal(served.last, "cpu value=1 1");
    set_mode(BUSY);
    assert_int_equal(ask(WRITE, &b), 503);
    assert_has(&b, "Retry-After: ");
    assert_has(&b, "{\"error\":\"too much on its way\"}");
    set_mode(UNKNOWN);
    assert_int_equal(ask(WRITE, &b), 504);
    set_mode(REJECT);
    assert_int_equal(ask(WRITE, &b), 400);
    assert_has(&b, "{\"error\":\"partial write: points beyond retention policy dropped=2\"}");
    set_mode(TAKE);
    stop_server();
    tsm_buf_release(&b);
}

/* Writes that wait hold no thread: with two of them, a dozen wait and others are answered
 * meanwhile. */
static void test_writes_that_wait(void **state)
{
    struct tsm_buf b = {0};
    int fd[12];
    (void)state;
    start_server(NULL);
    set_mode(LATER);
    for (int i = 0; i < 12; i++) {
        fd[i] = dial();
        say(fd[i], WRITE);
    }
    assert_int_equal(wait_pending(12), 12);
    assert_int_equal(ask("GET /ping HTTP/1.1\r\nHost: x\r\n\r\n", &b), 204);
    set_mode(TAKE);
    assert_int_equal(ask(WRITE, &b), 204);
    assert_int_equal(release_pending(), 12);
    for (int i = 0; i < 12; i++) {
        assert_int_equal(hear(fd[i], &b), 204);
        close(fd[i]);
    }
    /* A client that is gone by the time of its answer. */
    set_mode(LATER);
    int gone = dial();
    say(gone, WRITE);
    assert_int_equal(wait_pending(1), 1);
    close(gone);
    assert_int_equal(release_pending(), 1);
    set_mode(TAKE);
    stop_server();
    tsm_buf_release(&b);
}

static atomic_bool has_room;

static int await_room(void *ctx, size_t bytes, bool routed, int64_t until, struct tsm_err *err)
{
    (void)ctx, (void)bytes, (void)routed;
    while (until && !atomic_load(&has_room))
        tsm_sleep(TSM_MSEC, NULL);
    return until ? TSM_OK : tsm_err_set(err, TSM_EBUSY, "no room");
}

/* One write for each processor waits for memory, and the others for one of these workers. */
static void test_senders_that_leave_while_they_wait(void **state)
{
    enum { SENDERS = 60 };
    struct tsm_buf b = {0};
    int fd[SENDERS];
    (void)state;
    served.service.await_room = await_room;
    start_server(NULL);
    set_mode(LATER);
    for (int i = 0; i < SENDERS; i++)
        say(fd[i] = dial(), WRITE);
    for (int i = 0; i < 30000 && atomic_load(served.server->writes_waiting) < SENDERS; i++)
        tsm_sleep(TSM_MSEC, NULL);
    assert_int_equal(atomic_load(served.server->writes_waiting), SENDERS);
    for (int i = 0; i < SENDERS; i++) {
        struct linger reset = {.l_onoff = i % 2};
        assert_int_equal(setsockopt(fd[i], SOL_SOCKET, SO_LINGER, &reset, sizeof reset), 0);
        close(fd[i]);
        assert_int_equal(ask(GET("/ping"), &b), 204);
    }
    atomic_store(&has_room, true);
    assert_int_equal(wait_pending(SENDERS), SENDERS);
    release_pending();
    set_mode(TAKE);
    stop_server();
    served.service.await_room = NULL;
    tsm_buf_release(&b);
}

static void test_keep_alive(void **state)
{
    struct tsm_buf b = {0};
    (void)state;
    start_server(NULL);
    int fd = dial();
    for (int i = 0; i < 50; i++) {
        say(fd, WRITE);
        assert_int_equal(hear(fd, &b), 204);
        say(fd,
            "POST /write?db=nope HTTP/1.1\r\nHost: x\r\nContent-Length: 13\r\n\r\ncpu value=1 1");
        assert_int_equal(hear(fd, &b), 404);
        say(fd, "GET /query?q=SELECT HTTP/1.1\r\nHost: x\r\n\r\n");
        assert_int_equal(hear(fd, &b), 400);
    }
    /* Byte by byte, and in chunks. */
    for (const char *p = WRITE; *p; p++)
        put(fd, p, 1);
    assert_int_equal(hear(fd, &b), 204);
    say(fd, "POST /write?db=db HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n4\r\ncpu "
            "\r\n9\r\nvalue=2 2\r\n0\r\n\r\n");
    assert_int_equal(hear(fd, &b), 204);
    assert_string_equal(served.last, "cpu value=2 2");
    /* The connection outlasts the chunks, and a line feed in their data is no end of a line. */
    for (const char *p =
             "POST /write?db=db HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n"
             "1\r\n\n\r\nd\r\ncpu value=3 3\r\n0\r\n\r\n";
         *p; p++)
        put(fd, p, 1);
    assert_int_equal(hear(fd, &b), 204);
    assert_string_equal(served.last, "cpu value=3 3");
    say(fd, WRITE);
    assert_int_equal(hear(fd, &b), 204);
    close(fd);
    stop_server();
    tsm_buf_release(&b);
}

static void fill(struct tsm_buf *b, size_t n)
{
    memset(tsm_buf_room(b, n), 'x', n);
    b->len += n;
}

/* The status of a request with a URL and a header that are so long, and with so many parameters. */
static int ask_long(size_t url, const char *header, size_t value, size_t parameters)
{
    struct tsm_buf head = {0}, b = {0};
    tsm_buf_puts(&head, "GET /ping?");
    for (size_t i = 0; i < parameters; i++)
        tsm_buf_puts(&head, "a=&");
    fill(&head, url);
    tsm_buf_printf(&head, " HTTP/1.1\r\nHost: x\r\n%s: ", header);
    fill(&head, value);
    tsm_buf_puts(&head, "\r\n\r\n");
    int fd = dial();
    put(fd, (char *)head.data, head.len);
    int status = hear(fd, &b);
    close(fd);
    tsm_buf_release(&head);
    tsm_buf_release(&b);
    return status;
}

static void test_long_heads(void **state)
{
    enum { MOST = 256 << 10 };
    (void)state;
    start_server(NULL);
    assert_int_equal(ask_long(200 << 10, "X", 1, 0), 204);
    assert_int_equal(ask_long(0, "X", 1, 60000), 204);
    assert_int_equal(ask_long(0, "X", 200 << 10, 0), 204);
    assert_int_equal(ask_long(MOST, "X", 1, 0), 414);
    assert_int_equal(ask_long(4 * MOST, "X", 1, 0), 414);
    assert_int_equal(ask_long(0, "X", 4 * MOST, 0), 431);
    assert_int_equal(ask_long(0, "X-Request-Id", 100 << 10, 0),
                     431); /* the answer would repeat it */
    assert_int_equal(ask_long(0, "Origin", 100 << 10, 0), 431);
    /* Where the head just fits, and an answer beside it does not, there is one all the same. */
    for (size_t n = MOST - 10000; n < MOST; n += 97)
        assert_int_not_equal(ask_long(n, "X", 1, 0), 0);
    stop_server();
}

static void test_wrong_requests(void **state)
{
    struct tsm_buf b = {0}, big = {0};
    (void)state;
    start_server(NULL);
    static const struct {
        const char *text;
        int status; /* 0: with any, or none */
    } cases[] = {
        {"GET /nothing HTTP/1.1\r\nHost: x\r\n\r\n", 404},
        {"PUT /write HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\nabc", 405},
        {"nonsense\r\n\r\n", 0},
        {"GET / HTTP/9.9\r\n\r\n", 0},
        {"GET /ping\r\n\r\n", 0},
        {"\r\n\r\n\r\n", 0},
        {"POST /write?db=db HTTP/1.1\r\nHost: x\r\nContent-Length: -1\r\n\r\n", 0},
        {"POST /write?db=db HTTP/1.1\r\nHost: x\r\nContent-Length: 99999999999999999999\r\n\r\n",
         0},
        {"POST /write?db=db HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n", 0},
        {"POST /write?db=db HTTP/1.1\r\nHost: x\r\nContent-Length: 99999999\r\n\r\n", 413},
        {"POST /write?db=db HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: "
         "1048577\r\n\r\n",
         413},
        {"POST /api/v2/query HTTP/1.1\r\nHost: x\r\nContent-Length: 6\r\n\r\nfrom()", 403},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        int fd = dial();
        say(fd, cases[i].text);
        if (cases[i].status)
            assert_int_equal(hear(fd, &b), cases[i].status);
        close(fd);
    }
    /* A body that is larger than was said to be allowed, in chunks: no length tells. */
    fill(&big, 0x10000);
    int fd = dial();
    say(fd, "POST /write?db=db HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n");
    for (int i = 0; i < 30; i++) {
        say(fd, "10000\r\n");
        put(fd, (char *)big.data, 0x10000);
        say(fd, "\r\n");
    }
    say(fd, "0\r\n\r\n");
    assert_int_equal(hear(fd, &b), 413);
    close(fd);
    assert_int_equal(ask(WRITE, &b), 204);
    stop_server();
    tsm_buf_release(&b);
    tsm_buf_release(&big);
}

/* Requests of which a proxy may see another end: what comes behind them is never taken for a
 * request. */
static void test_hidden_requests(void **state)
{
#define HEAD "POST /write?db=db HTTP/1.1\r\nHost: x\r\n"
#define HIDDEN "GET /ping?verbose=1 HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"
    static const char *const cases[] = {
        HEAD "Content-Length: 5\r\nContent-Length: 62\r\n\r\nm v=1",
        HEAD "Transfer-Encoding: xchunked\r\nContent-Length: 5\r\n\r\nm v=1",
        HEAD "Transfer-Encoding: chunked\r\nTransfer-Encoding: identity\r\n\r\n0\r\n\r\n",
        HEAD "Transfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n",
        HEAD "Transfer-Encoding:\x0b"
             "chunked\r\n\r\n0\r\n\r\n",
        HEAD "Transfer-Encoding : chunked\r\n\r\n",
        HEAD "Content-Length : 62\r\n\r\n",
        HEAD "Content-Length: 62\r\n 0\r\n\r\n",
        HEAD "X: a\rContent-Length: 62\r\n\r\n",
        HEAD "Host: y\r\nContent-Length: 0\r\n\r\n",
        "POST /write?db=db HTTP/1.0\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
        NULL, /* the others need not be refused */
        HEAD "Content-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
        HEAD "Transfer-Encoding: chunked\r\nContent-Length: 5\r\n\r\n0\r\n\r\n",
        HEAD " Content-Length: 62\r\n\r\n",
        HEAD "Content-: 0\r\n Length\r\n\r\n",
        HEAD "X: a\r\n b\r\n\r\n",
        HEAD "X: a\nContent-Length: 0\r\n\r\n",
        HEAD "Content-Length: 0\n\r\n",
        HEAD "Content-Length: 0\r\n\n",
        "GET /ping HTTP/1.1\nHost: x\r\n\r\n",
        HEAD "X: a \nContent-Length: 0\r\n\r\n",
        HEAD "Transfer-Encoding: chunked\r\n\r\n5\nm v=1\n0\n\n",
        HEAD "Transfer-Encoding: chunked\r\n\r\n6\r\nm v=1\r\n0\r\n\r\n",
        HEAD "Transfer-Encoding: chunked\r\n\r\n5\r\nm v=1\r\n0\r\nX: y\n\r\n",
        HEAD "Transfer-Encoding: chunked\r\n\r\n5;x\nm v=1\r\n0\r\n\r\n",
    };
    struct tsm_buf b = {0};
    (void)state;
    start_server(NULL);
    bool refused = true;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        if (!cases[i]) {
            refused = false;
            continue;
        }
        int fd = dial();
        say(fd, cases[i]);
        say(fd, HIDDEN);
        hear_all(fd, &b);
        close(fd);
        if (strstr((char *)b.data, "\"version\""))
            fail_msg("the request behind this one is answered: %s", cases[i]);
        if (refused)
            assert_has(&b, "HTTP/1.1 400 ");
    }
    stop_server();
    tsm_buf_release(&b);
}

/* Heads that are long, have odd but sound headers, and come in small pieces. */
static void test_sound_heads(void **state)
{
    struct tsm_buf b = {0}, text = {0};
    (void)state;
    start_server(NULL);
    tsm_buf_puts(
        &text, "POST /write?db=db HTTP/1.1\r\nhOST:x\r\nEmpty:\r\nBlanks: \t \r\nBehind: x \t \r\n"
               "Content-Length:  13\r\ncontent-length: 13\r\nText: \xc3\xa4\tb:c\r\n");
    for (int i = 0; i < 200; i++)
        tsm_buf_printf(&text, "X-%d: %0*d\r\n", i, i, i);
    tsm_buf_puts(&text, "\r\ncpu value=1 1");
    for (size_t piece = 1; piece <= text.len; piece = piece * 7 + 1) {
        int fd = dial();
        for (size_t at = 0; at < text.len; at += piece)
            put(fd, (char *)text.data + at, text.len - at < piece ? text.len - at : piece);
        assert_int_equal(hear(fd, &b), 204);
        say(fd, WRITE);
        assert_int_equal(hear(fd, &b), 204);
        close(fd);
    }
    stop_server();
    tsm_buf_release(&b);
    tsm_buf_release(&text);
}

/* What comes in a stream is whole, however slowly it is read, and others are served meanwhile. */
static void test_slow_readers(void **state)
{
    struct tsm_buf b = {0}, first = {0};
    int fd[6];
    (void)state;
    start_server(NULL);
    for (int i = 0; i < 6; i++) {
        fd[i] = dial_slow();
        say(fd[i], SHOW);
    }
    assert_int_equal(ask("GET /ping HTTP/1.1\r\nHost: x\r\n\r\n", &b), 204);
    assert_int_equal(ask(WRITE, &b), 204);
    for (int i = 0; i < 6; i++) {
        assert_int_equal(hear(fd[i], &b), 200);
        assert_has(&b, "\r\nTransfer-Encoding: chunked\r\n");
        assert_true(b.len > 15000000);
        if (i == 0)
            tsm_buf_str(&first, tsm_buf_view(&b));
        else
            assert_int_equal(b.len, first.len);
        close(fd[i]);
    }
    stop_server();
    tsm_buf_release(&b);
    tsm_buf_release(&first);
}

/* A reader that goes away ends its query. */
static void test_readers_that_go(void **state)
{
    struct tsm_buf b = {0};
    (void)state;
    start_server(NULL);
    for (int i = 0; i < 10; i++) {
        int fd = dial();
        say(fd, SHOW);
        if (i % 2) {
            char some[1000];
            assert_true(recv(fd, some, sizeof some, 0) > 0);
        }
        close(fd);
    }
    assert_true(wait_no_tasks());
    assert_int_equal(ask(SHOW, &b), 200);
    stop_server();
    tsm_buf_release(&b);
}

/* A reader that has stopped reading: KILL QUERY ends its query, and so does the end of the server.
 * */
static void test_readers_that_stop(void **state)
{
    struct tsm_buf b = {0};
    (void)state;
    start_server(NULL);
    for (int round = 0; round < 2; round++) {
        int fd = dial_slow();
        say(fd, SHOW);
        for (int i = 0; i < 3000 && !tsm_tasks_count(served.tasks); i++)
            usleep(1000);
        if (round == 0) {
            for (uint64_t id = 1; id < 1000; id++)
                (void)tsm_tasks_kill(served.tasks, id, NULL);
            assert_true(wait_no_tasks());
        } else {
            stop_server();
        }
        close(fd);
    }
    tsm_buf_release(&b);
}

static void test_idle_connections(void **state)
{
    struct tsm_buf b = {0};
    struct rlimit limit;
    enum { MANY = 2000 };
    static int fd[MANY];
    (void)state;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur < 2 * MANY + 100) {
        print_message("# skip the limit of open files is too low\n");
        skip();
    }
    start_server(NULL);
    for (int i = 0; i < MANY; i++)
        fd[i] = dial();
    for (int i = 0; i < MANY; i += 100)
        say(fd[i], "GET /pi"); /* half a head */
    for (int i = 50; i < MANY; i += 100)
        say(fd[i],
            "POST /write?db=db HTTP/1.1\r\nHost: x\r\nContent-Length: 13\r\n\r\ncpu va"); /* half a body */
    for (int i = 0; i < 20; i++)
        assert_int_equal(ask(WRITE, &b), 204);
    say(fd[50], "lue=7 7");
    assert_int_equal(hear(fd[50], &b), 204);
    say(fd[100], "ng HTTP/1.1\r\nHost: x\r\n\r\n");
    assert_int_equal(hear(fd[100], &b), 204);
    stop_server();
    for (int i = 0; i < MANY; i++)
        close(fd[i]);
    tsm_buf_release(&b);
}

/* The head of a write with a body of n bytes, and the body but for its last byte. */
static int begin_write(size_t n)
{
    struct tsm_buf b = {0};
    int fd = dial();
    tsm_buf_printf(
        &b, "POST /write?db=db HTTP/1.1\r\nHost: x\r\nContent-Length: %zu\r\n\r\ncpu s=\"", n);
    memset(tsm_buf_room(&b, n), 'x', n);
    b.len += n - 7 - 4;
    tsm_buf_puts(&b, "\" 1");
    put(fd, (const char *)b.data, b.len);
    tsm_buf_release(&b);
    return fd;
}

/* When all requests together hold too much, the large one that asks for more is refused, alone. */
static void test_memory_of_requests(void **state)
{
    static struct tsm_account all;
    struct tsm_buf b = {0};
    (void)state;
    tsm_account_init(&all, NULL, 1 << 20);
    served.service.requests = &all;
    start_server(NULL);
    int first = begin_write(900000);
    for (int i = 0; i < 3000 && atomic_load(&all.held) < 900000; i++)
        usleep(10000);
    assert_int_equal(ask(WRITE, &b), 204);
    int second = begin_write(700000);
    say(second, "2");
    assert_int_equal(hear(second, &b), 503);
    assert_has(&b, "Retry-After: ");
    assert_has(&b, "all requests together have reached their memory limit of 1048576 bytes");
    assert_int_equal(ask(WRITE, &b), 204);
    say(first, "2");
    assert_int_equal(hear(first, &b), 204);
    close(first);
    close(second);
    stop_server();
    assert_int_equal(atomic_load(&all.held), 0);
    served.service.requests = NULL;
    tsm_buf_release(&b);
}

static void with_little_memory(struct served_options *o)
{
    o->api.query_memory = 1 << 20;
}

/* What a query takes before it runs counts, too. */
static void test_memory_of_parameters(void **state)
{
    static const char start[] = "q=SHOW+QUERIES&params={\"a\":[0";
    struct tsm_buf b = {0}, body = {0};
    (void)state;
    start_server(with_little_memory);
    tsm_buf_puts(&body, start);
    for (int i = 0; i < 100000; i++)
        tsm_buf_puts(&body, ",0");
    tsm_buf_puts(&body, "]}");
    int fd = dial();
    tsm_buf_printf(
        &b,
        "POST /query HTTP/1.1\r\nHost: x\r\nContent-Type: application/x-www-form-urlencoded\r\n"
        "Content-Length: %zu\r\n\r\n",
        body.len);
    tsm_buf_str(&b, tsm_buf_view(&body));
    put(fd, (const char *)b.data, b.len);
    assert_int_equal(hear(fd, &b), 400);
    assert_has(&b, "the query needs more than its memory limit of 1048576 bytes");
    close(fd);
    stop_server();
    tsm_buf_release(&body);
    tsm_buf_release(&b);
}

/* The socket needs no credentials; a second server does not take it from the first. */
static void test_socket(void **state)
{
    struct tsm_buf b = {0};
    struct sockaddr_un a = {.sun_family = AF_UNIX};
    struct tsm_api *second;
    struct tsm_err err;
    (void)state;
    start_server(with_auth);
    memcpy(a.sun_path, served.socket_path, strlen(served.socket_path) + 1);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&a, sizeof a), 0);
    say(fd, WRITE);
    assert_int_equal(hear(fd, &b), 204);
    close(fd);
    assert_int_equal(ask(WRITE, &b), 403); /* there is no admin, and nobody has logged in */
    struct served_options o = {.http = {.socket_path = served.socket_path}};
    assert_int_equal(tsm_api_start(&o.http, &o.api, &served.service, NULL, &second, &err),
                     TSM_ELOCKED);
    stop_server();
    assert_int_not_equal(access(served.socket_path, F_OK), 0);
    o = (struct served_options){.http = {.bind = "nonsense"}};
    assert_int_equal(tsm_api_start(&o.http, &o.api, &served.service, NULL, &second, &err),
                     TSM_EUSAGE);
    tsm_buf_release(&b);
}

static void ask_for_figures(void *status, const char *message)
{
    struct tsm_buf b = {0};
    if (!strstr(message, "connections at a time"))
        return;
    int fd = dial_local();
    say(fd, GET("/debug/vars"));
    *(int *)status = hear(fd, &b);
    close(fd);
    tsm_buf_release(&b);
}

static int early_status;

static void with_early_client(struct served_options *o)
{
    o->http.log = ask_for_figures;
    o->http.log_ctx = &early_status;
}

/* Clients that have waited are served before the start returns. The start tells of a low limit at
 * that time, so the log can be such a client. */
static void test_request_during_start(void **state)
{
    static struct tsm_account all;
    (void)state;
    tsm_account_init(&all, NULL, 1 << 20);
    served.service.requests = &all;
    start_server(with_early_client);
    stop_server();
    served.service.requests = NULL;
    assert_int_equal(early_status, 200);
}

static void test_reload(void **state)
{
    struct tsm_buf b = {0};
    struct served_options o = {
        .http = {
            .bind = "127.0.0.1:0", .socket_path = served.socket_path, .threads = 2, .max_body = 5}};
    (void)state;
    start_server(NULL);
    int fd = dial();
    say(fd, WRITE);
    assert_int_equal(hear(fd, &b), 204);
    assert_int_equal(tsm_api_reload(served.server, &o.http, &o.api, NULL), TSM_OK);
    say(fd, WRITE);
    assert_int_equal(hear(fd, &b), 413);
    close(fd);
    stop_server();
    tsm_buf_release(&b);
}

/* Writes that wait when the server stops get their answer first. */
static void *release_soon(void *arg)
{
    (void)arg;
    usleep(300000);
    release_pending();
    return NULL;
}

static void test_stop_waits_for_writes(void **state)
{
    pthread_t thread;
    int fd;
    (void)state;
    start_server(NULL);
    set_mode(LATER);
    fd = dial();
    say(fd, WRITE);
    assert_int_equal(wait_pending(1), 1);
    pthread_create(&thread, NULL, release_soon, NULL);
    stop_server();
    pthread_join(thread, NULL);
    close(fd);
    set_mode(TAKE);
}

/* A thread that is not the server's holds the last reference to a request, and frees it slowly. */
static struct {
    pthread_t thread;
    struct tsm_application app;
    void (*release)(struct tsm_request *r);
    atomic_bool begun, ended;
} last;

static void release_slowly(struct tsm_request *r)
{
    atomic_store(&last.begun, true);
    tsm_sleep(300 * TSM_MSEC, NULL);
    last.release(r);
    atomic_store(&last.ended, true);
}

static void *leave_last(void *request)
{
    struct tsm_request *r = request;
    tsm_request_status(r, 204);
    tsm_request_answer(r);
    while (atomic_load(&r->refs) > 1)
        tsm_sleep(TSM_MSEC, NULL);
    last.app = *r->app;
    last.release = last.app.release;
    last.app.release = release_slowly;
    r->app = &last.app;
    tsm_request_leave(r);
    return NULL;
}

static void answer_elsewhere(struct tsm_request *r)
{
    pthread_create(&last.thread, NULL, leave_last, r);
}

static void test_stop_waits_until_requests_are_freed(void **state)
{
    static const struct tsm_route route = {"GET", "/last", TSM_ROUTE_WAITS, answer_elsewhere};
    static const struct tsm_routes routes = {.list = &route, .n = 1};
    struct tsm_buf answer = {0};
    (void)state;
    served.more = &routes;
    start_server(NULL);
    served.more = NULL;
    assert_int_equal(ask(GET("/last"), &answer), 204);
    for (int i = 0; i < 30000 && !atomic_load(&last.begun); i++)
        tsm_sleep(TSM_MSEC, NULL);
    assert_true(atomic_load(&last.begun));
    stop_server();
    bool ended = atomic_load(&last.ended);
    pthread_join(last.thread, NULL);
    tsm_buf_release(&answer);
    assert_true(ended);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_writes),
        cmocka_unit_test(test_writes_that_wait),
        cmocka_unit_test(test_senders_that_leave_while_they_wait),
        cmocka_unit_test(test_keep_alive),
        cmocka_unit_test(test_long_heads),
        cmocka_unit_test(test_wrong_requests),
        cmocka_unit_test(test_hidden_requests),
        cmocka_unit_test(test_sound_heads),
        cmocka_unit_test(test_slow_readers),
        cmocka_unit_test(test_readers_that_go),
        cmocka_unit_test(test_readers_that_stop),
        cmocka_unit_test(test_idle_connections),
        cmocka_unit_test(test_memory_of_requests),
        cmocka_unit_test(test_memory_of_parameters),
        cmocka_unit_test(test_socket),
        cmocka_unit_test(test_request_during_start),
        cmocka_unit_test(test_reload),
        cmocka_unit_test(test_stop_waits_for_writes),
        cmocka_unit_test(test_stop_waits_until_requests_are_freed),
    };
    return cmocka_run_group_tests(tests, set_up_served, tear_down_served);
}
