/* tests/unit/test_raft_message.c: entries that are damaged between two members reach no log. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "raft/message.h"
#include "base/banned.h"

static void each_flipped_bit_and_each_cut_is_refused(void **state)
{
    const struct tsm_raft_log_entry e = {2, 1, TSM_RAFT_COMMAND, (const uint8_t *)"DROP", 4};
    struct tsm_raft_message m = {
        .core = {.type = RAFT_APPEND_ENTRIES, .append_entries = {.term = 1, .n_entries = 1}},
        .address = TSM_STR("member"),
        .entries = &e};
    struct tsm_raft_run run = {0};
    struct tsm_buf b = {0};
    (void)state;
    tsm_raft_message_encode(&m, &b);
    for (size_t bit = 0; bit < b.len * 8; bit++) {
        b.data[bit / 8] ^= 1 << bit % 8;
        assert_int_equal(tsm_raft_message_decode(b.data, b.len, &run, &m, NULL), TSM_ECORRUPT);
        b.data[bit / 8] ^= 1 << bit % 8;
    }
    for (size_t len = 0; len < b.len; len++)
        assert_int_equal(tsm_raft_message_decode(b.data, len, &run, &m, NULL), TSM_ECORRUPT);
    assert_int_equal(tsm_raft_message_decode(b.data, b.len, &run, &m, NULL), TSM_OK);
    assert_true(run.n == 1 && run.entries->len == e.len);
    assert_memory_equal(run.entries->p, e.p, e.len);
    tsm_raft_run_release(&run);
    tsm_buf_release(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_flipped_bit_and_each_cut_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
