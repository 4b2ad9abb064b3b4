/* tests/unit/test_backup_quirks.c: backups and folder pools on poor file systems, with few
 * descriptors, and of sources that change. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <sys/resource.h>
#include <unistd.h>

#include "backup/cluster.h"
#include "backup/folder.h"
#include "backup/layout.h"
#include "backup/nested.h"
#include "backup/pin.h"
#include "base/time.h"
#include "format/tsm_reader.h"
#include "backup_port/shard_archive.h"
#include "quirk_fs.h"
#include "shard_maker.h"
#include "shard_state.h"
#include "store/disk/evict.h"
#include "temp_dir.h"

#define FIRST "000000001-000000001.tsm"
#define OK(call) assert_string_equal((call) == TSM_OK ? "" : err.msg, "")
#define TEXT(...) tsm_arena_printf(&texts, __VA_ARGS__)

enum { MANY = 100, DESCRIPTORS = 64 };

static struct tsm_err err;
static struct tsm_arena texts;
static struct quirk_fs q;
static struct rlimit limit;
static const char *source, *saved, *restored;

static int begin(void **state)
{
    int rc = make_temp(state);
    source = TEXT("%s/source", temp_dir);
    saved = TEXT("%s/saved", temp_dir);
    restored = TEXT("%s/restored", temp_dir);
    quirk_fs_init(&q, 0);
    return rc | getrlimit(RLIMIT_NOFILE, &limit);
}

static int end(void **state)
{
    quirk_fs_release(&q);
    tsm_arena_release(&texts);
    return setrlimit(RLIMIT_NOFILE, &limit) | remove_temp(state);
}

static void put_file(const char *folder, const char *name, double value)
{
    unlink(TEXT("%s/%s", folder, name));
    make_file(folder, name, &(struct made_value){"m#!~#v", TSM_FLOAT, 1, value}, 1);
}

/* Returns the folder of its shard, which has one file. */
static const char *add_database(const char *name)
{
    struct tsm_meta m;
    OK(tsm_meta_load(&tsm_fs_posix, source, &m, &err));
    OK(tsm_meta_create_database(&m, tsm_str_of(name), NULL, &err));
    tsm_meta_add_whole_group(&m, m.databases[m.ndatabases - 1].rps, 1);
    OK(tsm_meta_save(&tsm_fs_posix, source, &m, &err));
    const char *folder = TEXT("%s/data/%s/autogen/%d", source, name, (int)m.max_shard_id);
    OK(tsm_fs_make_dirs(&tsm_fs_posix, folder, &err));
    put_file(folder, FIRST, 2);
    tsm_meta_release(&m);
    return folder;
}

/* Returns the number of new files. */
static uint64_t back_up(unsigned of_source, unsigned of_target)
{
    struct tsm_manifest m = {0};
    struct tsm_backup_run r = {.content.opt.fs = &q.fs, .from = source, .to = saved};
    q.quirks = of_source;
    OK(tsm_pin_directory(&q.fs, source, true, &m, &err));
    q.quirks = of_target;
    OK(tsm_backup_take(&r, &m, &err));
    tsm_manifest_release(&m);
    return r.copied + r.linked;
}

static void check_restore(uint64_t files)
{
    struct tsm_backup_run r = {.content.opt.fs = &q.fs, .from = saved, .to = restored};
    OK(tsm_backup_verify(&r, TSM_STR(""), &err));
    assert_int_equal(r.files, files);
    r.content.opt.fs = &tsm_fs_posix;
    OK(tsm_backup_restore(&r, &err));
}

/* ---- names ---- */

static void names_survive(void **state)
{
    char colons[100] = "";
    memset(colons, ':', sizeof colons - 1);
    const char *const names[] = {"A", "a", "a.", "a:b", "~41", "con", colons, colons + 1};
    const size_t n = sizeof names / sizeof *names;
    (void)state;
    for (size_t i = 0; i < n; i++) {
        add_database(names[i]);
        assert_int_equal(back_up(0, QUIRKS_EXFAT | QUIRKS_CIFS), i == 1 ? 2 : 1);
        assert_int_equal(tsm_nested_is(&q.fs, saved), i > 0);
    }
    check_restore(n);
    for (size_t i = 0; i < n; i++)
        assert_true(tsm_layout_has(&tsm_fs_posix, restored,
                                   TEXT("data/%s/autogen/%zu/" FIRST, names[i], i + 1)));
}

