/* The life of a directory and of a node on the file systems of quirk_fs.h. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/time.h"
#include "cluster/health/stall.h"
#include "query/change/directory.h"
#include "store/compact/compaction_all.h"
#include "store/compact/compaction_run.h"
#include "store/disk/data_dir.h"
#include "store/disk/sweep.h"
#include "store/read/measurement.h"
#include "one_node.h"
#include "only_shard.h"
#include "quirk_fs.h"
#include "base/banned.h"

#define MUST(call)                              \
    do {                                        \
        if ((call) != TSM_OK)                   \
            fail_msg("%s: %s", #call, err.msg); \
    } while (0)

struct site {
    unsigned quirks;
    bool daemon;
};

static struct site site;
static struct quirk_fs disk;
static struct tsm_directory *directory;
static const struct tsm_backend *backend;
static struct tsm_err err;

static void enter(void)
{
    if (site.daemon)
        start();
    else
        directory = tsm_directory_new(&(struct tsm_directory_options){
            .fs = &disk.fs, .dir = temp_dir, .program = "test", .memory = 32 << 20, .jobs = 1});
    backend = site.daemon ? tsm_data_node_service(node)->backend : tsm_directory_backend(directory);
}

static void leave(void)
{
    if (node)
        stop();
    struct tsm_directory *d = directory;
    directory = NULL;
    MUST(tsm_directory_close(d, &err));
}

static int mount_disk(void **state)
{
    site = *(struct site *)*state;
    quirk_fs_init(&disk, site.quirks);
    node_fs = &disk.fs;
    return setup(state);
}

static int unmount_disk(void **state)
{
    leave();
    quirk_fs_release(&disk);
    return teardown(state);
}

static int change(const char *text)
{
    struct tsm_change c = {.text = tsm_str_of(text), .database = TSM_STR("a"), .now = tsm_now()};
    return backend->change(backend->ctx, &c, &err);
}

static void flush(void)
{
    if (site.daemon) {
        MUST(tsm_data_node_flush(node, &err));
    } else {
        leave();
        enter();
    }
}

/* Into a file of its own. */
static void store(const char *db, const char *lines)
{
    struct tsm_points points = {0};
    tsm_line_parse(tsm_str_of(lines), &(struct tsm_line_options){.unit = 1}, &points, NULL, NULL);
    MUST(backend->write(backend->ctx, tsm_str_of(db), TSM_STR("autogen"), &points, NULL, NULL,
                        &err));
    tsm_points_release(&points);
    flush();
}

static size_t keys_in(const char *db, uint64_t shard)
{
    struct tsm_shard *s;
    MUST(backend->open_shard(backend->ctx, tsm_str_of(db), TSM_STR("autogen"), shard, NULL, &s,
                             &err));
    struct tsm_shard view = *s; /* the numbers belong to its measurements */
    struct tsm_shard *numbered = site.daemon ? s : &view;
    MUST(tsm_shard_number(numbered, &err));
    size_t n = numbered->nkeys;
    backend->close_shard(backend->ctx, s);
    return n;
}

static bool exists(const char *name)
{
    return tsm_fs_exists(&tsm_fs_posix, in_temp(name));
}

static int sweep(void)
{
    struct tsm_meta m;
    MUST(tsm_meta_load(&disk.fs, temp_dir, &m, &err));
    int rc = tsm_data_sweep(&disk.fs, temp_dir, &m, true, &err);
    tsm_meta_release(&m);
    return rc;
}

/* ---- removing ---- */

#define FIRST_FILE "data/a/autogen/1/000000001-000000001.tsm"

static int merge(void *folder, const struct tsm_compaction *c, struct tsm_err *cause)
{
    struct tsm_compaction_run run = {.fs = &disk.fs, .dir = folder, .memory = 32 << 20, .jobs = 1};
    return tsm_compaction_execute(&run, c, cause);
}

static bool never(void *ctx)
{
    (void)ctx;
    return false;
}

