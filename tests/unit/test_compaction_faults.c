/* tests/unit/test_compaction_faults.c: compactions on a disk that fails, that are killed, and what
 * cleans up behind them. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <cmocka.h>

#include "base/alloc.h"
#include "codec/block.h"
#include "faulty_fs.h"
#include "format/tsm_reader.h"
#include "format/tsm_writer.h"
#include "shard_maker.h"
#include "shard_state.h"
#include "store/compact/compaction_run.h"
#include "store/inspect/verify.h"
#include "temp_dir.h"

#define A "000000001-000000001"
#define B "000000002-000000001"
#define L "500000001-000000001"
#define OUT "000000001-000000002"
#define K "k#!~#f"

static struct tsm_buf want; /* the content of the shard */
static struct saved_files before;
static uint64_t max_size; /* of an output; 1: each block is a file of its own */

#define OUTPUTS OUT ".tsm 000000001-000000003.tsm "

/* A float for every second from first on; large enough in number to be copied. */
static void make_values(const char *name, int64_t first, int64_t step, size_t n, double base)
{
    char path[200];
    struct tsm_writer *w;
    struct tsm_err err;
    struct tsm_values c = {0};
    struct tsm_buf block = {0};
    snprintf(path, sizeof path, "%s/%s.tsm", temp_dir, name);
    tsm_values_reset(&c, TSM_FLOAT, n);
    for (size_t i = 0; i < n; i++)
        tsm_values_add(&c, first + (int64_t)i * step, (union tsm_value){.f = base + (double)i});
    if (tsm_block_encode(&block, &c, 0, n, &err) ||
        tsm_writer_open(&tsm_fs_posix, path, &w, &err) ||
        tsm_writer_block(w, TSM_STR(K), TSM_FLOAT, c.t[0], c.t[n - 1], block.data, block.len,
                         &err) ||
        tsm_writer_install(w, &err))
        fail_msg("%s", err.msg);
    tsm_buf_release(&block);
    tsm_values_release(&c);
}

/* Two ordered files and a late one over the second, with deletes. Merged, they are two blocks. */
static int make_shard(void **state)
{
    int rc = make_temp(state);
    make_values(A, 0, 10, 800, 0);
    make_values(B, 10000, 10, 800, 1000);
    make_values(L, 12000, 10, 400, 5000);
    make_tombstone(temp_dir, A ".tsm", K, 100, 200);
    make_tombstone(temp_dir, L ".tsm", K, 12000, 13000);
    read_content(temp_dir, &want);
    save_files(temp_dir, &before);
    return rc;
}

static int remove_shard(void **state)
{
    max_size = 0;
    tsm_buf_release(&want);
    release_files(&before);
    return remove_temp(state);
}

static int compact(const struct tsm_fs *fs, struct tsm_err *err)
{
    struct tsm_file_name in[] = {{1, 1}, {2, 1}, {TSM_FIRST_LATE_GENERATION, 1}};
    struct tsm_compaction c = {
        .action = TSM_COMPACTION_MERGE, .inputs = in, .ninputs = 3, .output = {1, 2}};
    struct tsm_compaction_run run = {
        .fs = fs, .dir = temp_dir, .jobs = 1, .memory = 1 << 20, .max_size = max_size};
    return tsm_compaction_execute(&run, &c, err);
}

static int clean(const struct tsm_fs *fs, struct tsm_err *err)
{
    struct tsm_compaction_run run = {.fs = fs, .dir = temp_dir, .jobs = 1, .memory = 1 << 20};
    return tsm_compaction_clean(&run, err);
}

static void must_clean(void)
{
    struct tsm_err err;
    if (clean(&tsm_fs_posix, &err))
        fail_msg("%s", err.msg);
    assert_content(temp_dir, &want);
}

static void names_are(char *out, size_t size)
{
    list_files(temp_dir, "", out, size);
}

/* After the failure readers see what they saw; what is cleaned is either the inputs alone or the
 * outputs alone. */
