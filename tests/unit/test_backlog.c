/* tests/unit/test_backlog.c: the spool of one target: order, joining, restarts, damage, a disk that
 * fails. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/num.h"
#include "faulty_fs.h"
#include "proxy/backlog.h"
#include "temp_dir.h"

static unsigned told;

static void count(void *ctx, const char *message)
{
    (void)ctx, (void)message;
    told++;
}

static struct tsm_backlog *open_backlog(const struct tsm_fs *fs)
{
    struct tsm_backlog_options opt = {.fs = fs, .dir = in_temp("b"), .log = count};
    struct tsm_backlog *b;
    struct tsm_err err;
    if (tsm_backlog_open(&opt, &b, &err) != TSM_OK)
        fail_msg("%s", err.msg);
    return b;
}

/* Appends the numbers [from, to), each a line of its own. */
static int add(struct tsm_backlog *b, const char *database, unsigned from, unsigned to)
{
    struct tsm_parcel *parcels[64] = {0};
    size_t n = 0;
    for (unsigned i = from; i < to; i++) {
        parcels[n] = tsm_parcel_new(TSM_PARCEL_POINTS, tsm_str_of(database), TSM_STR("rp"));
        tsm_buf_printf(&parcels[n++]->content, "%u\n", i);
    }
    int rc = tsm_backlog_append(b, parcels, n, NULL);
    while (n)
        tsm_parcel_unref(parcels[--n]);
    return rc;
}

/* Takes everything out. Each number has to be above the last one that is in `seen`, where it is
 * noted. */
static void drain(struct tsm_backlog *b, bool *seen, unsigned limit)
{
    struct tsm_backlog_batch batch = {0};
    int64_t last = -1;
    int rc;
    while ((rc = tsm_backlog_next(b, 20, &batch, NULL)) == TSM_OK) {
        for (char *p = tsm_buf_cstr(&batch.content), *end; *p; p = end + 1) {
            uint64_t v;
            end = strchr(p, '\n');
            assert_true(tsm_parse_uint(tsm_str(p, (size_t)(end - p)), &v));
            assert_true(v < limit && (int64_t)v > last);
            last = (int64_t)v;
            seen[v] = true;
        }
        assert_int_equal(tsm_backlog_leave(b, &batch, NULL), TSM_OK);
    }
    assert_int_equal(rc, TSM_ENOTFOUND);
    tsm_backlog_batch_release(&batch);
}

static void test_order_and_joining(void **state)
{
    struct tsm_backlog *b = open_backlog(&tsm_fs_posix);
    struct tsm_backlog_batch batch = {0};
    struct tsm_backlog_state s;
    (void)state;
    add(b, "one", 1, 4);
    add(b, "two", 4, 5);
    assert_int_equal(tsm_backlog_next(b, 100, &batch, NULL), TSM_OK);
    assert_string_equal(tsm_buf_cstr(&batch.content), "1\n2\n3\n");
    assert_true(tsm_str_eq(batch.database, TSM_STR("one")) && tsm_str_eq(batch.rp, TSM_STR("rp")));
    tsm_backlog_close(b); /* it had not left */
    b = open_backlog(&tsm_fs_posix);
    add(b, "two", 5, 6);
    assert_int_equal(tsm_backlog_next(b, 4, &batch, NULL), TSM_OK);
    assert_string_equal(tsm_buf_cstr(&batch.content), "1\n2\n");
    assert_int_equal(tsm_backlog_leave(b, &batch, NULL), TSM_OK);
    tsm_backlog_close(b);
    b = open_backlog(&tsm_fs_posix);
    assert_int_equal(tsm_backlog_next(b, 100, &batch, NULL), TSM_OK);
    assert_string_equal(tsm_buf_cstr(&batch.content), "3\n");
    tsm_backlog_state(b, &s);
    assert_int_equal(s.last - s.done, 3);
    assert_true(tsm_backlog_exists(&tsm_fs_posix, in_temp("b")));
    tsm_backlog_batch_release(&batch);
    tsm_backlog_close(b);
}

