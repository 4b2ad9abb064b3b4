/* The log of a raft member: what was acknowledged is there after any loss of power, failure or
 * kill, or its damage is named. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "base/alloc.h"
#include "base/bytes.h"
#include "power_fs.h"
#include "raft/log.h"
#include "base/banned.h"

enum { MOST = 4000, BATCH = 12, CONTENT = 600, SEGMENT = 8192 };
static const char DIR[] = "/data/raft";

/* What an entry has: all of it follows from these. */
struct known {
    uint64_t term, salt;
};

/* A log and what has to be in it. */
struct model {
    struct power_disk *disk;
    struct tsm_raft_log *log;
    uint64_t random;
    struct known entries[MOST + 1];
    uint64_t last, committed, checkpoint, salt, term, vote;
    /* Appends that failed at `from`: any beginning of one of them may be there later. */
    uint64_t from, salts[64], next_term, next_checkpoint;
    size_t nsalts;
    bool voting;
};

static size_t content_of(uint64_t index, const struct known *k, uint8_t out[CONTENT + 32])
{
    uint64_t state = index * 1000003 + k->salt * 31 + k->term;
    size_t len = power_below(&state, 8) ? power_below(&state, CONTENT) : 0;
    for (size_t i = 0; i < len; i += 8)
        tsm_put_be64(out + i, power_random(&state));
    return len;
}

static int open_log(struct model *m, struct tsm_err *err)
{
    struct tsm_raft_log_options opt = {
        .fs = power_disk_fs(m->disk), .dir = DIR, .segment_bytes = SEGMENT};
    return tsm_raft_log_open(&opt, &m->log, err);
}

static void check_entry(const struct tsm_raft_log_entry *e, uint64_t index, const struct known *k)
{
    uint8_t want[CONTENT + 32];
    assert_int_equal(e->index, index);
    assert_int_equal(e->term, k->term);
    assert_int_equal(e->len, content_of(index, k, want));
    assert_memory_equal(e->p, want, e->len);
}

/* Reads the whole log; entries behind `until` must be those of one of the appends that failed. */
static void check_log(struct model *m)
{
    struct tsm_raft_log_state st;
    struct tsm_raft_run run = {0};
    struct tsm_err err = {0};
    tsm_raft_log_state(m->log, &st);
    assert_true(st.checkpoint >= m->checkpoint && st.checkpoint <= m->next_checkpoint);
    m->checkpoint = st.checkpoint;
    assert_true(st.first <= st.checkpoint + 1);
    uint64_t salt = 0;
    for (uint64_t i = st.first; i <= st.last;) {
        assert_int_equal(tsm_raft_log_read(m->log, i, power_below(&m->random, 5000), &run, &err),
                         TSM_OK);
        assert_true(run.n > 0);
        for (size_t j = 0; j < run.n; j++, i++) {
            const struct tsm_raft_log_entry *e = &run.entries[j];
            struct known k = m->entries[i];
            if (m->nsalts && i == m->from &&
                (i > m->last || e->term != k.term || !m->entries[i].salt))
                salt = e->term; /* the term of a failed append is its salt */
            if (salt)
                k = (struct known){salt, salt};
            check_entry(e, i, &k);
            m->entries[i] = k;
        }
    }
    bool failed = false;
    for (size_t i = 0; i < m->nsalts; i++)
        failed |= m->salts[i] == salt;
    assert_true(salt == 0 || failed);
    if (m->nsalts && (salt || st.last + 1 == m->from))
        m->last = st.last;
    assert_int_equal(m->last, st.last);
    m->nsalts = 0;
    tsm_raft_run_release(&run);
}

static void check_member(struct model *m)
{
    struct tsm_raft_member now = tsm_raft_log_member(m->log);
    assert_int_equal(now.id, 7);
    assert_true((now.term == m->term && now.vote == m->vote) ||
                (now.term == m->next_term && m->voting));
    m->term = m->next_term = now.term;
    m->vote = now.vote;
    m->voting = false;
}

static void reopen(struct model *m)
{
    struct tsm_err err = {0};
    tsm_raft_log_close(m->log);
    m->log = NULL;
    if (open_log(m, &err) != TSM_OK)
        fail_msg("%s", err.msg);
    check_member(m);
    check_log(m);
    assert_int_equal(tsm_raft_log_resume(m->log, NULL), TSM_OK);
}

