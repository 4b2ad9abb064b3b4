/* Jobs, backoff and rate limits. Only lower bounds of times are asserted. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/job.h"
#include "base/time.h"

struct counter {
    struct tsm_job job;
    atomic_int rounds;
    atomic_bool go;
};

static void *count(void *arg)
{
    struct counter *c = arg;
    tsm_sleep(TSM_MINUTE, &c->go);
    while (tsm_job_wait(&c->job, INT64_MAX))
        c->rounds++;
    return NULL;
}

static void a_wake_before_the_wait_counts_once(void **state)
{
    struct counter c = {0};
    (void)state;
    tsm_job_stop(&c.job);
    for (int start = 1; start <= 2; start++) {
        c.go = false;
        assert_int_equal(tsm_job_start(&c.job, count, &c, NULL), TSM_OK);
        tsm_job_wake(&c.job);
        tsm_job_wake(&c.job);
        c.go = true;
        for (int i = 0; i < 60000 && c.rounds < start; i++)
            tsm_sleep(TSM_MSEC, NULL);
        tsm_job_stop(&c.job);
        assert_int_equal(c.rounds, start);
        assert_false(c.job.runs);
    }
}

static void backoff_doubles_and_gives_up(void **state)
{
    const atomic_bool stop = true;
    const int64_t next[] = {2, 4, 5, 5};
    struct tsm_backoff b = {.pause = 1, .longest = 5, .tries = 5};
    int64_t began = tsm_monotonic();
    (void)state;
    for (size_t i = 0; i < 4; i++) {
        assert_true(tsm_backoff_wait(&b, TSM_MSEC));
        assert_int_equal(b.pause, next[i]);
    }
    assert_true(tsm_monotonic() - began >= 4 * TSM_MSEC);
    assert_false(tsm_backoff_wait(&b, 0));
    assert_false(tsm_backoff_wait(&(struct tsm_backoff){.pause = 1, .until = began}, 0));
    assert_false(tsm_backoff_wait(&(struct tsm_backoff){.pause = TSM_HOUR, .stop = &stop}, 0));
}

static void a_rate_adds_up_and_saves_little(void **state)
{
    int64_t due = 0;
    (void)state;
    assert_int_equal(tsm_rate_delay(&due, 0, 3600), 0);
    assert_int_equal(tsm_rate_delay(&due, 1, 3600), TSM_HOUR);
    assert_in_range(tsm_rate_delay(&due, 1, 3600), TSM_HOUR + 1, 2 * TSM_HOUR);
    due = tsm_monotonic() - TSM_HOUR;
    assert_int_equal(tsm_rate_delay(&due, 1000, 1000), 900 * TSM_MSEC);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_wake_before_the_wait_counts_once),
        cmocka_unit_test(backoff_doubles_and_gives_up),
        cmocka_unit_test(a_rate_adds_up_and_saves_little),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
