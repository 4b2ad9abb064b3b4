/*
 * tests/unit/test_http_rights.c: who may do what over HTTP: endpoints of other modules, and web
 * pages of other origins. What each endpoint of the API needs stands in tests/interop/access.test,
 * and what each statement needs in test_access.c.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "api/routes.h"
#include "http/request.h"
#include "query/change/password.h"
#include "served.h"

static void add_user(const char *name, bool admin)
{
    struct tsm_buf hash = {0};
    assert_int_equal(tsm_password_hash(TSM_STR("x"), 4, &hash, NULL), TSM_OK);
    assert_int_equal(
        tsm_meta_create_user(&served.meta, tsm_str_of(name), tsm_buf_view(&hash), admin, NULL),
        TSM_OK);
    tsm_buf_release(&hash);
}

/* ---- endpoints of other modules
 * ------------------------------------------------------------------ */

static void say_context(struct tsm_request *r)
{
    tsm_request_status(r, TSM_HTTP_OK);
    tsm_buf_puts(&r->text, r->ctx);
}

/* A table that is handed in is served beside the API's own, with the same credentials. */
static void test_more_routes(void **state)
{
    static const struct tsm_route list[] = {
        {"GET", "/cluster/open", 0, say_context},
        {"GET", "/cluster/closed", TSM_API_LOGIN, say_context},
    };
    static char context[] = "of the cluster";
    static const struct tsm_routes more = {.list = list, .n = 2, .ctx = context};
    struct tsm_buf b = {0};
    (void)state;
    served.more = &more;
    start_server(with_auth);
    assert_int_equal(ask(GET("/cluster/open"), &b), 200);
    assert_has(&b, "of the cluster");
    assert_int_equal(ask(GET("/cluster/closed"), &b), 401);
    assert_int_equal(ask(GET("/cluster/closed?u=reader&p=x"), &b), 200);
    assert_int_equal(ask("PUT /cluster/open HTTP/1.1\r\nHost: x\r\n\r\n", &b), 405);
    assert_has(&b, "Allow: GET, HEAD\r\n");
    assert_int_equal(ask(GET("/ping"), &b), 204);
    stop_server();
    served.more = NULL;
    tsm_buf_release(&b);
}

/* ---- web pages
 * ----------------------------------------------------------------------------------- */

static void allow_grafana(struct served_options *o)
{
    o->http.allow_origins = "https://other, http://grafana:3000";
}

/* What browsers send with a request that a page makes them send, and whether it may drop a
 * database. */
static void test_web_pages(void **state)
{
#define DROP " /query?q=DROP+DATABASE+x HTTP/1.1\r\nContent-Length: 0\r\nConnection: close\r\n"
    static const struct {
        const char *request;
        bool may;
    } cases[] = {
        {"GET" DROP "Host: x\r\n", true}, /* curl */
        {"POST" DROP "Host: localhost\r\nUser-Agent: Mozilla/5.0\r\n", true},
        {"GET" DROP "Host: localhost:8086\r\nSec-Fetch-Site: none\r\n",
         true}, /* typed by the user */
        {"GET" DROP "Host: 127.0.0.1:8086\r\nSec-Fetch-Site: same-origin\r\n", true},
        {"POST" DROP "Host: localhost:8086\r\nOrigin: http://localhost:8086\r\n", true},
        {"POST" DROP "Host: [::1]:8086\r\nOrigin: http://[::1]:8086\r\n", true},
        {"GET" DROP "Host: localhost:8086\r\nSec-Fetch-Site: cross-site\r\n", false}, /* an image */
        {"GET" DROP "Host: localhost:8086\r\nSec-Fetch-Site: same-site\r\n", false},
        {"GET" DROP "Host: 10.0.0.1:8086\r\nReferer: http://evil/page\r\n", false},
        {"GET" DROP "Host: 10.0.0.1:8086\r\nUser-Agent: Mozilla/5.0\r\n",
         false}, /* with no-referrer */
        {"POST" DROP "Host: localhost:8086\r\nOrigin: http://evil\r\n", false},
        {"POST" DROP "Host: localhost:8086\r\nOrigin: http://evil.localhost:8086\r\n", false},
        {"POST" DROP "Host: localhost:8086\r\nOrigin: null\r\n", false},
        /* The page's own name leads to us now. */
        {"POST" DROP
         "Host: evil:8086\r\nOrigin: http://evil:8086\r\nSec-Fetch-Site: same-origin\r\n",
         false},
        {"GET" DROP "Host: evil.127.0.0.1.nip:8086\r\nSec-Fetch-Site: same-origin\r\n", false},
        {"GET" DROP "Host: notlocalhost:8086\r\nSec-Fetch-Site: same-origin\r\n", false},
        {"POST" DROP
         "Host: influx:8086\r\nOrigin: http://grafana:3000\r\nSec-Fetch-Site: cross-site\r\n",
         true},
        {"POST" DROP
         "Host: influx:8086\r\nOrigin: http://grafana:300\r\nSec-Fetch-Site: cross-site\r\n",
         false},
    };
    struct tsm_buf b = {0};
    (void)state;
    start_server(allow_grafana);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        int fd = dial();
        say(fd, cases[i].request);
        say(fd, "\r\n");
        int status = hear(fd, &b);
        close(fd);
        if (status != (cases[i].may ? 200 : 403))
            fail_msg("%d: %s", status, cases[i].request);
    }
    /* Writes are changes; a read is answered, but the page's script may not see that. */
    assert_int_equal(ask("POST /write?db=db HTTP/1.1\r\nHost: localhost\r\nOrigin: "
                         "http://evil\r\nContent-Length: 5\r\n\r\nm v=1",
                         &b),
                     403);
    assert_int_equal(
        ask("GET /query?q=SHOW+USERS HTTP/1.1\r\nHost: localhost\r\nOrigin: http://evil\r\n\r\n",
            &b),
        200);
    assert_null(strstr(tsm_buf_cstr(&b), "Access-Control"));
    stop_server();
    tsm_buf_release(&b);
}

/* A page of ours under a name that somebody may have forged. It may change something when its
 * reader has logged in: the forger's page could not. */
static void test_own_page(void **state)
{
#define OWN "Host: db.example:8086\r\nOrigin: http://db.example:8086\r\n"
    struct tsm_buf b = {0};
    (void)state;
    start_server(with_auth);
    assert_int_equal(ask("POST" DROP OWN "Authorization: Basic YWRtaW46eA==\r\n\r\n", &b), 200);
    assert_int_equal(ask("POST" DROP OWN "\r\n", &b), 401);
    assert_has(&b, "WWW-Authenticate: Basic");
    /* A script that asks for the password itself does not want the browser's window. */
    assert_int_equal(ask("POST" DROP OWN "X-Requested-With: XMLHttpRequest\r\n\r\n", &b), 401);
    assert_null(strstr(tsm_buf_cstr(&b), "WWW-Authenticate"));
    stop_server();
    start_server(NULL);
    assert_int_equal(ask("POST" DROP OWN "\r\n", &b), 403);
    stop_server();
    tsm_buf_release(&b);
}

static int set_up(void **state)
{
    int failed = set_up_served(state);
    add_user("admin", true);
    add_user("reader", false);
    return failed;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_web_pages),
        cmocka_unit_test(test_own_page),
        cmocka_unit_test(test_more_routes),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down_served);
}