static void fail_everywhere(int error, bool for_good, const char *outputs)
{
    char names[1000], untouched[1000];
    restore_files(temp_dir, &before);
    names_are(untouched, sizeof untouched);
    bool failed = true, before_rename = false, after_rename = false, between = false;
    for (long at = 1; failed; at++) {
        struct faulty_fs f;
        struct tsm_err err = {0};
        assert_true(at < 1000);
        restore_files(temp_dir, &before);
        faulty_fs_init(&f);
        f.error = error;
        f.for_good = for_good;
        f.fail_at = at;
        int rc = compact(&f.fs, &err);
        failed = f.calls >= at;
        assert_true(failed || rc == TSM_OK);
        assert_true(rc == TSM_OK || err.msg[0]);
        assert_content(temp_dir, &want);
        names_are(names, sizeof names);
        between |= strstr(names, OUT ".tsm ") && !strstr(names, outputs);
        must_clean();
        names_are(names, sizeof names);
        if (strcmp(names, untouched) == 0) {
            assert_true(rc != TSM_OK);
            before_rename = true;
            assert_files(temp_dir, &before);
        } else {
            after_rename = true;
            assert_string_equal(names, outputs);
        }
    }
    assert_true(before_rename && after_rename);
    assert_int_equal(between, max_size != 0);
}

static void every_call_fails_once(void **state)
{
    (void)state;
    fail_everywhere(EIO, false, OUT ".tsm ");
    max_size = 1;
    fail_everywhere(EIO, false, OUTPUTS);
}

static void the_disk_fails_from_some_call_on(void **state)
{
    (void)state;
    fail_everywhere(ENOSPC, true, OUT ".tsm ");
    max_size = 1;
    fail_everywhere(ENOSPC, true, OUTPUTS);
}

static int only_notes(void *ctx, enum tsm_finding kind, const char *line, struct tsm_err *err)
{
    (void)ctx, (void)err;
    if (kind != TSM_FINDING_NOTE)
        fail_msg("%s", line);
    return TSM_OK;
}

/* Cleaning is interrupted, too. */
static void cleaning_fails_everywhere(void **state)
{
    (void)state;
    struct faulty_fs f;
    struct tsm_err err;
    struct saved_files left;
    char names[1000];
    faulty_fs_init(&f);
    f.kinds = FAULTY_UNLINK;
    f.for_good = true;
    f.fail_at = 1;
    assert_int_not_equal(compact(&f.fs, &err), TSM_OK);
    names_are(names, sizeof names);
    assert_non_null(strstr(names, A ".tsm"));
    assert_non_null(strstr(names, OUT ".tsm"));
    assert_content(temp_dir, &want);
    struct tsm_verify v = {.fs = &tsm_fs_posix, .jobs = 1, .report = only_notes};
    assert_int_equal(tsm_verify_path(&v, temp_dir, &err), TSM_OK);
    assert_int_equal(v.stats.notes, 3); /* each input is left over */
    save_files(temp_dir, &left);
    bool failed = true;
    for (long at = 1; failed; at++) {
        assert_true(at < 1000);
        restore_files(temp_dir, &left);
        faulty_fs_init(&f);
        f.fail_at = at;
        int rc = clean(&f.fs, &err);
        failed = f.calls >= at;
        assert_true(failed || rc == TSM_OK);
        assert_content(temp_dir, &want);
        must_clean();
        names_are(names, sizeof names);
        assert_string_equal(names, OUT ".tsm ");
    }
    release_files(&left);
}

/* Killed after each removal: what is left goes with the next run, and what a writer makes meanwhile
 * stays. */
static void crashes_between_removals(void **state)
{
    (void)state;
    for (long at = 1; at <= 6; at++) {
        struct faulty_fs f;
        struct tsm_err err;
        char names[1000];
        restore_files(temp_dir, &before);
        read_content(temp_dir, &want);
        faulty_fs_init(&f);
        f.kinds = FAULTY_UNLINK;
        f.for_good = true;
        f.fail_at = at;
        int rc = compact(&f.fs, &err);
        assert_content(temp_dir, &want);
        names_are(names, sizeof names);
        bool left = strstr(names, L ".tsm") != NULL;
        assert_true(left || rc == TSM_OK || at > 5);
        make_values("000000003-000000001", 50000, 10, 5, 0);
        make_values("500000002-000000001", 10000, 10, 5, 70);
        read_content(temp_dir, &want);
        must_clean();
        names_are(names, sizeof names);
        if (strcmp(names, OUT ".tsm 000000003-000000001.tsm 500000002-000000001.tsm ") != 0 &&
            strstr(names, "000000001.tombstone") == NULL)
            fail_msg("after removal %ld: %s", at, names);
    }
}

/* A file that has the name of an input, but is another one, or was written after the output, stays.
 * */
