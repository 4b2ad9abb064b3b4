/* A member without space for a second copy replaces its files shard by shard. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "cluster/transfer/copy.h"
#include "cluster/transfer/install.h"
#include "power_fs.h"
#include "base/time.h"
#include "store/disk/dir_state.h"
#include "base/banned.h"

#define OK(call) assert_int_equal(call, TSM_OK)

enum { SHARDS = 5, SIZE = 4096, OWN = 0, FIRST, SECOND };

/* Each letter is a file that is filled with it. Shard 1 grows, 2 never changes, 3 is the same at
 * both senders, 4 differs everywhere, and 5 is dropped. */
static const char *const FILES[][SHARDS] = {
    [OWN] = {"a", "b", "cd", "ef", "g"},
    [FIRST] = {"hi", "b", "jk", "lm", ""},
    [SECOND] = {"no", "b", "jk", "pq", ""},
};

static struct power_disk *disk;
static struct tsm_fs fs;
static struct tsm_engine *engine;
static struct tsm_arena arena;
static struct tsm_snapshot copy;
static uint64_t capacity;
static int sender, files_sent;
static bool withdrawn;

static struct tsm_str content(char letter)
{
    static char bytes[SIZE];
    return tsm_str(memset(bytes, letter, SIZE), SIZE);
}

static const char *name_of(char letter)
{
    return tsm_arena_printf(&arena, "%09d-000000001.tsm", letter);
}

static const char *folder_of(int shard)
{
    return tsm_arena_printf(&arena, "/d/data/db/autogen/%d", shard + 1);
}

/* The space that data files take. The disk's own figure would count each hard link. */
static uint64_t used(void)
{
    uint64_t nodes[64], n = 0;
    for (int i = 0; i <= SHARDS; i++) {
        const char *folder = i < SHARDS ? folder_of(i) : "/d/raft/incoming";
        struct tsm_names names = {0};
        (void)tsm_fs_list(&fs, folder, &names, NULL);
        for (size_t j = 0; j < names.n; j++) {
            struct tsm_fs_stat st = {0};
            size_t k = 0;
            (void)fs.stat(fs.ctx, tsm_arena_printf(&arena, "%s/%s", folder, names.names[j]), &st);
            for (nodes[n] = st.node; nodes[k] != st.node;)
                k++;
            n += k == n && st.size == SIZE;
        }
        tsm_names_release(&names);
    }
    return n * SIZE;
}

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker's names */
typeof(tsm_raft_ask) __wrap_tsm_raft_ask;
typeof(tsm_raft_check_room) __wrap_tsm_raft_check_room;
/* NOLINTEND(bugprone-reserved-identifier) */

int __wrap_tsm_raft_check_room(struct tsm_raft_node *n, uint64_t bytes, struct tsm_err *err)
{
    (void)n, (void)err;
    return used() + bytes <= capacity ? TSM_OK : TSM_ENOSPC;
}

int __wrap_tsm_raft_ask(struct tsm_raft_node *n, struct tsm_str question, tsm_raft_take_fn *take,
                        void *ctx, struct tsm_err *err)
{
    struct tsm_buf answer = {0};
    uint64_t numbers[3];
    (void)n;
    if (tsm_question_parse(question, "file", numbers, 3)) {
        const char *const *f = FILES[sender];
        const char *all = tsm_arena_printf(&arena, "%s%s%s%s", f[0], f[1], f[2], f[3]);
        tsm_buf_str(&answer, content(all[numbers[1]]));
        files_sent++;
        if (used() + SIZE > capacity) {
            tsm_buf_release(&answer);
            return TSM_ENOSPC;
        }
    } else {
        tsm_buf_add(&answer, "\0\0\0\0\0\0\0\1", 8);
        tsm_snapshot_encode(&copy, &answer);
    }
    int rc = take(ctx, answer.data, answer.len, err);
    tsm_buf_release(&answer);
    return rc;
}

static int withdraw(void *ctx, struct tsm_err *err)
{
    (void)ctx, (void)err;
    withdrawn = true;
    return TSM_OK;
}

static int make_catalog(void *ctx, struct tsm_meta *m, struct tsm_err *err)
{
    (void)ctx;
    OK(tsm_meta_create_database(m, TSM_STR("db"), NULL, err));
    for (int i = 0; i < SHARDS; i++)
        tsm_meta_add_whole_group(m, m->databases[0].rps, TSM_HOUR * 24 * 7 * i);
    return TSM_OK;
}

static void open_engine(void)
{
    struct tsm_engine_options opt = {.dir = "/d", .holder = "test", .memory = 4 << 20, .jobs = 1};
    OK(tsm_engine_open(&fs, &opt, &engine, NULL));
}

/* The disk gets free space for so many files, and a little for lists. */
static void begin(unsigned files)
{
    disk = power_disk_new();
    fs = *power_disk_fs(disk);
    withdrawn = false;
    open_engine();
    OK(tsm_engine_change_meta(engine, make_catalog, NULL, NULL));
    for (int i = 0; i < SHARDS; i++) {
        OK(tsm_fs_make_dirs(&fs, folder_of(i), NULL));
        for (const char *c = FILES[OWN][i]; *c; c++)
            OK(tsm_fs_write_file(&fs, tsm_arena_printf(&arena, "%s/%s", folder_of(i), name_of(*c)),
                                 content(*c), NULL));
    }
    OK(tsm_fs_make_dirs(&fs, "/d/raft", NULL));
    capacity = used() + (uint64_t)(files + 1) * SIZE - 1;
}

static void end(void)
{
    tsm_engine_close(engine);
    power_disk_free(disk);
    tsm_arena_release(&arena);
}

