/* tests/unit/test_exchange.c: the files of a shard are exchanged for others as a whole, wherever it
 * is interrupted. */
#include <errno.h>
#include <pthread.h>
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "cluster/transfer/exchange.h"
#include "faulty_fs.h"
#include "power_fs.h"
#include "store/disk/data_dir.h"
#include "store/inventory/listing.h"
#include "temp_dir.h"
#include "digests.h"
#include "base/banned.h"

#define DB TSM_STR("db")
#define RP TSM_STR("rp")

static unsigned fetched;

static void put(const char *name, const char *content)
{
    struct tsm_err err;
    char path[200];
    snprintf(path, sizeof path, "%s/data/db/rp/7", temp_dir);
    if (tsm_fs_make_dirs(&tsm_fs_posix, path, &err) != TSM_OK)
        fail_msg("%s", err.msg);
    snprintf(path, sizeof path, "%s/data/db/rp/7/%s", temp_dir, name);
    if (tsm_fs_write_file(&tsm_fs_posix, path, tsm_str_of(content), &err) != TSM_OK)
        fail_msg("%s", err.msg);
}

/* "NAME=CONTENT " of all files in the shard. */
static void look(struct tsm_buf *out)
{
    struct tsm_names names;
    char path[200];
    tsm_buf_reset(out);
    snprintf(path, sizeof path, "%s/data/db/rp/7", temp_dir);
    assert_int_equal(tsm_fs_list(&tsm_fs_posix, path, &names, NULL), TSM_OK);
    for (size_t i = 0; i < names.n; i++) {
        snprintf(path, sizeof path, "%s/data/db/rp/7/%s", temp_dir, names.names[i]);
        tsm_buf_printf(out, "%s=", names.names[i]);
        assert_int_equal(tsm_fs_read_file(&tsm_fs_posix, path, 100, out, NULL), TSM_OK);
        tsm_buf_byte(out, ' ');
    }
    tsm_names_release(&names);
}

static void list(struct tsm_snapshot *s)
{
    assert_int_equal(tsm_snapshot_list_shard(&tsm_fs_posix, temp_dir, DB, RP, 7, s, NULL), TSM_OK);
    assert_int_equal(s->n, 1);
    assert_true(read_digests(&tsm_fs_posix, temp_dir, s));
}

/* The other member: its files are "new" and a number. */
static int fetch(void *ctx, const struct tsm_snapshot_file *f, struct tsm_file *to,
                 struct tsm_err *err)
{
    (void)ctx;
    fetched++;
    return tsm_file_write(to, f->name.p[0] == '3' ? "new 3" : "new 1", 5, err);
}

static const char OLD[] = "1-1.tsm=old 1 2-1.tombstone=old 2 2-1.tsm=same ",
                  NEW[] = "1-1.tsm=new 1 3-1.tsm=new 3 4-1.tsm=same ";

static void clear(void)
{
    char path[200];
    snprintf(path, sizeof path, "%s/data", temp_dir);
    assert_int_equal(tsm_fs_remove_tree(&tsm_fs_posix, path, NULL), TSM_OK);
}

static void make_old(void)
{
    clear();
    put("1-1.tsm", "old 1");
    put("2-1.tsm", "same");
    put("2-1.tombstone", "old 2");
}

static void interrupt_everywhere(bool links)
{
    struct tsm_snapshot own = {0}, wanted = {0};
    struct tsm_buf found = {0};
    struct faulty_fs faulty;
    struct tsm_fs sound = tsm_fs_posix;
    struct tsm_err err = {0};
    unsigned old = 0, new = 0;
    put("1-1.tsm", "new 1");
    put("3-1.tsm", "new 3");
    put("4-1.tsm", "same");
    list(&wanted);
    faulty_fs_init(&faulty);
    if (!links)
        faulty.fs.link = sound.link = NULL;
    faulty.for_good = true;
    for (faulty.fail_at = 1;; faulty.fail_at++) {
        make_old();
        tsm_snapshot_release(&own);
        list(&own);
        faulty.calls = 0;
        fetched = 0;
        struct tsm_exchange x = {.fs = &faulty.fs,
                                 .dir = temp_dir,
                                 .own = own.shards,
                                 .wanted = &wanted,
                                 .fetch = fetch};
        int rc = tsm_exchange_gather(&x, &err);
        if (rc == TSM_OK) {
            assert_int_equal(fetched, 2); /* what is the same is not fetched */
            rc = tsm_exchange_run(&x, &err);
        }
        bool over = faulty.calls < faulty.fail_at;
        if (over && rc != TSM_OK)
            fail_msg("%s", err.msg);
        if (tsm_exchange_finish(&sound, temp_dir, &err) != TSM_OK) /* the next start */
            fail_msg("%s", err.msg);
        look(&found);
        bool is_new = strcmp(tsm_buf_cstr(&found), NEW) == 0;
        if (!is_new)
            assert_string_equal(tsm_buf_cstr(&found), OLD);
        if (rc == TSM_OK)
            assert_true(is_new);
        new += is_new;
        old += !is_new;
        if (over)
            break;
    }
    assert_true(old > 5);
    assert_true(new > 5);
    tsm_snapshot_release(&own);
    tsm_snapshot_release(&wanted);
    tsm_buf_release(&found);
}