static void a_name_that_came_again_is_not_removed(void **state)
{
    (void)state;
    struct tsm_err err;
    char names[1000];
    if (compact(&tsm_fs_posix, &err))
        fail_msg("%s", err.msg);
    names_are(names, sizeof names);
    assert_string_equal(names, OUT ".tsm ");
    make_values(L, 12000, 20, 400, 9000); /* other times */
    read_content(temp_dir, &want);
    must_clean();
    names_are(names, sizeof names);
    assert_string_equal(names, OUT ".tsm " L ".tsm ");

    /* The same times with other values: the same size and index. */
    make_values(L, 12000, 10, 400, 5000);
    char path[200];
    struct stat output, again;
    snprintf(path, sizeof path, "%s/" OUT ".tsm", temp_dir);
    assert_int_equal(stat(path, &output), 0);
    snprintf(path, sizeof path, "%s/" L ".tsm", temp_dir);
    struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}, output.st_mtim};
    times[1].tv_sec -= 1; /* as a copy may leave it */
    assert_int_equal(utimensat(AT_FDCWD, path, times, 0), 0);
    assert_int_equal(stat(path, &again), 0);
    read_content(temp_dir, &want);
    must_clean();
    names_are(names, sizeof names);
    assert_string_equal(names, OUT ".tsm " L ".tsm ");
}

/* Makes a compaction of two outputs die before the second rename, or (3) the first removal. */
static void die_between(long at)
{
    struct faulty_fs f;
    struct tsm_err err;
    max_size = 1;
    faulty_fs_init(&f);
    f.kinds = FAULTY_RENAME | FAULTY_UNLINK;
    f.for_good = true;
    f.fail_at = at;
    assert_int_not_equal(compact(&f.fs, &err), TSM_OK);
    assert_content(temp_dir, &want);
}

/* What is left of several outputs is undone, or finished when all are there; being interrupted at
 * it does no harm. */
static void several_outputs_are_undone_or_finished(void **state)
{
    (void)state;
    char names[1000], untouched[1000];
    names_are(untouched, sizeof untouched);
    for (long at = 2; at <= 3; at++) {
        bool failed = true;
        for (long fault = 1; failed; fault++) {
            struct faulty_fs f;
            struct tsm_err err;
            assert_true(fault < 1000);
            restore_files(temp_dir, &before);
            die_between(at);
            struct tsm_verify v = {.fs = &tsm_fs_posix, .jobs = 1, .report = only_notes};
            assert_int_equal(tsm_verify_path(&v, temp_dir, &err), TSM_OK);
            assert_int_equal(v.stats.notes,
                             at == 2 ? 4 : 3); /* the inputs, and an unfinished file */
            faulty_fs_init(&f);
            f.fail_at = fault;
            int rc = clean(&f.fs, &err);
            failed = f.calls >= fault;
            assert_true(failed || rc == TSM_OK);
            assert_content(temp_dir, &want);
            must_clean();
            names_are(names, sizeof names);
            assert_string_equal(names, at < 3 ? untouched : OUTPUTS);
        }
    }
}

/* Outputs that are not all there, and inputs that are not: somebody has changed the shard since,
 * and nothing proves that a file is not needed. */
static void without_a_proof_all_stay(void **state)
{
    (void)state;
    char names[1000], left[1000];
    for (int i = 0; i < 2; i++) {
        restore_files(temp_dir, &before);
        die_between(i ? 3 : 2);
        assert_int_equal(tsm_fs_remove(&tsm_fs_posix, in_temp(A ".tsm"), NULL), TSM_OK);
        assert_int_equal(tsm_fs_remove(&tsm_fs_posix, in_temp(A ".tombstone"), NULL), TSM_OK);
        if (i)
            assert_int_equal(tsm_fs_remove(&tsm_fs_posix, in_temp("000000001-000000003.tsm"), NULL),
                             TSM_OK);
        read_content(temp_dir, &want);
        list_files(temp_dir, ".tsm", names, sizeof names);
        must_clean();
        list_files(temp_dir, ".tsm", left, sizeof left);
        assert_string_equal(left, names);
    }
}

/* A part of an input that was saved from damage has values which the input behind it has
 * overwritten. */
static void what_was_saved_of_an_input_keeps_those_behind_it(void **state)
{
    (void)state;
    struct faulty_fs f;
    struct tsm_err err;
    char names[1000];
    faulty_fs_init(&f);
    f.kinds = FAULTY_UNLINK;
    f.for_good = true;
    f.fail_at = 1;
    assert_int_not_equal(compact(&f.fs, &err), TSM_OK);
    make_values(B, 10000, 10, 400, 1000);
    must_clean();
    names_are(names, sizeof names);
    assert_string_equal(names, OUT ".tsm " B ".tsm " L ".tombstone " L ".tsm ");
    assert_content(temp_dir, &want);
}

