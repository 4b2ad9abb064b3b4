/* tests/unit/test_evict.c: a shard in which influxd has run beside tails is settled, wherever that
 * is interrupted. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <cmocka.h>

#include "base/bytes.h"
#include "faulty_fs.h"
#include "format/tsm_reader.h"
#include "shard_maker.h"
#include "store/disk/evict.h"
#include "temp_dir.h"
#include "base/banned.h"

#define SHARD "data/db/rp/1"
#define KEY "m#!~#v"

static const struct tsm_fs *const fs = &tsm_fs_posix;

/* A file with one point, whose time tells it from the others. */
static struct tsm_reader *make(const char *path, int64_t time)
{
    struct tsm_reader *r;
    make_file(temp_dir, path, &(struct made_value){KEY, TSM_FLOAT, time, 1}, 1);
    assert_int_equal(tsm_reader_open_bare(fs, in_temp(path), &r, NULL), TSM_OK);
    return r;
}

static void make_evicted(const char *path, int64_t time)
{
    struct tsm_reader *r = make(path, time);
    struct tsm_tail t = {.object = {.pool = TSM_STR("file:///none"),
                                    .name = TSM_STR("object"),
                                    .size = r->size,
                                    .digest = tsm_map_digest(&r->map)},
                         .from = r->blocks_end};
    struct tsm_str bytes = tsm_str((const char *)r->map.data + t.from, r->size - t.from);
    assert_int_equal(tsm_evict_write_tail(fs, r->path, &t, bytes, NULL), TSM_OK);
    assert_int_equal(tsm_fs_remove(fs, r->path, NULL), TSM_OK);
    tsm_reader_close(r);
}

/* As influxd writes it: the index follows the blocks. */
static void make_unsealed(const char *path, int64_t time)
{
    struct tsm_reader *r = make(path, time);
    struct tsm_buf b = {0};
    tsm_buf_add(&b, r->map.data, r->blocks_end);
    tsm_buf_add(&b, r->map.data + r->index_offset, r->index_size);
    uint8_t footer[TSM_FOOTER_SIZE];
    tsm_put_be64(footer, r->blocks_end);
    tsm_buf_add(&b, footer, sizeof footer);
    assert_int_equal(tsm_fs_write_file(fs, r->path, tsm_buf_view(&b), NULL), TSM_OK);
    tsm_buf_release(&b);
    tsm_reader_close(r);
}

static void make_visited_shard(void)
{
    assert_int_equal(tsm_fs_remove_tree(fs, in_temp("data"), NULL), TSM_OK);
    assert_int_equal(tsm_fs_remove_tree(fs, in_temp("meta"), NULL), TSM_OK);
    assert_int_equal(tsm_fs_make_dirs(fs, in_temp(SHARD), NULL), TSM_OK);
    make_unsealed(SHARD "/000000001-000000001.tsm", 1);
    make_evicted(SHARD "/000000002-000000001.tsm", 2);
    make_evicted(SHARD "/000000003-000000001.tsm", 3);
    make_tombstone(temp_dir, SHARD "/000000002-000000001.tsm", KEY, 20, 20);
    make_tombstone(temp_dir, SHARD "/000000003-000000001.tsm", KEY, 30, 30);
    assert_int_equal(tsm_evict_settle(fs, in_temp(SHARD), "test", NULL), TSM_OK);

    assert_int_equal(tsm_fs_remove(fs, in_temp(SHARD "/000000002-000000001.tombstone"), NULL),
                     TSM_OK);
    make_unsealed(SHARD "/000000002-000000002.tsm", 4);
    make_tombstone(temp_dir, SHARD "/000000002-000000002.tsm", KEY, 40, 40);
    make_unsealed(SHARD "/000000003-000000001.tsm", 5);
    make_unsealed(SHARD "/000000004-000000001.tsm", 6);
    assert_int_equal(tsm_fs_write_file(fs, in_temp(SHARD "/fields.idx"), TSM_STR("x"), NULL),
                     TSM_OK);
}

/* False: readers refuse the shard. Else its files have the right order and the right deletes. */
static bool is_readable(void)
{
    struct tsm_shard_listing l;
    struct tsm_buf seen = {0};
    int rc = tsm_evict_list(fs, in_temp(SHARD), TSM_LIST_UNCHECKED, &l, NULL);
    for (size_t i = 0; i < l.n && rc == TSM_OK; i++) {
        struct tsm_reader *r;
        assert_int_equal(tsm_reader_open(fs, l.files[i].path, &r, NULL), TSM_OK);
        tsm_buf_printf(&seen, " %s%d", r->away ? "tail" : "file", (int)r->tmin);
        for (size_t j = 0; j < r->tombstones.n; j++)
            tsm_buf_printf(&seen, "-%d", (int)r->tombstones.items[j].tmin);
        tsm_reader_close(r);
    }
    if (rc == TSM_OK)
        assert_string_equal(tsm_buf_cstr(&seen), " file1 tail2-20 tail3-30 file4-40 file5 file6");
    else
        assert_int_equal(rc, TSM_ECORRUPT);
    tsm_buf_release(&seen);
    tsm_shard_listing_release(&l);
    return rc == TSM_OK;
}

