/* tests/unit/test_flush_batch.c: shards that share their syncs, on a disk that loses its power. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/alloc.h"
#include "base/time.h"
#include "power_fs.h"
#include "store/disk/data_dir.h"
#include "store/inventory/inventory.h"
#include "store/disk/shard_files.h"
#include "store/engine/engine.h"

enum { FEW = 4, SEEDS = 8 };

static void on_reject(void *ctx, uint32_t line, struct tsm_str text, const char *cause)
{
    (void)ctx, (void)line, (void)text;
    fail_msg("%s", cause);
}

static void on_damage(void *ctx, const char *message)
{
    (void)ctx;
    fail_msg("%s", message);
}

/* Writes so many days of each week. True: they are acknowledged. */
static bool load(const struct tsm_fs *fs, int weeks, int days)
{
    const struct tsm_engine_options opt = {.dir = "/d",
                                           .database = TSM_STR("db"),
                                           .holder = "test",
                                           .memory = 64 << 20,
                                           .batch_from = 2};
    struct tsm_engine *e = NULL;
    struct tsm_buf text = {0};
    struct tsm_points points = {0};
    struct tsm_err err;
    for (int i = 0; i < weeks * days; i++)
        tsm_buf_printf(&text, "m v=1 %d\n", i / days * 7 + i % days);
    tsm_line_parse(tsm_buf_view(&text), &(struct tsm_line_options){.unit = TSM_DAY}, &points,
                   on_reject, NULL);
    bool done = tsm_engine_open(fs, &opt, &e, &err) == TSM_OK &&
                tsm_engine_write(e, &points, on_reject, NULL, &err) == TSM_OK &&
                tsm_engine_sync(e, &err) == TSM_OK;
    tsm_engine_close(e);
    tsm_points_release(&points);
    tsm_buf_release(&text);
    return done;
}

/* No file is torn, no inventory misses one, and each shard has at least so many. */
static void check(const struct tsm_fs *fs, int weeks, size_t least)
{
    for (int i = 1; i <= weeks; i++) {
        struct tsm_shard_files files;
        char *dir = tsm_path_shard("/d", TSM_STR("db"), TSM_STR("autogen"), (uint64_t)i);
        const char *lack = tsm_inventory_verdict_of(fs, dir).lack;
        assert_string_equal(lack ? lack : "", "");
        assert_int_equal(tsm_shard_files_open(fs, dir, NULL, on_damage, NULL, &files, NULL),
                         TSM_OK);
        assert_true(files.n >= least);
        tsm_shard_files_release(&files);
        tsm_free(dir);
    }
}

enum fault { CUT, KILL, ERROR };

/* With an odd seed the shards exist, and get an ordered and a late file. False: the load has fewer
 * calls. */
static bool interrupt(enum fault fault, long call, uint64_t seed)
{
    struct power_disk *d = power_disk_new();
    const struct tsm_fs *fs = power_disk_fs(d);
    const size_t old = seed & 1;
    assert_true(!old || load(fs, FEW, 1));
    if (fault == ERROR)
        power_disk_plan_failure(d, call, EIO, false);
    else
        power_disk_plan_cut(d, call);
    bool done = load(fs, FEW, 2);
    const bool came = power_disk_is_off(d) || power_disk_has_failed(d);
    assert_true(done || came);
    power_disk_plan_failure(d, 0, 0, false);
    if (fault == KILL && came) {
        power_disk_kill(d);
        done = load(fs, FEW, 2);
        assert_true(done);
    }
    power_disk_cut(d, seed * 1000 + (uint64_t)call);
    check(fs, FEW, old + done);
    power_disk_free(d);
    return came;
}

static void any_call_may_be_the_last(void **state)
{
    (void)state;
    for (enum fault fault = CUT; fault <= ERROR; fault++)
        for (uint64_t seed = 0; seed < (fault == CUT ? SEEDS : 2); seed++)
            for (long call = 1; interrupt(fault, call, seed);)
                call++;
}

static int64_t tell_time(void *ctx)
{
    (void)ctx;
    return TSM_DAY;
}

static void count_sync(void *syncs, bool was_sync)
{
    if (was_sync)
        atomic_fetch_add((atomic_int *)syncs, 1);
}

static uint64_t unknown_disk(void *ctx, int fd)
{
    (void)ctx, (void)fd;
    return 0;
}

static uint64_t another_disk(void *ctx, int fd)
{
    (void)fd;
    return (uint64_t)power_disk_calls(ctx);
}

static int count_syncs(int weeks, uint64_t (*disk)(void *ctx, int fd))
{
    static const struct power_watch watch = {tell_time, count_sync};
    struct power_disk *d = power_disk_new();
    struct tsm_fs fs = *power_disk_fs(d);
    atomic_int syncs = 0;
    fs.disk = disk ? disk : fs.disk;
    power_disk_watch(d, &watch, &syncs);
    assert_true(load(&fs, weeks, 1));
    power_disk_cut(d, 1);
    check(&fs, weeks, 1);
    power_disk_free(d);
    return syncs;
}

static void only_shards_of_one_known_disk_share_syncs(void **state)
{
    (void)state;
    assert_in_range(count_syncs(600, NULL), 6, 30);
    assert_true(count_syncs(50, unknown_disk) >= 150);
    assert_true(count_syncs(50, another_disk) >= 150);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_call_may_be_the_last),
        cmocka_unit_test(only_shards_of_one_known_disk_share_syncs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