static void an_ordinary_disk_gets_a_data_directory(void **state)
{
    (void)state;
    add_database("A:.");
    add_database("._b");
    back_up(0, 0);
    assert_true(tsm_layout_has(&q.fs, saved, "data/A:./autogen/1/" FIRST));
}

static void check_pool(unsigned quirks)
{
    static const char *const names[] = {"A/r/1/f",   "a./r/1/f",  "a/R/1/f",   "a/r/1/f",
                                        "b./r./1/f", "~list/Mon", "~list/mon", "~list/mon."};
    const size_t n = sizeof names / sizeof *names;
    struct tsm_pool_options opt = {.fs = &q.fs, .url = TEXT("file://%s", temp_dir)};
    struct tsm_pool *p;
    struct tsm_buf bytes = {0};
    q.quirks = quirks;
    OK(tsm_pool_open(&opt, &p, &err));
    for (size_t i = 0; i < n; i++) /* the name of a data file tells its content */
        OK(tsm_pool_put_bytes(p, names[i], tsm_str_of(strrchr(names[i], '/')), &err));
    assert_int_equal(tsm_pool_get_bytes(p, "~list/MON", 99, &bytes, &err), TSM_ENOTFOUND);
    OK(p->remove(p, "~list/MON", &err));
    for (size_t i = 0; i < n; i++) {
        struct tsm_pool_entries all = {0};
        OK(p->list(p, "", &all, &err));
        assert_int_equal(all.n, n - i);
        assert_string_equal(all.items[0].name, names[i]);
        assert_true(quirks || tsm_layout_has(&q.fs, temp_dir, names[i]));
        OK(tsm_pool_get_bytes(p, names[i], 99, &bytes, &err));
        assert_string_equal(tsm_buf_cstr(&bytes), strrchr(names[i], '/'));
        OK(p->remove(p, names[i], &err));
        tsm_pool_entries_release(&all);
    }
    tsm_buf_release(&bytes);
    tsm_pool_free(p);
}

static void a_pool_keeps_names_apart(void **state)
{
    (void)state;
    check_pool(0);
    check_pool(QUIRKS_EXFAT);
}

/* ---- times ---- */

static void other_bytes_of_the_same_size_and_time_are_saved(void **state)
{
    const char *folder = add_database("db");
    (void)state;
    back_up(QUIRK_FROZEN_TIMES, QUIRK_NO_LINKS);
    put_file(folder, FIRST, 4);
    assert_int_equal(back_up(QUIRK_FROZEN_TIMES, QUIRK_NO_LINKS), 1);
    assert_int_equal(back_up(QUIRK_FROZEN_TIMES, QUIRK_NO_LINKS), 0);
}

static void a_link_that_shared_repaired_damage_is_replaced(void **state)
{
    const char *folder = add_database("db");
    (void)state;
    back_up(QUIRK_FROZEN_TIMES, QUIRK_FROZEN_TIMES);
    FILE *f = fopen(TEXT("%s/" FIRST, folder), "r+");
    assert_true(f && fputs("damage", f) >= 0 && fclose(f) == 0);
    put_file(folder, FIRST, 2);
    assert_int_equal(back_up(QUIRK_FROZEN_TIMES, QUIRK_FROZEN_TIMES), 1);
    check_restore(1);
}

static unsigned mappings; /* of data files */

static int count_mapping(void *ctx, int fd, size_t size, const uint8_t **p)
{
    int e = tsm_fs_posix.mmap(ctx, fd, size, p);
    mappings += e == 0 && size >= 4 && tsm_get_be32(*p) == TSM_MAGIC;
    return e;
}

static void a_renewal_reads_no_listed_file_when_times_stand_still(void **state)
{
    const unsigned quirks = QUIRK_FROZEN_TIMES | QUIRK_NO_LINKS;
    (void)state;
    add_database("db");
    OK(tsm_layout_adopt(&q.fs, source, &err));
    q.fs.mmap = count_mapping;
    q.fs.munmap = tsm_fs_posix.munmap;
    back_up(quirks, quirks);
    assert_int_not_equal(mappings, 0);
    mappings = 0;
    back_up(quirks, quirks);
    assert_int_equal(mappings, 0);
}