static int fetch(int from)
{
    struct tsm_meta meta = {0};
    struct tsm_buf bytes = {0};
    OK(make_catalog(NULL, &meta, NULL));
    tsm_meta_encode(&meta, &bytes);
    copy = (struct tsm_snapshot){.index = (uint64_t)from, .meta = tsm_buf_view(&bytes)};
    sender = from;
    files_sent = 0;
    for (unsigned i = 0; *FILES[from][i]; i++) {
        struct tsm_snapshot_file files[2];
        struct tsm_snapshot_shard s = {TSM_STR("db"), TSM_STR("autogen"), i + 1, files, 0, 0};
        for (const char *c = FILES[from][i]; *c; c++)
            files[s.n++] = (struct tsm_snapshot_file){tsm_str_of(name_of(*c)), SIZE,
                                                      XXH3_64bits(content(*c).p, SIZE), from};
        tsm_snapshot_add_shard(&copy, &s);
    }
    int rc = tsm_install_fetch(&fs, "/d", NULL, &copy, false,
                               &(struct tsm_install_member){engine, withdraw, NULL},
                               &(struct tsm_err){0});
    tsm_snapshot_release(&copy);
    tsm_meta_release(&meta);
    tsm_buf_release(&bytes);
    return rc;
}

/* The letters of the intact files in a folder. */
static const char *letters_in(const char *folder)
{
    struct tsm_names names = {0};
    const char *found = "";
    (void)tsm_fs_list(&fs, folder, &names, NULL);
    for (size_t i = 0; i < names.n; i++) {
        struct tsm_buf b = {0};
        OK(tsm_fs_read_file(&fs, tsm_arena_printf(&arena, "%s/%s", folder, names.names[i]), SIZE,
                            &b, NULL));
        if (b.len && !strstr(names.names[i], ".tmp") &&
            tsm_str_eq(tsm_buf_view(&b), content((char)b.data[0])))
            found = tsm_arena_printf(&arena, "%s%c", found, b.data[0]);
        tsm_buf_release(&b);
    }
    tsm_names_release(&names);
    return found;
}

static bool has_all(const char *found, const char *letters)
{
    return !letters[strspn(letters, found)];
}

static void check_files_are(int whose)
{
    OK(tsm_dir_classify(&fs, "/d", TSM_DIR_REPLACING, NULL));
    for (int i = 0; i < SHARDS; i++)
        assert_string_equal(letters_in(folder_of(i)), FILES[whose][i]);
}

static void check_no_shard_is_lost(void)
{
    const char *fetched = letters_in("/d/raft/incoming");
    for (int i = 0; i < SHARDS; i++) {
        if (has_all(letters_in(folder_of(i)), FILES[OWN][i]))
            continue;
        assert_true(withdrawn);
        assert_int_equal(tsm_dir_classify(&fs, "/d", TSM_DIR_UNFLUSHED, NULL), TSM_EBUSY);
        assert_true(has_all(fetched, FILES[FIRST][i]) || has_all(fetched, FILES[SECOND][i]));
    }
}

static void finish(int from)
{
    OK(fetch(from));
    OK(tsm_install_run(&fs, "/d", engine, TSM_STR(""), NULL));
    check_files_are(from);
    assert_int_equal(tsm_install_index(&fs, "/d"), from);
    end();
}

static void with_space_for_everything_the_old_files_stay(void **state)
{
    (void)state;
    begin(6);
    OK(fetch(FIRST));
    assert_false(withdrawn);
    check_files_are(OWN);
    finish(FIRST);
}

static void the_best_order_needs_space_for_one_file(void **state)
{
    (void)state;
    begin(0);
    assert_int_equal(fetch(FIRST), TSM_ENOSPC);
    assert_false(withdrawn);
    check_files_are(OWN);
    end();
    begin(1);
    finish(FIRST);
}

static void without_hard_links_nothing_is_removed(void **state)
{
    (void)state;
    begin(4);
    fs.link = NULL;
    assert_int_equal(fetch(FIRST), TSM_ENOSPC);
    check_files_are(OWN);
    end();
}

static void another_sender_sends_only_what_differs(void **state)
{
    (void)state;
    begin(2);
    OK(fetch(FIRST));
    finish(SECOND);
    assert_int_equal(files_sent, 4);
}

/* Returns whether the fault came. A transfer from the second sender follows one from the first. */
static bool interrupt(int from, bool cut, long at)
{
    begin(3);
    if (from == SECOND)
        OK(fetch(FIRST));
    power_disk_plan_cut(disk, cut ? at : 0);
    power_disk_plan_failure(disk, cut ? 0 : at, EIO, false);
    (void)fetch(from);
    bool came = power_disk_is_off(disk) || power_disk_has_failed(disk);
    power_disk_plan_failure(disk, 0, 0, false);
    tsm_engine_close(engine);
    power_disk_cut(disk, (uint64_t)at);
    check_no_shard_is_lost();
    if (from == SECOND) /* the files of the first transfer may be in use, and ahead of the log */
        assert_in_range(tsm_install_index(&fs, "/d"), FIRST, SECOND);
    open_engine();
    finish(at % 2 ? FIRST : SECOND);
    return came;
}

static void a_power_cut_or_failure_at_any_call_loses_no_shard(void **state)
{
    (void)state;
    for (int i = 0; i < 4; i++) {
        long at = 1;
        while (interrupt(FIRST + i / 2, i % 2, at))
            at++;
        assert_true(at > 20);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(with_space_for_everything_the_old_files_stay),
        cmocka_unit_test(the_best_order_needs_space_for_one_file),
        cmocka_unit_test(without_hard_links_nothing_is_removed),
        cmocka_unit_test(another_sender_sends_only_what_differs),
        cmocka_unit_test(a_power_cut_or_failure_at_any_call_loses_no_shard),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
