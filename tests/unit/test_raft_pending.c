/* tests/unit/test_raft_pending.c: a member knows its entries, also after it has given them up. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/bytes.h"
#include "raft/pending.h"

static bool wrote(const struct tsm_raft_pending *p, uint64_t term, uint64_t index)
{
    const struct tsm_raft_log_entry e = {.index = index, .term = term, .type = TSM_RAFT_COMMAND};
    return tsm_raft_pending_is_ours(p, &e);
}

static bool forwarded(const struct tsm_raft_pending *p, uint64_t session)
{
    uint8_t origin[TSM_RAFT_ORIGIN] = {0};
    const struct tsm_raft_log_entry e = {20, 3, TSM_RAFT_FORWARDED, origin, sizeof origin};
    tsm_put_be64(origin, session);
    return tsm_raft_pending_is_ours(p, &e);
}

static void test_ours(void **state)
{
    struct tsm_raft_pending p;
    struct tsm_raft_queue unknown;
    (void)state;
    tsm_raft_queue_init(&unknown);
    tsm_raft_pending_init(&p, UINT64_MAX);
    assert_false(wrote(&p, 3, 10));
    tsm_raft_pending_lead(&p, &(struct tsm_replica_state){.term = 3, .last = 9});
    tsm_raft_pending_lead(&p, &(struct tsm_replica_state){.term = 3, .last = 15});
    tsm_raft_pending_drop(&p, 0, &unknown);
    tsm_raft_pending_lead(&p, &(struct tsm_replica_state){.term = 5, .last = 30});
    assert_false(wrote(&p, 3, 9)); /* of the process before */
    assert_true(wrote(&p, 3, 10));
    assert_false(wrote(&p, 4, 25));
    assert_true(wrote(&p, 5, 31));
    assert_true(forwarded(&p, UINT64_MAX));
    assert_true(forwarded(&p, 0));
    assert_false(forwarded(&p, 1)); /* of another member, in a term that this one leads */
    assert_false(forwarded(&p, UINT64_MAX - 1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_ours)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