/* Appends some entries, behind the last one or in place of some that were not committed. */
static bool append(struct model *m)
{
    struct tsm_raft_log_entry entries[BATCH];
    uint8_t bytes[BATCH][CONTENT + 32];
    size_t n = 1 + power_below(&m->random, BATCH);
    uint64_t from = m->last + 1;
    if (power_below(&m->random, 6) == 0)
        from -= power_below(&m->random, m->last - m->committed + 1);
    struct known k = {++m->salt, m->salt};
    k.salt = k.term = m->salt;
    for (size_t i = 0; i < n; i++)
        entries[i] = (struct tsm_raft_log_entry){from + i, k.term, TSM_RAFT_COMMAND, bytes[i],
                                                 content_of(from + i, &k, bytes[i])};
    if (tsm_raft_log_append(m->log, entries, n, NULL) != TSM_OK) {
        m->from = m->nsalts && m->from < from ? m->from : from;
        if (m->nsalts < 64)
            m->salts[m->nsalts++] = k.salt;
        return false;
    }
    for (size_t i = 0; i < n; i++)
        m->entries[from + i] = k;
    m->last = from + n - 1;
    m->nsalts = 0;
    m->committed += power_below(&m->random, m->last - m->committed + 1);
    return true;
}

static bool take_checkpoint(struct model *m)
{
    uint64_t index = m->checkpoint + power_below(&m->random, m->committed - m->checkpoint + 1);
    if (index == m->checkpoint)
        return true;
    m->next_checkpoint = index > m->next_checkpoint ? index : m->next_checkpoint;
    if (tsm_raft_log_checkpoint(m->log, index, TSM_STR("state"), NULL) != TSM_OK)
        return false;
    m->checkpoint = index;
    tsm_raft_log_forget(m->log, power_below(&m->random, 2) ? 0 : 3 * SEGMENT);
    return true;
}

static bool vote(struct model *m)
{
    m->next_term = m->term + 1;
    m->voting = true;
    struct tsm_raft_member now = {1, 7, m->next_term, power_below(&m->random, 3)};
    if (tsm_raft_log_set_member(m->log, &now, NULL) != TSM_OK)
        return false;
    m->term = m->next_term;
    m->vote = now.vote;
    m->voting = false;
    return true;
}

static bool do_something(struct model *m)
{
    uint64_t what = power_below(&m->random, 20);
    if (what == 0)
        return take_checkpoint(m);
    if (what == 1)
        return vote(m);
    return append(m);
}

static void begin(struct model *m, uint64_t seed)
{
    static const struct tsm_raft_checkpoint first = {1, 1, 1, {"members", 7}, {"", 0}};
    *m = (struct model){.disk = power_disk_new(),
                        .random = seed,
                        .last = 1,
                        .committed = 1,
                        .checkpoint = 1,
                        .next_checkpoint = 1,
                        .salt = 1,
                        .term = 1,
                        .next_term = 1};
    m->entries[1] = (struct known){1, 1};
    const struct tsm_fs *fs = power_disk_fs(m->disk);
    assert_int_equal(tsm_fs_make_dirs(fs, "/data", NULL), TSM_OK);
    assert_int_equal(
        tsm_raft_log_create(fs, DIR, &(struct tsm_raft_member){1, 7, 1, 0}, &first, NULL), TSM_OK);
    reopen(m);
}

static void end(struct model *m)
{
    tsm_raft_log_close(m->log);
    power_disk_free(m->disk);
}

static void entries_are_read_back(void **state)
{
    struct model m;
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        begin(&m, seed);
        for (int i = 0; i < 200; i++) {
            assert_true(do_something(&m));
            if (i % 20 == 0)
                check_log(&m);
            if (i % 50 == 0)
                reopen(&m);
        }
        end(&m);
    }
}