static void test_a_batch_counts_until_it_has_left(void **state)
{
    struct tsm_backlog *b = open_backlog(&tsm_fs_posix);
    struct tsm_backlog_batch batch = {0};
    struct tsm_backlog_state before, s;
    (void)state;
    add(b, "one", 1, 2);
    tsm_backlog_state(b, &before);
    assert_int_equal(tsm_backlog_next(b, 100, &batch, NULL), TSM_OK);
    tsm_backlog_state(b, &s);
    assert_true(before.bytes > 0 && s.bytes + s.taken == before.bytes);
    assert_int_equal(tsm_backlog_leave(b, &batch, NULL), TSM_OK);
    tsm_backlog_state(b, &s);
    assert_int_equal(s.bytes + s.taken, 0);
    tsm_backlog_batch_release(&batch);
    tsm_backlog_close(b);
}

/* What was on its way when a process ended leaves once more as it was, with the same id. */
static void test_what_was_sent(void **state)
{
    struct tsm_backlog *b = open_backlog(&tsm_fs_posix);
    struct tsm_backlog_batch batch = {0};
    (void)state;
    add(b, "one", 1, 3);
    assert_int_equal(tsm_backlog_next(b, 100, &batch, NULL), TSM_OK);
    assert_int_equal(batch.id.sender, 0);
    assert_int_equal(tsm_backlog_leave(b, &batch, NULL), TSM_OK);
    add(b, "one", 3, 6);
    assert_int_equal(tsm_backlog_next(b, 100, &batch, NULL), TSM_OK);
    batch.id = (struct tsm_write_id){7, 3, 1, false};
    assert_int_equal(tsm_backlog_send(b, &batch, NULL), TSM_OK);
    add(b, "one", 6, 8);
    tsm_backlog_close(b);
    b = open_backlog(&tsm_fs_posix);
    assert_int_equal(tsm_backlog_next(b, 100, &batch, NULL), TSM_OK);
    assert_string_equal(tsm_buf_cstr(&batch.content), "3\n4\n5\n");
    assert_true(batch.id.sender == 7 && batch.id.number == 3);
    assert_int_equal(tsm_backlog_leave(b, &batch, NULL), TSM_OK);
    assert_int_equal(tsm_backlog_next(b, 100, &batch, NULL), TSM_OK);
    assert_string_equal(tsm_buf_cstr(&batch.content), "6\n7\n");
    assert_int_equal(batch.id.sender, 0);
    tsm_backlog_batch_release(&batch);
    tsm_backlog_close(b);
}

/* New parcels do not get the id of what was on its way, and then vanished: a group would take them
 * for something that it has. */
static void test_vanished(void **state)
{
    struct tsm_backlog *b = open_backlog(&tsm_fs_posix);
    struct tsm_backlog_batch batch = {0};
    char path[256];
    (void)state;
    snprintf(path, sizeof path, "%s/000000001.log", in_temp("b"));
    add(b, "one", 1, 3);
    assert_int_equal(tsm_backlog_next(b, 100, &batch, NULL), TSM_OK);
    batch.id = (struct tsm_write_id){7, 3, 1, false};
    assert_int_equal(tsm_backlog_send(b, &batch, NULL), TSM_OK);
    tsm_backlog_close(b);
    assert_int_equal(unlink(path), 0);
    b = open_backlog(&tsm_fs_posix);
    add(b, "one", 3, 5);
    assert_int_equal(tsm_backlog_next(b, 100, &batch, NULL), TSM_OK);
    assert_string_equal(tsm_buf_cstr(&batch.content), "3\n4\n");
    assert_int_equal(batch.id.sender, 0);
    tsm_backlog_batch_release(&batch);
    tsm_backlog_close(b);
}

