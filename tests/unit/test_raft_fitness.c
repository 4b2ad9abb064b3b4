/* Which member counts as unfit, who takes over from it, and how reports carry that. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/bytes.h"
#include "raft/fitness.h"
#include "base/banned.h"

enum { N = 3 };

static void make_group(struct tsm_raft_group_member m[N])
{
    for (size_t i = 0; i < N; i++)
        m[i] = (struct tsm_raft_group_member){.role = TSM_RAFT_VOTER, .self = i == 0};
}

static void a_disk_is_slow_only_beside_a_faster_majority(void **state)
{
    static const struct {
        uint64_t ms[N][2];
        bool slow;
    } rows[] = {
        {{{900, 900}, {1, 3}, {1, 3}}, true},
        {{{900, 900}, {900, 900}, {900, 900}}, false},
        {{{900, 900}, {900, 900}, {1, 3}}, false},
        {{{900, 900}, {300, 300}, {300, 300}}, false},
        {{{900, 900}, {1, 900}, {1, 900}}, false}, /* all have just become slow */
        {{{1, 900}, {1, 3}, {1, 3}}, false},       /* a short stall */
        {{{30, 30}, {1, 1}, {1, 1}}, false},
        {{{900, 900}, {0, 0}, {0, 0}}, false}, /* release 0.6.0 tells nothing */
    };
    struct tsm_raft_group_member m[N];
    (void)state;
    for (size_t r = 0; r < sizeof rows / sizeof *rows; r++) {
        make_group(m);
        for (size_t i = 0; i < N; i++) {
            m[i].report.sync_low_ms = rows[r].ms[i][0];
            m[i].report.sync_high_ms = rows[r].ms[i][1];
        }
        assert_int_equal(tsm_raft_flaw(m, m, N), rows[r].slow ? TSM_FLAW_DISK : TSM_FLAW_NONE);
        m[2].heard_ms = 4000;
        assert_int_equal(tsm_raft_flaw(m, m, N), TSM_FLAW_NONE);
    }
}

static void only_a_fit_member_takes_over_and_once_a_minute(void **state)
{
    struct tsm_raft_group_member m[N];
    (void)state;
    make_group(m);
    m[1].skew_ms = 600000;
    m[2].skew_ms = -600000;
    assert_null(tsm_raft_successor(m, N, 0));
    m[2].skew_ms = 600000;
    assert_ptr_equal(tsm_raft_successor(m, N, 0), &m[1]);
    assert_null(tsm_raft_successor(m, N, 1));
    m[1].report = (struct tsm_raft_report){
        .full = 1, .yielded_for = TSM_FLAW_DISK, .yielded_ms = 59000};
    assert_null(tsm_raft_successor(m, N, 0));
    m[1].heard_ms = 1000;
    assert_ptr_equal(tsm_raft_successor(m, N, 0), &m[2]);
}

static void reports_keep_the_layout_of_older_releases(void **state)
{
    enum { OLD = 25 + 4 };
    struct tsm_raft_report got,
        r = {.nacks = 1, .acks = {{.behind_ms = 7}}, .sync_low_ms = 8, .yielded_ms = 9};
    struct tsm_buf b = {0};
    (void)state;
    tsm_raft_report_encode(&r, &b);
    assert_true(tsm_raft_report_decode(tsm_buf_view(&b), &got));
    assert_memory_equal(&got, &r, sizeof r);
    tsm_put_be64(b.data, OLD);
    b.len = 8 + 8 * OLD;
    r.sync_low_ms = r.yielded_ms = 0;
    assert_true(tsm_raft_report_decode(tsm_buf_view(&b), &got));
    assert_memory_equal(&got, &r, sizeof r);
    tsm_put_be64(b.data + 25 * sizeof(uint64_t), TSM_RAFT_MEMBERS_MOST + 1);
    assert_false(tsm_raft_report_decode(tsm_buf_view(&b), &got));
    tsm_buf_release(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_disk_is_slow_only_beside_a_faster_majority),
        cmocka_unit_test(only_a_fit_member_takes_over_and_once_a_minute),
        cmocka_unit_test(reports_keep_the_layout_of_older_releases),
    };
    return cmocka_run_group_tests_name("raft_fitness", tests, NULL, NULL);
}
