/* A repeated transfer of a file that always has the same name, size and time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>
#include <cmocka.h>

#include "base/alloc.h"
#include "cluster/transfer/copy.h"
#include "cluster/transfer/install.h"
#include "live_engine.h"
#include "quirk_fs.h"
#include "shard_maker.h"
#include "shard_state.h"
#include "store/inventory/inventory.h"
#include "store/disk/data_dir.h"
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
static enum mishap { NONE, CUT, CHANGED } mishap; /* of each file on its way */

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker's names */
typeof(tsm_raft_ask) __wrap_tsm_raft_ask;
typeof(tsm_raft_answer_write) __wrap_tsm_raft_answer_write;
typeof(tsm_raft_check_room) __wrap_tsm_raft_check_room;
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
    bool is_file = tsm_question_parse(question, "file", numbers, 3);
    files_sent += is_file;
    assert_true(tsm_str_eq(question, TSM_STR("copy"))
                    ? tsm_copies_make(copies, &meta, &applied, 0, NULL)
                    : tsm_copies_answer(copies, question, may_keep, NULL, NULL));
    if (is_file && mishap == CUT)
        answer.len--;
    if (is_file && mishap == CHANGED)
        answer.data[answer.len / 2] ^= 1;
    int rc = answer.len ? take(ctx, answer.data, answer.len, err) : TSM_OK;
    tsm_buf_release(&answer);
    return rc;
}

/* The number of files that were sent; -1: it was refused. */
static int transfer(void)
{
    files_sent = 0;
    int rc = tsm_install_fetch(&disk.fs, in_temp("to"), NULL, &(struct tsm_snapshot){0}, false,
                               NULL, NULL);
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

static void check_refused_and_sent_again(enum mishap what)
{
    char *list = tsm_incoming_path(in_temp("to"), "list");
    OK(tsm_fs_remove_tree(&disk.fs, in_temp("to"), NULL));
    mishap = what;
    assert_int_equal(transfer(), -1);
    assert_int_equal(files_sent, 1);
    assert_false(tsm_fs_exists(&disk.fs, list));
    mishap = NONE;
    assert_int_equal(transfer(), 1);
    assert_true(tsm_fs_exists(&disk.fs, list));
    tsm_free(list);
}

static void a_file_that_arrives_cut_is_not_kept(void **state)
{
    (void)state;
    make(3);
    check_refused_and_sent_again(CUT);
}

static void an_installation_leaves_nothing_of_the_old_databases(void **state)
{
    struct tsm_engine_options opt = engine_options();
    struct tsm_engine *e;
    struct tsm_buf want = {0};
    char *to = tsm_path_join(temp_dir, "to");
    (void)state;
    make(4);
    assert_true(transfer() >= 0);
    opt.dir = to;
    opt.database = TSM_STR("");
    OK(tsm_engine_open(&tsm_fs_posix, &opt, &e, NULL));
    create_database(e, "db");
    create_database(e, "old");
    put(e, "db", "m flushed=1 1\n");
    put(e, "old", "m flushed=1 1\n");
    OK(tsm_engine_sync(e, NULL));
    put(e, "db", "m cached=1 1\n");
    put(e, "old", "m cached=1 1\n");
    OK(tsm_install_run(&tsm_fs_posix, to, e, TSM_STR(""), NULL));
    OK(tsm_engine_sync(e, NULL));
    tsm_engine_close(e);
    read_content(in_temp(SHARD), &want);
    assert_content(in_temp("to/" SHARD), &want);
    assert_false(tsm_fs_exists(&tsm_fs_posix, in_temp("to/data/old")));
    tsm_buf_release(&want);
    tsm_free(to);
}

/* This test comes last, because the inventory gives the file a digest. */
static void a_listed_file_that_arrives_changed_is_not_kept(void **state)
{
    struct tsm_listed_file f = {.name = strrchr(NAME, '/') + 1};
    (void)state;
    make(4);
    OK(tsm_inventory_measure(&disk.fs, in_temp(NAME), &f, NULL));
    OK(tsm_inventory_replace(&disk.fs, in_temp(SHARD), "transfer", &f, 1, NULL));
    check_refused_and_sent_again(CHANGED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_digest_saves_the_transfer_of_a_large_file),
        cmocka_unit_test(a_damaged_file_does_not_replace_an_intact_one),
        cmocka_unit_test(a_file_that_arrives_cut_is_not_kept),
        cmocka_unit_test(an_installation_leaves_nothing_of_the_old_databases),
        cmocka_unit_test(a_listed_file_that_arrives_changed_is_not_kept),
    };
    return cmocka_run_group_tests(tests, make_sender, remove_sender);
}
