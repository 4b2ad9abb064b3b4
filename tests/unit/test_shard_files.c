/* The list of a shard's files, while another process removes them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>
#include <cmocka.h>

#include "base/alloc.h"
#include "power_fs.h"
#include "store/disk/shard_files.h"
#include "store/inventory/listing.h"
#include "store/read/shard.h"
#include "temp_dir.h"
#include "base/banned.h"

/* As a compaction that is always one step ahead. */
static int open_too_late(void *ctx, const char *path, int flags, mode_t mode)
{
    if (strstr(path, "-000000001.tsm"))
        (void)unlink(path);
    return tsm_fs_posix.open(ctx, path, flags, mode);
}

static void test_inputs_vanish_one_by_one(void **state)
{
    enum { INPUTS = 100 };
    struct tsm_fs fs = tsm_fs_posix;
    struct tsm_shard_files files = {.dir = tsm_strdup(temp_dir)};
    struct tsm_err err = {0};
    (void)state;
    for (uint32_t i = 1; i <= INPUTS + 1; i++) {
        char *path = tsm_shard_files_path(&files, (struct tsm_file_name){i, i > INPUTS ? 2 : 1});
        assert_int_equal(
            tsm_fs_link_or_copy(&fs, "tests/unit/golden/influxd-types.tsm", path, &err), TSM_OK);
        tsm_free(path);
    }
    fs.open = open_too_late;
    assert_int_equal(tsm_shard_files_refresh(&fs, &files, NULL, NULL, NULL, &err), TSM_OK);
    assert_int_equal(files.n, 1);
    assert_int_equal(files.files[0].name.generation, INPUTS + 1);
    tsm_shard_files_release(&files);
}

static void test_order_and_leftovers(void **state)
{
    enum { KEPT = TSM_LEFT_BY_DELETE + 1 };
    static const struct {
        const char *name;
        int removed_by;
    } entries[] = {
        {"000000010-000000001.tsm", KEPT},
        {"000000010-000000001.tsm.tail", KEPT},
        {"9-1.tsm.tail", KEPT},
        {"9-1.tombstone", KEPT},
        {"8-1.tsm.bad", KEPT},
        {"8-1.tombstone", KEPT},
        {"other.tsm", KEPT},
        {"other.tsm.tmp", KEPT},
        {"7-1.tsm.tmp", TSM_LEFT_BY_FLUSH},
        {"7-2.tsm.tmp", TSM_LEFT_BY_COMPACTION},
        {"7-2.tombstone", TSM_LEFT_BY_COMPACTION},
        {"9-1.tombstone.tmp", TSM_LEFT_BY_DELETE},
    };
    const size_t n = sizeof entries / sizeof *entries;
    const struct tsm_fs *fs = &tsm_fs_posix;
    (void)state;
    for (size_t i = 0; i < n; i++)
        assert_int_equal(tsm_fs_write_file(fs, in_temp(entries[i].name), TSM_STR(""), NULL),
                         TSM_OK);
    for (int kind = TSM_LEFT_BY_FLUSH; kind < KEPT; kind++) {
        struct tsm_shard_listing l;
        assert_int_equal(tsm_inventory_list(fs, temp_dir, TSM_LIST_CHECKED, &l, NULL), TSM_OK);
        assert_int_equal(l.n, 2);
        const struct tsm_data_file *older = &l.files[0], *newer = &l.files[1];
        assert_string_equal(older->path, in_temp("9-1.tsm"));
        assert_true(older->tail && older->tombstones && !older->whole && !older->canonical);
        assert_true(newer->tail && !newer->tombstones && newer->whole && newer->canonical);
        assert_ptr_equal(tsm_shard_listing_find(&l, newer->name), newer);
        assert_null(tsm_shard_listing_find(&l, (struct tsm_file_name){8, 1}));
        assert_int_equal(
            tsm_inventory_remove_leftovers(&l, (enum tsm_leftovers)kind, &l.inventory, NULL),
            TSM_OK);
        for (size_t i = 0; i < n; i++)
            assert_int_equal(tsm_fs_exists(fs, in_temp(entries[i].name)),
                             entries[i].removed_by > kind);
        tsm_shard_listing_release(&l);
    }
}

#define SHARD "data/db/rp/1"

/* The check reads the tombstone file first, so the reader no longer finds it. */
static int open_tombstones_once(void *ctx, const char *path, int flags, mode_t mode)
{
    int fd = tsm_fs_posix.open(ctx, path, flags, mode);
    if (strstr(path, ".tombstone"))
        (void)unlink(path);
    return fd;
}

static int open_and_cut(void *ctx, const char *path, int flags, mode_t mode)
{
    int fd = open_tombstones_once(ctx, path, flags, mode);
    if (strstr(path, ".tombstone"))
        assert_int_equal(tsm_fs_write_file(&tsm_fs_posix, path, TSM_STR("m#!~#a\n"), NULL), TSM_OK);
    return fd;
}