/* What was acknowledged leaves, whichever call of the disk has failed, also after a restart. */
static void test_failing_disk(void **state)
{
    enum { ROUNDS = 6, EACH = 3, LIMIT = ROUNDS * EACH };
    struct faulty_fs f;
    (void)state;
    faulty_fs_init(&f);
    f.kinds = FAULTY_OPEN | FAULTY_WRITE | FAULTY_FSYNC;
    for (long at = 1; at < 30; at++) {
        bool acknowledged[LIMIT] = {0}, seen[LIMIT] = {0};
        char text[24];
        snprintf(text, sizeof text, "%ld", at);
        struct tsm_backlog_options opt = {.fs = &f.fs, .dir = in_temp(text), .log = count};
        struct tsm_backlog *b;
        f.calls = f.fail_at = 0;
        assert_int_equal(tsm_backlog_open(&opt, &b, NULL), TSM_OK);
        f.fail_at = f.calls + at;
        for (unsigned r = 0; r < ROUNDS; r++) {
            bool stored = add(b, "d", r * EACH, (r + 1) * EACH) == TSM_OK;
            for (unsigned i = 0; i < EACH; i++)
                acknowledged[r * EACH + i] = stored;
        }
        f.fail_at = 0;
        if (at % 2) {
            tsm_backlog_close(b);
            assert_int_equal(tsm_backlog_open(&opt, &b, NULL), TSM_OK);
        }
        drain(b, seen, LIMIT);
        tsm_backlog_close(b);
        for (unsigned i = 0; i < LIMIT; i++)
            if (acknowledged[i] && !seen[i])
                fail_msg("fault %ld: %u is lost", at, i);
    }
}

/* What has left must not come again: it may have been deleted or overwritten since. */
static void test_torn_position(void **state)
{
    struct tsm_backlog_batch batch = {0};
    (void)state;
    for (unsigned torn = 0; torn < 2; torn++) {
        struct tsm_backlog *b = open_backlog(&tsm_fs_posix);
        assert_int_equal(add(b, "d", 1, 6), TSM_OK);
        for (unsigned i = 0; i < 3 + torn; i++) {
            assert_int_equal(tsm_backlog_next(b, 2, &batch, NULL), TSM_OK);
            assert_int_equal(tsm_backlog_leave(b, &batch, NULL), TSM_OK);
        }
        tsm_backlog_close(b);
        int fd = open(in_temp("b/done"), O_WRONLY);
        assert_int_equal(pwrite(fd, "torn", 4, (off_t)torn * 4096), 4);
        close(fd);
        b = open_backlog(&tsm_fs_posix);
        assert_int_equal(tsm_backlog_next(b, 100, &batch, NULL), TSM_OK);
        assert_string_equal(tsm_buf_cstr(&batch.content), torn ? "4\n5\n" : "3\n4\n5\n");
        tsm_backlog_close(b);
        assert_int_equal(tsm_fs_remove_tree(&tsm_fs_posix, in_temp("b"), NULL), TSM_OK);
    }
    tsm_backlog_batch_release(&batch);
}

enum { SIFTED = 24 };

/* Takes the odd numbers out. They count as safe only from secure() on. */
struct sifting {
    bool taken[SIFTED], safe[SIFTED];
};

static int take_odd(void *sifting, struct tsm_parcel *p, bool *changed, struct tsm_err *err)
{
    uint64_t v;
    (void)err;
    assert_true(tsm_parse_uint(tsm_str((char *)p->content.data, p->content.len - 1), &v));
    *changed = ((struct sifting *)sifting)->taken[v] = v % 2;
    p->content.len *= !*changed;
    return TSM_OK;
}

static int secure(void *sifting, struct tsm_err *err)
{
    struct sifting *s = sifting;
    (void)err;
    memcpy(s->safe, s->taken, sizeof s->safe);
    return TSM_OK;
}

