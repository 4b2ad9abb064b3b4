/* A member that fetches a snapshot keeps those of its files that the snapshot has. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/alloc.h"
#include "cluster/transfer/exchange.h"
#include "cluster/transfer/install.h"
#include "power_fs.h"
#include "base/banned.h"

#define SHARD "/d/data/db/rp/7"
#define NAME "000000001-000000001.tsm"

/* How many files count as fetched. The snapshot's has "sound", and the time 1. */
static size_t taken(const char *own, int64_t mtime_in_copy)
{
    struct power_disk *disk = power_disk_new();
    const struct tsm_fs *fs = power_disk_fs(disk);
    struct tsm_snapshot_file then = {
        .name = TSM_STR(NAME), .size = 5, .mtime = 1, .digest = XXH3_64bits("sound", 5)};
    struct tsm_snapshot_file now = {.name = TSM_STR(NAME), .size = 5, .mtime = mtime_in_copy};
    struct tsm_snapshot_shard a = {
        .db = TSM_STR("db"), .rp = TSM_STR("rp"), .shard = 7, .files = &then, .n = 1};
    struct tsm_snapshot_shard b = a;
    struct tsm_names names;
    size_t n = 0;
    char *folder = tsm_incoming_path("/d", "");
    b.files = &now;
    assert_int_equal(tsm_fs_make_dirs(fs, SHARD, NULL), TSM_OK);
    assert_int_equal(tsm_fs_make_dirs(fs, folder, NULL), TSM_OK);
    assert_int_equal(tsm_fs_write_file(fs, SHARD "/" NAME, tsm_str_of(own), NULL), TSM_OK);
    tsm_install_take_own(fs, "/d", &(struct tsm_snapshot){.shards = &a, .n = 1},
                         &(struct tsm_snapshot){.shards = &b, .n = 1});
    assert_int_equal(tsm_fs_list(fs, folder, &names, NULL), TSM_OK);
    for (size_t i = 0; i < names.n; i++)
        n += !strstr(names.names[i], ".tmp");
    tsm_names_release(&names);
    tsm_free(folder);
    power_disk_free(disk);
    return n;
}

static void only_a_file_with_the_known_digest_is_kept(void **state)
{
    (void)state;
    assert_int_equal(taken("sound", 1), 1);
    assert_int_equal(taken("other", 1), 0);
    assert_int_equal(taken("sound", 2), 0); /* the sender has a later file of this name */
}

static int fetch(void *ctx, const struct tsm_snapshot_file *f, struct tsm_file *to,
                 struct tsm_err *err)
{
    (void)f;
    ++*(int *)ctx;
    return tsm_file_write(to, "sound", 5, err);
}

static void an_exchange_fetches_what_is_damaged_in_spite_of_its_digest(void **state)
{
    struct power_disk *disk = power_disk_new();
    const struct tsm_fs *fs = power_disk_fs(disk);
    struct tsm_snapshot_file f = {
        .name = TSM_STR(NAME), .size = 5, .digest = XXH3_64bits("sound", 5)};
    struct tsm_snapshot_shard s = {
        .db = TSM_STR("db"), .rp = TSM_STR("rp"), .shard = 7, .files = &f, .n = 1};
    struct tsm_snapshot wanted = {.shards = &s, .n = 1};
    int fetched = 0;
    struct tsm_exchange x = {
        .fs = fs, .dir = "/d", .own = &s, .wanted = &wanted, .fetch = fetch, .ctx = &fetched};
    (void)state;
    assert_int_equal(tsm_fs_make_dirs(fs, SHARD, NULL), TSM_OK);
    assert_int_equal(tsm_fs_write_file(fs, SHARD "/" NAME, TSM_STR("sounD"), NULL), TSM_OK);
    assert_int_equal(tsm_exchange_gather(&x, NULL), TSM_OK);
    assert_int_equal(fetched, 1);
    power_disk_free(disk);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_file_with_the_known_digest_is_kept),
        cmocka_unit_test(an_exchange_fetches_what_is_damaged_in_spite_of_its_digest),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
