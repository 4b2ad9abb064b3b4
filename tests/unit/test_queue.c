/* tests/unit/test_queue.c: the way of parcels to a group: who is told what, and under which number
 * they leave. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#undef stop /* a macro of cmocka 2 */

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/time.h"
#include "proxy/queue.h"
#include "proxy/write_order.h"
#include "proxy/writing.h"
#include "served.h"
#include "temp_dir.h"

/* What the group answers to one request after the other. ALL, BAD: it has the points, or all but
 * those with the field `bad`. AGAIN: it has them from before, and one was rejected. AWAY: status
 * 503. SLOW: the test answers later. */
enum answer { ALL, BAD, AGAIN, MOVED, AWAY, SLOW };

static struct {
    enum answer answers[8];
    atomic_size_t requests;
    uint64_t numbers[8]; /* of their ids */
    size_t points[8];    /* in them */
    struct tsm_queue *queue;
    struct tsm_target *target;
    atomic_int failing; /* so many writes of `done` */
    atomic_int told;    /* parcels that have come to their end */
    atomic_bool refused;
    atomic_bool holds;   /* the first request waits */
    atomic_uint seconds; /* that each request takes */
    _Atomic(tsm_written_fn *) slow;
    void *slow_ctx;
} group;

static bool is_bad(const struct tsm_point *p)
{
    return memmem(p->text.p, p->text.n, "bad=", 4) != NULL;
}

static void wait_for_request(size_t n)
{
    for (int i = 0; i < 3000 && atomic_load(&group.requests) < n; i++)
        usleep(10000);
}

static void take_write(void *ctx, const struct tsm_write_to *to, struct tsm_points *points,
                       struct tsm_buf *text, tsm_written_fn *done, void *done_ctx)
{
    struct tsm_rejected list[8];
    struct tsm_write_result r = {.first_cause = "no", .list = list};
    size_t n = atomic_fetch_add(&group.requests, 1);
    enum answer answer = group.answers[n];
    (void)ctx;
    for (size_t i = 0; i < points->n && answer != ALL; i++)
        if (is_bad(&points->points[i]))
            list[r.rejected++] = (struct tsm_rejected){(uint32_t)i + 1, TSM_STR("no")};
    r.nlist = answer == BAD ? r.rejected : 0;
    r.rejected = answer == AGAIN ? 1 : r.rejected;
    r.code = answer == MOVED ? TSM_EMOVED : answer == AWAY ? TSM_EBUSY : TSM_OK;
    r.message = "not here";
    while (atomic_load(&group.holds))
        usleep(1000);
    sleep(group.seconds);
    group.numbers[n] = to->id.number;
    group.points[n] = points->n;
    if (answer == SLOW) {
        group.slow_ctx = done_ctx;
        atomic_store(&group.slow, done);
    } else {
        done(done_ctx, &r);
    }
    tsm_points_release(points);
    tsm_buf_release(text);
}

static int is_missing(void *ctx, struct tsm_target *t, struct tsm_str database, struct tsm_str rp,
                      struct tsm_err *err)
{
    (void)ctx, (void)t, (void)database, (void)rp;
    return tsm_err_set(err, TSM_ENOTFOUND, "dropped");
}

static struct tsm_parcel *pack(const char *lines)
{
    struct tsm_points points = {0};
    tsm_parcel_parse(tsm_str_of(lines), &points);
    struct tsm_buf name = {0}; /* only who names a map is told of a move */
    tsm_parcel_database(&name, &(struct tsm_group_map){0}, TSM_STR("db"), 0, 0);
    struct tsm_parcel *p = tsm_writing_pack(tsm_buf_view(&name), TSM_STR(""), &points, NULL, 0);
    p->series = tsm_order_hashes(&points);
    p->nseries = points.n;
    tsm_buf_release(&name);
    tsm_points_release(&points);
    return p;
}

/* Of points in memory. It fails once the third request has arrived. */
static int divide(void *ctx, struct tsm_target *t, const struct tsm_parcel *p,
                  struct tsm_str content, struct tsm_parcel **stay, uint64_t *rejected,
                  struct tsm_buf *cause, struct tsm_err *err)
{
    (void)ctx, (void)t, (void)p, (void)content, (void)stay, (void)rejected, (void)cause;
    wait_for_request(3);
    return tsm_err_set(err, TSM_EBUSY, "the other group is away");
}