static void right_or_refused_wherever_settling_ends(void **state)
{
    (void)state;
    struct faulty_fs faulty;
    faulty_fs_init(&faulty);
    for (int for_good = 0; for_good < 2; for_good++) {
        faulty.for_good = for_good;
        faulty.fail_at = 0;
        do {
            make_visited_shard();
            assert_false(is_readable());
            faulty.calls = 0;
            faulty.fail_at++;
            int rc = tsm_evict_settle(&faulty.fs, in_temp(SHARD), "test", NULL);
            assert_true(is_readable() || rc != TSM_OK);
            assert_int_equal(tsm_evict_settle(fs, in_temp(SHARD), "test", NULL), TSM_OK);
            assert_true(is_readable());
        } while (faulty.calls >= faulty.fail_at);
    }
}

static void a_settled_shard_is_neither_locked_nor_changed(void **state)
{
    (void)state;
    struct faulty_fs faulty;
    make_visited_shard();
    assert_int_equal(tsm_evict_settle(fs, in_temp(SHARD), "test", NULL), TSM_OK);
    faulty_fs_init(&faulty);
    faulty.kinds = FAULTY_LOCK | FAULTY_WRITE | FAULTY_RENAME | FAULTY_UNLINK;
    assert_int_equal(tsm_evict_settle(&faulty.fs, in_temp(SHARD), "test", NULL), TSM_OK);
    assert_int_equal(faulty.calls, 0);
}

static void touch(const char *path)
{
    assert_int_equal(tsm_fs_write_file(fs, in_temp(path), TSM_STR(""), NULL), TSM_OK);
}

/* Two files of influxd below a tail of time 3, without a note. */
static int settle_unnoted(int64_t time)
{
    assert_int_equal(tsm_fs_remove_tree(fs, in_temp("data"), NULL), TSM_OK);
    assert_int_equal(tsm_fs_remove_tree(fs, in_temp("meta"), NULL), TSM_OK);
    assert_int_equal(tsm_fs_make_dirs(fs, in_temp(SHARD), NULL), TSM_OK);
    make_unsealed(SHARD "/000000001-000000001.tsm", time);
    make_unsealed(SHARD "/000000002-000000001.tsm", time);
    make_evicted(SHARD "/000000003-000000001.tsm", 3);
    touch(SHARD "/fields.idx");
    return tsm_evict_settle(fs, in_temp(SHARD), "test", NULL);
}

static void without_a_note_the_operator_orders_files_that_overlap(void **state)
{
    (void)state;
    assert_int_equal(settle_unnoted(2), TSM_OK);
    assert_int_equal(settle_unnoted(4), TSM_OK);
    for (int added = 0; added < 2; added++) {
        assert_int_equal(settle_unnoted(3), TSM_ECORRUPT);
        if (added)
            touch(SHARD "/000000002-000000001.added");
        else
            assert_int_equal(tsm_fs_remove(fs, in_temp(SHARD "/fields.idx"), NULL), TSM_OK);
        assert_int_equal(tsm_evict_settle(fs, in_temp(SHARD), "test", NULL), TSM_OK);
        assert_true(tsm_fs_exists(fs, in_temp(SHARD "/000000001-000000001.tsm")));
        assert_int_equal(tsm_fs_exists(fs, in_temp(SHARD "/000000002-000000001.tsm")), !added);
    }
}

/* influxd removes the tombstone file of a tail, and later begins another one of that name. */
static void noted_deletes_join_those_of_a_new_tombstone_file(void **state)
{
    const char *const path = SHARD "/000000001-000000001.tsm";
    struct tsm_reader *r;
    (void)state;
    assert_int_equal(tsm_fs_make_dirs(fs, in_temp(SHARD), NULL), TSM_OK);
    make_evicted(path, 20);
    make_tombstone(temp_dir, path, KEY, 20, 30);
    assert_int_equal(tsm_evict_settle(fs, in_temp(SHARD), "test", NULL), TSM_OK);
    assert_int_equal(tsm_fs_remove(fs, in_temp(SHARD "/000000001-000000001.tombstone"), NULL),
                     TSM_OK);
    make_tombstone(temp_dir, path, KEY, 25, 40);
    touch(SHARD "/fields.idx");
    assert_int_equal(tsm_evict_settle(fs, in_temp(SHARD), "test", NULL), TSM_OK);
    assert_int_equal(tsm_reader_open(fs, in_temp(path), &r, NULL), TSM_OK);
    assert_int_equal(r->tombstones.n, 1);
    assert_int_equal(r->tombstones.items[0].tmin, 20);
    assert_int_equal(r->tombstones.items[0].tmax, 40);
    tsm_reader_close(r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(right_or_refused_wherever_settling_ends, make_temp,
                                        remove_temp),
        cmocka_unit_test_setup_teardown(a_settled_shard_is_neither_locked_nor_changed, make_temp,
                                        remove_temp),
        cmocka_unit_test_setup_teardown(without_a_note_the_operator_orders_files_that_overlap,
                                        make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(noted_deletes_join_those_of_a_new_tombstone_file, make_temp,
                                        remove_temp),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
