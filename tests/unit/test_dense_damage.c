/* test_dense_damage.c: damage in a dense file is noticed, and a repair keeps what is sound. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <unistd.h>

#include "base/alloc.h"
#include "dense_data.h"
#include "store/inspect/repair.h"
#include "store/inspect/salvage.h"
#include "temp_dir.h"
#include "tsm_content.h"

#define PATH in_temp("000000001-000000001.tsm")

enum { SECTOR = 4096, FIELDS = 2, EACH = 2 /* blocks of a key */ };

static struct tsm_buf sound, damaged; /* the file */
static size_t index_at, paged, nkeys;

/* The fields of a series share their times. */
static void make_file(size_t series)
{
    struct tsm_writer *w;
    struct tsm_values c = {0};
    char key[64];
    nkeys = series * FIELDS;
    assert_int_equal(tsm_writer_open_as(true, &tsm_fs_posix, PATH, &w, NULL), TSM_OK);
    for (size_t i = 0; i < nkeys; i++) {
        snprintf(key, sizeof key, "m,host=h%05zu,site=a#!~#f%zu", i / FIELDS, i % FIELDS);
        make_column(&c, i * 5 % STRING_LONG, JITTER, 12, i / FIELDS);
        put_points(w, true, tsm_str_of(key), &c, 0, 6);
        put_points(w, true, tsm_str_of(key), &c, 6, 12);
    }
    tsm_writer_origins(w, some_origins, ORIGINS, some_part);
    assert_int_equal(tsm_writer_install(w, NULL), TSM_OK);
    tsm_values_release(&c);
    load_file(PATH, &sound);
    struct tsm_reader *r = open_file(PATH);
    index_at = r->index_offset;
    paged = r->dense->pages.size;
    tsm_reader_close(r);
}

static uint8_t *fresh_copy(void)
{
    tsm_buf_reset(&damaged);
    tsm_buf_add(&damaged, sound.data, sound.len);
    return damaged.data;
}

static void store(void)
{
    save_file(PATH, damaged.data, damaged.len);
}

static void flip(size_t at)
{
    fresh_copy()[at] ^= (uint8_t)(1u << at % 8);
    store();
}

static int read_all(void)
{
    struct tsm_reader *r;
    struct tsm_values c = {0};
    int rc = tsm_reader_open(&tsm_fs_posix, PATH, &r, NULL);
    if (rc == TSM_OK)
        rc = tsm_reader_check_sections(r, NULL);
    for (size_t i = 0; rc == TSM_OK && i < r->nkeys; i++)
        for (size_t k = 0; rc == TSM_OK && k < tsm_reader_entries(r, i); k++) {
            struct tsm_entry e = tsm_reader_entry(r, i, k);
            rc = tsm_reader_decode(r, i, &e, &c, NULL);
        }
    tsm_reader_close(r);
    tsm_values_release(&c);
    return rc;
}

static void every_changed_byte_is_noticed(void **state)
{
    (void)state;
    make_file(4);
    assert_int_equal(read_all(), TSM_OK);
    for (size_t at = 0; at < sound.len; at++) {
        flip(at);
        assert_int_equal(read_all(), TSM_ECORRUPT);
    }
}

static void every_truncation_is_noticed(void **state)
{
    (void)state;
    make_file(4);
    for (size_t len = 0; len < sound.len; len++) {
        struct tsm_reader *r;
        struct tsm_salvage s;
        save_file(PATH, sound.data, len);
        assert_int_equal(read_all(), TSM_ECORRUPT);
        assert_int_equal(tsm_reader_open_unread(&tsm_fs_posix, PATH, &r, NULL), TSM_ECORRUPT);
        assert_int_equal(tsm_salvage_open(&tsm_fs_posix, PATH, NULL, NULL, &s, NULL), TSM_OK);
        assert_false(s.sound);
        tsm_salvage_release(&s);
    }
}