static void all_or_nothing_wherever_it_ends(void **state)
{
    (void)state;
    interrupt_everywhere(true);
}

static void all_or_nothing_without_hard_links(void **state)
{
    (void)state;
    interrupt_everywhere(false);
}

/* A member tries again until it succeeds, as flushes and deletes wait for it. */
static void the_next_try_succeeds_wherever_one_fails(void **state)
{
    (void)state;
    struct tsm_snapshot own = {0}, wanted = {0};
    struct tsm_buf found = {0};
    struct faulty_fs faulty;
    struct tsm_err err = {0};
    put("1-1.tsm", "new 1");
    put("3-1.tsm", "new 3");
    put("4-1.tsm", "same");
    list(&wanted);
    faulty_fs_init(&faulty);
    for (unsigned at = 1, over = 0; !over; at++) {
        make_old();
        tsm_snapshot_release(&own);
        list(&own);
        struct tsm_exchange x = {.fs = &faulty.fs,
                                 .dir = temp_dir,
                                 .own = own.shards,
                                 .wanted = &wanted,
                                 .fetch = fetch};
        assert_int_equal(tsm_exchange_gather(&x, &err), TSM_OK);
        faulty.calls = 0;
        faulty.fail_at = at;
        (void)tsm_exchange_run(&x, &err);
        over = faulty.calls < at;
        faulty.fail_at = 0;
        if (tsm_exchange_run(&x, &err) != TSM_OK)
            fail_msg("after a failure of call %u: %s", at, err.msg);
        look(&found);
        assert_string_equal(tsm_buf_cstr(&found), NEW);
    }
    tsm_snapshot_release(&own);
    tsm_snapshot_release(&wanted);
    tsm_buf_release(&found);
}

/* The only wanted file is one of its own, so nothing is fetched and synced on the way. */
static void a_kept_file_survives_every_cut_of_power(void **state)
{
    (void)state;
    static const char path[] = "/d/data/db/rp/7/1-1.tsm";
    struct tsm_buf found = {0};
    struct tsm_err err = {0};
    for (long run = 0, over = 0; !over; run++) {
        struct power_disk *disk = power_disk_new();
        const struct tsm_fs *fs = power_disk_fs(disk);
        struct tsm_snapshot own = {0};
        assert_int_equal(tsm_fs_make_dirs(fs, "/d/data/db/rp/7", NULL), TSM_OK);
        assert_int_equal(tsm_fs_write_file(fs, path, TSM_STR("same"), NULL), TSM_OK);
        assert_int_equal(tsm_snapshot_list_shard(fs, "/d", DB, RP, 7, &own, NULL), TSM_OK);
        assert_true(read_digests(fs, "/d", &own));
        struct tsm_exchange x = {.fs = fs, .dir = "/d", .own = own.shards, .wanted = &own};
        x.fetch = fetch;
        power_disk_plan_cut(disk, 1 + run / 32);
        over = tsm_exchange_gather(&x, &err) == TSM_OK && tsm_exchange_run(&x, &err) == TSM_OK;
        power_disk_cut(disk, (uint64_t)run);
        tsm_buf_reset(&found);
        if (tsm_exchange_finish(fs, "/d", &err) != TSM_OK ||
            tsm_fs_read_file(fs, path, 100, &found, &err) != TSM_OK)
            fail_msg("run %ld: %s", run, err.msg);
        assert_string_equal(tsm_buf_cstr(&found), "same");
        tsm_snapshot_release(&own);
        power_disk_free(disk);
    }
    tsm_buf_release(&found);
}

static int fetch_wrong(void *ctx, const struct tsm_snapshot_file *f, struct tsm_file *to,
                       struct tsm_err *err)
{
    (void)ctx;
    (void)f;
    return tsm_file_write(to, "other", 5, err);
}

static void content_with_another_digest_is_refused(void **state)
{
    (void)state;
    struct tsm_snapshot wanted = {0};
    struct tsm_buf found = {0};
    put("1-1.tsm", "new 1");
    list(&wanted);
    make_old();
    struct tsm_exchange x = {
        .fs = &tsm_fs_posix, .dir = temp_dir, .wanted = &wanted, .fetch = fetch_wrong};
    assert_int_equal(tsm_exchange_gather(&x, NULL), TSM_ENOTFOUND);
    assert_int_equal(tsm_exchange_finish(&tsm_fs_posix, temp_dir, NULL), TSM_OK);
    look(&found);
    assert_string_equal(tsm_buf_cstr(&found), OLD);
    tsm_snapshot_release(&wanted);
    tsm_buf_release(&found);
}