static void nothing_acknowledged_is_lost_with_the_power(void **state)
{
    struct model m;
    (void)state;
    for (uint64_t seed = 1; seed <= 1000; seed++) {
        begin(&m, seed);
        for (int round = 0; round < 3; round++) {
            power_disk_plan_cut(m.disk, 1 + (long)power_below(&m.random, 60));
            while (m.last < MOST - BATCH && do_something(&m))
                ;
            tsm_raft_log_close(m.log);
            m.log = NULL;
            if (power_below(&m.random, 4) == 0)
                power_disk_kill(m.disk);
            else
                power_disk_cut(m.disk, power_random(&m.random));
            reopen(&m);
        }
        end(&m);
    }
}

/* The first write after a kill is cut short as well. */
static void an_interrupted_beginning_loses_nothing(void **state)
{
    struct model m;
    (void)state;
    for (uint64_t seed = 1; seed <= 600; seed++) {
        begin(&m, seed);
        power_disk_plan_cut(m.disk, 10 + (long)power_below(&m.random, 40));
        while (append(&m))
            ;
        tsm_raft_log_close(m.log);
        power_disk_kill(m.disk);
        assert_int_equal(open_log(&m, NULL), TSM_OK);
        power_disk_plan_cut(m.disk, 1 + (long)(seed % 12));
        tsm_raft_log_resume(m.log, NULL);
        tsm_raft_log_close(m.log);
        m.log = NULL;
        power_disk_cut(m.disk, seed);
        reopen(&m);
        end(&m);
    }
}

static void a_failure_leaves_the_log_as_it_was(void **state)
{
    struct model m;
    (void)state;
    for (uint64_t seed = 1; seed <= 400; seed++) {
        begin(&m, seed);
        for (int round = 0; round < 4; round++) {
            int error = power_below(&m.random, 2) ? EIO : ENOSPC;
            power_disk_plan_failure(m.disk, 1 + (long)power_below(&m.random, 80), error, false);
            for (int i = 0; i < 40; i++)
                do_something(&m);
            power_disk_plan_failure(m.disk, 0, 0, false);
            while (!append(&m))
                ;
            check_log(&m);
            if (power_below(&m.random, 2)) {
                tsm_raft_log_close(m.log);
                m.log = NULL;
                power_disk_cut(m.disk, power_random(&m.random));
            }
            reopen(&m);
        }
        end(&m);
    }
}

/* Does something to a segment; what, for a message. */
static const char *damage(const struct tsm_fs *fs, const char *path, uint64_t *random)
{
    struct tsm_buf b = {0};
    const char *what = "missing";
    assert_int_equal(tsm_fs_read_file(fs, path, 1 << 20, &b, NULL), TSM_OK);
    assert_int_equal(fs->unlink(fs->ctx, path), 0);
    uint64_t kind = power_below(random, 5);
    if (kind == 1) {
        what = "cut";
        b.len = power_below(random, b.len);
    } else if (kind == 2) {
        what = "zeros";
        memset(b.data, 0, b.len);
    } else if (kind >= 3) {
        what = "a flipped bit";
        b.data[power_below(random, b.len)] ^= (uint8_t)(1 << power_below(random, 8));
    }
    if (kind)
        assert_int_equal(tsm_fs_write_file(fs, path, tsm_buf_view(&b), NULL), TSM_OK);
    tsm_buf_release(&b);
    return what;
}

struct salvaged {
    struct model *m;
    uint64_t last;
    size_t n;
};

static void on_salvaged(void *ctx, const struct tsm_raft_log_entry *e)
{
    struct salvaged *s = ctx;
    assert_true(e->index > s->last && e->index <= s->m->last);
    check_entry(e, e->index, &s->m->entries[e->index]);
    s->last = e->index;
    s->n++;
}

static void on_damage(void *ctx, const char *message)
{
    assert_non_null(strstr(message, DIR));
    ++*(int *)ctx;
}

/* Of a damaged log everything sound comes back, and it says whether that is all. */
static void salvage(struct model *m)
{
    int reports = 0;
    struct tsm_raft_log_options opt = {.fs = power_disk_fs(m->disk),
                                       .dir = DIR,
                                       .segment_bytes = SEGMENT,
                                       .damaged = on_damage,
                                       .ctx = &reports};
    struct salvaged s = {m, m->checkpoint, 0};
    assert_int_equal(tsm_raft_log_open(&opt, &m->log, NULL), TSM_OK);
    assert_true(reports > 0);
    assert_int_equal(tsm_raft_log_salvage(m->log, on_salvaged, &s, NULL), TSM_OK);
    assert_true(s.n == m->last - m->checkpoint || tsm_raft_log_is_lossy(m->log));
}

