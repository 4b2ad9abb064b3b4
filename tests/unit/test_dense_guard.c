/* tests/unit/test_dense_guard.c: no dense file gets its name in a directory without the guard. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <cmocka.h>

#include "cluster/transfer/exchange.h"
#include "live_engine.h"
#include "digests.h"

#define SHARD "data/db/autogen/1"

static int lifts;

static void save_choice(const char *dir, enum tsm_dense choice)
{
    struct tsm_meta m;
    struct tsm_err err;
    must(tsm_meta_load(&tsm_fs_posix, dir, &m, &err), &err);
    m.dense = choice;
    must(tsm_meta_save(&tsm_fs_posix, dir, &m, &err), &err);
    tsm_meta_release(&m);
}

/* The way back ends just before a flush makes its file. */
static int lift_and_open(void *ctx, const char *path, int flags, mode_t mode)
{
    if (!lifts && strstr(path, ".tsm.tmp")) {
        save_choice(temp_dir, TSM_DENSE_OFF);
        lifts += !tsm_guard_is_set(&tsm_fs_posix, temp_dir);
    }
    return tsm_fs_posix.open(ctx, path, flags, mode);
}

static int choose_all(void *ctx, struct tsm_meta *m, struct tsm_err *err)
{
    (void)ctx;
    (void)err;
    m->dense = TSM_DENSE_ALL;
    return TSM_OK;
}

static struct tsm_engine *open_dense(const struct tsm_fs *fs)
{
    struct tsm_engine_options opt = engine_options();
    struct tsm_engine *e = NULL;
    struct tsm_err err;
    opt.database = TSM_STR("");
    must(tsm_engine_open(fs, &opt, &e, &err), &err);
    create_database(e, "db");
    must(tsm_engine_change_meta(e, choose_all, NULL, &err), &err);
    return e;
}

static void test_a_flush_goes_on_as_tsm(void **state)
{
    (void)state;
    struct tsm_fs fs = tsm_fs_posix;
    struct tsm_buf lines = {0};
    struct tsm_err err;
    fs.open = lift_and_open;
    warnings = 0;
    struct tsm_engine *e = open_dense(&fs);
    put_lines(&lines, model, 2000);
    assert_int_equal(put(e, "db", tsm_buf_cstr(&lines)).n, 0);
    must(tsm_engine_sync(e, &err), &err);
    tsm_engine_close(e);
    assert_int_equal(lifts, 1);
    assert_int_equal(warnings, 0);
    must(tsm_guard_is_needless(&tsm_fs_posix, temp_dir, &err), &err);
    check_grid();
    tsm_buf_release(&lines);
}

static int send_file(void *ctx, const struct tsm_snapshot_file *f, struct tsm_file *to,
                     struct tsm_err *err)
{
    const struct tsm_buf *content = ctx;
    (void)f;
    return tsm_file_write(to, content->data, content->len, err);
}

/* A new leader may still have dense files when another member has ended its way back. */
static void test_a_member_takes_no_dense_file(void **state)
{
    (void)state;
    const struct tsm_fs *fs = &tsm_fs_posix;
    struct tsm_snapshot wanted = {0};
    struct tsm_buf content = {0};
    struct tsm_err err;
    struct tsm_engine *e = open_dense(fs);
    put(e, "db", "m v=1 1577836800000000000\n");
    must(tsm_engine_sync(e, &err), &err);
    tsm_engine_close(e);
    must(tsm_snapshot_list_shard(fs, temp_dir, DB, TSM_STR("autogen"), 1, &wanted, &err), &err);
    assert_true(read_digests(fs, temp_dir, &wanted));
    must(tsm_fs_read_file(fs, in_temp(SHARD "/000000001-000000001.tsm"), 1 << 20, &content, &err),
         &err);
    struct tsm_exchange x = {
        .fs = fs, .dir = in_temp("member"), .wanted = &wanted, .fetch = send_file, .ctx = &content};
    assert_int_equal(tsm_exchange_gather(&x, &err), TSM_ENOTFOUND);
    assert_non_null(strstr(err.msg, "takes no dense files"));
    save_choice(x.dir, TSM_DENSE_NONE);
    must(tsm_exchange_gather(&x, &err), &err);
    must(tsm_exchange_run(&x, &err), &err);
    assert_int_equal(count_files("member/" SHARD, ".tsm"), 1);
    tsm_snapshot_release(&wanted);
    tsm_buf_release(&content);
}

static int catalog_writes;

/* A dense file gets its name between the search and the writing of meta.db. */
static int add_file_and_open(void *ctx, const char *path, int flags, mode_t mode)
{
    if (strstr(path, "meta.db") && flags & O_CREAT && !catalog_writes++)
        assert_int_equal(rename(in_temp("aside"), in_temp(SHARD "/000000001-000000001.tsm")), 0);
    return tsm_fs_posix.open(ctx, path, flags, mode);
}

static void test_a_late_file_keeps_the_guard(void **state)
{
    (void)state;
    struct tsm_fs fs = tsm_fs_posix;
    struct tsm_meta m;
    struct tsm_err err;
    struct tsm_engine *e = open_dense(&fs);
    put(e, "db", "m v=1 1577836800000000000\n");
    must(tsm_engine_sync(e, &err), &err);
    tsm_engine_close(e);
    assert_int_equal(rename(in_temp(SHARD "/000000001-000000001.tsm"), in_temp("aside")), 0);
    must(tsm_meta_load(&fs, temp_dir, &m, &err), &err);
    m.dense = TSM_DENSE_OFF;
    fs.open = add_file_and_open;
    must(tsm_meta_save(&fs, temp_dir, &m, &err), &err);
    assert_true(catalog_writes && tsm_guard_is_set(&fs, temp_dir));
    tsm_meta_release(&m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_flush_goes_on_as_tsm, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(test_a_member_takes_no_dense_file, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(test_a_late_file_keeps_the_guard, make_temp, remove_temp),
    };
    return cmocka_run_group_tests_name("dense_guard", tests, NULL, NULL);
}