static void a_damaged_page_fails_only_its_keys(void **state)
{
    struct tsm_reader *r;
    (void)state;
    make_file(600);
    flip(index_at + paged / 2);
    assert_int_equal(tsm_reader_open_unread(&tsm_fs_posix, PATH, &r, NULL), TSM_OK);
    size_t failed = 0;
    for (size_t i = 0; i < r->nkeys; i++)
        failed += tsm_reader_check_keys(r, i, i + 1, NULL) == TSM_ECORRUPT;
    assert_in_range(failed, 1, nkeys / 2);
    tsm_reader_close(r);
}

static void assert_salvaged(size_t lost)
{
    struct tsm_salvage s;
    assert_int_equal(tsm_salvage_open(&tsm_fs_posix, PATH, NULL, NULL, &s, NULL), TSM_OK);
    assert_false(s.sound);
    assert_int_equal(s.nblocks, nkeys * EACH - lost);
    assert_int_equal(s.lost_blocks, lost);
    assert_int_equal(s.lost_keys, 0);
    assert_int_equal(s.lost_bytes > 0, lost > 0);
    tsm_salvage_release(&s);
}

static void a_bit_outside_the_blocks_loses_nothing(void **state)
{
    (void)state;
    make_file(4);
    struct tsm_reader *r = open_file(PATH);
    size_t blocks_end = r->blocks_end;
    tsm_reader_close(r);
    for (size_t at = 0; at < sound.len; at = at + 1 == TSM_HEADER_SIZE ? blocks_end : at + 1) {
        flip(at);
        assert_salvaged(0);
    }
}

static void another_length_loses_nothing(void **state)
{
    static const int more[] = {-300, -9, -8, -7, -1, 1, 7, 8, 9, 511, 3 * SECTOR};
    (void)state;
    for (size_t series = 4; series < 2000; series *= 16) {
        make_file(series);
        for (size_t i = 0; i < 2 * (sizeof more / sizeof *more); i++) {
            fresh_copy();
            memset(tsm_buf_room(&damaged, (size_t)3 * SECTOR), i % 2 ? 0 : 'x', (size_t)3 * SECTOR);
            damaged.len += (size_t)more[i / 2];
            store();
            assert_salvaged(0);
        }
    }
}

/* An index of one to two pages has a copy as its parity. The others have stripes. */
static void a_zeroed_sector_of_the_index_loses_nothing(void **state)
{
    static const size_t series[] = {70, 150, 300};
    (void)state;
    for (size_t i = 0; i < sizeof series / sizeof *series; i++) {
        make_file(series[i]);
        assert_in_range(paged, i ? 2 * SECTOR : SECTOR, i ? SIZE_MAX : 2 * SECTOR - 16);
        for (size_t at = index_at - 2000; at < sound.len - 8; at += 211) {
            memset(fresh_copy() + at, 0, sound.len - at < SECTOR ? sound.len - at : SECTOR);
            store();
            assert_salvaged(0);
        }
    }
}

static void any_bytes_in_a_sector_of_a_large_index_are_mended(void **state)
{
    uint64_t seed = 1;
    (void)state;
    make_file(7000);
    assert_true(tsm_dense_parity_size(paged) > (uint64_t)2 * SECTOR);
    size_t size = sound.len - TSM_FOOTER_SIZE - index_at;
    for (size_t at = 0; at + SECTOR <= size; at += at + (size_t)3 * SECTOR < paged ? 9973 : 101) {
        uint8_t *index = fresh_copy() + index_at;
        for (size_t i = 0; i < SECTOR; i++)
            index[at + i] = (uint8_t)next_random(&seed);
        assert_int_equal(tsm_dense_index_mend(index, size), 0);
        assert_true(memcmp(index, sound.data + index_at, paged + paged / SECTOR * 8) == 0);
    }
}

static void a_damaged_piece_loses_only_its_blocks(void **state)
{
    (void)state;
    make_file(4);
    save_file(in_temp("sound"), sound.data, sound.len);
    struct tsm_reader *r = open_file(in_temp("sound"));
    for (size_t i = 0; i < nkeys * EACH; i++) {
        struct tsm_entry e = tsm_reader_entry(r, i / EACH, i % EACH);
        struct tsm_range times = tsm_reader_times(r, &e);
        flip(e.offset + i % e.size);
        assert_salvaged(1);
        flip(times.offset + times.size - 1);
        assert_salvaged(FIELDS);
    }
    tsm_reader_close(r);
}