static void compact(void)
{
    char *folder = in_temp("data/a/autogen/1");
    struct tsm_compaction_all all = {.fs = &disk.fs,
                                     .dir = folder,
                                     .db = TSM_STR("a"),
                                     .rp = TSM_STR("autogen"),
                                     .shard = 1,
                                     .plan = {.now = tsm_now() + TSM_MINUTE},
                                     .execute = merge,
                                     .stop = never,
                                     .ctx = folder};
    MUST(tsm_compaction_run_all(&all, &err));
}

static void whole_life(void **state)
{
    (void)state;
    enter();
    MUST(change("CREATE DATABASE a"));
    store("a", "m,t=1 v=1 1\nm,t=2 v=1 1\nm,t=3 v=1 1");
    store("a", "m,t=4 v=1 2\nm,t=5 v=1 2");
    assert_int_equal(keys_in("a", 1), 5);
    MUST(change("DELETE FROM m WHERE t = '1'"));
    MUST(change("DELETE FROM m WHERE t = '2'"));
    assert_true(exists(FIRST_FILE));
    compact();
    assert_false(exists(FIRST_FILE));
    leave();
    enter();
    assert_int_equal(keys_in("a", 1), 3);
    MUST(change("DROP SHARD 1"));
    assert_false(exists("data/a/autogen/1"));
    store("a", "m v=1 1");
    assert_int_equal(keys_in("a", 2), 1);
    MUST(change("DROP DATABASE a"));
    flush();
    assert_false(exists("data/a") || exists("wal/a"));
}

static const char *health_after(struct tsm_sweeping *s, int64_t seconds)
{
    tsm_node_sweep(node, s, seconds * TSM_SEC);
    err = (struct tsm_err){0};
    MUST(service->health(service->ctx, &err));
    return err.msg;
}

static void a_reader_holds_up_no_drop(void **state)
{
    (void)state;
    struct tsm_sweeping s = {0};
    enter();
    MUST(change("CREATE DATABASE a"));
    store("a", "m v=1,w=1 1");
    int reader = disk.fs.open(&disk, in_temp(FIRST_FILE), O_RDONLY, 0);
    MUST(change("DROP DATABASE a"));
    flush();
    leave();
    enter();
    assert_false(exists(FIRST_FILE));
    assert_int_equal(sweep(), TSM_EBUSY);
    MUST(change("CREATE DATABASE a"));
    store("a", "m v=2i 1");
    assert_int_equal(keys_in("a", 2), 1);
    MUST(change("DROP DATABASE a"));
    if (node) {
        assert_string_equal(health_after(&s, 1), "");
        assert_non_null(strstr(health_after(&s, 61), "autogen/1: was dropped"));
    }
    disk.fs.close(&disk, reader);
    if (node)
        assert_string_equal(health_after(&s, 70), "");
    else
        MUST(sweep());
    leave();
    assert_false(exists("data/a"));
}

static void a_tree_goes_beside_a_reader(void **state)
{
    (void)state;
    MUST(tsm_fs_make_dirs(&disk.fs, in_temp("tree/below"), &err));
    int fd = tsm_fs_open_data(&disk.fs, in_temp("tree/below/file"), O_RDWR | O_CREAT);
    MUST(tsm_fs_remove_tree(&disk.fs, in_temp("tree"), &err));
    assert_true(exists("tree/below") && !exists("tree/below/file"));
    disk.fs.close(&disk, fd);
    MUST(tsm_fs_remove_tree(&disk.fs, in_temp("tree"), &err));
    assert_false(exists("tree"));
}

/* ---- names ---- */

static void expect_only_shard(const char *db, uint64_t id)
{
    assert_int_equal(only_shard(&disk.fs, temp_dir, db), id);
}

static void odd_names_work_where_the_disk_has_them(void **state)
{
    (void)state;
    static const char *const names[] = {"a", "A", "a:b", "._a", ".nfs01", "#recycle"};
    enter();
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        char text[64];
        snprintf(text, sizeof text, "CREATE DATABASE \"%s\"", names[i]);
        MUST(change(text));
        store(names[i], "m v=1 1");
        MUST(sweep());
        expect_only_shard(names[i], i + 1);
    }
}

static void expect_refusal(const char *text, const char *cause)
{
    assert_int_equal(change(text), TSM_EQUERY);
    assert_non_null(strstr(err.msg, cause));
}