static int collect(void *ctx, const void *p, size_t n, struct tsm_err *e)
{
    return tsm_pool_collect(ctx, p, n, e);
}

static bool is_archived(int64_t since, unsigned quirks, int64_t skew)
{
    struct tsm_archive_wish wish = {.since = since, .tmin = INT64_MIN, .tmax = INT64_MAX};
    struct tsm_buf tar = {0};
    q.quirks = quirks;
    q.skew = skew;
    OK(tsm_shard_archive_write(&q.fs, source, TSM_STR("db"), TSM_STR("autogen"), 1, &wish, collect,
                               &tar, &err));
    bool is = strstr(tsm_buf_cstr(&tar), FIRST) != NULL;
    tsm_buf_release(&tar);
    return is;
}

static void since_includes_in_doubt(void **state)
{
    int64_t before = tsm_now();
    (void)state;
    add_database("db");
    assert_true(is_archived(before, 0, 0));
    assert_true(is_archived(before, QUIRK_TWO_SECONDS, 0));
    assert_true(is_archived(before, QUIRK_FROZEN_TIMES, 0));
    assert_true(is_archived(before, 0, -TSM_DAY));
    assert_false(is_archived(before + TSM_HOUR, QUIRK_TWO_SECONDS, -TSM_DAY));
}

/* ---- descriptors ---- */

/* All files are replaced between the moment of the backup and its writing. */
static int back_up_replaced_files(unsigned quirks)
{
    const char *folder = add_database("db");
    struct tsm_manifest m = {0};
    struct tsm_backup_run r = {.content.opt.fs = &q.fs, .from = source, .to = saved};
    for (int i = 1; i <= MANY; i++)
        put_file(folder, TEXT("%09d-000000001.tsm", i), 2);
    OK(tsm_layout_adopt(&q.fs, source, &err));
    q.quirks = quirks;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &(struct rlimit){DESCRIPTORS, limit.rlim_max}), 0);
    OK(tsm_pin_directory(&q.fs, source, true, &m, &err));
    tsm_parking_tidy(&q.fs, source);
    for (size_t i = 0; i < m.n; i++)
        put_file(folder, m.files[i].name, 4);
    int rc = tsm_backup_take(&r, &m, &err);
    tsm_manifest_release(&m);
    assert_false(tsm_layout_has(&q.fs, source, "pinned/0"));
    return rc;
}

static void links_keep_the_files_of_the_moment(void **state)
{
    (void)state;
    OK(back_up_replaced_files(0));
    check_restore(MANY);
    OK(tsm_fs_make_dirs(&q.fs, TEXT("%s/pinned/0", source), &err)); /* as after a kill */
    tsm_parking_tidy(&q.fs, source);
    assert_false(tsm_layout_has(&q.fs, source, "pinned/0"));
    OK(tsm_fs_make_dirs(&q.fs, TEXT("%s/pinned/1", source), &err)); /* a stranger has no lock */
    tsm_parking_tidy(&q.fs, source);
    assert_true(tsm_layout_has(&q.fs, source, "pinned/1"));
}

static void without_links_no_other_file_is_taken(void **state)
{
    (void)state;
    assert_int_equal(
        back_up_replaced_files(QUIRK_NO_LINKS | QUIRK_FROZEN_TIMES | QUIRK_REUSED_NODES),
        TSM_EBUSY);
    assert_false(tsm_layout_has(&q.fs, saved, "backup"));
}

/* ---- a source that changes ---- */

#define SHARD "data/db/autogen/1/"
#define SECOND "000000002-000000001.tsm"
#define TOMBSTONE "000000001-000000001.tombstone"

static void (*overtake)(void);

static int open_late(void *ctx, const char *path, int flags, mode_t mode)
{
    if (overtake && strstr(path, SHARD FIRST)) {
        overtake();
        overtake = NULL;
    }
    return tsm_fs_posix.open(ctx, path, flags, mode);
}

