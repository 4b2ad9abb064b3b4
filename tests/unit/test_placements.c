/* tests/unit/test_placements.c: how groups are chosen, and how a large map grows. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>

#include "meta/meta_growth.h"

static void edit(struct tsm_meta *m, struct tsm_map_edit e)
{
    assert_int_equal(tsm_meta_edit(m, &e, 1, 0, NULL), TSM_OK);
}

/* Group 2 has twice the room of group 1. */
static void make(struct tsm_meta *m)
{
    *m = (struct tsm_meta){.index = 1};
    assert_int_equal(tsm_meta_create_database(m, TSM_STR("d"), NULL, NULL), TSM_OK);
    for (uint64_t g = 1; g <= 2; g++)
        edit(m, (struct tsm_map_edit){.kind = TSM_MAP_MEMBER,
                                      .group = g << 32 | 1,
                                      .node = g,
                                      .url = TSM_STR("http://a"),
                                      .free = g * 1000});
}

static int place(struct tsm_meta *m, unsigned number, uint64_t group)
{
    char text[16];
    snprintf(text, sizeof text, "m%u", number);
    struct tsm_str name = tsm_str_of(text);
    const struct tsm_map_edit e = {.kind = TSM_MAP_PLACE,
                                   .database = TSM_STR("d"),
                                   .measurements = {&name, 1, 1},
                                   .owners = {&group, 1, 1}};
    return tsm_meta_edit(m, &e, 1, 0, NULL);
}

static void add(struct tsm_meta *m, unsigned from, unsigned to)
{
    for (unsigned i = from; i < to; i++)
        assert_int_equal(place(m, i, 1 + i % 2), TSM_OK);
}

static void has_only(const struct tsm_meta *m, unsigned n)
{
    for (unsigned i = 0; i < 2 * n; i++) {
        char text[16];
        snprintf(text, sizeof text, "m%u", i);
        const struct tsm_placement *p = tsm_placement_find(m->databases, tsm_str_of(text));
        assert_int_equal(p ? p->slots.items[0] : 0, i < n ? 1 + i % 2 : 0);
    }
    assert_int_equal(tsm_placements_count_all(m, 2), n / 2);
}

static void chooses(struct tsm_meta *m, const bool *down, const char *groups)
{
    struct tsm_str names[] = {TSM_STR("a"), TSM_STR("b"), TSM_STR("c"), TSM_STR("d")};
    struct tsm_numbers got = tsm_placements_choose(
        m, m->databases, &(struct tsm_texts){names, 4, 4}, down, &m->arena);
    for (size_t i = 0; i < 4; i++)
        assert_int_equal(got.items[i], groups[i] - '0');
}

static void a_group_that_is_down_is_a_last_resort(void **state)
{
    struct tsm_meta m;
    (void)state;
    make(&m);
    chooses(&m, NULL, "2122");
    chooses(&m, (bool[]){false, true}, "1111");
    chooses(&m, (bool[]){true, true}, "2122");
    m.map.groups[0].draining = 1;
    chooses(&m, (bool[]){false, true}, "2222");
    assert_int_equal(place(&m, 0, 1), TSM_EMOVED);
    assert_int_equal(place(&m, 0, 3), TSM_EMOVED);
    tsm_meta_release(&m);
}

static void a_copy_shares_the_table_and_sees_nothing_later(void **state)
{
    struct tsm_meta m, copy;
    (void)state;
    make(&m);
    add(&m, 0, 3000);
    assert_int_equal(tsm_meta_share_placements(&m, NULL), TSM_OK);
    assert_int_equal(tsm_meta_copy(&m, &copy, NULL), TSM_OK);
    assert_ptr_equal(copy.databases->placements, m.databases->placements);
    add(&m, 3000, 9000);
    has_only(&m, 9000);
    tsm_meta_release(&m);
    has_only(&copy, 3000);
    tsm_meta_release(&copy);
}

