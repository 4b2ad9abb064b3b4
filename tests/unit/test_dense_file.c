/* test_dense_file.c: a dense file tells the same as the TSM file of the same data. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>

#include "base/alloc.h"
#include "base/sort.h"
#include "codec/block.h"
#include "dense_data.h"
#include "format/series_key.h"
#include "temp_dir.h"
#include "tsm_content.h"

typedef void content(struct tsm_writer *w, bool dense);

static struct tsm_values column, other;

static struct tsm_writer *begin(const char *name, bool dense)
{
    struct tsm_writer *w;
    assert_int_equal(tsm_writer_open_as(dense, &tsm_fs_posix, in_temp(name), &w, NULL), TSM_OK);
    return w;
}

static struct tsm_reader *end(struct tsm_writer *w, const char *name)
{
    struct tsm_err err = {0};
    if (tsm_writer_install(w, &err) != TSM_OK)
        fail_msg("%s", err.msg);
    struct tsm_reader *r = open_file(in_temp(name));
    if (tsm_reader_check_sections(r, &err) != TSM_OK)
        fail_msg("%s", err.msg);
    return r;
}

static struct tsm_reader *make(const char *name, bool dense, size_t memory, content *add)
{
    struct tsm_writer *w = begin(name, dense);
    tsm_writer_limit_memory(w, memory);
    add(w, dense);
    struct tsm_reader *r = end(w, name);
    assert_int_equal(r->dense != NULL, dense);
    return r;
}

/* ---- contents ---- */

static void all_shapes(struct tsm_writer *w, bool dense)
{
    char key[64];
    for (enum pace pace = 0; pace < PACES; pace++)
        for (enum shape shape = 0; shape < SHAPES; shape++) {
            snprintf(key, sizeof key, "m,pace=%u,site=a#!~#f%02u", pace, shape);
            make_column(&column, shape, pace, 1103, pace);
            put_points(w, dense, tsm_str_of(key), &column, 0, 1);
            put_points(w, dense, tsm_str_of(key), &column, 1, 1001);
            put_points(w, dense, tsm_str_of(key), &column, 1001, 1101);
            put_points(w, dense, tsm_str_of(key), &column, 1101, 1103);
        }
}

static int by_text(const void *a, const void *b)
{
    return tsm_str_cmp(*(const struct tsm_str *)a, *(const struct tsm_str *)b);
}

static void odd_keys(struct tsm_writer *w, bool dense)
{
    static const char *const odd[] = {"#!~#",
                                      "#!~#f",
                                      "#!~",
                                      ",",
                                      ",,,#!~#f",
                                      "=",
                                      "a",
                                      "a#!~",
                                      "a#!~#",
                                      "a#!~##!~#",
                                      "a#!~#!~#f",
                                      "a#!~#f",
                                      "a#!~#f#!~#g",
                                      "a#!~$",
                                      "a##!~#f",
                                      "a,=#!~#f",
                                      "a,t=#!~#f",
                                      "a,t=1",
                                      "a,t=1#!~#f",
                                      "a,t=1,t=1,t=1#!~#f",
                                      "a,t==,u=\\,#!~#f",
                                      "a\\ b,t\\==x\\,y#!~#f g",
                                      "a\\,b,t=1#!~#,t=1",
                                      "\xff,\xfe=\x01#!~#\x80"};
    enum { ODD = sizeof odd / sizeof *odd, LONG = 4 };
    static char text[LONG][TSM_KEY_MAX];
    struct tsm_str keys[ODD + LONG];
    for (size_t i = 0; i < ODD; i++)
        keys[i] = tsm_str_of(odd[i]);
    for (size_t i = 0; i < LONG; i++)
        keys[ODD + i] = tsm_str(memset(text[i], 'w' + (int)i, TSM_KEY_MAX), TSM_KEY_MAX);
    struct tsm_str mark = TSM_FIELD_SEPARATOR;
    memcpy(text[1] + 1, mark.p, mark.n);
    memcpy(text[2] + TSM_KEY_MAX - 5, mark.p, mark.n);
    for (size_t i = 1; i + 9 < TSM_KEY_MAX; i += 4) {
        text[3][i] = ',';
        text[3][i + 2] = '=';
    }
    memcpy(text[3] + TSM_KEY_MAX - 5, mark.p, mark.n);
    tsm_sort(keys, ODD + LONG, sizeof *keys, by_text);
    for (size_t i = 0; i < ODD + LONG; i++) {
        make_column(&column, i % STRING_LONG, i % PACES, 5, i);
        put_points(w, dense, keys[i], &column, 0, 5);
    }
}