/* Once the group has refused it, a batch waits until it is sifted. */
static int steer(void *ctx, uint64_t number, struct tsm_backlog_batch *b, bool refused,
                 struct tsm_err *err)
{
    (void)ctx, (void)number;
    if (refused)
        atomic_store(&group.refused, true);
    if (tsm_str_starts(tsm_buf_view(&b->content), TSM_STR("dropped")))
        return tsm_err_set(err, TSM_ENOTFOUND, "it was dropped");
    return atomic_load(&group.refused) &&
                   !tsm_str_starts(tsm_buf_view(&b->content), TSM_STR("stays"))
               ? TSM_EBUSY
               : TSM_OK;
}

/* All but the good point `stays` belong to others now. */
static int sift(void *ctx, struct tsm_parcel *p, bool *changed, struct tsm_err *err)
{
    (void)ctx, (void)err;
    tsm_buf_reset(&p->content);
    tsm_buf_puts(&p->content, "stays v=1 1\n");
    *changed = true;
    return TSM_OK;
}

static int secure(void *ctx, struct tsm_err *err)
{
    (void)ctx, (void)err;
    return TSM_OK;
}

static void sift_when_refused(void)
{
    for (int i = 0; i < 3000 && !atomic_load(&group.refused); i++)
        usleep(10000);
    assert_true(group.refused);
    assert_int_equal(tsm_queue_sift(group.queue, &(struct tsm_sieve){sift, secure, NULL}, NULL),
                     TSM_OK);
}

static void ignore(void *ctx)
{
    (void)ctx;
}

static void hear_log(void *ctx, const char *message)
{
    (void)ctx, (void)message;
}

/* The bytes are there, although it fails. */
static ssize_t write_done(void *ctx, int fd, const void *p, size_t n, off_t offset)
{
    ssize_t written = tsm_fs_posix.pwrite(ctx, fd, p, n, offset);
    return atomic_load(&group.failing) && atomic_fetch_sub(&group.failing, 1) ? -EIO : written;
}

static void start(const enum answer *answers, size_t n, int failing)
{
    static struct tsm_fs fs;
    char url[64];
    struct tsm_err err;
    memset(&group, 0, sizeof group);
    memcpy(group.answers, answers, n * sizeof *answers);
    group.failing = failing;
    served.service.write = take_write;
    start_server(NULL);
    snprintf(url, sizeof url, "http://127.0.0.1:%d", tsm_api_port(served.server));
    const struct tsm_client_options client = {.timeout = 30 * TSM_SEC};
    assert_int_equal(tsm_target_new(tsm_str_of(url), &client, NULL, &group.target, &err), TSM_OK);
    fs = tsm_fs_posix;
    fs.pwrite = write_done;
    const struct tsm_queue_options opt = {.fs = &fs,
                                          .dir = in_temp("spool"),
                                          .target = group.target,
                                          .pending = 1 << 20,
                                          .spool_size = 1 << 20,
                                          .missing = is_missing,
                                          .moved = divide,
                                          .steer = steer,
                                          .falls_behind = ignore,
                                          .log = hear_log};
    assert_int_equal(tsm_queue_open(&opt, &group.queue, &err), TSM_OK);
    assert_int_equal(tsm_queue_start(group.queue, &err), TSM_OK);
}

static void stop(void)
{
    tsm_queue_close(group.queue);
    tsm_target_free(group.target);
    stop_server();
}

static void delivered(void *rejected, const struct tsm_delivered *d)
{
    assert_int_equal(d->code, TSM_OK);
    *(uint64_t *)rejected = d->rejected;
    atomic_fetch_add(&group.told, 1);
}

static void send_lines(enum tsm_queue_way way, const char *lines, uint64_t *rejected)
{
    struct tsm_parcel *p = pack(lines);
    tsm_queue_put(group.queue, way, p, delivered, rejected);
    tsm_parcel_unref(p);
}