static void only_new_placements_are_sent(void **state)
{
    struct tsm_meta m, old, new, again;
    struct tsm_buf growth = {0}, x = {0}, y = {0};
    (void)state;
    make(&m);
    add(&m, 0, 3000);
    assert_int_equal(tsm_meta_copy(&m, &old, NULL), TSM_OK);
    assert_int_equal(tsm_meta_share_placements(&m, NULL), TSM_OK);
    add(&m, 3000, 3002);
    assert_false(tsm_meta_encode_growth(&m, &(struct tsm_map_version){true, 0, old.map.version - 1},
                                        &growth));
    assert_false(
        tsm_meta_encode_growth(&m, &(struct tsm_map_version){true, 1, old.map.version}, &growth));
    assert_true(
        tsm_meta_encode_growth(&m, &(struct tsm_map_version){true, 0, old.map.version}, &growth));
    assert_true(growth.len < 64 && tsm_meta_is_growth(tsm_buf_view(&growth)));
    for (size_t n = 0; n < growth.len; n++)
        assert_int_not_equal(tsm_meta_copy_grown(&old, tsm_str((char *)growth.data, n), &new, NULL),
                             TSM_OK);
    assert_int_equal(tsm_meta_copy_grown(&old, tsm_buf_view(&growth), &new, NULL), TSM_OK);
    assert_int_equal(tsm_meta_copy_grown(&new, tsm_buf_view(&growth), &again, NULL), TSM_EQUERY);
    has_only(&new, 3002);
    tsm_meta_encode_sealed(&m, &x);
    tsm_meta_encode_sealed(&new, &y);
    assert_true(tsm_str_eq(tsm_buf_view(&x), tsm_buf_view(&y)));
    assert_false(tsm_meta_is_growth(tsm_buf_view(&x)));
    tsm_buf_release(&growth);
    tsm_buf_release(&x);
    tsm_buf_release(&y);
    tsm_meta_release(&m);
    tsm_meta_release(&old);
    tsm_meta_release(&new);
}

static void encodes_as(const struct tsm_meta *m, const struct tsm_buf *expected)
{
    struct tsm_buf got = {0};
    tsm_meta_encode(m, &got);
    assert_true(tsm_str_eq(tsm_buf_view(&got), tsm_buf_view(expected)));
    tsm_buf_release(&got);
}

/* Older copies are encoded after newer ones, as a snapshot is after the next flush. */
static void a_shared_table_has_the_bytes_of_a_plain_one(void **state)
{
    enum { STEPS = 12 };
    struct tsm_meta m, plain, copies[STEPS];
    struct tsm_buf expected[STEPS] = {0};
    (void)state;
    make(&m);
    make(&plain);
    assert_int_equal(tsm_meta_share_placements(&m, NULL), TSM_OK);
    for (unsigned i = 0, n = 0; i < STEPS; n += i * i * i, i++) {
        add(&m, n, n + i * i * i);
        add(&plain, n, n + i * i * i);
        if (i == 4) { /* the rule of the database has no name */
            tsm_placements_add(&m, m.databases, TSM_STR(""), 1);
            tsm_placements_add(&plain, plain.databases, TSM_STR(""), 1);
        }
        assert_int_equal(tsm_meta_copy(&m, &copies[i], NULL), TSM_OK);
        tsm_meta_encode(&plain, &expected[i]);
        if (i % 3)
            encodes_as(&m, &expected[i]);
    }
    tsm_meta_release(&m);
    tsm_meta_release(&plain);
    for (unsigned i = 0; i < STEPS; i++) {
        encodes_as(&copies[i], &expected[i]);
        tsm_meta_release(&copies[i]);
        tsm_buf_release(&expected[i]);
    }
}

static void a_full_map_can_still_be_read(void **state)
{
    static char text[60000];
    struct tsm_str name = tsm_str(text, sizeof text);
    struct tsm_meta m;
    struct tsm_buf file = {0};
    (void)state;
    make(&m);
    for (unsigned i = 0;
         i < 1200 && !tsm_placements_check_room(&m, &(struct tsm_texts){&name, 1, 1}, NULL); i++) {
        snprintf(text, sizeof text, "%u", i);
        tsm_placements_add(&m, m.databases, name, 1);
    }
    tsm_meta_encode(&m, &file);
    assert_in_range(file.len, 47 << 20, 49 << 20);
    tsm_buf_release(&file);
    tsm_meta_release(&m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_group_that_is_down_is_a_last_resort),
        cmocka_unit_test(a_copy_shares_the_table_and_sees_nothing_later),
        cmocka_unit_test(only_new_placements_are_sent),
        cmocka_unit_test(a_shared_table_has_the_bytes_of_a_plain_one),
        cmocka_unit_test(a_full_map_can_still_be_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
