/* tests/unit/test_merge_gain.c: shards with many keys and few values in each flush, in both
 * formats: how many files and blocks they keep, and what that costs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "temp_dir.h"

#include "codec/block.h"
#include "format/tsm_writer.h"
#include "store/compact/compaction_plan.h"
#include "store/compact/compaction_run.h"

#define MUST(call) assert_int_equal(call, TSM_OK)

enum { KEYS = 200 };

static struct shard {
    bool dense;
    uint64_t max_size, values, flushed, merged;
    uint32_t generation, max_level;
    int64_t time;
} shard;

static void begin(bool dense)
{
    MUST(tsm_fs_remove_tree(&tsm_fs_posix, temp_dir, NULL));
    MUST(tsm_fs_make_dirs(&tsm_fs_posix, temp_dir, NULL));
    shard = (struct shard){.dense = dense};
}

/* The next file, with the next n times of so many keys. */
static void add_file(uint32_t level, int first_key, int keys, size_t n)
{
    char name[TSM_NAME_MAX], key[200];
    struct tsm_writer *w;
    struct tsm_values v = {0};
    struct tsm_buf block = {0};
    struct tsm_fs_stat st;
    tsm_values_reset(&v, TSM_INTEGER, n);
    for (; v.n < n; shard.time++)
        tsm_values_add(&v, shard.time, (union tsm_value){.i = shard.time % 7});
    MUST(tsm_block_encode_as(shard.dense, &block, &v, 0, n, NULL));
    tsm_file_name_format(name, (struct tsm_file_name){++shard.generation, level}, ".tsm");
    MUST(tsm_writer_open_as(shard.dense, &tsm_fs_posix, in_temp(name), &w, NULL));
    struct tsm_summary summary;
    tsm_summarize(&v, 0, n, &summary);
    for (int i = 0; i < keys; i++) {
        snprintf(key, sizeof key, "m,id=%0100d#!~#v", first_key + i);
        MUST(tsm_writer_block(w, tsm_str_of(key), v.type, v.t[0], v.t[n - 1], block.data, block.len,
                              NULL));
        tsm_writer_summary(w, &summary);
    }
    MUST(tsm_writer_install(w, NULL));
    MUST(tsm_fs_posix.stat(tsm_fs_posix.ctx, in_temp(name), &st));
    shard.flushed += st.size;
    shard.values += n * (size_t)keys;
    tsm_buf_release(&block);
    tsm_values_release(&v);
}

/* Returns the number of inputs. */
static uint64_t compact(bool cold)
{
    struct tsm_compaction_run run = {.fs = &tsm_fs_posix,
                                     .dir = temp_dir,
                                     .jobs = 1,
                                     .memory = 32 << 20,
                                     .max_size = shard.max_size};
    struct tsm_plan_options opt = {.cold = cold ? 0 : INT64_MAX,
                                   .max_size = shard.max_size,
                                   .max_level = shard.max_level,
                                   .keep_format = true};
    for (size_t n = 1, round = 0; n; round++) {
        struct tsm_compactions plan;
        assert_in_range(round, 0, 4);
        MUST(tsm_compaction_plan(run.fs, temp_dir, TSM_STR("db"), TSM_STR("rp"), 1, &opt, NULL,
                                 &plan, NULL));
        for (n = 0; n < plan.n; n++)
            MUST(tsm_compaction_execute(&run, &plan.items[n], NULL));
        tsm_compactions_release(&plan);
    }
    shard.merged += run.figures.written_bytes;
    return run.figures.inputs;
}

struct census {
    uint64_t files, keys, blocks;
};

static struct census census(void)
{
    struct tsm_file_set set;
    struct census c = {0};
    uint64_t values = 0;
    MUST(tsm_file_set_list(&tsm_fs_posix, temp_dir, &set, NULL));
    for (; c.files < set.n; c.files++) {
        MUST(tsm_file_set_open(&set, c.files, NULL, NULL));
        const struct tsm_reader *r = set.files[c.files].reader;
        for (size_t key = 0; key < r->nkeys; key++, c.keys++)
            for (size_t i = 0, n; i < tsm_reader_entries(r, key); i++, c.blocks++) {
                struct tsm_entry e = tsm_reader_entry(r, key, i);
                MUST(tsm_reader_count(r, &e, &n, NULL));
                values += n;
            }
    }
    tsm_file_set_release(&set);
    assert_int_equal(values, shard.values);
    return c;
}

/* Also when the keys alone need several files, and when all files are out of order. */
static void a_cold_shard_has_each_key_once(void **state)
{
    (void)state;
    for (int i = 0; i < 16; i++) {
        begin(i & 1);
        shard.generation = i & 2 ? TSM_FIRST_LATE_GENERATION : 0;
        for (int k = 0; k < 6; k++)
            add_file(i & 4 ? 1 : 2, 0, KEYS, 10);
        shard.max_size = shard.flushed / (i & 8 ? 7 : 2);
        compact(true);
        assert_int_equal(census().keys, KEYS);
        assert_int_equal(census().files > 1, i >= 8);
        assert_in_range(shard.merged, 1, shard.flushed);
    }
}

static void files_that_would_not_shrink_stay(void **state)
{
    (void)state;
    for (int dense = 0; dense < 2; dense++) {
        begin(dense);
        for (int k = 0; k < 6; k++)
            add_file(2, k * KEYS, KEYS, 10);
        assert_int_equal(compact(true), 0);

        begin(dense);
        add_file(2, 0, 20 * KEYS, 10);
        for (int k = 0; k < 4; k++)
            add_file(2, 0, KEYS, 10);
        assert_int_equal(compact(true), 4);

        begin(dense);
        for (int k = 0; k < 6; k++)
            add_file(2, 0, KEYS, TSM_BLOCK_POINTS);
        assert_int_equal(compact(false), 0);
    }
}

static void the_highest_level_is_kept(void **state)
{
    (void)state;
    begin(false);
    for (int k = 0; k < 4; k++)
        add_file(k ? 2 : 3, 0, KEYS, 10);
    shard.max_level = 3;
    assert_int_equal(compact(true), 3);
}

static void a_hot_shard_keeps_few_files_while_series_come_and_go(void **state)
{
    (void)state;
    for (int dense = 0; dense < 2; dense++) {
        begin(dense);
        for (int i = 0; i < 120; i++) {
            add_file(1, i * KEYS / 100, KEYS, 6);
            if (i % 4 < 3)
                continue;
            compact(false);
            assert_in_range(census().files, 1, 6);
        }
        assert_in_range(shard.merged, 1, shard.flushed);
        uint64_t blocks = census().blocks;
        compact(true);
        assert_in_range(blocks, 1, 5 * census().blocks / 2);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_cold_shard_has_each_key_once),
        cmocka_unit_test(files_that_would_not_shrink_stay),
        cmocka_unit_test(the_highest_level_is_kept),
        cmocka_unit_test(a_hot_shard_keeps_few_files_while_series_come_and_go),
    };
    return cmocka_run_group_tests(tests, make_temp, remove_temp);
}