static int (*allocate)(void *ctx, int fd, off_t size); /* the disk's own */

static int allocate_little(void *ctx, int fd, off_t size)
{
    return size < SEGMENT ? allocate(ctx, fd, size) : -ENOSPC;
}

/* The disk has no room for a whole segment, but for a DROP. */
static void a_small_entry_fits_a_full_disk(void **state)
{
    (void)state;
    struct model m;
    struct tsm_raft_log_entry e = {2, 1, TSM_RAFT_COMMAND, (const uint8_t *)"DROP", 4};
    struct tsm_raft_log_state st;
    begin(&m, 1);
    struct tsm_fs fs = *power_disk_fs(m.disk);
    struct tsm_raft_log_options opt = {.fs = &fs, .dir = DIR, .segment_bytes = SEGMENT};
    allocate = fs.allocate;
    fs.allocate = allocate_little;
    tsm_raft_log_close(m.log);
    for (int i = 0; i < 2; i++) { /* the second time it is there */
        assert_int_equal(tsm_raft_log_open(&opt, &m.log, NULL), TSM_OK);
        assert_int_equal(tsm_raft_log_resume(m.log, NULL), TSM_OK);
        if (i == 0)
            assert_int_equal(tsm_raft_log_append(m.log, &e, 1, NULL), TSM_OK);
        tsm_raft_log_state(m.log, &st);
        assert_int_equal(st.last, 2);
        if (i == 0)
            tsm_raft_log_close(m.log);
    }
    end(&m);
}

static void segments_that_are_nearly_empty_are_forgotten(void **state)
{
    enum { RESTARTS = 40 };
    (void)state;
    struct model m;
    struct tsm_raft_log_state st;
    begin(&m, 1);
    for (uint64_t i = 0; i < RESTARTS; i++) {
        struct tsm_raft_log_entry e = {2 + i, 1, TSM_RAFT_COMMAND, (const uint8_t *)"x", 1};
        tsm_raft_log_close(m.log);
        assert_int_equal(open_log(&m, NULL), TSM_OK);
        assert_int_equal(tsm_raft_log_append(m.log, &e, 1, NULL), TSM_OK);
    }
    assert_int_equal(tsm_raft_log_checkpoint(m.log, 1 + RESTARTS, TSM_STR("x"), NULL), TSM_OK);
    tsm_raft_log_forget(m.log, 3 * SEGMENT);
    tsm_raft_log_state(m.log, &st);
    assert_int_equal(st.segments, 3);
    end(&m);
}

static void damage_is_named(void **state)
{
    struct model m;
    int noticed = 0;
    (void)state;
    for (uint64_t seed = 1; seed <= 1500; seed++) {
        struct tsm_names names = {0};
        struct tsm_err err = {0};
        begin(&m, seed);
        bool cuts = seed % 2;
        for (int i = 0; i < 30; i++) {
            assert_true(do_something(&m));
            m.committed = cuts ? m.committed : m.last;
        }
        /* The power goes: then the mark may be old until the next start, and cannot tell the end of
         * the last write from a hole. */
        uint64_t power = power_below(&m.random, 3), excused = power == 1 ? BATCH : 0;
        if (power)
            power_disk_cut(m.disk, seed);
        if (power == 2)
            reopen(&m);
        tsm_raft_log_close(m.log);
        m.log = NULL;
        const struct tsm_fs *fs = power_disk_fs(m.disk);
        assert_int_equal(tsm_fs_list(fs, DIR, &names, NULL), TSM_OK);
        size_t first = 0;
        while (strncmp(names.names[first], "segment-", 8) != 0)
            first++;
        char *path = tsm_raft_path(DIR,
                                   names.names[first + power_below(&m.random, names.n - first)]);
        const char *what = damage(fs, path, &m.random);
        int rc = open_log(&m, &err);
        if (rc == TSM_OK) {
            struct tsm_raft_log_state st;
            tsm_raft_log_state(m.log, &st);
            if (st.last + excused < m.last)
                fail_msg("seed %" PRIu64 ": %s: %s: %" PRIu64 " entries lost", seed, path, what,
                         m.last - st.last);
            m.last = st.last;
            check_log(&m);
        } else {
            assert_int_equal(rc, TSM_ECORRUPT);
            assert_non_null(strstr(err.msg, DIR));
            noticed++;
            if (!cuts)
                salvage(&m);
        }
        tsm_free(path);
        tsm_names_release(&names);
        end(&m);
    }
    assert_true(noticed > 300);
}

