/* A raft group in simulated trouble: RUNS seeds from SEED on, or those of the environment. */
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <cmocka.h>

#include "raft_world.h"
#include "settings.h"
#include "base/banned.h"

enum { RUNS = 100 };

static void run_all(unsigned members)
{
    struct world_result r, all = {0};
    uint64_t first = setting("SEED", 1), runs = setting("RUNS", RUNS);
    for (uint64_t seed = first; seed < first + runs; seed++) {
        world_run(seed, members, HONEST, &r);
        if (r.fault[0])
            fail_msg("SEED=%" PRIu64 " RUNS=1, %u members: %s", seed, members, r.fault);
        all.acknowledged += r.acknowledged;
        all.reads += r.reads;
        all.unknown += r.unknown;
        all.cuts += r.cuts;
        all.kills += r.kills;
        all.partitions += r.partitions;
        all.failures += r.failures;
        all.offers += r.offers;
        all.changes += r.changes;
    }
    print_message("%" PRIu64 " runs: %" PRIu64 " entries acknowledged, %" PRIu64 " reads, %" PRIu64
                  " without an answer, %" PRIu64 " changes of members\n",
                  runs, all.acknowledged, all.reads, all.unknown, all.changes);
    print_message("%" PRIu64 " cuts of power, %" PRIu64 " kills, %" PRIu64 " partitions, %" PRIu64
                  " calls that failed, %" PRIu64 " checkpoints from others\n",
                  all.cuts, all.kills, all.partitions, all.failures, all.offers);
}

static void three_members_agree(void **state)
{
    (void)state;
    run_all(3);
}

static void five_members_agree(void **state)
{
    (void)state;
    run_all(5);
}

static bool is_noticed(enum sabotage sabotage)
{
    struct world_result r = {0};
    for (uint64_t seed = 1; seed <= 300 && !r.fault[0]; seed++)
        world_run(seed, 3, sabotage, &r);
    print_message("%s\n", r.fault);
    return r.fault[0] != '\0';
}

static void disks_that_lie_are_noticed(void **state)
{
    (void)state;
    assert_true(is_noticed(NO_FSYNC));
}

static void forgotten_votes_are_noticed(void **state)
{
    (void)state;
    assert_true(is_noticed(FORGETS_VOTES));
}

static void impatience_is_noticed(void **state)
{
    (void)state;
    assert_true(is_noticed(IMPATIENT));
}

static void outdated_reads_are_noticed(void **state)
{
    (void)state;
    assert_true(is_noticed(READS_AT_ONCE));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(three_members_agree),        cmocka_unit_test(five_members_agree),
        cmocka_unit_test(disks_that_lie_are_noticed), cmocka_unit_test(forgotten_votes_are_noticed),
        cmocka_unit_test(impatience_is_noticed),      cmocka_unit_test(outdated_reads_are_noticed),
    };
    return cmocka_run_group_tests_name("raft_group", tests, NULL, NULL);
}