/* Until nothing is in the spool any more. */
static void wait_empty(void)
{
    struct tsm_queue_state s = {.spool_parcels = 1};
    for (int i = 0; i < 3000 && (!atomic_load(&group.told) || s.spool_parcels); i++) {
        usleep(10000);
        tsm_queue_state(group.queue, &s);
    }
    assert_int_equal(s.spool_parcels, 0);
}

static void assert_rejects(const char *want)
{
    char path[256], text[1000] = "";
    snprintf(path, sizeof path, "%s/rejects.lp", in_temp("spool"));
    FILE *f = fopen(path, "r");
    assert_non_null(f);
    text[fread(text, 1, sizeof text - 1, f)] = 0;
    fclose(f);
    if (*want)
        assert_non_null(strstr(text, want));
    else
        assert_string_equal(text, "");
}

static void test_rejected_out_of_the_spool(void **state)
{
    uint64_t rejected;
    (void)state;
    start((enum answer[]){BAD}, 1, 0);
    send_lines(TSM_WAY_SPOOL, "m s=\"a\nb\nc\" 1\nm bad=1 2\nm v=1 3\nm v=1 4\n", &rejected);
    wait_empty();
    stop();
    assert_rejects("# CONTEXT-RETENTION-POLICY:\n# no\nm bad=1 2\n");
}

static void test_who_is_told(void **state)
{
    uint64_t rejected[3];
    (void)state;
    start((enum answer[]){ALL, BAD}, 2, 0);
    atomic_store(&group.holds, true);
    send_lines(TSM_WAY_DIRECT, "m v=1 1\n", &rejected[0]);
    for (int i = 0; i < 3000 && !atomic_load(&group.requests); i++)
        usleep(10000);
    /* These wait for the first one, as they have the same series, and leave together. */
    send_lines(TSM_WAY_DIRECT, "m s=\"a\nb\" 2\nm v=1 3\n", &rejected[1]);
    send_lines(TSM_WAY_DIRECT, "m bad=1 4\nm bad=1 5\n", &rejected[2]);
    atomic_store(&group.holds, false);
    for (int i = 0; i < 3000 && atomic_load(&group.told) < 3; i++)
        usleep(10000);
    stop();
    assert_int_equal(atomic_load(&group.requests), 2);
    assert_true(rejected[0] == 0 && rejected[1] == 0 && rejected[2] == 2);
}

static void await_requests(size_t n)
{
    wait_for_request(n);
    assert_int_equal(group.requests, n);
}

/* The group does not say whose point it has rejected, so the joined parcels are sent singly. */
static void test_order_of_parcels_that_are_sent_singly(void **state)
{
    uint64_t rejected[3];
    (void)state;
    start((enum answer[]){ALL, AGAIN, AWAY}, 3, 0);
    atomic_store(&group.holds, true);
    send_lines(TSM_WAY_DIRECT, "m v=1 1\n", &rejected[0]);
    await_requests(1);
    send_lines(TSM_WAY_DIRECT, "m v=2 1\nm bad=1 2\n", &rejected[1]);
    send_lines(TSM_WAY_DIRECT, "m v=3 1\n", &rejected[2]);
    atomic_store(&group.holds, false);
    await_requests(5);
    stop();
    assert_true(group.points[2] == 2 && group.points[3] == 2 && group.points[4] == 1);
    assert_int_equal(group.numbers[2], group.numbers[3]);
}

static void await_told(int n)
{
    for (int i = 0; i < 3000 && atomic_load(&group.told) < n; i++)
        usleep(10000);
    assert_int_equal(group.told, n);
}

static void test_a_rejected_point_is_found_by_halves(void **state)
{
    const size_t want[] = {1, 8, 4, 4, 2, 1, 1, 2};
    uint64_t rejected[9];
    (void)state;
    start((enum answer[]){ALL, AGAIN, ALL, AGAIN, AGAIN, ALL, AGAIN}, 7, 0);
    atomic_store(&group.holds, true);
    for (size_t i = 0; i < 9; i++) {
        send_lines(TSM_WAY_DIRECT, "m v=1 1\n", &rejected[i]);
        await_requests(1);
    }
    atomic_store(&group.holds, false);
    await_told(9);
    stop();
    assert_memory_equal(group.points, want, sizeof want);
    for (size_t i = 0; i < 9; i++)
        assert_int_equal(rejected[i], i == 6);
}

