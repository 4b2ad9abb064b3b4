/* tests/unit/test_stores.c: which stores get an object, how a store keeps versions, and tokens. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include <cmocka.h>

#include "base/time.h"
#include "objects/object_dir.h"
#include "pool/store_order.h"
#include "pool/store_token.h"
#include "temp_dir.h"

/* Each store gets its share. When one goes, only its objects get another place. */
static void the_order_of_stores(void **state)
{
    (void)state;
    enum { OBJECTS = 3000 };
    static const char *const urls[] = {"http://a:1", "http://b:1", "http://c:1", "http://d:1",
                                       "http://e:1"};
    unsigned got[5] = {0}, all[5], fewer[4];
    for (int i = 0; i < OBJECTS; i++) {
        char name[32];
        snprintf(name, sizeof name, "db/autogen/%d", i);
        tsm_store_order(urls, 5, name, all);
        tsm_store_order(urls, 4, name, fewer);
        got[all[0]]++;
        unsigned k = 0;
        for (unsigned j = 0; j < 5; j++)
            if (all[j] != 4)
                assert_int_equal(all[j], fewer[k++]);
    }
    for (int i = 0; i < 5; i++)
        assert_in_range(got[i], OBJECTS / 5 - OBJECTS / 25, OBJECTS / 5 + OBJECTS / 25);
}

static int put(struct tsm_object_dir *d, const char *name, const char *bytes, uint64_t version,
               uint64_t digest)
{
    struct tsm_object_new *n;
    struct tsm_object o = {.version = version, .digest = digest};
    assert_int_equal(tsm_object_begin(d, tsm_str_of(name), strlen(bytes), &n, NULL), TSM_OK);
    assert_int_equal(tsm_object_add(n, bytes, strlen(bytes), NULL), TSM_OK);
    return tsm_object_install(n, &o, NULL);
}

/* The size of an object; -1: there is none. */
static int size_of(struct tsm_object_dir *d, const char *name)
{
    struct tsm_object o;
    int fd;
    if (tsm_object_open(d, tsm_str_of(name), &o, &fd, NULL) != TSM_OK)
        return -1;
    close(fd);
    return (int)o.size;
}

static int count(void *ctx, struct tsm_str name, const struct tsm_object *o)
{
    (void)name;
    *(unsigned *)ctx += o->gone ? 100 : 1;
    return TSM_OK;
}

static void versions_of_objects(void **state)
{
    (void)state;
    struct tsm_object_dir *d;
    struct tsm_reserve none = {0};
    unsigned n = 0;
    assert_int_equal(tsm_object_dir_open(&tsm_fs_posix, temp_dir, none, &d, NULL), TSM_OK);
    assert_int_equal(put(d, "a/b", "first", 7, 0), TSM_OK);
    assert_int_equal(put(d, "a/b", "second!", 8, 0), TSM_OK);
    assert_int_equal(put(d, "a/b", "old", 6, 0), TSM_EEXISTS);
    assert_int_equal(put(d, "a/b", "wrong", 9, 1), TSM_ECORRUPT);
    assert_int_equal(size_of(d, "a/b"), 7);
    assert_int_equal(put(d, "a", "above", 1, 0), TSM_OK); /* a name may begin another one */
    assert_int_equal(size_of(d, "a"), 5);
    assert_int_equal(tsm_object_remove(d, TSM_STR("a/b"), 9, NULL), TSM_OK);
    assert_int_equal(put(d, "a/b", "second!", 8, 0), TSM_EEXISTS); /* from a store that was away */
    assert_int_equal(size_of(d, "a/b"), -1);
    assert_int_equal(tsm_object_list(d, TSM_STR("a"), count, &n, NULL), TSM_OK);
    assert_int_equal(n, 101);
    assert_int_equal(tsm_object_forget(d, TSM_STR("a/b"), 9, NULL), TSM_OK);
    assert_int_equal(put(d, "a/b", "again", 8, 0), TSM_OK);
    assert_int_equal(tsm_object_check(d, TSM_STR("a/b"), NULL), TSM_OK);
    tsm_object_dir_close(d);

    static const char *const bad[] = {"",   "/",      "a/", "/a",  "a//b",
                                      "..", "a/../b", ".",  "a b", "=1"};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        assert_false(tsm_object_name_is_good(tsm_str_of(bad[i])));
    assert_true(tsm_object_name_is_good(TSM_STR("~list/a~20b.tsm")));
}

static void tokens(void **state)
{
    (void)state;
    struct tsm_buf token = {0};
    tsm_store_token_make(TSM_STR("secret"), 100 * TSM_SEC, &token);
    assert_true(tsm_store_token_fits(TSM_STR("secret"), 99 * TSM_SEC, tsm_buf_view(&token)));
    assert_false(tsm_store_token_fits(TSM_STR("secret"), 100 * TSM_SEC, tsm_buf_view(&token)));
    assert_false(tsm_store_token_fits(TSM_STR("other"), 99 * TSM_SEC, tsm_buf_view(&token)));
    assert_false(tsm_store_token_fits(TSM_STR("secret"), 0, TSM_STR("eyJhbGciOiJub25lIn0.e30.")));
    tsm_buf_release(&token);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_order_of_stores),
        cmocka_unit_test_setup_teardown(versions_of_objects, make_temp, remove_temp),
        cmocka_unit_test(tokens),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