/* What a killed compaction was writing goes; what a flush or a delete is writing stays. */
static void unfinished_outputs_are_removed(void **state)
{
    (void)state;
    static const char *const names[] = {
        "000000001-000000002.tsm.tmp", "000000001-000000002.tsm.index.tmp",
        "000000003-000000001.tsm.tmp", "000000001-000000001.tombstone.tmp",
        "500000001-000000003.tsm.tmp",
    };
    char left[1000];
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        assert_int_equal(tsm_fs_write_file(&tsm_fs_posix, in_temp(names[i]), TSM_STR("x"), NULL),
                         TSM_OK);
    must_clean();
    list_files(temp_dir, ".tmp", left, sizeof left);
    assert_string_equal(left, "000000001-000000001.tombstone.tmp 000000003-000000001.tsm.tmp ");
}

/* Tombstones whose file is gone would hit the next one of that name; those of a file that was set
 * aside will be wanted. */
static void tombstones_without_a_file_are_removed(void **state)
{
    (void)state;
    char left[1000];
    make_tombstone(temp_dir, "000000007-000000001.tsm", K, 0, 1);
    make_tombstone(temp_dir, "000000008-000000001.tsm", K, 0, 1);
    assert_int_equal(tsm_fs_write_file(&tsm_fs_posix, in_temp("000000008-000000001.tsm.bad"),
                                       TSM_STR("x"), NULL),
                     TSM_OK);
    must_clean();
    list_files(temp_dir, ".tombstone", left, sizeof left);
    assert_string_equal(left, A ".tombstone 000000008-000000001.tombstone " L ".tombstone ");
}

/* Bytes that are not what was written: the output is not installed. */
static int renames;

static ssize_t flip_a_bit(void *ctx, int fd, const void *p, size_t n)
{
    (void)ctx;
    uint8_t *copy = tsm_alloc(n);
    memcpy(copy, p, n);
    if (n > 1000)
        copy[500] ^= 4;
    ssize_t written = tsm_fs_posix.write(NULL, fd, copy, n);
    tsm_free(copy);
    return written;
}

static int count_renames(void *ctx, const char *from, const char *to)
{
    renames++;
    return tsm_fs_posix.rename(ctx, from, to);
}

static void a_disk_that_lies_is_found_out(void **state)
{
    (void)state;
    struct tsm_fs fs = tsm_fs_posix;
    struct tsm_err err;
    fs.write = flip_a_bit;
    fs.rename = count_renames;
    renames = 0;
    assert_int_equal(compact(&fs, &err), TSM_EIO);
    assert_non_null(strstr(err.msg, "reads back differently"));
    assert_int_equal(renames, 0);
    assert_files(temp_dir, &before);
}

/* ---- a move that is overtaken between its check and its lock ---- */

#define MOVED "500000002-000000001"
#define TARGET "000000003-000000001"

static void (*overtake)(void);

static int lock_late(void *ctx, int fd, bool wait)
{
    if (overtake) {
        overtake();
        overtake = NULL;
        tsm_buf_release(&want);
        read_content(temp_dir, &want);
    }
    return tsm_fs_posix.lock(ctx, fd, wait);
}

static int move_after(void (*change)(void))
{
    struct tsm_fs fs = tsm_fs_posix;
    struct tsm_file_name in = {TSM_FIRST_LATE_GENERATION + 1, 1};
    struct tsm_compaction c = {
        .action = TSM_COMPACTION_MOVE, .inputs = &in, .ninputs = 1, .output = {3, 1}};
    struct tsm_compaction_run run = {.fs = &fs, .dir = temp_dir, .jobs = 1, .memory = 1 << 20};
    make_values("000000004-000000001", 50000, 10, 10, 0); /* A move only fills a gap. */
    make_values(MOVED, 30000, 10, 10, 0);
    fs.lock = lock_late;
    overtake = change;
    int rc = tsm_compaction_execute(&run, &c, NULL);
    assert_true(overtake == NULL);
    assert_content(temp_dir, &want);
    return rc;
}

static void delete_from_input(void)
{
    make_tombstone(temp_dir, MOVED ".tsm", K, 30000, 30020);
}

static void a_move_leaves_no_new_delete_behind(void **state)
{
    (void)state;
    assert_int_equal(move_after(delete_from_input), TSM_ENOTFOUND);
}

static void take_target(void)
{
    make_values(TARGET, 40000, 10, 10, 0);
}

static void a_move_overwrites_no_new_file(void **state)
{
    (void)state;
    assert_int_equal(move_after(take_target), TSM_EEXISTS);
}

