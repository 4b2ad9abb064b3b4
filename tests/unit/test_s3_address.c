/* tests/unit/test_s3_address.c: the URL of a bucket, by options, variables and profiles. No request
 * is sent. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "base/alloc.h"
#include "pool/s3_address.h"
#include "temp_dir.h"

#define AMAZON "https://data.s3.us-east-1.amazonaws.com"
#define GLOBAL "[default]\nendpoint_url = https://global\n"
#define SERVICES                                                       \
    GLOBAL "services = x\n[services x]\nendpoint_url = https://none\n" \
           "s3 =\n  endpoint_url = https://service\ns3_control =\n  endpoint_url = https://none\n"
#define STYLE(name) "s3 =\n  addressing_style = " name "\n"
#define IGNORE "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS="

struct example {
    const char *want;   /* the URL, or the beginning of the error */
    const char *config; /* the text of ~/.aws/config */
    const char *variables[2];
    const char *bucket; /* NULL: "data" */
    struct tsm_pool_options opt;
    bool stored; /* the URL is from a tail */
};

static const struct example examples[] = {
    {.want = AMAZON},
    {"https://global/data", .config = GLOBAL},
    {"https://service/data", .config = SERVICES},
    {"https://all/data", SERVICES, .variables = {"AWS_ENDPOINT_URL=https://all/"}},
    {"https://s3/data", SERVICES, .variables = {"AWS_ENDPOINT_URL=all", "AWS_ENDPOINT_URL_S3=s3"}},
    {"https://global/data", GLOBAL, .variables = {"AWS_ENDPOINT_URL_S3="}},
    {"http://typed/data", .variables = {"AWS_ENDPOINT_URL_S3=s3"}, .opt.endpoint = "http://typed"},
    {"https://global/data", .config = GLOBAL "services=x\n[services x]\nsqs=\n endpoint_url=no\n"},
    {"the profile has 'services = x'", .config = GLOBAL "services = x\n[profile x]\n"},
    {"https://p/data", GLOBAL "[profile p]\nendpoint_url = p", .variables = {"AWS_PROFILE=p"}},

    {AMAZON, SERVICES, .variables = {IGNORE "True", "AWS_ENDPOINT_URL_S3=s3"}},
    {AMAZON, GLOBAL "ignore_configured_endpoint_urls = true", .variables = {"AWS_ENDPOINT_URL=a"}},
    {"https://global/data", GLOBAL "ignore_configured_endpoint_urls = true",
     .variables = {IGNORE "false"}},
    {"https://typed/data", .variables = {IGNORE "true"}, .opt.endpoint = "typed"},

    {"https://data.s3.c.amazonaws.com", .config = "[default]\nregion = c"},
    {"https://data.s3.b.amazonaws.com", "[default]\nregion=c",
     .variables = {"AWS_DEFAULT_REGION=b"}},
    {"https://data.s3.a.amazonaws.com", .variables = {"AWS_DEFAULT_REGION=b", "AWS_REGION=a"}},
    {"https://data.s3.cn-north-1.amazonaws.com.cn", .opt.region = "cn-north-1"},

    {"https://s3.us-east-1.amazonaws.com/a.b.c", .bucket = "a.b.c"},
    {"https://s3.us-east-1.amazonaws.com/Old_one", .bucket = "Old_one"},
    {"https://s3.us-east-1.amazonaws.com/data", .config = "[default]\n" STYLE("path")},
    {"https://global/data", .config = GLOBAL STYLE("auto")},
    {"https://data.global", .config = GLOBAL STYLE("virtual")},
    {"https://global/a.b.c", GLOBAL STYLE("virtual"), .bucket = "a.b.c"},
    {"https://global/data", GLOBAL STYLE("virtual"), .opt.path_style = true},
    {"https://[::1]:9/data", GLOBAL STYLE("virtual"), .opt.endpoint = "[::1]:9"},
    {"https://a.b.c.global", GLOBAL STYLE("path"), .bucket = "a.b.c", .opt.host_style = true},
    {"https://data.s3-accelerate.amazonaws.com", .opt.endpoint = "s3-accelerate.amazonaws.com"},
    {"the profile's addressing_style 'host'", .config = GLOBAL STYLE("host")},

    {AMAZON, SERVICES, .variables = {"AWS_ENDPOINT_URL_S3=s3"}, .stored = true},
    {"https://data.old", GLOBAL STYLE("path"), .opt.endpoint = "old", .stored = true},
    {"https://10.0.0.1/data", .opt.endpoint = "10.0.0.1", .stored = true},
};

static void check(const struct example *x)
{
    struct tsm_s3_account account;
    struct tsm_s3_address address;
    struct tsm_pool_options opt = x->opt;
    struct tsm_err err = {0};
    opt.typed = !x->stored;
    static const char *const inherited[] = {"AWS_ENDPOINT_URL",
                                            "AWS_ENDPOINT_URL_S3",
                                            "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS",
                                            "AWS_PROFILE",
                                            "AWS_REGION",
                                            "AWS_DEFAULT_REGION",
                                            "AWS_CONFIG_FILE",
                                            "AWS_SHARED_CREDENTIALS_FILE"};
    for (size_t i = 0; i < sizeof inherited / sizeof *inherited; i++)
        unsetenv(inherited[i]);
    setenv("HOME", temp_dir, 1);
    setenv("AWS_ACCESS_KEY_ID", "key", 1);
    setenv("AWS_SECRET_ACCESS_KEY", "secret", 1);
    for (size_t i = 0; i < 2 && x->variables[i]; i++)
        putenv((char *)x->variables[i]);
    assert_int_equal(tsm_fs_make_dirs(&tsm_fs_posix, in_temp(".aws"), NULL), TSM_OK);
    assert_int_equal(
        tsm_fs_write_file(&tsm_fs_posix, in_temp(".aws/config"), tsm_str_of(x->config), NULL),
        TSM_OK);
    assert_int_equal(tsm_s3_account_find(&tsm_fs_posix, NULL, opt.region, &account, NULL), TSM_OK);
    if (tsm_s3_address_find(&opt, &account.settings, tsm_str_of(x->bucket ? x->bucket : "data"),
                            &address, &err) == TSM_OK)
        assert_string_equal(address.url, x->want);
    else
        assert_memory_equal(err.msg, x->want, strlen(x->want));
    tsm_free(address.url);
    tsm_s3_account_release(&account);
}

static void addresses(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof examples / sizeof *examples; i++)
        check(&examples[i]);
}

static void a_data_directory_does_not_direct_other_keys(void **state)
{
    (void)state;
    assert_int_equal(tsm_fs_make_dirs(&tsm_fs_posix, in_temp("raft"), NULL), TSM_OK);
    check(&(struct example){AMAZON, .config = SERVICES});
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(addresses, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(a_data_directory_does_not_direct_other_keys, make_temp,
                                        remove_temp),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