/* More tags than the writer remembers. */
static void many_series(struct tsm_writer *w, bool dense)
{
    char key[80];
    make_column(&column, INT_WALK, JITTER, 100, 1);
    for (unsigned i = 0; i < 70500; i++) {
        snprintf(key, sizeof key, "m%u,host=h%06u,rack=r%u#!~#v", i / 30000, i, i % 300);
        put_points(w, dense, tsm_str_of(key), &column, i % 90, i % 90 + 3);
    }
}

/* ---- comparing ---- */

static void assert_same_key(const struct tsm_reader *a, const struct tsm_reader *b, size_t i,
                            struct tsm_key_room *room)
{
    struct tsm_str key = tsm_reader_key(a, i), series[2], field[2];
    bool found, has = tsm_key_split(key, &series[0], &field[0]);
    assert_true(tsm_str_eq(tsm_reader_key(b, i), key));
    assert_true(tsm_str_eq(tsm_reader_key_in(b, i, room), key));
    assert_int_equal(tsm_reader_seek(b, key, &found), i);
    assert_true(found);
    assert_true(tsm_reader_compare(b, i, tsm_str(key.p, key.n - 1)) > 0);
    assert_int_equal(tsm_reader_split(b, i, &series[1], &field[1]), has);
    assert_true(!has || (tsm_str_eq(series[0], series[1]) && tsm_str_eq(field[0], field[1])));
    assert_int_equal(tsm_reader_type(a, i), tsm_reader_type(b, i));
    assert_int_equal(tsm_reader_entries(a, i), tsm_reader_entries(b, i));
    for (size_t k = 0; k < tsm_reader_entries(a, i); k++) {
        struct tsm_entry x = tsm_reader_entry(a, i, k), y = tsm_reader_entry(b, i, k);
        struct tsm_summary s[2];
        size_t n;
        assert_true(x.tmin == y.tmin && x.tmax == y.tmax);
        assert_int_equal(tsm_reader_decode(a, i, &x, &column, NULL), TSM_OK);
        assert_int_equal(tsm_reader_decode(b, i, &y, &other, NULL), TSM_OK);
        assert_points(&other, &column, column.n);
        assert_int_equal(tsm_reader_count(b, &y, &n, NULL), TSM_OK);
        assert_int_equal(n, column.n);
        assert_true(tsm_reader_summary(a, i, k, &s[0]) && tsm_reader_summary(b, i, k, &s[1]));
        assert_memory_equal(&s[0], &s[1], sizeof s[0]);
    }
}

static void assert_same(const struct tsm_reader *a, const struct tsm_reader *b)
{
    struct tsm_key_room room = {0};
    assert_int_equal(a->nkeys, b->nkeys);
    assert_true(a->tmin == b->tmin && a->tmax == b->tmax);
    for (size_t i = 0; i < a->nkeys; i++)
        assert_same_key(a, b, i, &room);
    tsm_key_room_release(&room);
    assert_true(a->indexed && b->indexed);
    assert_int_equal(a->series.pages.size, b->series.pages.size);
    assert_memory_equal(a->series.pages.data, b->series.pages.data, a->series.pages.size);
}

static void assert_same_bytes(const struct tsm_reader *a, const struct tsm_reader *b)
{
    assert_int_equal(a->size, b->size);
    assert_true(memcmp(a->map.data, b->map.data, a->size) == 0);
}