/* Three segments. 0 and 1 have left, and 2 to 4 are on their way. */
static struct tsm_backlog *fill_for_sifting(const struct tsm_backlog_options *opt)
{
    struct tsm_backlog *b = NULL;
    struct tsm_backlog_batch batch = {0};
    for (unsigned from = 0; from < SIFTED; from += 8) {
        tsm_backlog_close(b);
        assert_int_equal(tsm_backlog_open(opt, &b, NULL), TSM_OK);
        assert_int_equal(add(b, "d", from, from + 8), TSM_OK);
    }
    assert_int_equal(tsm_backlog_next(b, 4, &batch, NULL), TSM_OK);
    assert_int_equal(tsm_backlog_leave(b, &batch, NULL), TSM_OK);
    assert_int_equal(tsm_backlog_next(b, 6, &batch, NULL), TSM_OK);
    batch.id = (struct tsm_write_id){7, 8, 0, false};
    assert_int_equal(tsm_backlog_send(b, &batch, NULL), TSM_OK);
    tsm_backlog_batch_release(&batch);
    return b;
}

static void test_sifting_with_a_failing_disk(void **state)
{
    struct faulty_fs f;
    (void)state;
    faulty_fs_init(&f);
    for (long at = 1, calls = 1; at <= calls + 1; at++) {
        struct sifting sifting = {0};
        const struct tsm_sieve sieve = {take_odd, secure, &sifting};
        struct tsm_backlog_batch batch = {0};
        struct tsm_backlog_state s;
        bool seen[SIFTED] = {0};
        char text[24];
        snprintf(text, sizeof text, "%ld", at);
        const struct tsm_backlog_options opt = {.fs = &f.fs, .dir = in_temp(text), .log = count};
        struct tsm_backlog *b = fill_for_sifting(&opt);
        f.calls = 0;
        f.fail_at = at;
        int rc = tsm_backlog_sift(b, &sieve, NULL);
        calls = f.calls;
        f.fail_at = 0;
        if (at % 2) {
            tsm_backlog_close(b);
            assert_int_equal(tsm_backlog_open(&opt, &b, NULL), TSM_OK);
        }
        if (rc != TSM_OK)
            assert_int_equal(tsm_backlog_sift(b, &sieve, NULL), TSM_OK);
        assert_int_equal(tsm_backlog_next(b, 100, &batch, NULL), TSM_OK);
        assert_string_equal(tsm_buf_cstr(&batch.content), "2\n4\n");
        assert_int_equal(batch.id.number, 8);
        assert_int_equal(tsm_backlog_leave(b, &batch, NULL), TSM_OK);
        tsm_backlog_batch_release(&batch);
        drain(b, seen, SIFTED);
        tsm_backlog_state(b, &s);
        tsm_backlog_close(b);
        assert_true(s.done == s.last && s.bytes + s.taken == 0);
        for (unsigned i = 5; i < SIFTED; i++)
            if (seen[i] == i % 2 || sifting.safe[i] != i % 2)
                fail_msg("fault %ld: %u is lost, or there twice", at, i);
    }
}

static struct tsm_backlog *reopen(struct tsm_backlog *b)
{
    tsm_backlog_close(b);
    return open_backlog(&tsm_fs_posix);
}

/* A parcel for each letter, numbered from 0. a, b, c: policies of one database; -: its default
 * policy; x: another database; !: a statement. */
static struct tsm_backlog *fill_mixed(const char *letters)
{
    struct tsm_backlog *b = open_backlog(&tsm_fs_posix);
    size_t n = strlen(letters);
    struct tsm_parcel **p = tsm_calloc(n, sizeof(struct tsm_parcel *));
    for (size_t i = 0; i < n; i++) {
        p[i] = tsm_parcel_new(letters[i] == '!' ? TSM_PARCEL_STATEMENT : TSM_PARCEL_POINTS,
                              tsm_str_of(strchr("x!", letters[i]) ? "x" : "d"),
                              tsm_str(letters + i, letters[i] != '-'));
        tsm_buf_printf(&p[i]->content, "%zu ", i);
    }
    assert_int_equal(tsm_backlog_append(b, p, n, NULL), TSM_OK);
    while (n)
        tsm_parcel_unref(p[--n]);
    tsm_free(p);
    return b;
}

