/* A repeated transfer of a file that has no digest, and always the same name, size and time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>
#include <cmocka.h>

#include "base/alloc.h"
#include "cluster/transfer/copy.h"
#include "cluster/transfer/install.h"
#include "quirk_fs.h"
#include "shard_maker.h"
#include "temp_dir.h"
#include "base/banned.h"

#define SHARD "data/db/autogen/1"
#define NAME SHARD "/000000001-000000001.tsm"
#define OK(call) assert_int_equal(call, TSM_OK)

static struct quirk_fs disk;
static struct tsm_meta meta;
static struct tsm_copies *copies;
static struct tsm_buf answer;
static bool old_sender;
static int files_sent;

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker's names */
__typeof__(tsm_raft_ask) __wrap_tsm_raft_ask;
__typeof__(tsm_raft_answer_write) __wrap_tsm_raft_answer_write;
__typeof__(tsm_raft_check_room) __wrap_tsm_raft_check_room;
/* NOLINTEND(bugprone-reserved-identifier) */

int __wrap_tsm_raft_check_room(struct tsm_raft_node *n, uint64_t bytes, struct tsm_err *err)
{
    (void)n, (void)bytes, (void)err;
    return TSM_OK;
}

bool __wrap_tsm_raft_answer_write(struct tsm_raft_answer *a, const uint8_t *p, size_t n)
{
    (void)a;
    tsm_buf_add(&answer, p, n);
    return true;
}

static bool may_keep(void *ctx, const struct tsm_backup_file *f)
{
    (void)ctx, (void)f;
    return true;
}

int __wrap_tsm_raft_ask(struct tsm_raft_node *n, struct tsm_str question, tsm_raft_take_fn *take,
                        void *ctx, struct tsm_err *err)
{
    static atomic_ullong applied;
    uint64_t numbers[3];
    (void)n;
    if (old_sender && tsm_question_parse(question, "copy-digest", numbers, 2))
        return TSM_ENOTFOUND;
    files_sent += tsm_question_parse(question, "file", numbers, 3);
    assert_true(tsm_str_eq(question, TSM_STR("copy"))
                    ? tsm_copies_make(copies, &meta, &applied, 0, NULL)
                    : tsm_copies_answer(copies, question, may_keep, NULL, NULL));
    int rc = answer.len ? take(ctx, answer.data, answer.len, err) : TSM_OK;
    tsm_buf_release(&answer);
    return rc;
}

/* The number of files that were sent; -1: it was refused. */
static int transfer(void)
{
    files_sent = 0;
    int rc = tsm_install_fetch(&disk.fs, in_temp("to"), NULL, &(struct tsm_snapshot){0}, false,
                               NULL);
    return rc == TSM_OK ? files_sent : -1;
}

static void make(int64_t time)
{
    make_file(temp_dir, NAME, &(struct made_value){"m#!~#v", TSM_FLOAT, time, 1}, 1);
}

static int make_sender(void **state)
{
    make_temp(state);
    quirk_fs_init(&disk, QUIRK_FROZEN_TIMES);
    OK(tsm_fs_make_dirs(&disk.fs, in_temp(SHARD), NULL));
    OK(tsm_meta_create_database(&meta, TSM_STR("db"), NULL, NULL));
    tsm_meta_add_whole_group(&meta, meta.databases[0].rps, 1);
    copies = tsm_copies_new(&disk.fs, temp_dir);
    return 0;
}

static int remove_sender(void **state)
{
    tsm_copies_free(copies);
    tsm_meta_release(&meta);
    quirk_fs_release(&disk);
    return remove_temp(state);
}

static void only_a_digest_saves_the_transfer_of_a_large_file(void **state)
{
    (void)state;
    for (int i = 0; i < 4; i++) {
        old_sender = i >= 2;
        make(i);
        OK(truncate(in_temp(NAME), 16 << 20));
        assert_int_equal(transfer(), 1);
        assert_int_equal(transfer(), old_sender);
    }
}

static void a_damaged_file_does_not_replace_an_intact_one(void **state)
{
    (void)state;
    old_sender = true;
    make(1);
    assert_int_equal(transfer(), 1);
    damage_file(temp_dir, NAME, 12);
    assert_int_equal(transfer(), -1);
    make(2);
    assert_int_equal(transfer(), 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_digest_saves_the_transfer_of_a_large_file),
        cmocka_unit_test(a_damaged_file_does_not_replace_an_intact_one),
    };
    return cmocka_run_group_tests(tests, make_sender, remove_sender);
}