static void compare_formats(content *add)
{
    struct tsm_reader *tsm = make("tsm", false, SIZE_MAX, add),
                      *dense = make("dense", true, SIZE_MAX, add),
                      *spilled = make("spilled", true, 1 << 16, add);
    assert_same(tsm, dense);
    assert_same_bytes(dense, spilled);
    assert_true(dense->size < tsm->size || add == odd_keys);
    tsm_reader_close(tsm);
    tsm_reader_close(dense);
    tsm_reader_close(spilled);
}

static void all_shapes_are_as_in_tsm(void **state)
{
    (void)state;
    compare_formats(all_shapes);
}

static void odd_keys_are_as_in_tsm(void **state)
{
    (void)state;
    compare_formats(odd_keys);
}

static void many_series_are_as_in_tsm(void **state)
{
    (void)state;
    compare_formats(many_series);
}

/* ---- the rest ---- */

static void fields_of_a_series_share_their_times(void **state)
{
    struct tsm_reader *r = make("dense", true, SIZE_MAX, all_shapes);
    (void)state;
    for (size_t i = 0; i < r->nkeys; i++) {
        struct tsm_entry e = tsm_reader_entry(r, i, 1),
                         first = tsm_reader_entry(r, i - i % SHAPES, 1);
        struct tsm_range times = tsm_reader_times(r, &e);
        assert_int_equal(times.size == 0, i / SHAPES == REGULAR);
        if (times.size)
            assert_int_equal(times.offset + times.size, first.offset);
    }
    tsm_reader_close(r);
}

static struct tsm_reader *copy(const struct tsm_reader *r, const char *name, bool dense)
{
    struct tsm_writer *w = begin(name, dense);
    struct tsm_buf room = {0};
    for (size_t i = 0; i < r->nkeys; i++)
        for (size_t k = 0; k < tsm_reader_entries(r, i); k++) {
            struct tsm_entry e = tsm_reader_entry(r, i, k);
            struct tsm_str key = tsm_reader_key(r, i);
            enum tsm_type type = tsm_reader_type(r, i);
            struct tsm_summary s;
            const uint8_t *p;
            size_t len;
            assert_int_equal(tsm_reader_load(r, &e, NULL, &room, &p, &len, NULL), TSM_OK);
            int rc = r->dense ? tsm_writer_block(w, key, type, e.tmin, e.tmax, p, len, NULL)
                              : tsm_writer_copy(w, key, type, e.tmin, e.tmax, p - 4, len + 4, NULL);
            assert_int_equal(rc, TSM_OK);
            assert_true(tsm_reader_summary(r, i, k, &s));
            tsm_writer_summary(w, &s);
        }
    tsm_buf_release(&room);
    return end(w, name);
}

static void copies_have_the_bytes_of_a_new_file(void **state)
{
    struct tsm_reader *made[2] = {make("tsm", false, SIZE_MAX, all_shapes),
                                  make("dense", true, SIZE_MAX, all_shapes)};
    (void)state;
    for (int i = 1; i < 4; i++) {
        struct tsm_reader *r = copy(made[i / 2], "copy", i % 2);
        assert_same_bytes(r, made[i % 2]);
        tsm_reader_close(r);
    }
    tsm_reader_close(made[0]);
    tsm_reader_close(made[1]);
}

/* Writes blocks while they fit, so many for each key. */
static void fill_up(uint64_t limit, size_t blocks)
{
    struct tsm_writer *w = begin("full", true);
    struct tsm_buf block = {0};
    char key[64];
    tsm_writer_limit_size(w, limit);
    make_column(&column, INT_WALK, JITTER, 3 * blocks, limit);
    for (size_t i = 0;; i++) {
        size_t from = i % blocks * 3;
        snprintf(key, sizeof key, "m,host=h%06zu,rack=r%zu#!~#v", i / blocks, i / blocks % 7);
        tsm_buf_reset(&block);
        assert_int_equal(tsm_block_encode_as(true, &block, &column, from, from + 3, NULL), TSM_OK);
        if (!tsm_writer_fits(w, tsm_str_of(key), block.len + 4))
            break;
        put_points(w, true, tsm_str_of(key), &column, from, from + 3);
        assert_true(tsm_writer_size(w) <= limit);
    }
    struct tsm_reader *r = end(w, "full");
    assert_in_range(r->size, limit < 40000 ? 1 : limit / 2, limit);
    tsm_reader_close(r);
    tsm_buf_release(&block);
}