static void a_checkpoint_of_others_replaces_the_log(void **state)
{
    struct model m;
    (void)state;
    for (uint64_t seed = 1; seed <= 400; seed++) {
        begin(&m, seed);
        for (int i = 0; i < 30; i++)
            assert_true(append(&m));
        struct tsm_raft_checkpoint c = {m.last - 20 + power_below(&m.random, 60), 1000, 1,
                                        TSM_STR("others"), TSM_STR("bytes")};
        power_disk_plan_cut(m.disk, 1 + (long)power_below(&m.random, 20));
        int rc = tsm_raft_log_install(m.log, &c, NULL);
        struct tsm_raft_log_entry next = {c.index + 1, 1001, TSM_RAFT_COMMAND, (const uint8_t *)"x",
                                          1};
        bool appended = rc == TSM_OK && tsm_raft_log_append(m.log, &next, 1, NULL) == TSM_OK;
        tsm_raft_log_close(m.log);
        power_disk_cut(m.disk, seed);
        struct tsm_raft_log_state st;
        struct tsm_err err;
        if (open_log(&m, &err) != TSM_OK)
            fail_msg("%s", err.msg);
        tsm_raft_log_state(m.log, &st);
        if (st.checkpoint == c.index) {
            assert_true(st.last == c.index + 1 || (!appended && st.last == c.index));
            assert_int_equal(tsm_raft_log_term(m.log, c.index), 1000);
        } else {
            assert_true(rc != TSM_OK);
            assert_int_equal(st.last, m.last);
        }
        end(&m);
    }
}

/* Entries may have come, and been acknowledged, while its files were fetched. */
static void a_checkpoint_of_others_keeps_the_entries_that_follow_it(void **state)
{
    struct model m;
    (void)state;
    for (uint64_t seed = 1; seed <= 100; seed++) {
        struct tsm_err err;
        begin(&m, seed);
        for (int i = 0; i < 30; i++)
            assert_true(append(&m));
        uint64_t index = m.last - power_below(&m.random, 20);
        struct tsm_raft_checkpoint c = {index, m.entries[index].term, 1, TSM_STR("others"),
                                        TSM_STR("bytes")};
        m.checkpoint = m.next_checkpoint = index;
        for (int starts = 0; starts < 2; starts++) { /* the next start may install it again */
            assert_int_equal(tsm_raft_log_install(m.log, &c, NULL), TSM_OK);
            check_log(&m);
            tsm_raft_log_close(m.log);
            power_disk_cut(m.disk, seed);
            if (open_log(&m, &err) != TSM_OK)
                fail_msg("%s", err.msg);
            check_log(&m);
        }
        end(&m);
    }
}