static int keep_state(void *ctx, const struct tsm_repaired *r, struct tsm_err *err)
{
    (void)err;
    *(enum tsm_repair_state *)ctx = r->state;
    return TSM_OK;
}

static enum tsm_repair_state repair(void)
{
    enum tsm_repair_state state = TSM_REPAIR_IMPOSSIBLE;
    struct tsm_repair r = {
        .fs = &tsm_fs_posix, .holder = "test", .report = keep_state, .ctx = &state};
    char path[128];
    snprintf(path, sizeof path, "%s", PATH);
    assert_int_equal(tsm_repair_path(&r, path, NULL), TSM_OK);
    assert_int_equal(read_all(), TSM_OK);
    return state;
}

static void a_repair_writes_a_dense_file(void **state)
{
    (void)state;
    make_file(150);
    memset(fresh_copy() + index_at + paged - 1000, 0, SECTOR);
    store();
    assert_int_equal(repair(), TSM_REPAIR_WHOLE);
    struct tsm_reader *r = open_file(PATH);
    assert_int_equal(r->index_size, sound.len - TSM_FOOTER_SIZE - index_at);
    assert_memory_equal(r->map.data, sound.data, r->blocks_end);
    assert_memory_equal(r->map.data + r->index_offset, sound.data + index_at, r->index_size);
    size_t at = tsm_reader_entry(r, 7, 1).offset;
    tsm_reader_close(r);
    flip(at);
    assert_int_equal(repair(), TSM_REPAIR_PART);
    r = open_file(PATH);
    assert_int_equal(r->nkeys, nkeys);
    assert_int_equal(tsm_reader_entries(r, 7), 1);
    tsm_reader_close(r);
}

/* Makes all cells of a column 0 in the first group, with a right checksum. */
static void assert_refused_without(enum tsm_dense_table table, size_t column)
{
    uint8_t *index = fresh_copy() + index_at;
    size_t size = sound.len - TSM_FOOTER_SIZE - index_at;
    struct tsm_dense_index *x = tsm_dense_index_open(index, size);
    assert_null(tsm_dense_index_check(x, 0, nkeys));
    struct tsm_table_row first = tsm_dense_row(x, table, 0);
    const uint8_t *head = first.columns + column * TSM_TABLE_COLUMN;
    for (size_t i = 0; i < x->tables[table].rows; i++)
        memset(index + (tsm_dense_row(x, table, i).cells - index) + head[8], 0, head[9] % 16);
    tsm_dense_index_close(x);
    tsm_page_renew(index, paged, 0);
    x = tsm_dense_index_open(index, size);
    assert_non_null(tsm_dense_index_check(x, 0, nkeys));
    tsm_dense_index_close(x);
}

static void keys_may_not_share_blocks(void **state)
{
    (void)state;
    make_file(4);
    assert_refused_without(TSM_KEYS, TSM_KEY_FIRST);
}

static int release(void **state)
{
    (void)state;
    tsm_buf_release(&sound);
    tsm_buf_release(&damaged);
    return 0;
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, make_temp, remove_temp)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(every_changed_byte_is_noticed),
        TEST(every_truncation_is_noticed),
        TEST(another_length_loses_nothing),
        TEST(a_damaged_page_fails_only_its_keys),
        TEST(a_bit_outside_the_blocks_loses_nothing),
        TEST(a_zeroed_sector_of_the_index_loses_nothing),
        TEST(any_bytes_in_a_sector_of_a_large_index_are_mended),
        TEST(a_damaged_piece_loses_only_its_blocks),
        TEST(a_repair_writes_a_dense_file),
        TEST(keys_may_not_share_blocks),
    };
    return cmocka_run_group_tests(tests, NULL, release);
}
