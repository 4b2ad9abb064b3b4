/* tests/unit/test_redact.c: what logs show of a query never has a password in it, however the query
 * is written or miswritten. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <string.h>

#include "base/utf8.h"
#include "influxql/redact.h"

#define SECRET "Tell-nobody"

static const char *shown(struct tsm_buf *b, struct tsm_str text)
{
    tsm_buf_reset(b);
    tsm_query_redact(b, text, NULL);
    return tsm_buf_cstr(b);
}

static void test_texts(void **state)
{
    static const struct {
        const char *text, *shown;
    } cases[] = {
        {"SELECT  mean(v) FROM cpu WHERE host='a'", "SELECT mean(v) FROM cpu WHERE host = 'a'"},
        {"CREATE USER u WITH PASSWORD'" SECRET "' WITH ALL PRIVILEGES;SHOW USERS",
         "CREATE USER u WITH PASSWORD [REDACTED] WITH ALL PRIVILEGES; SHOW USERS"},
        {"SET PASSWORD FOR u='two " SECRET "'", "SET PASSWORD FOR u = [REDACTED]"},
        {"SHOW USERS -- PASSWORD " SECRET, "SHOW USERS"},
        {"SELECT v FROM m WHERE", "SELECT v FROM m WHERE"},
        {"SELECT v FROM \"m\" WHERE", "SELECT v FROM [REDACTED]"},
        {"CREATE USER u WITH PASSWORD $p", "CREATE [REDACTED]"},
        {"CREATE SUBSCRIPTION s ON d.r DESTINATIONS ALL 'http://me:" SECRET
         "@h:1/x@y', 'udp://h:2'",
         "CREATE SUBSCRIPTION s ON d.r DESTINATIONS ALL 'http://[REDACTED]@h:1/x@y', 'udp://h:2'"},
        {"CREATE SUBSCRIPTION s ON d.r DESTINATIONS ANY 'http://h:1?u=me&p=" SECRET "'",
         "CREATE SUBSCRIPTION s ON d.r DESTINATIONS ANY 'http://h:1?[REDACTED]'"},
        {"CREATE SUBSCRIPTION s ON d.r DESTINATIONS ALL http://me:" SECRET "@h:1",
         "CREATE SUBSCRIPTION s ON d.r DESTINATIONS ALL http[REDACTED]"},
        {"", ""},
    };
    struct tsm_buf b = {0};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_string_equal(shown(&b, tsm_str_of(cases[i].text)), cases[i].shown);
    tsm_buf_release(&b);
}

/* Each statement as it is, cut anywhere, and with any one character left out or doubled. */
static void test_miswritten(void **state)
{
    static const char *const texts[] = {
        "CREATE USER u WITH PASSWORD '" SECRET "'",
        "create/**/user/**/\"u\"/**/with\tpassword'" SECRET "'with all privileges",
        "SET PASSWORD FOR \"u = v\" = 'It\\'s " SECRET "'",
        "SHOW DATABASES;SET PASSWORD\nFOR u='" SECRET "';SHOW USERS",
        "SELECT v FROM m WHERE t =~ /it's/; SET PASSWORD FOR u = '" SECRET "'",
        "/* SET PASSWORD FOR u = '" SECRET "' */ SHOW DATABASES",
        "CREATE USER u WITH PASSWORD \"" SECRET "\"",
        ("SET PASSWORD FOR u = " SECRET),
    };
    struct tsm_buf b = {0}, changed = {0};
    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct tsm_str text = tsm_str_of(texts[i]);
        for (size_t k = 0; k <= text.n; k++) {
            assert_null(strstr(shown(&b, tsm_str(text.p, k)), "Tell"));
            for (size_t copies = 0; copies <= 2 && k < text.n; copies += 2) {
                tsm_buf_reset(&changed);
                tsm_buf_add(&changed, text.p, k);
                for (size_t c = 0; c < copies; c++)
                    tsm_buf_byte(&changed, (uint8_t)text.p[k]);
                tsm_buf_add(&changed, text.p + k + 1, text.n - k - 1);
                if (strstr(shown(&b, tsm_buf_view(&changed)), "ell-nob"))
                    fail_msg("%s\nis shown as %s", tsm_buf_cstr(&changed), tsm_buf_cstr(&b));
            }
        }
    }
    tsm_buf_release(&b);
    tsm_buf_release(&changed);
}

static void test_one_line(void **state)
{
    struct tsm_buf b = {0};
    (void)state;
    tsm_utf8_line(&b, TSM_STR("a\tb\n2026 c\r\x1b[2J \x7f\0 \xc3\xa4 \x9b \xc2\x9b \xe2\x80\xa8 "
                              "\xe2\x80\xae \xe2\x82\xac \\"));
    assert_string_equal(
        tsm_buf_cstr(&b),
        "a\tb\\n2026 c\\r\\x1b[2J \\x7f\\x00 \xc3\xa4 \\x9b \\u009b \\u2028 \\u202e "
        "\xe2\x82\xac \\");
    tsm_buf_release(&b);
}

static void test_urls(void **state)
{
    static const struct {
        const char *text, *shown;
    } urls[] =
        {
            {"", ""},
            {"http://h:1/x@y?up=1", "http://h:1/x@y?[REDACTED]"},
            {"unix:/run/a@b", "unix:/run/a@b"},
            {"me:" SECRET "@h", "[REDACTED]@h"},
            {"http://me:a b/c?d#e,f@" SECRET "@h:1/x", "http://[REDACTED]@h:1/x"},
            {"http://me:a@[::1]:1?db=d&P=b@" SECRET "&x=1", "http://[REDACTED]@[::1]:1?[REDACTED]"},
            {"http://a:1?p=" SECRET ",https://me:" SECRET "@b:2,udp://c:3",
             "http://a:1?[REDACTED],https://[REDACTED]@b:2,udp://c:3"},
            {"a:1,me:" SECRET "@b:2", "a:1,[REDACTED]@b:2"},
            {"http://me:12/" SECRET "@h:1", "http://[REDACTED]@h:1"},
            {"http://h?p=a&" SECRET "&db=x", "http://h?[REDACTED]"},
            {"http://h:1/in?token=a," SECRET ":1@b:2", "http://h:1/in?[REDACTED]"},
            {"http://h:1/in?" SECRET, "http://h:1/in?[REDACTED]"},
        },
      values[] = {
          {"http://me:12/" SECRET "@h", "http://[REDACTED]@h"},
          {"me:a@b?c", "me:a@b?c"},
          {"file:///a@b", "file:///a@b"},
          {"s3://c/d@e", "s3://c/d@e"},
          {"--to=http://h?p=" SECRET, "--to=http://h?[REDACTED]"},
      };
    struct tsm_buf b = {0};
    (void)state;
    for (size_t i = 0; i < sizeof urls / sizeof *urls; i++) {
        tsm_buf_reset(&b);
        tsm_url_redact(&b, tsm_str_of(urls[i].text));
        assert_string_equal(tsm_buf_cstr(&b), urls[i].shown);
    }
    for (size_t i = 0; i < sizeof values / sizeof *values; i++) {
        const struct tsm_shown shown = tsm_shown(values[i].text);
        assert_string_equal(shown.text, values[i].shown);
    }
    tsm_buf_release(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_texts),
        cmocka_unit_test(test_miswritten),
        cmocka_unit_test(test_one_line),
        cmocka_unit_test(test_urls),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