/* The change comes when the shard has been listed, and its first file is opened. */
static void back_up_during(void (*change)(void))
{
    struct tsm_fs fs = tsm_fs_posix;
    struct tsm_manifest m = {0};
    struct tsm_backup_run r = {.content.opt.fs = &fs, .from = source, .to = saved};
    fs.open = open_late;
    overtake = change;
    OK(tsm_pin_directory(&fs, source, true, &m, &err));
    assert_true(overtake == NULL);
    OK(tsm_backup_take(&r, &m, &err));
    tsm_manifest_release(&m);
}

static void assert_restored(const char *name)
{
    struct tsm_buf want = {0}, got = {0};
    OK(tsm_fs_read_file(&tsm_fs_posix, TEXT("%s/%s", source, name), 1 << 20, &want, &err));
    OK(tsm_fs_read_file(&tsm_fs_posix, TEXT("%s/%s", restored, name), 1 << 20, &got, &err));
    assert_true(tsm_str_eq(tsm_buf_view(&want), tsm_buf_view(&got)));
    tsm_buf_release(&want);
    tsm_buf_release(&got);
}

static void delete_and_flush(void)
{
    make_tombstone(source, SHARD FIRST, "m#!~#v", 1, 1);
    put_file(source, SHARD SECOND, 4);
}

static void files_that_come_after_the_listing_are_saved(void **state)
{
    (void)state;
    add_database("db");
    back_up_during(delete_and_flush);
    check_restore(3);
    assert_restored(SHARD TOMBSTONE);
    assert_restored(SHARD SECOND);
}

static void drop_database(void)
{
    struct tsm_meta m;
    OK(tsm_meta_load(&tsm_fs_posix, source, &m, &err));
    OK(tsm_meta_drop_database(&m, TSM_STR("dropped")));
    OK(tsm_meta_save(&tsm_fs_posix, source, &m, &err));
    tsm_meta_release(&m);
}

static void a_database_that_is_dropped_meanwhile_is_left_out(void **state)
{
    (void)state;
    add_database("db");
    add_database("dropped");
    back_up_during(drop_database);
    check_restore(1);
    assert_restored(SHARD FIRST);
    assert_false(tsm_layout_has(&q.fs, restored, "data/dropped"));
}

/* A killed eviction leaves both. The pool is not needed then. */
static void a_file_beside_its_tail_is_saved_once(void **state)
{
    struct tsm_reader *r;
    (void)state;
    const char *folder = add_database("db");
    OK(tsm_reader_open_bare(&tsm_fs_posix, TEXT("%s/" FIRST, folder), &r, &err));
    struct tsm_tail t = {.object = {.pool = tsm_str_of(TEXT("file://%s/none", temp_dir)),
                                    .name = TSM_STR("object"),
                                    .size = r->size,
                                    .digest = tsm_map_digest(&r->map)},
                         .from = r->blocks_end};
    struct tsm_str bytes = tsm_str((const char *)r->map.data + t.from, r->size - t.from);
    OK(tsm_evict_write_tail(&tsm_fs_posix, r->path, &t, bytes, &err));
    tsm_reader_close(r);
    back_up(0, 0);
    check_restore(1);
    assert_restored(SHARD FIRST);
}

/* ---- clusters ---- */

/* The source is the only group, and b->meta is the cluster's catalog. */
static void back_up_cluster(struct tsm_cluster_backup *b)
{
    struct tsm_manifest m = {0};
    OK(tsm_cluster_backup_begin(b, false, &err));
    struct tsm_cluster_part *p = tsm_cluster_backup_add(b, 1, 1);
    struct tsm_backup_run r = {
        .content.opt.fs = b->fs, .from = source, .to = p->folder, .staged = true};
    OK(tsm_pin_directory(b->fs, source, true, &m, &err));
    OK(tsm_backup_take(&r, &m, &err));
    p->seal = r.seal;
    OK(tsm_cluster_backup_commit(b, &err));
    tsm_manifest_release(&m);
    tsm_cluster_backup_release(b);
}