/* The entries were sound at the start. Nobody may apply or send them as they are now. */
static void damage_under_an_open_log_is_not_read(void **state)
{
    struct model m;
    struct tsm_names names = {0};
    struct tsm_buf bytes = {0};
    struct tsm_raft_run run = {0};
    const struct tsm_raft_log_entry e = {2, 1, TSM_RAFT_COMMAND, (const uint8_t *)"DROP", 4};
    size_t refused = 0;
    (void)state;
    begin(&m, 1);
    const struct tsm_fs *fs = power_disk_fs(m.disk);
    assert_int_equal(tsm_raft_log_append(m.log, &e, 1, NULL), TSM_OK);
    assert_int_equal(tsm_fs_list(fs, DIR, &names, NULL), TSM_OK);
    char *path = tsm_raft_path(DIR, names.names[names.n - 1]);
    assert_int_equal(tsm_fs_read_file(fs, path, 1 << 20, &bytes, NULL), TSM_OK);
    int fd = fs->open(fs->ctx, path, O_RDWR, 0);
    while (bytes.len && !bytes.data[bytes.len - 1])
        bytes.len--;
    for (size_t at = 0; at < bytes.len; at++) {
        struct tsm_err err;
        uint8_t flipped = bytes.data[at] ^ 1;
        assert_int_equal(fs->pwrite(fs->ctx, fd, &flipped, 1, (off_t)at), 1);
        int rc = tsm_raft_log_read(m.log, e.index, SEGMENT, &run, &err);
        if (rc == TSM_OK) {
            const struct tsm_raft_log_entry *got = run.entries;
            assert_true(run.n == 1 && got->index == e.index && got->term == e.term);
            assert_true(got->type == e.type && got->len == e.len);
            assert_memory_equal(got->p, e.p, e.len);
        } else {
            assert_int_equal(rc, TSM_ECORRUPT);
            assert_non_null(strstr(err.msg, path));
            refused++;
        }
        assert_int_equal(fs->pwrite(fs->ctx, fd, bytes.data + at, 1, (off_t)at), 1);
    }
    assert_true(refused > e.len);
    assert_int_equal(tsm_raft_log_read(m.log, e.index, SEGMENT, &run, NULL), TSM_OK);
    fs->close(fs->ctx, fd);
    tsm_free(path);
    tsm_raft_run_release(&run);
    tsm_buf_release(&bytes);
    tsm_names_release(&names);
    end(&m);
}

/* Entries behind the mark are written again at a start. They may have changed since the opening. */
static void damage_behind_the_mark_is_not_made_durable(void **state)
{
    struct model m;
    struct tsm_names names = {0};
    struct tsm_buf mark = {0}, bytes = {0};
    const char *mark_path = "/data/raft/mark";
    const struct tsm_raft_log_entry e = {2, 1, TSM_RAFT_COMMAND, (const uint8_t *)"DROP", 4};
    (void)state;
    begin(&m, 1);
    const struct tsm_fs *fs = power_disk_fs(m.disk);
    assert_int_equal(tsm_fs_read_file(fs, mark_path, 1 << 20, &mark, NULL), TSM_OK);
    assert_int_equal(tsm_raft_log_append(m.log, &e, 1, NULL), TSM_OK);
    tsm_raft_log_close(m.log);
    assert_int_equal(tsm_fs_write_file(fs, mark_path, tsm_buf_view(&mark), NULL), TSM_OK);
    assert_int_equal(open_log(&m, NULL), TSM_OK);
    assert_int_equal(tsm_fs_list(fs, DIR, &names, NULL), TSM_OK);
    char *path = tsm_raft_path(DIR, names.names[names.n - 1]);
    assert_int_equal(tsm_fs_read_file(fs, path, 1 << 20, &bytes, NULL), TSM_OK);
    size_t at = 0;
    while (memcmp(bytes.data + at, e.p, e.len) != 0)
        assert_true(++at + e.len <= bytes.len);
    bytes.data[at] ^= 1;
    assert_int_equal(tsm_fs_write_file(fs, path, tsm_buf_view(&bytes), NULL), TSM_OK);
    assert_int_equal(tsm_raft_log_resume(m.log, NULL), TSM_ECORRUPT);
    reopen(&m); /* The log ends before the entry, as after a torn write. */
    tsm_free(path);
    tsm_buf_release(&mark);
    tsm_buf_release(&bytes);
    tsm_names_release(&names);
    end(&m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(entries_are_read_back),
        cmocka_unit_test(nothing_acknowledged_is_lost_with_the_power),
        cmocka_unit_test(an_interrupted_beginning_loses_nothing),
        cmocka_unit_test(a_failure_leaves_the_log_as_it_was),
        cmocka_unit_test(a_small_entry_fits_a_full_disk),
        cmocka_unit_test(segments_that_are_nearly_empty_are_forgotten),
        cmocka_unit_test(damage_is_named),
        cmocka_unit_test(a_checkpoint_of_others_replaces_the_log),
        cmocka_unit_test(a_checkpoint_of_others_keeps_the_entries_that_follow_it),
        cmocka_unit_test(damage_under_an_open_log_is_not_read),
        cmocka_unit_test(damage_behind_the_mark_is_not_made_durable),
    };
    return cmocka_run_group_tests_name("raft_log", tests, NULL, NULL);
}