/* The next batch has this content and sender. It is sent by 7, or leaves. */
static void expect_batch(struct tsm_backlog *b, const char *content, uint64_t sender, bool leaves)
{
    struct tsm_backlog_batch batch = {0};
    assert_int_equal(tsm_backlog_next(b, 100, &batch, NULL), TSM_OK);
    assert_string_equal(tsm_buf_cstr(&batch.content), content);
    assert_int_equal(batch.id.sender, sender);
    batch.id.sender = 7;
    assert_int_equal((leaves ? tsm_backlog_leave : tsm_backlog_send)(b, &batch, NULL), TSM_OK);
    tsm_backlog_batch_release(&batch);
}

static void test_points_pass_only_other_policies(void **state)
{
    const char *want[] = {"0 3 ", "1 4 8 ", "2 5 ", "6 ", "7 ", "9 ", "10 12 ", "11 "};
    struct tsm_backlog *b = fill_mixed("axbaxb-ax!axa");
    (void)state;
    for (size_t i = 0; i < sizeof want / sizeof *want; i++) {
        expect_batch(b, want[i], 0, false);
        expect_batch(b = reopen(b), want[i], 7, true);
        b = i % 2 ? b : reopen(b);
    }
    tsm_backlog_close(b);
    assert_false(tsm_backlog_exists(&tsm_fs_posix, in_temp("b")));
}

static void test_a_long_mixed_spool(void **state)
{
    enum { N = 3 * TSM_BACKLOG_AHEAD };
    char letters[N + 1] = "";
    unsigned long next[] = {0, 1, 2}, batches = 0;
    struct tsm_backlog_batch batch = {0};
    (void)state;
    for (size_t i = 0; i < N; i++)
        letters[i] = "abx"[i % 3];
    struct tsm_backlog *b = fill_mixed(letters);
    while (tsm_backlog_next(b, batches % 4 ? TSM_PARCEL_MOST : 999, &batch, NULL) == TSM_OK) {
        unsigned long *own = &next[batch.rp.p[0] == 'x' ? 2 : batch.rp.p[0] - 'a'];
        for (char *p = tsm_buf_cstr(&batch.content); *p; p++, *own += 3)
            assert_int_equal(strtoul(p, &p, 10), *own);
        assert_int_equal(tsm_backlog_leave(b, &batch, NULL), TSM_OK);
        assert_true(++batches < 20);
    }
    assert_true(next[0] == N && next[1] == N + 1 && next[2] == N + 2);
    tsm_backlog_close(b);
}

/* What has left is not sifted, and an id passes to no other parcel. */
static void test_sifting_a_mixed_spool(void **state)
{
    struct sifting sifting = {0};
    const struct tsm_sieve sieve = {take_odd, secure, &sifting};
    struct tsm_backlog *b = fill_mixed("abcabcc");
    (void)state;
    expect_batch(b, "0 3 ", 0, true);
    expect_batch(b, "1 4 ", 0, false);
    assert_int_equal(tsm_backlog_sift(b, &sieve, NULL), TSM_OK);
    assert_true(sifting.safe[1] && !sifting.safe[3] && sifting.safe[5]);
    expect_batch(b, "2 6 ", 0, true);
    expect_batch(b, "4 ", 0, true);
    tsm_backlog_close(b);
}