/* ---- an output with sound checksums and the wrong content ---- */

/* This is the second of the output's two blocks. */
static struct wrong_block {
    int64_t times[3], tmax;
    enum tsm_type type;
    uint32_t summarized;
    size_t cut_to; /* 0 leaves the block whole. */
} wrong;

static void add_block(struct tsm_writer *w, const struct wrong_block *b)
{
    struct tsm_values c = {0};
    struct tsm_buf block = {0};
    tsm_values_reset(&c, b->type, 3);
    for (size_t i = 0; i < 3; i++)
        tsm_values_add(&c, b->times[i], (union tsm_value){0});
    assert_int_equal(tsm_block_encode(&block, &c, 0, 3, NULL), TSM_OK);
    assert_int_equal(tsm_writer_block(w, TSM_STR(K), TSM_FLOAT, b->times[0], b->tmax, block.data,
                                      b->cut_to ? b->cut_to : block.len, NULL),
                     TSM_OK);
    tsm_writer_summary(w, &(struct tsm_summary){.n = b->summarized});
    tsm_buf_release(&block);
    tsm_values_release(&c);
}

static int open_wrong_output(void *ctx, const char *path, int flags, mode_t mode)
{
    if (strstr(path, OUT ".tsm") && (flags & O_ACCMODE) == O_RDONLY &&
        tsm_fs_exists(&tsm_fs_posix, path)) {
        struct tsm_writer *w;
        assert_int_equal(tsm_writer_open(&tsm_fs_posix, path, &w, NULL), TSM_OK);
        add_block(w, &(struct wrong_block){{1, 2, 3}, 3, TSM_FLOAT, 3, 0});
        add_block(w, &wrong);
        assert_int_equal(tsm_writer_install(w, NULL), TSM_OK);
    }
    return tsm_fs_posix.open(ctx, path, flags, mode);
}

static void check_refused(struct wrong_block b, const char *cause)
{
    struct tsm_fs fs = tsm_fs_posix;
    struct tsm_err err;
    fs.open = open_wrong_output;
    wrong = b;
    assert_int_equal(compact(&fs, &err), TSM_EIO);
    if (!strstr(err.msg, cause))
        fail_msg("%s", err.msg);
    assert_files(temp_dir, &before);
}

static void an_output_with_a_wrong_block_is_refused(void **state)
{
    (void)state;
    check_refused((struct wrong_block){{4, 5, 6}, 6, TSM_INTEGER, 3, 0}, "of another type");
    check_refused((struct wrong_block){{4, 5, 6}, 6, TSM_FLOAT, 3, 8}, "cannot be decoded");
    check_refused((struct wrong_block){{4, 5, 6}, 6, TSM_FLOAT, 2, 0}, "another summary");
    check_refused((struct wrong_block){{4, 5, 6}, 7, TSM_FLOAT, 3, 0}, "at another time");
    check_refused((struct wrong_block){{4, 4, 6}, 6, TSM_FLOAT, 3, 0}, "cannot be decoded");
}

static void an_output_that_lacks_points_is_refused(void **state)
{
    (void)state;
    check_refused((struct wrong_block){{4, 5, 6}, 6, TSM_FLOAT, 3, 0}, ": 6 values were written");
}

static void an_output_that_overlaps_another_file_is_refused(void **state)
{
    (void)state;
    make_values(TARGET, 9000, 10, 10, 0);
    release_files(&before);
    save_files(temp_dir, &before);
    check_refused((struct wrong_block){{4, 5, 9000}, 9000, TSM_FLOAT, 3, 0}, "overlaps one of");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, make_shard, remove_shard)
    const struct CMUnitTest tests[] = {
        TEST(every_call_fails_once),
        TEST(the_disk_fails_from_some_call_on),
        TEST(cleaning_fails_everywhere),
        TEST(crashes_between_removals),
        TEST(a_name_that_came_again_is_not_removed),
        TEST(several_outputs_are_undone_or_finished),
        TEST(without_a_proof_all_stay),
        TEST(what_was_saved_of_an_input_keeps_those_behind_it),
        TEST(unfinished_outputs_are_removed),
        TEST(tombstones_without_a_file_are_removed),
        TEST(a_disk_that_lies_is_found_out),
        TEST(a_move_leaves_no_new_delete_behind),
        TEST(a_move_overwrites_no_new_file),
        TEST(an_output_with_a_wrong_block_is_refused),
        TEST(an_output_that_lacks_points_is_refused),
        TEST(an_output_that_overlaps_another_file_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