static struct {
    pthread_t thread;
    sem_t paused, resume;
    bool resumed, removed_data;
    int rc, listings;
} member;

/* Pauses when the old files are gone, and no new one is placed yet. */
static int link_after_pause(void *ctx, const char *from, const char *to)
{
    if (strstr(to, "/7/1-1.tsm")) {
        sem_post(&member.paused);
        sem_wait(&member.resume);
    }
    return tsm_fs_posix.link(ctx, from, to);
}

/* A reader would see the deleted points of a data file that outlives its tombstones. */
static int unlink_data_first(void *ctx, const char *path)
{
    if (strstr(path, "/7/2-1.tombstone") && !member.removed_data)
        return -EIO;
    member.removed_data |= strstr(path, "/7/2-1.tsm") != NULL;
    return tsm_fs_posix.unlink(ctx, path);
}

static void *run_member(void *x)
{
    member.rc = tsm_exchange_run(x, NULL);
    sem_post(&member.paused); /* An early failure must not hang the test. */
    return NULL;
}

static void finish_member(void)
{
    if (member.resumed)
        return;
    member.resumed = true;
    sem_post(&member.resume);
    pthread_join(member.thread, NULL);
}

static int finish_if_awaited(void *ctx, int fd)
{
    int held = tsm_fs_posix.is_locked(ctx, fd);
    if (held > 0)
        finish_member();
    return held;
}

static int list_and_finish(void *ctx, const char *path, int (*each)(void *, const char *),
                           void *arg)
{
    int rc = tsm_fs_posix.list(ctx, path, each, arg);
    if (++member.listings == 2) /* A folder is listed until two results agree. */
        finish_member();
    return rc;
}

static void read_during_exchange(const struct tsm_fs *reader)
{
    struct tsm_snapshot wanted = {0};
    struct tsm_shard_listing l;
    struct tsm_fs fs = tsm_fs_posix;
    put("1-1.tsm", "new 1");
    put("3-1.tsm", "new 3");
    list(&wanted);
    make_old();
    struct tsm_exchange x = {.fs = &fs, .dir = temp_dir, .wanted = &wanted, .fetch = fetch};
    assert_int_equal(tsm_fs_make_dirs(&fs, in_temp("meta"), NULL), TSM_OK);
    assert_int_equal(tsm_exchange_gather(&x, NULL), TSM_OK);
    assert_int_equal(tsm_inventory_set_replicated(&fs, temp_dir, true, NULL), TSM_OK);
    fs.link = link_after_pause;
    fs.unlink = unlink_data_first;
    member.resumed = member.removed_data = false;
    sem_init(&member.paused, 0, 0);
    sem_init(&member.resume, 0, 0);
    assert_int_equal(pthread_create(&member.thread, NULL, run_member, &x), 0);
    sem_wait(&member.paused);
    int rc = tsm_inventory_list(reader, in_temp("data/db/rp/7"), TSM_LIST_VERDICT, &l, NULL);
    finish_member();
    sem_destroy(&member.paused);
    sem_destroy(&member.resume);
    assert_int_equal(member.rc, TSM_OK);
    assert_int_equal(rc, TSM_OK);
    if (l.verdict.lack)
        fail_msg("%s", l.verdict.lack);
    assert_int_equal(l.n, 2);
    tsm_shard_listing_release(&l);
    tsm_snapshot_release(&wanted);
}

static void a_reader_waits_for_the_exchange(void **state)
{
    (void)state;
    struct tsm_fs reader = tsm_fs_posix;
    reader.is_locked = finish_if_awaited;
    read_during_exchange(&reader);
}

static void a_partial_listing_is_repeated(void **state)
{
    (void)state;
    struct tsm_fs reader = tsm_fs_posix;
    reader.list = list_and_finish;
    read_during_exchange(&reader);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(all_or_nothing_wherever_it_ends, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(all_or_nothing_without_hard_links, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(the_next_try_succeeds_wherever_one_fails, make_temp,
                                        remove_temp),
        cmocka_unit_test_setup_teardown(a_reader_waits_for_the_exchange, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(a_partial_listing_is_repeated, make_temp, remove_temp),
        cmocka_unit_test(a_kept_file_survives_every_cut_of_power),
        cmocka_unit_test_setup_teardown(content_with_another_digest_is_refused, make_temp,
                                        remove_temp),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