static void note_end(void *ctx, const struct tsm_delivered *d)
{
    (void)ctx, (void)d;
    atomic_fetch_add(&group.told, 1);
}

static void test_joining_past_another_database(void **state)
{
    (void)state;
    start((enum answer[]){ALL}, 1, 0);
    atomic_store(&group.holds, true);
    for (size_t i = 0; i < 7; i++) {
        struct tsm_parcel *p = pack("m v=1 1\n");
        p->names[0] = i % 2 ? 'x' : 'd'; /* the group has no database xb */
        tsm_queue_put(group.queue, TSM_WAY_DIRECT, p, note_end, NULL);
        tsm_parcel_unref(p);
        await_requests(1);
    }
    atomic_store(&group.holds, false);
    await_told(7);
    stop();
    assert_int_equal(group.points[1], 3);
}

/* Two joined parcels are rerouted in vain. Meanwhile the second piece of write 2 waits, and write 3
 * passes it. The retry has both parcels, although write 3 is in flight with the series of one. */
static void test_order_while_rerouting(void **state)
{
    const char *lines[] = {"a v=1 1\n", "b v=1 1\n", "b v=2 1\nb v=2 2\nb v=2 3\n", "b v=3 4\n"};
    const size_t writes[] = {1, 2, 2, 3}, want[] = {1, 2, 1, 2, 3};
    uint64_t rejected[5];
    (void)state;
    start((enum answer[]){ALL, MOVED, SLOW}, 3, 0);
    atomic_store(&group.holds, true);
    send_lines(TSM_WAY_DIRECT, lines[0], &rejected[4]);
    await_requests(1);
    for (size_t i = 0; i < 4; i++) {
        struct tsm_parcel *p = pack(lines[i]);
        p->write = writes[i];
        p->terms.all = i == 2; /* so it is not joined */
        tsm_queue_put(group.queue, TSM_WAY_DIRECT, p, delivered, &rejected[i]);
        tsm_parcel_unref(p);
    }
    atomic_store(&group.holds, false);
    await_requests(4);
    while (!atomic_load(&group.slow))
        usleep(1000);
    atomic_load (&group.slow)(group.slow_ctx, &(struct tsm_write_result){0});
    await_requests(5);
    stop();
    assert_memory_equal(group.points, want, sizeof want);
    assert_int_equal(group.numbers[1], group.numbers[3]);
}

/* The set is rebuilt several times. */
static void test_series_in_flight(void **state)
{
    enum { SERIES = 100000 };
    const uint64_t spread = 0x9e3779b97f4a7c15;
    struct tsm_in_flight f = {0};
    (void)state;
    for (uint64_t i = 0; i < SERIES; i++) {
        tsm_in_flight_add(&f, i * spread);
        if (i % 100 == 0)
            tsm_in_flight_add(&f, i * spread);
        tsm_in_flight_remove(&f, i * spread);
    }
    for (uint64_t i = 0; i < SERIES; i++)
        assert_int_equal(tsm_in_flight_has(&f, i * spread), i % 100 == 0);
    assert_false(tsm_in_flight_has(&f, 1ull << 63));
    assert_true(f.finder.n < SERIES / 4);
    tsm_in_flight_release(&f);
}

/* Another mirror may have acknowledged these parcels: one is in flight, and one waits behind it. */
static void test_stop_spools_what_a_mirror_lacks(void **state)
{
    uint64_t rejected;
    struct tsm_queue_state s;
    (void)state;
    start((enum answer[]){AWAY, AWAY, AWAY, AWAY, AWAY, AWAY, AWAY, AWAY}, 8, 0);
    group.seconds = 1;
    send_lines(TSM_WAY_SAFE, "m v=1 1\n", &rejected);
    for (int i = 0; i < 3000 && !atomic_load(&group.requests); i++)
        usleep(10000);
    send_lines(TSM_WAY_SAFE, "m v=2 1\n", &rejected);
    tsm_queue_stop(group.queue);
    tsm_queue_state(group.queue, &s);
    assert_int_equal(s.spool_parcels, 2);
    assert_int_equal(atomic_load(&group.told), 2);
    stop();
}