static void restore_cluster(void)
{
    struct tsm_cluster_backup b = {.fs = &tsm_fs_posix, .dir = saved};
    struct tsm_backup_run r = {.content.opt.fs = b.fs, .to = restored};
    OK(tsm_cluster_backup_open(&b, &err));
    OK(tsm_cluster_backup_restore(&b, b.parts, &r, &err));
    tsm_cluster_backup_release(&b);
}

static void a_restore_applies_the_drops_that_a_group_had_missed(void **state)
{
    struct tsm_cluster_backup b = {.fs = &tsm_fs_posix, .dir = saved};
    (void)state;
    add_database("db");
    add_database("again");
    add_database("policy");
    add_database("dropped");
    OK(tsm_meta_load(b.fs, source, &b.meta, &err));
    struct tsm_database *dbs = b.meta.databases;
    for (size_t i = 0; i < b.meta.ndatabases; i++)
        dbs[i].created = dbs[i].rps->created = 1;
    OK(tsm_meta_save(b.fs, source, &b.meta, &err));
    dbs[1].created = dbs[2].rps->created = 2; /* These were dropped and created again. */
    OK(tsm_meta_drop_database(&b.meta, TSM_STR("dropped")));
    back_up_cluster(&b);
    restore_cluster();
    assert_restored(SHARD FIRST);
    assert_false(tsm_layout_has(&q.fs, restored, "data/again/autogen/2"));
    assert_false(tsm_layout_has(&q.fs, restored, "data/policy/autogen/3"));
    assert_false(tsm_layout_has(&q.fs, restored, "data/dropped"));
}

static void another_cluster_does_not_replace_a_backup(void **state)
{
    struct tsm_cluster_backup b = {.fs = &tsm_fs_posix, .dir = saved}, other = b;
    (void)state;
    add_database("db");
    OK(tsm_meta_load(b.fs, source, &b.meta, &err));
    other.meta.map.cluster = b.meta.map.cluster + 1;
    back_up_cluster(&b);
    assert_int_equal(tsm_cluster_backup_begin(&other, false, &err), TSM_EEXISTS);
    assert_non_null(strstr(err.msg, "another cluster"));
    tsm_cluster_backup_release(&other);
    restore_cluster();
    assert_restored(SHARD FIRST);
}

/* ---- a source that has lost deletes ---- */

/* The backup gets two deletes. Afterwards the source has only one of them. */
static void back_up_and_lose_a_delete(void)
{
    const char *folder = add_database("db");
    make_tombstone(folder, FIRST, "m#!~#v", 5, 5);
    make_tombstone(folder, FIRST, "m#!~#v", 1, 1);
    back_up(0, QUIRK_NO_LINKS);
    OK(tsm_fs_remove(&q.fs, TEXT("%s/" TOMBSTONE, folder), &err));
    make_tombstone(folder, FIRST, "m#!~#v", 5, 5);
}

static void renew_and_find_no_point(struct tsm_manifest *m)
{
    struct tsm_backup_run r = {.content.opt.fs = &q.fs, .from = source, .to = saved};
    assert_int_equal(tsm_backup_take(&r, m, &err), TSM_ECORRUPT);
    assert_non_null(strstr(err.msg, "damaged at the source"));
    tsm_manifest_release(m);
    assert_true(tsm_layout_has(&q.fs, saved, SHARD FIRST));
    assert_content(TEXT("%s/" SHARD, saved), &(struct tsm_buf){0});
}

static void a_kept_file_keeps_its_own_tombstones(void **state)
{
    struct tsm_manifest m = {0};
    (void)state;
    back_up_and_lose_a_delete();
    put_file(source, SHARD FIRST, 4);
    OK(tsm_layout_adopt(&q.fs, source, &err));
    damage_file(source, SHARD FIRST, 12);
    OK(tsm_pin_directory(&q.fs, source, true, &m, &err));
    renew_and_find_no_point(&m);
}

static void an_unchecked_shard_does_not_shorten_tombstones(void **state)
{
    struct tsm_manifest m = {0};
    (void)state;
    back_up_and_lose_a_delete();
    OK(tsm_pin_directory(&q.fs, source, true, &m, &err));
    struct tsm_backup_file shard = {
        .db = m.files->db, .rp = m.files->rp, .shard = 1, .name = TSM_WHOLE_SHARD};
    tsm_manifest_add(&m, &shard)->fault = TSM_FAULT_UNCHECKED;
    tsm_manifest_sort(&m);
    renew_and_find_no_point(&m);
}