static void the_limit_of_the_size_holds(void **state)
{
    (void)state;
    for (uint64_t limit = 3000; limit < 400000; limit += limit / 4) {
        fill_up(limit, 1);
        fill_up(limit, 500);
    }
}

/* The index grows over 96 pages, where its parity gets a third one. */
static void a_block_adds_no_more_than_was_reserved(void **state)
{
    struct tsm_writer *w = begin("full", true);
    struct tsm_str key = TSM_STR("m#!~#v");
    (void)state;
    make_column(&column, INT_CONSTANT, WHOLE_RANGE, 60000, 1);
    put_points(w, true, key, &column, 0, 1);
    for (size_t i = 1; i < column.n; i++) {
        uint64_t before = tsm_writer_size(w);
        put_points(w, true, key, &column, i, i + 1);
        assert_in_range(tsm_writer_size(w), 0, before + 1024);
    }
    struct tsm_reader *r = end(w, "full");
    assert_true(r->dense->pages.size > (uint64_t)96 * TSM_PAGE_SIZE);
    tsm_reader_close(r);
}

static void tombstones_find_their_keys(void **state)
{
    struct tsm_reader *r = make("a.tsm", true, SIZE_MAX, all_shapes);
    struct tsm_tombstones t = {0};
    (void)state;
    tsm_tombstones_add(&t, tsm_reader_key(r, 3), 0, tsm_reader_entry(r, 3, 1).tmax);
    tsm_tombstones_add(&t, tsm_reader_key(r, 70), INT64_MIN, INT64_MAX);
    tsm_tombstones_add(&t, TSM_STR("none#!~#v"), INT64_MIN, INT64_MAX);
    tsm_tombstones_sort(&t);
    assert_int_equal(tsm_tombstones_write(&tsm_fs_posix, in_temp("a.tombstone"), &t, NULL), TSM_OK);
    tsm_tombstones_release(&t);
    tsm_reader_close(r);
    r = open_file(in_temp("a.tsm"));
    for (size_t i = 0, from, to; i < r->nkeys; i++) {
        tsm_reader_find_tombstones(r, i, &from, &to);
        assert_int_equal(to - from, i == 3 || i == 70);
        assert_int_equal(tsm_reader_key_is_deleted(r, i), i == 70);
    }
    tsm_reader_close(r);
}

static void a_file_that_is_not_read_tells_the_same(void **state)
{
    struct tsm_reader *whole = make("a.tsm", true, SIZE_MAX, all_shapes), *lazy;
    struct tsm_summary s[2];
    (void)state;
    assert_int_equal(tsm_reader_open_unread(&tsm_fs_posix, in_temp("a.tsm"), &lazy, NULL), TSM_OK);
    assert_int_equal(tsm_reader_skim(lazy, 100, 1, &s[0]), 3);
    assert_true(tsm_reader_summary(whole, 100, 1, &s[1]));
    assert_memory_equal(&s[0], &s[1], sizeof s[0]);
    assert_false(lazy->dense->tables[TSM_KEYS].seen[0]);
    assert_int_equal(tsm_reader_check_keys(lazy, 0, lazy->nkeys, NULL), TSM_OK);
    assert_same(whole, lazy);
    tsm_reader_close(whole);
    tsm_reader_close(lazy);
}

static int release(void **state)
{
    (void)state;
    tsm_values_release(&column);
    tsm_values_release(&other);
    return 0;
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, make_temp, remove_temp)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(all_shapes_are_as_in_tsm),
        TEST(odd_keys_are_as_in_tsm),
        TEST(many_series_are_as_in_tsm),
        TEST(fields_of_a_series_share_their_times),
        TEST(copies_have_the_bytes_of_a_new_file),
        TEST(the_limit_of_the_size_holds),
        TEST(a_block_adds_no_more_than_was_reserved),
        TEST(tombstones_find_their_keys),
        TEST(a_file_that_is_not_read_tells_the_same),
    };
    return cmocka_run_group_tests(tests, NULL, release);
}
