/* tests/unit/test_many_files.c: more files than the kernel lets a process map. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <cmocka.h>

#include "live_engine.h"
#include "shard_maker.h"
#include "store/inventory/inventory.h"
#include "store/read/scan.h"
#include "sys/map_budget.h"

#define KEY "m#!~#v"
enum { LIMIT = 100, SHARDS = 5, FILES = 60, PLENTY = 1 << 20 };

static struct tsm_fs fs;
static struct tsm_map_budget budget;
static struct tsm_err err;
static atomic_int mapped, journal_reads, suspicions;

static int limited_mmap(void *ctx, int fd, size_t size, const uint8_t **p)
{
    int e = mapped < LIMIT ? tsm_fs_posix.mmap(ctx, fd, size, p) : -ENOMEM;
    mapped += e == 0;
    return e;
}

static int counted_munmap(void *ctx, const uint8_t *p, size_t size)
{
    mapped--;
    return tsm_fs_posix.munmap(ctx, p, size);
}

static int counted_open(void *ctx, const char *path, int flags, mode_t mode)
{
    journal_reads += strstr(path, "/" TSM_INVENTORY_FOLDER "/") && (flags & O_ACCMODE) == O_RDONLY;
    return tsm_fs_posix.open(ctx, path, flags, mode);
}

static const char *folder(int shard)
{
    char name[64];
    snprintf(name, sizeof name, "data/db/autogen/%d", shard);
    return in_temp(name);
}

static const char *file_name(int i)
{
    static char name[TSM_NAME_MAX];
    tsm_file_name_format(name, (struct tsm_file_name){(uint32_t)i + 1, 1}, ".tsm");
    return name;
}

static const char *file_path(int shard, int i)
{
    static char path[256];
    snprintf(path, sizeof path, "%s/%s", folder(shard), file_name(i));
    return path;
}

/* Each file has a time of its own, in no order, and one that all share. */
static void write_file(int shard, int i, double shared)
{
    int time = i * 7 % FILES;
    const struct made_value v[] = {{KEY, TSM_FLOAT, time, time}, {KEY, TSM_FLOAT, FILES, shared}};
    make_file(folder(shard), file_name(i), v, 2);
}

static int set_up(void **state)
{
    int rc = make_temp(state);
    struct tsm_engine *e = open_live();
    create_database(e, "db");
    tsm_engine_close(e);
    for (int shard = 1; shard <= SHARDS; shard++) {
        must(tsm_fs_make_dirs(&tsm_fs_posix, folder(shard), &err), &err);
        for (int i = 0; i < FILES; i++)
            write_file(shard, i, i + 1);
        must(tsm_inventory_recover(&tsm_fs_posix, folder(shard), "test", NULL, NULL, &err), &err);
    }
    budget = (struct tsm_map_budget){.max_mappings = LIMIT, .max_copied = PLENTY};
    mapped = journal_reads = suspicions = 0;
    fs = tsm_fs_posix;
    fs.map_budget = &budget;
    fs.mmap = limited_mmap;
    fs.munmap = counted_munmap;
    fs.open = counted_open;
    return rc;
}

static int tear_down(void **state)
{
    return remove_temp(state) || mapped || budget.mappings || budget.copied ? -1 : 0;
}

/* The shard has the times [from, FILES], each with itself as the value. */
static void expect(const struct tsm_shard *s, int from)
{
    struct tsm_scan *scan = tsm_scan_new();
    const struct tsm_values *v;
    must(tsm_scan_start(scan, s, 0, INT64_MIN, INT64_MAX, &err), &err);
    while (must(tsm_scan_next(scan, &v, &err), &err), v)
        for (size_t i = 0; i < v->n; i++, from++)
            assert_true(v->t[i] == from && v->v.f[i] == from);
    assert_int_equal(from, FILES + 1);
    must(tsm_shard_check(s, TSM_OK, &err), &err);
    tsm_scan_free(scan);
}

static void suspect(void *ctx, uint64_t shard)
{
    (void)ctx, (void)shard;
    suspicions++;
}

static struct tsm_engine *open_engine(size_t cache)
{
    struct tsm_engine_options opt = engine_options();
    struct tsm_engine *e;
    opt.database = TSM_STR("");
    opt.cache = cache;
    must(tsm_engine_open(&fs, &opt, &e, &err), &err);
    tsm_engine_set_guard(e, (struct tsm_engine_guard){.suspect = suspect});
    return e;
}

static int read_shard(struct tsm_engine *e, int id, struct tsm_shard **s)
{
    return tsm_engine_read_shard(e, DB, TSM_STR("autogen"), (uint64_t)id, NULL, s, &err);
}

