/*
 * The log of tsm-raftd 0.1: a node takes it over, whatever happens meanwhile. Each file of it is
 * damaged in each way: either all that was acknowledged is there, or the file is named.
 * Only the loss of its end goes unnoticed, as that release kept no record of the end.
 */
#include <fcntl.h>
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>
#include <cmocka.h>

#include "base/alloc.h"
#include "base/bytes.h"
#include "power_fs.h"
#include "raft/replica.h"
#include "raft/salvage.h"
#include "raft_machine.h"
#include "temp_dir.h"
#include "base/banned.h"

enum { ENTRIES = 70, CHUNK = 10, TOO_LONG = 60 /* seconds */ };

static void run(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
static void run(const char *fmt, ...)
{
    char command[1024];
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(command, sizeof command, fmt, ap);
    va_end(ap);
    if (system(command) != 0)
        fail_msg("%s", command);
}

/* Numbers from 0 on, written by seven processes that were killed, with two snapshots: closed
 * segments and an open one. No release wrote the file `committed`. */
static void unpack(const char *name)
{
    run("tar xSzf tests/unit/golden/raft-0.1.tar.gz --exclude=committed -C '%s' %s", temp_dir,
        name);
}

/* ---- damage ---- */

struct bytes {
    uint8_t *p;
    size_t size, used; /* without the zeros at the end */
};

static void rewrite(const char *path, const struct bytes *b)
{
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    assert_int_equal(fwrite(b->p, 1, b->used, f), b->used);
    assert_int_equal(ftruncate(fileno(f), (off_t)b->size), 0);
    assert_int_equal(fclose(f), 0);
}

static void cut_end(struct bytes *b)
{
    b->size = b->size < 8 ? 0 : b->size - 8;
}

static void cut_to_half(struct bytes *b)
{
    b->size = b->used / 2;
}

static void empty(struct bytes *b)
{
    b->size = 0;
}

static void zero(struct bytes *b)
{
    memset(b->p, 0, b->used);
}

static void zero_half(struct bytes *b)
{
    memset(b->p + b->used / 2, 0, b->used - b->used / 2);
}

static void flip_first(struct bytes *b)
{
    b->p[0] ^= 1;
}

static void flip_middle(struct bytes *b)
{
    b->p[b->used / 2] ^= 0x40;
}

static void flip_last(struct bytes *b)
{
    if (b->used)
        b->p[b->used - 1] ^= 1;
}

static void make_text(struct bytes *b)
{
    static const char text[] = "the quick brown fox jumps over the lazy dog\n";
    for (size_t i = 0; i < b->size; i++)
        b->p[i] = (uint8_t)text[i % (sizeof text - 1)];
    b->used = b->size;
}

static const struct damage {
    const char *name;
    void (*change)(struct bytes *b);
    const char *command; /* instead, with the path twice */
} damages[] = {
    {"cut by 8 bytes", cut_end, NULL},
    {"cut to half", cut_to_half, NULL},
    {"emptied", empty, NULL},
    {"zeroed", zero, NULL},
    {"zeroed in its second half", zero_half, NULL},
    {"first byte flipped", flip_first, NULL},
    {"middle byte flipped", flip_middle, NULL},
    {"last byte flipped", flip_last, NULL},
    {"overwritten by a text", make_text, NULL},
    {"removed", NULL, "rm '%s' # '%s'"},
    {"a folder in its place", NULL, "rm '%s' && mkdir '%s'"},
    {"a pipe in its place", NULL, "rm '%s' && mkfifo '%s'"},
};

static void apply(const struct damage *d, const char *path)
{
    struct tsm_buf buf = {0};
    if (d->command) {
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
        run(d->command, path, path);
#pragma GCC diagnostic pop
        return;
    }
    assert_int_equal(tsm_fs_read_file(&tsm_fs_posix, path, 16 << 20, &buf, NULL), TSM_OK);
    struct bytes b = {tsm_buf_room(&buf, 1), buf.len, buf.len};
    b.p = buf.data;
    while (b.used && b.p[b.used - 1] == 0)
        b.used--;
    d->change(&b);
    if (b.used > b.size)
        b.used = b.size;
    rewrite(path, &b);
    tsm_buf_release(&buf);
}

/* ---- what comes of it ---- */

enum { SURVIVED = 0, NAMED = 5, WRONG = 9 };

static bool all_there(const struct fixture *f, uint64_t to)
{
    bool right = f->m.restored + f->m.n == to;
    for (size_t i = 0; i < f->m.n; i++)
        right &= f->m.numbers[i] == f->m.restored + i;
    return right;
}

/* Without a snapshot, the segments before it are missing. */
static bool names(const char *message, const char *name)
{
    const char *index = strncmp(name, "snapshot-", 9) == 0 ? strrchr(name, '-') : NULL;
    char some[64];
    snprintf(some, sizeof some, "/%.*s", index ? (int)(index - name) : (int)strlen(name), name);
    return strstr(message, some) || (index && strstr(message, ": missing"));
}

/* In a process of its own. */
static int open_damaged(struct fixture *f, const char *name)
{
    struct tsm_err err = {0};
    int rc = open_node(f, &err);
    if (rc == TSM_ECORRUPT && names(err.msg, name))
        return NAMED;
    if (rc != TSM_OK || !all_there(f, ENTRIES)) {
        print_error("opened with %d, %zu entries: %s\n", rc, (size_t)f->m.restored + f->m.n,
                    err.msg);
        return WRONG;
    }
    /* It also goes on, and has no surprise for the next start. */
    propose_many(f, ENTRIES, ENTRIES + 2, 64);
    restart_node(f);
    return all_there(f, ENTRIES + 2) ? SURVIVED : WRONG;
}

static int outcome(struct fixture *f, const char *name)
{
    pid_t pid = fork();
    int status;
    if (pid == 0) {
        alarm(TOO_LONG);
        _exit(open_damaged(f, name));
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    if (!WIFEXITED(status))
        print_error("ended by signal %d\n", WTERMSIG(status));
    return WIFEXITED(status) ? WEXITSTATUS(status) : WRONG;
}

/* The log then looks like a shorter one. */
static bool removes_end(const char *name, const struct damage *d)
{
    bool removed = strcmp(d->name, "removed") == 0;
    if (strcmp(name, "open-1") != 0)
        return removed && strcmp(name, "0000000000000054-0000000000000063") == 0;
    return removed || d->change == empty || d->change == zero || d->change == zero_half ||
           d->change == flip_last;
}

static void each_damage_of_each_file(void **state)
{
    struct fixture *f = *state;
    struct tsm_names names = {0};
    size_t wrong = 0, survived = 0, named = 0;
    unpack("whole");
    assert_int_equal(tsm_fs_list(&tsm_fs_posix, in_temp("whole"), &names, NULL), TSM_OK);
    assert_true(names.n >= 10);
    for (size_t i = 0; i < names.n; i++) {
        for (size_t j = 0; j < sizeof damages / sizeof *damages; j++) {
            char path[256];
            if (removes_end(names.names[i], &damages[j]))
                continue;
            snprintf(path, sizeof path, "%s/%s", f->path, names.names[i]);
            run("rm -rf '%s' && cp -r --sparse=always '%s' '%s'", f->path, in_temp("whole"),
                f->path);
            apply(&damages[j], path);
            int result = outcome(f, names.names[i]);
            survived += result == SURVIVED;
            named += result == NAMED;
            if (result != SURVIVED && result != NAMED) {
                print_error("%s: %s\n", names.names[i], damages[j].name);
                wrong++;
            }
        }
    }
    print_message("%zu files: %zu times all was there, %zu times the file was named\n", names.n,
                  survived, named);
    tsm_names_release(&names);
    assert_int_equal(wrong, 0);
    assert_true(survived > 0 && named > 0);
}

static void cut_to_content(struct bytes *b)
{
    /* of two entries; these end with zeros */
    enum { VERSION = 8, BATCH = 8 + 8 + 2 * 16 + 2 * 64 };
    b->size = VERSION + CHUNK / 2 * BATCH;
    assert_true(b->size >= b->used);
    b->used = b->size;
}

/* libraft finishes a segment by cutting it behind its last entry, an fsync, and a rename: a kill
 * may come in between. */
static void a_kill_while_a_segment_is_closed(void **state)
{
    struct fixture *f = *state;
    const struct damage cut = {"cut to its content", cut_to_content, NULL};
    char path[256];
    unpack("whole");
    run("mv '%s' '%s'", in_temp("whole"), f->path);
    snprintf(path, sizeof path, "%s/open-1", f->path);
    apply(&cut, path);
    assert_int_equal(outcome(f, "open-1"), SURVIVED);
}

/* ---- taking it over ---- */

static void copy_log(const struct tsm_fs *fs)
{
    struct tsm_names names = {0};
    assert_int_equal(tsm_fs_make_dirs(fs, "/data/raft", NULL), TSM_OK);
    assert_int_equal(tsm_fs_list(&tsm_fs_posix, in_temp("whole"), &names, NULL), TSM_OK);
    for (size_t i = 0; i < names.n; i++) {
        struct tsm_buf b = {0};
        char *from = tsm_raft_path(in_temp("whole"), names.names[i]);
        char *to = tsm_raft_path("/data/raft", names.names[i]);
        assert_int_equal(tsm_fs_read_file(&tsm_fs_posix, from, 16 << 20, &b, NULL), TSM_OK);
        assert_int_equal(tsm_fs_write_file(fs, to, tsm_buf_view(&b), NULL), TSM_OK);
        tsm_buf_release(&b);
        tsm_free(from);
        tsm_free(to);
    }
    tsm_names_release(&names);
}

static void on_entry(void *ctx, const struct tsm_raft_log_entry *e)
{
    uint64_t *next = ctx;
    assert_int_equal(tsm_get_be64(e->p + 8), *next);
    ++*next;
}

/* The power goes at each step: before it there is the old log, behind it the new one, and always
 * all numbers. */
static void the_power_goes_while_it_is_taken_over(void **state)
{
    const struct tsm_raft_member member = {1, 7, 1, 0};
    struct tsm_raft_checkpoint first = tsm_replica_first(7, "");
    bool done = false;
    (void)state;
    unpack("whole");
    for (long cut = 1; !done; cut++) {
        struct power_disk *disk = power_disk_new();
        const struct tsm_fs *fs = power_disk_fs(disk);
        struct tsm_raft_salvage s;
        struct tsm_err err = {0};
        copy_log(fs);
        power_disk_plan_cut(disk, cut);
        done = tsm_legacy_convert(fs, "/data/raft", &member, first.members, NULL) == TSM_OK;
        power_disk_cut(disk, (uint64_t)cut);
        if (tsm_legacy_convert(fs, "/data/raft", &member, first.members, &err) != TSM_OK)
            fail_msg("after %ld changes: %s", cut, err.msg);
        struct tsm_raft_log_options opt = {.fs = fs, .dir = "/data/raft"};
        assert_int_equal(tsm_raft_salvage_open(&opt, &s, &err), TSM_OK);
        assert_non_null(s.log);
        uint64_t next = tsm_get_be64((const uint8_t *)s.checkpoint.p);
        assert_int_equal(tsm_raft_salvage_entries(&s, on_entry, &next, NULL), TSM_OK);
        assert_int_equal(next, ENTRIES);
        tsm_raft_salvage_close(&s);
        power_disk_free(disk);
    }
    tsm_free((char *)first.members.p);
}

/* ---- salvage ---- */

#define DAMAGED "whole/0000000000000044-0000000000000053"

struct salvaged {
    uint64_t next, lost;
    bool named;
};

static void on_damage(void *ctx, const char *message)
{
    struct salvaged *s = ctx;
    s->named |= strstr(message, DAMAGED) != NULL;
}

static void on_salvaged(void *ctx, const struct tsm_raft_log_entry *e)
{
    struct salvaged *s = ctx;
    uint64_t number = tsm_get_be64(e->p + 8);
    assert_in_range(number, s->next, ENTRIES - 1);
    s->lost += number - s->next;
    s->next = number + 1;
}

static void a_salvage_loses_only_the_damaged_batch(void **state)
{
    struct salvaged got = {0};
    struct tsm_raft_salvage s;
    (void)state;
    unpack("whole");
    apply(&(struct damage){.change = flip_middle}, in_temp(DAMAGED));
    struct tsm_raft_log_options opt = {
        .fs = &tsm_fs_posix, .dir = in_temp("whole"), .damaged = on_damage, .ctx = &got};
    assert_int_equal(tsm_raft_salvage_open(&opt, &s, NULL), TSM_OK);
    assert_true(s.lossy && got.named);
    got.next = tsm_get_be64((const uint8_t *)s.checkpoint.p);
    assert_int_equal(tsm_raft_salvage_entries(&s, on_salvaged, &got, NULL), TSM_OK);
    assert_int_equal(got.next, ENTRIES);
    assert_int_equal(got.lost, 2);
    tsm_raft_salvage_close(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_power_goes_while_it_is_taken_over, setup_raft,
                                        teardown_raft),
        cmocka_unit_test_setup_teardown(each_damage_of_each_file, setup_raft, teardown_raft),
        cmocka_unit_test_setup_teardown(a_kill_while_a_segment_is_closed, setup_raft,
                                        teardown_raft),
        cmocka_unit_test_setup_teardown(a_salvage_loses_only_the_damaged_batch, setup_raft,
                                        teardown_raft),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
