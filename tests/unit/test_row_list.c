/* tests/unit/test_row_list.c: lists of rows give back their times, and refuse other bytes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "query/change/row_list.h"

enum { ROUNDS = 2000, MOST = 300 };

static const struct tsm_tag host = {{"host", 4}, {"a", 1}};

static size_t draw_times(int64_t *t, unsigned *seed)
{
    static const int64_t units[] = {1, 7, 1000000000, INT64_MAX / MOST / 4};
    int64_t unit = units[rand_r(seed) % 4];
    size_t n = 1 + (size_t)rand_r(seed) % MOST;
    t[0] = rand_r(seed) % 2 ? INT64_MIN : rand_r(seed) % 9 - 4;
    for (size_t i = 1; i < n; i++)
        t[i] = t[i - 1] + unit * (1 + rand_r(seed) % 3) + (rand_r(seed) % MOST == 0);
    if (n > 1 && rand_r(seed) % 8 == 0)
        t[n - 1] = INT64_MAX;
    return n;
}

static void pieces_have_all_times(void **state)
{
    struct tsm_buf series = {0}, list = {0};
    int64_t t[MOST] = {0};
    unsigned seed = 1;
    (void)state;
    tsm_row_list_series(&series, &host, 1);
    for (int round = 0; round < ROUNDS; round++) {
        size_t n = draw_times(t, &seed), most = 1 + (size_t)rand_r(&seed) % MOST;
        for (size_t at = 0; at < n;) {
            struct tsm_row_index x;
            tsm_buf_reset(&list);
            size_t count = tsm_row_list_add(&list, tsm_buf_view(&series), t + at, n - at, most);
            assert_true(tsm_row_index_read(&x, tsm_buf_view(&list)));
            const struct tsm_delete_times *found = tsm_row_index_find(&x, &host, 1);
            assert_non_null(found);
            assert_int_equal(found->n, count);
            assert_memory_equal(found->t, t + at, count * sizeof *t);
            assert_true(x.tmin == t[at] && x.tmax == t[at + count - 1]);
            assert_null(tsm_row_index_find(&x, NULL, 0));
            tsm_row_index_release(&x);
            at += count;
        }
    }
    tsm_buf_release(&series);
    tsm_buf_release(&list);
}

static bool reads(struct tsm_str list)
{
    struct tsm_row_index x;
    bool read = tsm_row_index_read(&x, list);
    tsm_row_index_release(&x);
    return read;
}

static void malformed_lists_are_refused(void **state)
{
    struct tsm_str sound = TSM_STR("\0\5\2\1\3\0");
    (void)state;
    assert_true(reads(sound));
    for (size_t n = 1; n < sound.n; n++)
        assert_false(reads(tsm_str(sound.p, n)));
    assert_false(reads(TSM_STR("\0\5\0\0")));         /* no unit */
    assert_false(reads(TSM_STR("\0\5\1\0\0\6\1\0"))); /* a series twice */
    assert_false(reads(TSM_STR("\0\377\377\377\377\377\377\377\377\177\1\1\0"))); /* too late */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pieces_have_all_times),
        cmocka_unit_test(malformed_lists_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
