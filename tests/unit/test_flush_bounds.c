/* tests/unit/test_flush_bounds.c: the log, time and memory that one flush may take. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "cluster/flush_bounds.h"

#define MB (UINT64_C(1) << 20)

static void the_log_is_bounded_and_older_members_agree(void **state)
{
    (void)state;
    assert_int_equal(tsm_flush_log_bytes(10 * MB), 160 * MB);
    assert_int_equal(tsm_flush_log_bytes(100 * MB), 512 * MB);
    assert_int_equal(tsm_flush_log_bytes(400 * MB), 1600 * MB);
    assert_int_equal(tsm_flush_log_bytes(9000 * MB), 2048 * MB);
}

static unsigned intervals(uint64_t keys, uint64_t values)
{
    return tsm_flush_intervals((struct tsm_memtable_shape){
        .columns = keys, .values = keys * values, .overhead = keys * 320});
}

static void only_many_keys_with_few_values_wait(void **state)
{
    (void)state;
    assert_int_equal(intervals(0, 0), 1);
    assert_int_equal(intervals(50000, 10), 1);
    assert_int_equal(intervals(1000000, 1), 1);
    assert_int_equal(intervals(1000000, 2), 6);
    assert_int_equal(intervals(1000000, 39), 6);
    assert_int_equal(intervals(1000000, 40), 1);
}

static void the_smallest_member_decides(void **state)
{
    (void)state;
    const struct tsm_raft_group_member members[] = {
        {.report.memory = 4000}, {.heard_ms = -1}, {.report.memory = 1000}, {0} /* an old one */};
    assert_int_equal(tsm_flush_memory(members, 2, 500), 4000);
    assert_int_equal(tsm_flush_memory(members, 3, 500), 1000);
    assert_int_equal(tsm_flush_memory(members, 3, 4000), 4000);
    assert_int_equal(tsm_flush_memory(members, 4, 500), 500);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_log_is_bounded_and_older_members_agree),
        cmocka_unit_test(only_many_keys_with_few_values_wait),
        cmocka_unit_test(the_smallest_member_decides),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
