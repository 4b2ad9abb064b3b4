/* tests/unit/test_pool.c: pools: names of objects, a folder, and the answers of an S3-compatible
 * store. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <cmocka.h>

#include "pool/pool.h"
#include "pool/s3_answer.h"
#include "pool/s3_redirect.h"
#include "temp_dir.h"

static void names(void **state)
{
    (void)state;
    static const struct {
        const char *text, *part;
    } cases[] = {{"plant", "plant"},
                 {"a b/c+~", "a~20b~2Fc~2B~7E"},
                 {"..", "~2E."},
                 {"ä", "~C3~A4"},
                 {"", ""}};
    static const char *const wrong[] = {"~", "~2", "a~2g", "~c3"};
    struct tsm_buf b = {0}, back = {0};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        tsm_buf_reset(&b);
        tsm_buf_reset(&back);
        tsm_pool_add_part(&b, tsm_str_of(cases[i].text));
        assert_string_equal(tsm_buf_cstr(&b), cases[i].part);
        assert_true(tsm_pool_read_part(tsm_buf_view(&b), &back));
        assert_string_equal(tsm_buf_cstr(&back), cases[i].text);
    }
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_false(tsm_pool_read_part(tsm_str_of(wrong[i]), &back));
    tsm_buf_release(&b);
    tsm_buf_release(&back);
}

/* What stands in the tail of an evicted file finds the objects again. */
static void urls_of_stores(void **state)
{
    (void)state;
    static const char *const urls[] = {"http://a:1,http://b:2", "http://a:1,http://b:2/group-1",
                                       "https://a,https://b/x/y?replicas=3"};
    for (size_t i = 0; i < sizeof urls / sizeof *urls; i++) {
        struct tsm_pool *p;
        struct tsm_pool_options opt = {.fs = &tsm_fs_posix, .url = urls[i]};
        assert_int_equal(tsm_pool_open(&opt, &p, NULL), TSM_OK);
        assert_string_equal(p->url, urls[i]);
        tsm_pool_free(p);
    }
    struct tsm_pool *p;
    struct tsm_pool_options wrong = {.fs = &tsm_fs_posix, .url = "http://a:1/x y"};
    assert_int_equal(tsm_pool_open(&wrong, &p, NULL), TSM_EUSAGE);
}

static int take(void *ctx, const uint8_t *p, size_t n, struct tsm_err *err)
{
    (void)err;
    tsm_buf_add(ctx, p, n);
    return TSM_OK;
}

static void a_folder(void **state)
{
    (void)state;
    struct tsm_buf url = {0}, got = {0};
    struct tsm_pool *p;
    struct tsm_pool_entries list = {0};
    uint64_t size;
    tsm_buf_printf(&url, "file://%s/", temp_dir);
    struct tsm_pool_options opt = {.fs = &tsm_fs_posix, .url = tsm_buf_cstr(&url)};
    assert_int_equal(tsm_pool_open(&opt, &p, NULL), TSM_OK);
    assert_int_equal(tsm_pool_put_bytes(p, "a/b/2", TSM_STR("0123456789"), NULL), TSM_OK);
    assert_int_equal(tsm_pool_put_bytes(p, "a/b/2", TSM_STR("abcdefgh"), NULL), TSM_OK);
    assert_int_equal(tsm_pool_put_bytes(p, "a/b.1", TSM_STR(""), NULL), TSM_OK);
    assert_int_equal(tsm_pool_put_bytes(p, "c/1", TSM_STR("x"), NULL), TSM_OK);

    assert_int_equal(p->get(p, "a/b/2", 2, 3, take, &got, NULL), TSM_OK);
    assert_string_equal(tsm_buf_cstr(&got), "cde");
    assert_int_equal(p->get(p, "a/b/2", 6, 3, take, &got, NULL), TSM_ECORRUPT);
    assert_int_equal(p->get(p, "a/b/3", 0, 3, take, &got, NULL), TSM_ENOTFOUND);
    assert_int_equal(tsm_pool_get_bytes(p, "a/b/2", 7, &got, NULL), TSM_ELIMIT);
    assert_int_equal(tsm_pool_get_bytes(p, "a/b/2", 8, &got, NULL), TSM_OK);
    assert_int_equal(p->head(p, "a/b/2", &size, NULL), TSM_OK);
    assert_int_equal(size, 8);
    assert_int_equal(p->head(p, "nosuch", &size, NULL), TSM_ENOTFOUND);

    assert_int_equal(p->list(p, "a/b", &list, NULL), TSM_OK);
    assert_int_equal(list.n, 2);
    assert_string_equal(list.items[0].name, "a/b.1"); /* by bytes, as a bucket has it */
    assert_int_equal(tsm_pool_find(&list, "a/b/2")->size, 8);
    assert_null(tsm_pool_find(&list, "c/1"));
    tsm_pool_entries_release(&list);

    assert_int_equal(p->remove(p, "a/b/2", NULL), TSM_OK);
    assert_int_equal(p->remove(p, "a/b/2", NULL), TSM_OK);
    assert_false(tsm_fs_exists(&tsm_fs_posix, in_temp("a/b"))); /* an empty folder goes */
    assert_true(tsm_fs_exists(&tsm_fs_posix, in_temp("a/b.1")));
    tsm_pool_free(p);
    tsm_buf_release(&url);
    tsm_buf_release(&got);
}