/* The last parcel waits longer than it would for a group that does not answer. */
static void test_turns_at_a_slow_group(void **state)
{
    enum { PARCELS = 5 };
    uint64_t rejected[PARCELS];
    (void)state;
    start((enum answer[]){ALL}, 1, 0);
    group.seconds = 3;
    for (int i = 0; i < PARCELS; i++) {
        struct tsm_parcel *p = pack("m v=1 1\n");
        p->terms.all = i % 2; /* so they do not leave together */
        tsm_queue_put(group.queue, TSM_WAY_DIRECT, p, delivered, &rejected[i]);
        tsm_parcel_unref(p);
    }
    for (int i = 0; i < 6000 && atomic_load(&group.told) < PARCELS; i++)
        usleep(10000);
    stop();
    assert_int_equal(group.requests, PARCELS);
}

/* The first request was applied, and so was what had moved. The group says so when the rest comes
 * again. */
static void test_rest_that_comes_again(void **state)
{
    uint64_t rejected;
    (void)state;
    start((enum answer[]){MOVED, AGAIN, ALL}, 3, 0);
    send_lines(TSM_WAY_SPOOL, "m bad=1 1\nstays v=1 1\n", &rejected);
    sift_when_refused();
    wait_empty();
    stop();
    assert_int_equal(group.numbers[0], group.numbers[1]);
    assert_rejects("");
}

static void test_others_get_their_part_once(void **state)
{
    uint64_t rejected;
    (void)state;
    start((enum answer[]){MOVED, AWAY, ALL}, 3, 0);
    send_lines(TSM_WAY_SPOOL, "m v=1 1\nstays v=1 1\n", &rejected);
    sift_when_refused();
    wait_empty();
    stop();
    assert_true(group.points[0] == 2 && group.points[1] == 1 && group.points[2] == 1);
    assert_int_equal(group.numbers[0], group.numbers[2]);
}

static void test_each_dropped_point_counts(void **state)
{
    uint64_t rejected;
    struct tsm_queue_state s;
    (void)state;
    start((enum answer[]){ALL}, 1, 0);
    send_lines(TSM_WAY_SPOOL, "dropped s=\"a\nb\" 1\ndropped v=2 2\ndropped v=3 3\n", &rejected);
    wait_empty();
    tsm_queue_stop(group.queue);
    tsm_queue_state(group.queue, &s);
    stop();
    assert_int_equal(s.rejected, 3);
    assert_int_equal(group.requests, 0);
    assert_rejects("# it was dropped\ndropped s=");
}

/* The id may be on the disk: so it must not end before the batch has left. */
static void test_id_that_was_not_written(void **state)
{
    uint64_t rejected;
    (void)state;
    start((enum answer[]){ALL}, 1, 2);
    send_lines(TSM_WAY_SPOOL, "m v=1 1\n", &rejected);
    wait_empty();
    stop();
    assert_int_equal(group.numbers[0], 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_rejected_out_of_the_spool, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(test_who_is_told, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(test_stop_spools_what_a_mirror_lacks, make_temp,
                                        remove_temp),
        cmocka_unit_test_setup_teardown(test_order_of_parcels_that_are_sent_singly, make_temp,
                                        remove_temp),
        cmocka_unit_test_setup_teardown(test_order_while_rerouting, make_temp, remove_temp),
        cmocka_unit_test(test_series_in_flight),
        cmocka_unit_test_setup_teardown(test_turns_at_a_slow_group, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(test_rest_that_comes_again, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(test_others_get_their_part_once, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(test_each_dropped_point_counts, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(test_id_that_was_not_written, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(test_a_rejected_point_is_found_by_halves, make_temp,
                                        remove_temp),
        cmocka_unit_test_setup_teardown(test_joining_past_another_database, make_temp, remove_temp),
    };
    return cmocka_run_group_tests(tests, set_up_small, tear_down_served);
}