static void test_open_shards_outlive_their_files(void **state)
{
    struct tsm_shard *s[SHARDS];
    (void)state;
    for (int i = 0; i < SHARDS; i++) {
        make_tombstone(folder(i + 1), file_name(0), KEY, 0, 0);
        must(tsm_shard_open(&fs, folder(i + 1), NULL, NULL, &s[i], &err), &err);
    }
    for (int i = 0; i < SHARDS; i++) {
        for (int k = 0; k < FILES; k++)
            must(tsm_fs_remove(&fs, file_path(i + 1, k), &err), &err);
        expect(s[i], 1);
        tsm_shard_close(s[i]);
    }
}

static void test_readers_share_files_beyond_the_cache(void **state)
{
    struct tsm_engine *e = open_engine(1);
    struct tsm_shard *s[2 * SHARDS];
    (void)state;
    for (int i = 0; i < 2 * SHARDS; i++) {
        must(read_shard(e, i % SHARDS + 1, &s[i]), &err);
        assert_ptr_equal(s[i]->files, s[i % SHARDS]->files);
    }
    for (int i = 0; i < 2 * SHARDS; i++) {
        expect(s[i], 0);
        tsm_engine_release_shard(e, s[i]);
    }
    assert_int_equal(budget.copied, 0);
    tsm_engine_close(e);
}

static void test_the_limit_is_named_and_is_no_damage(void **state)
{
    struct tsm_engine *e = open_engine(0);
    struct tsm_shard *s, *more;
    const struct tsm_damage skip = {.skip = true};
    (void)state;
    budget.max_copied = 1000;
    must(read_shard(e, 1, &s), &err);
    assert_in_range(budget.copied, 1, 1000);
    assert_int_equal(read_shard(e, 2, &more), TSM_EBUSY);
    assert_non_null(strstr(err.msg, "vm.max_map_count (100)"));
    assert_int_equal(tsm_shard_open(&fs, folder(2), NULL, &skip, &more, &err), TSM_EBUSY);
    assert_int_equal(suspicions, 0);
    tsm_engine_release_shard(e, s);
    for (int i = 2; i <= SHARDS; i++) { /* the cache makes room */
        must(read_shard(e, i, &s), &err);
        expect(s, 0);
        tsm_engine_release_shard(e, s);
    }
    tsm_engine_close(e);
}

static void test_a_copy_hides_no_change(void **state)
{
    struct tsm_engine *e = open_engine(0);
    struct tsm_shard *s;
    (void)state;
    must(read_shard(e, 1, &s), &err);
    assert_true(s->files[0]->map.copied);
    tsm_engine_release_shard(e, s);
    int fd = tsm_fs_open_data(&fs, file_path(1, 0), O_WRONLY);
    assert_int_equal(fs.pwrite(NULL, fd, "x", 1, 0), 1);
    fs.close(NULL, fd);
    assert_int_equal(read_shard(e, 1, &s), TSM_ECORRUPT);
    tsm_engine_close(e);
}

static ssize_t bad_pread(void *ctx, int fd, void *p, size_t n, off_t offset)
{
    (void)n;
    return offset ? -EIO : tsm_fs_posix.pread(ctx, fd, p, 1, 0);
}

static void test_a_file_with_a_bad_sector_is_mapped(void **state)
{
    struct tsm_shard *s;
    struct tsm_map_file m;
    (void)state;
    must(tsm_shard_open(&fs, folder(1), NULL, NULL, &s, &err), &err);
    for (int bad = 0; bad <= 1; bad++) {
        fs.pread = bad ? bad_pread : tsm_fs_posix.pread;
        must(tsm_map_open(&fs, file_path(2, 0), &m, &err), &err);
        assert_int_equal(m.copied, !bad);
        tsm_map_close(&m);
    }
    tsm_shard_close(s);
}

static void test_edits_read_the_journal_only_after_others(void **state)
{
    struct tsm_inventory_edit edit = {.fs = &fs, .reason = "delete"};
    (void)state;
    for (int i = 0; i < FILES; i++)
        must(i == FILES / 2
                 ? tsm_inventory_remove_file(&tsm_fs_posix, "delete", file_path(1, i), &err)
                 : tsm_inventory_edit_file(&edit, NULL, file_path(1, i), &err),
             &err);
    assert_int_equal(edit.inventory.n, 0);
    assert_in_range(journal_reads, 2, 10); /* also opened for fsync */
    tsm_inventory_release(&edit.inventory);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(test_open_shards_outlive_their_files),
        TEST(test_readers_share_files_beyond_the_cache),
        TEST(test_the_limit_is_named_and_is_no_damage),
        TEST(test_a_copy_hides_no_change),
        TEST(test_a_file_with_a_bad_sector_is_mapped),
        TEST(test_edits_read_the_journal_only_after_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