static void lists_of_a_bucket(void **state)
{
    (void)state;
    static const char answer[] =
        "<?xml version=\"1.0\"?><ListBucketResult "
        "xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"><Name>pool</Name>"
        "<IsTruncated>true</IsTruncated><NextContinuationToken>a&amp;b=</NextContinuationToken>"
        "<Contents><Key>p/1</Key><LastModified>2020-09-13T12:26:40.000Z</LastModified><Size>7</"
        "Size></"
        "Contents>"
        "<Contents><Size>8</Size><LastModified>2020-09-13T12:26:41Z</LastModified><Key>p/2</Key></"
        "Contents>"
        "</ListBucketResult>";
    static const char *const wrong[] = {
        "", "<html>", "<ListBucketResult><Contents><Key>a</Key></Contents></ListBucketResult>",
        "<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>"};
    struct tsm_pool_entries list = {0};
    struct tsm_buf more = {0};
    assert_int_equal(tsm_s3_read_list(TSM_STR(answer), &list, &more, NULL), TSM_OK);
    assert_string_equal(tsm_buf_cstr(&more), "a&b=");
    assert_int_equal(list.n, 2);
    assert_string_equal(list.items[1].name, "p/2");
    assert_int_equal(list.items[0].size, 7);
    assert_int_equal(list.items[0].time, 1600000000000000000);
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_int_equal(tsm_s3_read_list(tsm_str_of(wrong[i]), &list, &more, NULL), TSM_ECORRUPT);
    for (size_t n = 0; n < strlen(answer); n++) {
        tsm_buf_reset(&more);
        assert_true(tsm_s3_list_is_cut(tsm_str(answer, n)));
        assert_int_equal(tsm_s3_read_list(tsm_str(answer, n), &list, &more, NULL), TSM_ECORRUPT);
    }
    tsm_pool_entries_release(&list);
    tsm_buf_release(&more);
}

static void storage_classes(void **state)
{
    (void)state;
    static const char *const classes[] = {"GLACIER", "DEEP_ARCHIVE", "GLACIER_IR", "STANDARD"};
    struct tsm_pool_entries list = {0};
    struct tsm_buf xml = {0}, more = {0};
    tsm_buf_puts(&xml, "<ListBucketResult><IsTruncated>false</IsTruncated>");
    for (size_t i = 0; i < sizeof classes / sizeof *classes; i++)
        tsm_buf_printf(&xml,
                       "<Contents><Key>%zu</Key><Size>1</Size><StorageClass>%s</StorageClass>"
                       "<LastModified>2020-09-13T12:26:41Z</LastModified></Contents>",
                       i, classes[i]);
    tsm_buf_puts(&xml, "</ListBucketResult>");
    assert_int_equal(tsm_s3_read_list(tsm_buf_view(&xml), &list, &more, NULL), TSM_OK);
    assert_int_equal(list.n, 4);
    for (size_t i = 0; i < list.n; i++)
        assert_int_equal(list.items[i].archived, i < 2);
    tsm_pool_entries_release(&list);
    tsm_buf_release(&xml);
    tsm_buf_release(&more);
}

static void hosts_of_regions(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"https://b.s3.us-east-1.amazonaws.com", "https://b.s3.eu-west-3.amazonaws.com"},
        {"https://s3.amazonaws.com/us-east-1", "https://s3.eu-west-3.amazonaws.com/us-east-1"},
        {"http://store:9000/s3.amazonaws.com", "http://store:9000/s3.amazonaws.com"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct tsm_s3_site site = {0};
        struct tsm_s3_refusal r = {.target = "/k", .status = 301, .region = "eu-west-3"};
        bool moved;
        tsm_s3_site_set(&site, cases[i][0], "us-east-1");
        assert_int_equal(tsm_s3_redirect(&site, &r, &moved, NULL), TSM_OK);
        assert_true(moved);
        assert_string_equal(site.bucket, cases[i][1]);
        assert_string_equal(site.region, "eu-west-3");
        r.region = "other.example/";
        assert_int_equal(tsm_s3_redirect(&site, &r, &moved, NULL), TSM_OK);
        assert_false(moved);
        tsm_s3_site_release(&site);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names),
        cmocka_unit_test(urls_of_stores),
        cmocka_unit_test_setup_teardown(a_folder, make_temp, remove_temp),
        cmocka_unit_test(lists_of_a_bucket),
        cmocka_unit_test(storage_classes),
        cmocka_unit_test(hosts_of_regions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