static void names_without_a_folder_are_refused(void **state)
{
    (void)state;
    struct tsm_engine *e;
    enter();
    MUST(change("CREATE DATABASE a"));
    MUST(change("CREATE DATABASE B"));
    MUST(change("CREATE DATABASE B"));
    expect_refusal("CREATE DATABASE A", "cannot tell 'A' from 'a'");
    expect_refusal("CREATE DATABASE b", "cannot tell 'b' from 'B'");
    expect_refusal("CREATE DATABASE \"a.\"", "cannot tell");
    expect_refusal("CREATE RETENTION POLICY Autogen ON a DURATION 1d REPLICATION 1", "cannot tell");
    expect_refusal("CREATE DATABASE \"c:d\"", "does not allow the name 'c:d'");
    expect_refusal("CREATE DATABASE c WITH NAME \"d?\"", "does not allow the name 'd?'");
    leave();
    struct tsm_engine_options load = {.dir = temp_dir, .database = TSM_STR("A")};
    assert_int_equal(tsm_engine_open(&disk.fs, &load, &e, &err), TSM_EQUERY);
}

static void a_drop_of_another_spelling_removes_nothing(void **state)
{
    (void)state;
    enter();
    MUST(change("CREATE DATABASE a"));
    store("a", "m v=1 1");
    MUST(change("DROP DATABASE A"));
    MUST(change("DROP RETENTION POLICY AUTOGEN ON a"));
    assert_true(exists(FIRST_FILE));
}

static void databases_that_share_a_folder_stay_apart(void **state)
{
    (void)state;
    disk.quirks = 0; /* as on a leader with another file system */
    enter();
    MUST(change("CREATE DATABASE aa"));
    MUST(change("CREATE DATABASE Aa"));
    MUST(change("CREATE DATABASE AA"));
    leave();
    disk.quirks = site.quirks;
    enter();
    store("aa", "m v=1 1");
    store("Aa", "m v=1,w=1 1");
    store("AA", "m v=1 1");
    expect_only_shard("aa", 1);
    expect_only_shard("Aa", 2);
    MUST(change("DROP DATABASE aa"));
    MUST(change("DROP DATABASE AA"));
    assert_true(exists("data/aa/autogen/2"));
    expect_only_shard("", 2);
    assert_int_equal(keys_in("Aa", 2), 2);
}

static void nothing_is_written_without_locks(void **state)
{
    (void)state;
    assert_int_equal(open_node(&err), TSM_EIO);
    assert_non_null(strstr(err.msg, "the file system has no locks"));
    enter();
    assert_int_equal(change("CREATE DATABASE a"), TSM_EIO);
    assert_false(exists("meta") || exists("raft"));
}

#define AT(test, quirks, daemon)                                                               \
    {                                                                                          \
#test ", " #quirks ", daemon " #daemon, test, mount_disk, unmount_disk, &(struct site) \
        {                                                                                      \
            quirks, daemon                                                                     \
        }                                                                                      \
    }
#define BOTH(test, quirks) AT(test, quirks, 0), AT(test, quirks, 1)

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH(whole_life, QUIRKS_FUSE),
        BOTH(whole_life, QUIRKS_NFS),
        BOTH(whole_life, QUIRKS_CIFS),
        BOTH(whole_life, QUIRKS_EXFAT),
        BOTH(whole_life, QUIRK_UNSTABLE_NODES),
        BOTH(a_reader_holds_up_no_drop, QUIRKS_FUSE),
        BOTH(a_reader_holds_up_no_drop, QUIRKS_NFS),
        BOTH(a_reader_holds_up_no_drop, QUIRKS_CIFS),
        AT(a_tree_goes_beside_a_reader, QUIRKS_NFS, 0),
        AT(a_tree_goes_beside_a_reader, QUIRKS_CIFS, 0),
        BOTH(odd_names_work_where_the_disk_has_them, 0),
        BOTH(names_without_a_folder_are_refused, QUIRKS_EXFAT),
        BOTH(a_drop_of_another_spelling_removes_nothing, QUIRKS_EXFAT),
        BOTH(databases_that_share_a_folder_stay_apart, QUIRKS_EXFAT),
        AT(nothing_is_written_without_locks, QUIRK_NO_LOCKS, 0),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