/* ---- archives with bad members ---- */

enum { TAR_BLOCK = 512 };

static la_ssize_t write_tar(struct archive *a, void *ctx, const void *p, size_t n)
{
    (void)a;
    tsm_buf_add(ctx, p, n);
    return (la_ssize_t)n;
}

static la_ssize_t read_tar(struct archive *a, void *ctx, const void **p)
{
    struct tsm_buf *tar = ctx;
    la_ssize_t n = (la_ssize_t)tar->len;
    (void)a;
    *p = tar->data;
    tar->len = 0;
    return n;
}

static void ignore(void *ctx, const char *name)
{
    (void)ctx, (void)name;
}

/* The archive has a sound member and then `name`. Only the first one may arrive. */
static int unpack_with(const char *name, bool bad_header)
{
    struct tsm_archive api;
    struct tsm_buf tar = {0};
    struct tsm_unpacked u = {.left_out = ignore};
    OK(tsm_archive_load(&api, &err));
    struct archive *a = api.write_new();
    api.write_set_format_gnutar(a);
    assert_int_equal(api.write_open(a, &tar, NULL, write_tar, NULL), ARCHIVE_OK);
    for (int i = 0; i < 2; i++) {
        struct archive_entry *e = api.entry_new();
        api.entry_set_pathname(e, i ? name : "db/autogen/1/" FIRST);
        api.entry_set_filetype(e, AE_IFREG);
        api.entry_set_size(e, 0);
        assert_int_equal(api.write_header(a, e), ARCHIVE_OK);
        api.entry_free(e);
    }
    api.write_free(a);
    tar.data[TAR_BLOCK] ^= bad_header;
    a = api.read_new();
    api.read_support_format_tar(a);
    assert_int_equal(api.read_open(a, &tar, NULL, read_tar, NULL), ARCHIVE_OK);
    int rc = tsm_shard_archive_read(&q.fs, &api, a, restored, &u, &err);
    assert_int_equal(u.files, 1);
    assert_true(tsm_layout_has(&q.fs, restored, SHARD FIRST));
    assert_false(tsm_layout_has(&q.fs, restored, TEXT("data/%s", name)));
    api.read_free(a);
    tsm_buf_release(&u.shard);
    tsm_buf_release(&tar);
    return rc;
}

static void members_outside_a_shard_are_left_out(void **state)
{
    static const char *const folders[] = {"db/rp",  "db/rp/1/more", "db//1",
                                          "db/./1", "../rp/1",      "db/rp/.."};
    (void)state;
    for (size_t i = 0; i < sizeof folders / sizeof *folders; i++)
        OK(unpack_with(TEXT("%s/" SECOND, folders[i]), false));
}

static void a_damaged_header_is_not_the_end_of_an_archive(void **state)
{
    (void)state;
    assert_int_equal(unpack_with("db/autogen/1/" SECOND, true), TSM_ECORRUPT);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(names_survive),
        TEST(an_ordinary_disk_gets_a_data_directory),
        TEST(a_pool_keeps_names_apart),
        TEST(other_bytes_of_the_same_size_and_time_are_saved),
        TEST(a_link_that_shared_repaired_damage_is_replaced),
        TEST(a_renewal_reads_no_listed_file_when_times_stand_still),
        TEST(since_includes_in_doubt),
        TEST(links_keep_the_files_of_the_moment),
        TEST(without_links_no_other_file_is_taken),
        TEST(files_that_come_after_the_listing_are_saved),
        TEST(a_database_that_is_dropped_meanwhile_is_left_out),
        TEST(a_file_beside_its_tail_is_saved_once),
        TEST(a_restore_applies_the_drops_that_a_group_had_missed),
        TEST(another_cluster_does_not_replace_a_backup),
        TEST(a_kept_file_keeps_its_own_tombstones),
        TEST(an_unchecked_shard_does_not_shorten_tombstones),
        TEST(members_outside_a_shard_are_left_out),
        TEST(a_damaged_header_is_not_the_end_of_an_archive),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
