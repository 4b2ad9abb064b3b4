/* tests/unit/test_fence_types.c: the types of fields that are written while a delete runs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>
#include <cmocka.h>

#include "live_engine.h"

#define WHEN " 1577836800000000000\n"

static bool is_gone(void *ctx, struct tsm_str series)
{
    (void)ctx;
    return tsm_str_eq(series, TSM_STR("gone"));
}

static struct tsm_engine_fence *fence_after(struct tsm_engine *e, const char *lines)
{
    struct tsm_engine_fence *f;
    struct tsm_err err;
    create_database(e, "db");
    put(e, "db", lines);
    must(tsm_engine_fence(e, TSM_STR("db"), TSM_STR(""), 0, &f, &err), &err);
    return f;
}

static void delete_gone(struct tsm_engine *e, struct tsm_engine_fence *f)
{
    struct tsm_delete d = {.holder = "test", .tmax = INT64_MAX, .wanted = is_gone};
    struct tsm_err err;
    must(tsm_engine_delete(e, f, TSM_STR("autogen"), 1, &d, &err), &err);
}

/* A shard is flushed again as soon as the delete has left it for the next one. */
static void test_flushed_before_the_lift(void **state)
{
    (void)state;
    struct tsm_engine *e = open_live();
    struct tsm_engine_fence *f = fence_after(e, "gone a=1" WHEN "stays a=1" WHEN);
    struct tsm_err err;
    delete_gone(e, f);
    put(e, "db", "new a=1,b=1" WHEN);
    must(tsm_engine_flush(e, &err), &err);
    for (int i = 0; i < 3000 && count_files("data/db/autogen/1", ".tsm") < 2; i++)
        usleep(10000);
    assert_int_equal(count_files("data/db/autogen/1", ".tsm"), 2);
    usleep(50000); /* for the flush to give up its memtable */
    tsm_engine_lift(e, f);
    assert_int_equal(put(e, "db", "new a=1i" WHEN).n, 1);
    assert_int_equal(put(e, "db", "gone a=1i" WHEN).n, 0);
    tsm_engine_close(e);
}

static void test_one_goes_and_one_comes(void **state)
{
    (void)state;
    struct tsm_engine *e = open_live();
    struct tsm_engine_fence *f = fence_after(e, "gone a=1" WHEN "stays a=1" WHEN);
    put(e, "db", "new a=1" WHEN);
    delete_gone(e, f);
    tsm_engine_lift(e, f);
    assert_int_equal(put(e, "db", "new a=1i" WHEN).n, 1);
    assert_int_equal(put(e, "db", "stays a=1i" WHEN).n, 1);
    assert_int_equal(put(e, "db", "gone a=1i" WHEN).n, 0);
    tsm_engine_close(e);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_flushed_before_the_lift, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(test_one_goes_and_one_comes, make_temp, remove_temp),
    };
    return cmocka_run_group_tests_name("fence_types", tests, NULL, NULL);
}