/* Older releases write only the first 40 bytes of a slot. */
static void test_short_and_torn_slots(void **state)
{
    struct tsm_backlog *b = fill_mixed("abab");
    (void)state;
    expect_batch(b, "0 2 ", 0, false);
    assert_int_equal(truncate(in_temp("b/done"), 40), 0);
    expect_batch(b = reopen(b), "0 ", 7, true);
    assert_int_equal(truncate(in_temp("b/done"), 4096 + 512), 0);
    expect_batch(b = reopen(b), "0 ", 7, true);
    expect_batch(b, "1 3 ", 0, true);
    /* New parcels are not taken for one that has left and vanished. */
    tsm_backlog_close(b);
    assert_int_equal(unlink(in_temp("b/000000001.log")), 0);
    expect_batch(b = fill_mixed("aaa"), "0 1 2 ", 0, true);
    tsm_backlog_close(b);
}

/* A statement may have a password. So others cannot read the file, and it is removed when all of it
 * was sent. */
static void test_secrets(void **state)
{
    struct tsm_backlog *b = open_backlog(&tsm_fs_posix);
    struct tsm_parcel *p = tsm_parcel_new(TSM_PARCEL_STATEMENT, TSM_STR(""), TSM_STR(""));
    struct tsm_backlog_batch batch = {0};
    char path[256];
    struct stat st;
    bool seen[8] = {0};
    (void)state;
    snprintf(path, sizeof path, "%s/000000001.log", in_temp("b"));
    tsm_buf_puts(&p->content, "SET PASSWORD FOR u = 'secret'");
    add(b, "d", 1, 3);
    assert_int_equal(tsm_backlog_append(b, &p, 1, NULL), TSM_OK);
    tsm_parcel_unref(p);
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_mode & 0777, 0600);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(access(path, F_OK), 0);
        assert_int_equal(tsm_backlog_next(b, 100, &batch, NULL), TSM_OK);
        assert_int_equal(tsm_backlog_leave(b, &batch, NULL), TSM_OK);
    }
    assert_int_equal(batch.kind, TSM_PARCEL_STATEMENT);
    assert_int_equal(tsm_backlog_next(b, 100, &batch, NULL), TSM_ENOTFOUND);
    assert_int_not_equal(access(path, F_OK), 0);
    add(b, "d", 3, 6); /* what comes later is not lost */
    tsm_backlog_close(b);
    b = open_backlog(&tsm_fs_posix);
    drain(b, seen, 8);
    assert_true(!seen[2] && seen[3] && seen[4] && seen[5]);
    tsm_backlog_close(b);
}

/* A byte that is wrong costs its record alone, and the file stays. */
static void test_damage(void **state)
{
    enum { LIMIT = 20 };
    bool seen[LIMIT] = {0};
    struct tsm_backlog *b = open_backlog(&tsm_fs_posix);
    char path[256];
    unsigned missing = 0;
    (void)state;
    told = 0;
    add(b, "d", 0, 10);
    tsm_backlog_close(b);
    snprintf(path, sizeof path, "%s/000000001.log", in_temp("b"));
    int fd = open(path, O_RDWR);
    assert_int_equal(pwrite(fd, "\xff", 1, 120), 1);
    close(fd);
    b = open_backlog(&tsm_fs_posix);
    add(b, "d", 10, LIMIT);
    drain(b, seen, LIMIT);
    for (unsigned i = 0; i < LIMIT; i++)
        missing += !seen[i];
    assert_int_equal(missing, 1);
    assert_int_equal(told, 1);
    assert_true(access(path, F_OK) != 0);
    snprintf(path, sizeof path, "%s/000000001.log.damaged", in_temp("b"));
    assert_int_equal(access(path, F_OK), 0);
    tsm_backlog_close(b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_order_and_joining, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(test_a_batch_counts_until_it_has_left, make_temp,
                                        remove_temp),
        cmocka_unit_test_setup_teardown(test_what_was_sent, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(test_vanished, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(test_failing_disk, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(test_sifting_with_a_failing_disk, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(test_torn_position, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(test_secrets, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(test_damage, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(test_points_pass_only_other_policies, make_temp,
                                        remove_temp),
        cmocka_unit_test_setup_teardown(test_a_long_mixed_spool, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(test_sifting_a_mixed_spool, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(test_short_and_torn_slots, make_temp, remove_temp),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