static void test_tombstones_lost_after_the_check(void **state)
{
    const struct tsm_damage refuse = {.incomplete = tsm_damage_refuse};
    struct tsm_fs fs = tsm_fs_posix;
    struct tsm_shard *s;
    struct tsm_err err;
    (void)state;
    assert_int_equal(tsm_fs_make_dirs(&fs, in_temp("meta"), NULL), TSM_OK);
    assert_int_equal(tsm_fs_make_dirs(&fs, in_temp(SHARD), NULL), TSM_OK);
    assert_int_equal(tsm_fs_link_or_copy(&fs, "tests/unit/golden/influxd-types.tsm",
                                         in_temp(SHARD "/1-1.tsm"), NULL),
                     TSM_OK);
    assert_int_equal(
        tsm_fs_write_file(&fs, in_temp(SHARD "/1-1.tombstone"), TSM_STR("m#!~#a\nm#!~#b\n"), NULL),
        TSM_OK);
    assert_int_equal(tsm_inventory_recover(&fs, in_temp(SHARD), "a test", NULL, NULL, NULL),
                     TSM_OK);
    fs.open = open_tombstones_once;
    assert_int_equal(tsm_shard_open(&fs, in_temp(SHARD), NULL, &refuse, &s, &err), TSM_EQUERY);
    assert_non_null(strstr(err.msg, "1-1.tombstone: the file is missing"));
    assert_int_equal(tsm_fs_write_file(&tsm_fs_posix, in_temp(SHARD "/1-1.tombstone"),
                                       TSM_STR("m#!~#a\nm#!~#b\n"), NULL),
                     TSM_OK);
    fs.open = open_and_cut;
    assert_int_equal(tsm_shard_open(&fs, in_temp(SHARD), NULL, &refuse, &s, &err), TSM_EQUERY);
    assert_non_null(strstr(err.msg, "1-1.tombstone: the file has changed"));
}

static void test_two_spellings_cause_no_reopening(void **state)
{
    static const char *const names[] = {"0000000001-1.tsm", "000000001-000000001.tsm"};
    struct tsm_fs fs = tsm_fs_posix;
    struct tsm_shard_files files;
    (void)state;
    for (size_t i = 0; i < 2; i++)
        assert_int_equal(tsm_fs_link_or_copy(&fs, "tests/unit/golden/influxd-types.tsm",
                                             in_temp(names[i]), NULL),
                         TSM_OK);
    assert_int_equal(tsm_shard_files_open(&fs, temp_dir, NULL, NULL, NULL, &files, NULL), TSM_OK);
    fs.open = open_too_late;
    assert_int_equal(tsm_shard_files_refresh(&fs, &files, NULL, NULL, NULL, NULL), TSM_OK);
    assert_int_equal(files.n, 1);
    tsm_shard_files_release(&files);
}

#define OK(call) assert_int_equal(call, TSM_OK)
#define STEM "/d/" SHARD "/000000001-000000001"

static void add_file(const struct tsm_fs *fs, enum tsm_inventory_verb verb, const char *path,
                     const char *content)
{
    struct tsm_inventory_edit e = {
        .fs = fs, .reason = "test", .verb = verb, .paths = &path, .n = 1};
    OK(tsm_inventory_announce(&e, NULL));
    OK(tsm_inventory_record(&e, tsm_fs_write_file(fs, path, tsm_str_of(content), NULL), NULL));
}

static void test_a_reused_name_is_no_damage_after_a_power_cut(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 50; seed++) {
        struct power_disk *disk = power_disk_new();
        const struct tsm_fs *fs = power_disk_fs(disk);
        struct tsm_inventory v;
        OK(tsm_fs_make_dirs(fs, "/d/meta", NULL));
        OK(tsm_fs_make_dirs(fs, "/d/" SHARD, NULL));
        add_file(fs, TSM_INVENTORY_FLUSH, STEM ".tsm", "old");
        if (seed % 2)
            add_file(fs, TSM_INVENTORY_WRITE, STEM ".tombstone", "deletes");
        OK(tsm_inventory_remove_file(fs, "test", STEM ".tsm", NULL));
        OK(tsm_fs_remove(fs, STEM ".tombstone", NULL));
        add_file(fs, TSM_INVENTORY_FLUSH, STEM ".tsm", "newer");
        power_disk_cut(disk, seed);
        OK(tsm_inventory_recover(fs, "/d/" SHARD, "test", NULL, NULL, NULL));
        OK(tsm_inventory_check(fs, "/d/" SHARD, &v, NULL));
        assert_int_equal(v.damaged, 0);
        assert_int_equal(v.n, 1);
        tsm_inventory_release(&v);
        power_disk_free(disk);
    }
}

static void test_an_interrupted_removal_keeps_the_name(void **state)
{
    (void)state;
    struct power_disk *disk = power_disk_new();
    const struct tsm_fs *fs = power_disk_fs(disk);
    const char *path = STEM ".tsm";
    struct tsm_shard_files files;
    struct tsm_inventory_edit e = {
        .fs = fs, .reason = "test", .verb = TSM_INVENTORY_REMOVE, .paths = &path, .n = 1};
    OK(tsm_fs_make_dirs(fs, "/d/meta", NULL));
    OK(tsm_fs_make_dirs(fs, "/d/" SHARD, NULL));
    add_file(fs, TSM_INVENTORY_FLUSH, path, "old");
    OK(tsm_inventory_announce(&e, NULL));
    OK(tsm_fs_remove(fs, path, NULL));
    OK(tsm_shard_files_open(fs, "/d/" SHARD, NULL, NULL, NULL, &files, &(struct tsm_err){0}));
    assert_int_equal(files.next_ordered, 2);
    tsm_shard_files_release(&files);
    tsm_inventory_release(&e.inventory);
    power_disk_free(disk);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_interrupted_removal_keeps_the_name),
        cmocka_unit_test(test_a_reused_name_is_no_damage_after_a_power_cut),
        cmocka_unit_test_setup_teardown(test_two_spellings_cause_no_reopening, make_temp,
                                        remove_temp),
        cmocka_unit_test_setup_teardown(test_order_and_leftovers, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(test_tombstones_lost_after_the_check, make_temp,
                                        remove_temp),
        cmocka_unit_test_setup_teardown(test_inputs_vanish_one_by_one, make_temp, remove_temp)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
