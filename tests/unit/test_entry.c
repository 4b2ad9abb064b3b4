/* Entries of the raft log and snapshots as bytes: what goes in comes out, and nothing else is taken
 * for one. */
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <cmocka.h>

#include "base/alloc.h"
#include "base/bytes.h"
#include "cluster/state/entry.h"
#include "store/disk/data_dir.h"
#include "store/disk/snapshot.h"
#include "temp_dir.h"
#include "digests.h"
#include "base/banned.h"

/* ---- entries ---- */

#define NOW INT64_C(1700000000123456789)

static void parse(const char *lines, struct tsm_points *points)
{
    struct tsm_line_options opt = {.unit = 1};
    tsm_line_parse(tsm_str_of(lines), &opt, points, NULL, NULL);
}

static uint8_t *encode(const struct tsm_points *points, size_t from, size_t to, size_t *len)
{
    struct tsm_entry_encoder *e = tsm_entry_encoder_new();
    struct tsm_raft_entry head = {.now = NOW, .db = TSM_STR("db"), .rp = TSM_STR("rp")};
    uint8_t *p = tsm_entry_batch(e, &head, points, from, to, len);
    tsm_entry_encoder_free(e);
    return p;
}

static void a_batch_comes_back(void **state)
{
    (void)state;
    struct tsm_points points = {0}, back = {0};
    struct tsm_raft_entry entry;
    struct tsm_buf unpacked = {0};
    size_t len;
    parse("m,t=a f=1.5,i=2i 10\nm,t=b s=\"x\",b=true 20\nn f=3 30\n", &points);
    assert_int_equal(points.n, 3);
    uint8_t *p = encode(&points, 1, 3, &len);
    assert_int_equal(len % TSM_ENTRY_ALIGN, 0);
    assert_int_not_equal(p[0], 0);
    assert_int_equal(tsm_entry_decode(p, len, &entry, NULL), TSM_OK);
    assert_int_equal(entry.kind, TSM_ENTRY_BATCH);
    assert_true(entry.now == NOW);
    assert_true(tsm_str_eq(entry.db, TSM_STR("db")) && tsm_str_eq(entry.rp, TSM_STR("rp")));
    assert_int_equal(tsm_entry_points(&entry, &unpacked, &back, NULL), TSM_OK);
    assert_int_equal(back.n, 2);
    assert_true(tsm_str_eq(back.points[0].raw_key, TSM_STR("m,t=b")));
    assert_int_equal(back.points[0].time, 20);
    assert_int_equal(back.points[0].nfields, 2);
    assert_true(tsm_str_eq(back.fields[0].value.s, TSM_STR("x")));
    assert_true(back.fields[1].value.b);
    assert_true(tsm_str_eq(back.points[1].raw_key, TSM_STR("n")));
    assert_true(back.fields[back.points[1].first_field].value.f == 3);
    tsm_free(p);
    tsm_points_release(&points);
    tsm_points_release(&back);
    tsm_buf_release(&unpacked);
}

static void a_batch_keeps_its_fit_beside_its_guard(void **state)
{
    (void)state;
    struct tsm_entry_encoder *e = tsm_entry_encoder_new();
    struct tsm_points points = {0}, back = {0};
    parse("m f=1 10\n", &points);
    for (int i = 0; i < 6; i++) {
        struct tsm_raft_entry entry,
            head = {.now = NOW, .db = TSM_STR("db"), .fit = i / 2, .id.watched = i % 2};
        size_t len;
        uint8_t *p = tsm_entry_batch(e, &head, &points, 0, 1, &len);
        assert_int_equal(tsm_entry_guard(p, len), i % 2 ? TSM_GUARD_WATCHED : TSM_GUARD_NONE);
        assert_int_equal(tsm_entry_decode(p, len, &entry, NULL), TSM_OK);
        assert_int_equal(entry.id.watched, i % 2);
        assert_int_equal(tsm_entry_points(&entry, NULL, &back, NULL), TSM_OK);
        assert_int_equal(back.fit, i / 2);
        p[3] |= 3 << 2;
        assert_int_equal(tsm_entry_decode(p, len, &entry, NULL), TSM_ECORRUPT);
        tsm_free(p);
    }
    tsm_entry_encoder_free(e);
    tsm_points_release(&points);
    tsm_points_release(&back);
}

/* Else the log would hold more points between two flushes than a start can replay in time. */
static void packed_points_count_for_more_than_their_bytes(void **state)
{
    (void)state;
    enum { POINTS = 1000 };
    struct tsm_entry_encoder *e = tsm_entry_encoder_new();
    struct tsm_points points = {0}, back = {0};
    for (int i = 0; i < POINTS; i++)
        parse("m,t=a f=1 10\n", &points);
    for (int packs = 0; packs < 2; packs++) {
        struct tsm_raft_entry entry, head = {.now = NOW, .db = TSM_STR("db"), .packs = packs};
        size_t len;
        uint8_t *p = tsm_entry_batch(e, &head, &points, 0, POINTS, &len);
        assert_int_equal(tsm_entry_decode(p, len, &entry, NULL), TSM_OK);
        assert_int_equal(entry.packs, packs);
        assert_true(len < POINTS && (packs ? entry.work > 4 * POINTS : entry.work == len));
        assert_int_equal(tsm_entry_points(&entry, NULL, &back, NULL), TSM_OK);
        assert_int_equal(back.n, (packs + 1) * POINTS);
        tsm_free(p);
    }
    tsm_points_release(&points);
    tsm_points_release(&back);
    tsm_entry_encoder_free(e);
}

/* Logs of version 0.1 have them. */
static void a_batch_without_a_time_is_read(void **state)
{
    (void)state;
    struct tsm_points points = {0}, back = {0};
    struct tsm_raft_entry entry;
    struct tsm_buf unpacked = {0};
    size_t len;
    parse("m f=1.5 10\n", &points);
    uint8_t *p = encode(&points, 0, 1, &len);
    size_t later = 8 + 3; /* the time, and a byte each for id, map and unit */
    size_t body = tsm_get_be32(p + 4) - later;
    p[0] = 1;
    tsm_put_be32(p + 4, (uint32_t)body);
    memmove(p + 8, p + 8 + later, body);
    assert_int_equal(tsm_entry_decode(p, 8 + body, &entry, NULL), TSM_OK);
    assert_true(entry.now == 0 && tsm_str_eq(entry.db, TSM_STR("db")));
    assert_int_equal(tsm_entry_points(&entry, &unpacked, &back, NULL), TSM_OK);
    assert_int_equal(back.n, 1);
    tsm_free(p);
    tsm_points_release(&points);
    tsm_points_release(&back);
    tsm_buf_release(&unpacked);
}

static void a_change_comes_back(void **state)
{
    (void)state;
    struct tsm_change c = {.text = TSM_STR("CREATE USER u WITH PASSWORD '[REDACTED]'"),
                           .database = TSM_STR("db"),
                           .now = -5,
                           .hash = TSM_STR("$2a$10$x")};
    struct tsm_raft_entry entry;
    size_t len;
    uint8_t *p = tsm_entry_change(&c, &len);
    assert_int_equal(len % TSM_ENTRY_ALIGN, 0);
    assert_int_equal(tsm_entry_decode(p, len, &entry, NULL), TSM_OK);
    assert_int_equal(entry.kind, TSM_ENTRY_CHANGE);
    assert_true(tsm_str_eq(entry.change.text, c.text));
    assert_true(tsm_str_eq(entry.change.database, c.database));
    assert_true(tsm_str_eq(entry.change.hash, c.hash));
    assert_int_equal(entry.change.now, -5);
    tsm_free(p);
}

/* Points without a time have the leader's, in whole units; so have statements with now(). */
static void the_leader_puts_its_time_into_entries(void **state)
{
    (void)state;
    struct tsm_line_options opt = {.unit = 1000000000, .now = TSM_TIME_OPEN};
    struct tsm_entry_encoder *e = tsm_entry_encoder_new();
    struct tsm_points points = {0}, back = {0};
    struct tsm_raft_entry entry;
    struct tsm_buf unpacked = {0};
    struct tsm_change c = {
        .text = TSM_STR("DELETE FROM m WHERE time < now()"), .now = 5, .id = {2, 300, 1, false}};
    size_t len;
    tsm_line_parse(TSM_STR("m f=1 10\nm f=2\n"), &opt, &points, NULL, NULL);
    struct tsm_raft_entry head = {
        .now = 5, .id = {1, 9, 7, false}, .map = {true, 2, 300}, .db = TSM_STR("db")};
    uint8_t *p = tsm_entry_batch(e, &head, &points, 0, 2, &len);
    assert_int_equal(tsm_entry_time(p, len), 5);
    tsm_entry_stamp(p, len, NOW);
    assert_true(tsm_entry_time(p, len) == NOW);
    assert_int_equal(tsm_entry_decode(p, len, &entry, NULL), TSM_OK);
    assert_memory_equal(&entry.id, &head.id, offsetof(struct tsm_write_id, watched) + 1);
    assert_true(entry.map.known);
    assert_int_equal(entry.map.epoch, 2);
    assert_int_equal(entry.map.version, 300);
    assert_int_equal(tsm_entry_points(&entry, &unpacked, &back, NULL), TSM_OK);
    tsm_points_settle(&back, entry.now);
    assert_true(back.points[0].time == 10000000000 && back.points[1].time == 1700000000000000000);
    tsm_free(p);
    p = tsm_entry_change(&c, &len);
    tsm_entry_stamp(p, len, NOW);
    assert_int_equal(tsm_entry_decode(p, len, &entry, NULL), TSM_OK);
    assert_true(entry.change.now == NOW && tsm_str_eq(entry.change.text, c.text));
    assert_memory_equal(&entry.id, &c.id, offsetof(struct tsm_write_id, watched) + 1);
    tsm_free(p);
    p = tsm_entry_level(7, &len); /* has none */
    tsm_entry_stamp(p, len, NOW);
    assert_int_equal(tsm_entry_decode(p, len, &entry, NULL), TSM_OK);
    assert_int_equal(entry.level, 7);
    assert_int_equal(tsm_entry_time(p, len), 0);
    tsm_free(p);
    tsm_points_release(&points);
    tsm_points_release(&back);
    tsm_buf_release(&unpacked);
    tsm_entry_encoder_free(e);
}

static void a_body_comes_back(void **state)
{
    (void)state;
    for (int kind = TSM_ENTRY_FLUSH; kind <= TSM_ENTRY_COMPACT; kind++) {
        struct tsm_raft_entry entry;
        struct tsm_str body = kind == TSM_ENTRY_FLUSH ? tsm_str(NULL, 0) : TSM_STR("some bytes");
        size_t len;
        uint8_t *p = tsm_entry_body((enum tsm_entry_kind)kind, body, &len);
        assert_int_equal(len % TSM_ENTRY_ALIGN, 0);
        assert_int_equal(tsm_entry_decode(p, len, &entry, NULL), TSM_OK);
        assert_int_equal(entry.kind, kind);
        assert_true(tsm_str_eq(entry.body, body));
        tsm_free(p);
    }
}

static void a_level_comes_back(void **state)
{
    struct tsm_raft_entry entry;
    struct tsm_err err;
    size_t len;
    (void)state;
    uint8_t *p = tsm_entry_level(7, &len);
    assert_int_equal(tsm_entry_decode(p, len, &entry, NULL), TSM_OK);
    assert_true(entry.kind == TSM_ENTRY_LEVEL && entry.level == 7);
    tsm_put_be64(p + 8, 0);
    assert_int_equal(tsm_entry_decode(p, len, &entry, NULL), TSM_ECORRUPT);
    tsm_free(p);
    assert_int_equal(tsm_entry_check_level(tsm_entry_level_known(), &err), TSM_OK);
    assert_int_equal(tsm_entry_check_level(tsm_entry_level_known() + 1, &err), TSM_EUSAGE);
}

/* Whether the bytes are refused, as an entry or as points. */
static bool is_refused(const uint8_t *p, size_t len, struct tsm_err *err)
{
    struct tsm_raft_entry entry;
    struct tsm_points points = {0};
    struct tsm_buf unpacked = {0};
    int rc = tsm_entry_decode(p, len, &entry, err);
    if (rc == TSM_OK)
        rc = tsm_entry_points(&entry, &unpacked, &points, err);
    tsm_points_release(&points);
    tsm_buf_release(&unpacked);
    assert_true(rc == TSM_OK || rc == TSM_ECORRUPT);
    return rc != TSM_OK;
}

static void bytes_that_are_no_entry_are_refused(void **state)
{
    (void)state;
    struct tsm_points points = {0};
    struct tsm_err err = {0};
    size_t len;
    parse("m,t=a f=1.5 10\n", &points);
    uint8_t *p = encode(&points, 0, 1, &len);
    assert_false(is_refused(p, len, &err));
    for (size_t n = 0; n < 8 + tsm_get_be32(p + 4); n++) /* the padding may be missing */
        assert_true(is_refused(p, n, &err));
    static const struct {
        size_t at;
        uint8_t value;
        const char *cause;
    } faults[] = {
        {0, 4, "unknown version 4"},
        {1, 9, "a time where none belongs"},
        {2, 3, "a bad head"},
        {4, 1, "a bad length"},
        {7, 3, "a bad length"},
        {19, 0, "a bad name"},
        {19, 200, "a bad name"},
        {22, 200, "a bad name"},
        {25, 255, "a size that cannot be"},
    };
    for (size_t i = 0; i < sizeof faults / sizeof *faults; i++) {
        uint8_t before = p[faults[i].at];
        p[faults[i].at] = faults[i].value;
        assert_true(is_refused(p, len, &err));
        if (!strstr(err.msg, faults[i].cause) && faults[i].at != 25)
            fail_msg("%zu: %s", i, err.msg);
        p[faults[i].at] = before;
    }
    tsm_free(p);
    p = tsm_entry_body((enum tsm_entry_kind)99, TSM_STR(""), &len);
    assert_true(is_refused(p, len, &err) && strstr(err.msg, "unknown kind 99"));
    tsm_free(p);
    tsm_points_release(&points);
}

static void what_no_entry_can_hold_is_named(void **state)
{
    (void)state;
    struct tsm_field fields[] = {{TSM_STR("f"), TSM_FLOAT, {.f = INFINITY}},
                                 {TSM_STR(""), TSM_INTEGER, {.i = 1}}};
    struct tsm_points points = {.fields = fields, .nfields = 2};
    struct tsm_point p = {.raw_key = TSM_STR("m"), .nfields = 1, .text = TSM_STR("m f=inf")};
    struct tsm_buf why = {0};
    assert_false(tsm_entry_can_hold(&points, &p, &why));
    assert_string_equal(tsm_buf_cstr(&why), "unable to parse 'm f=inf': invalid number");
    tsm_buf_reset(&why);
    p.first_field = 1;
    assert_false(tsm_entry_can_hold(&points, &p, &why));
    fields[1].name = TSM_STR("g");
    assert_true(tsm_entry_can_hold(&points, &p, &why));
    char *key = tsm_alloc(TSM_KEY_MAX);
    memset(key, 'k', TSM_KEY_MAX);
    p.raw_key = tsm_str(key, TSM_KEY_MAX - 5);
    assert_true(tsm_entry_can_hold(&points, &p, &why));
    p.raw_key = tsm_str(key, TSM_KEY_MAX - 4);
    tsm_buf_reset(&why);
    assert_false(tsm_entry_can_hold(&points, &p, &why));
    assert_non_null(strstr(tsm_buf_cstr(&why), "max key length exceeded: 65536 > 65535"));
    tsm_free(key);
    tsm_buf_release(&why);
}

/* ---- snapshots ---- */

static void make_file(const char *dir, uint64_t shard, const char *name, const char *content)
{
    char *path = tsm_path_shard(dir, TSM_STR("db"), TSM_STR("autogen"), shard);
    assert_int_equal(tsm_fs_make_dirs(&tsm_fs_posix, path, NULL), TSM_OK);
    char *file = tsm_path_join(path, name);
    assert_int_equal(tsm_fs_write_file(&tsm_fs_posix, file, tsm_str_of(content), NULL), TSM_OK);
    tsm_free(file);
    tsm_free(path);
}

static void a_snapshot_lists_files_and_comes_back(void **state)
{
    (void)state;
    struct tsm_meta meta = {0};
    struct tsm_snapshot first = {0}, back;
    struct tsm_buf bytes = {0};
    bool created;
    assert_int_equal(tsm_meta_create_database(&meta, TSM_STR("db"), NULL, NULL), TSM_OK);
    struct tsm_rp *rp = tsm_meta_rp(tsm_meta_database(&meta, TSM_STR("db")), TSM_STR(""));
    uint64_t shard = tsm_meta_group_for(&meta, rp, 0, &created)->shards[0];
    tsm_meta_group_for(&meta, rp, (int64_t)1 << 60, &created); /* without a folder */
    make_file(temp_dir, shard, "000000001-000000001.tsm", "first");
    make_file(temp_dir, shard, "000000002-000000001.tsm", "second file");
    make_file(temp_dir, shard, "000000002-000000001.tombstone", "stone");
    make_file(temp_dir, shard, "000000003-000000001.tsm.bad", "bad");
    make_file(temp_dir, shard, "lock", "");
    assert_int_equal(tsm_snapshot_list(&tsm_fs_posix, temp_dir, &meta, &first, NULL), TSM_OK);
    assert_int_equal(first.n, 1);
    assert_int_equal(first.shards[0].shard, shard);
    assert_int_equal(first.shards[0].n, 3);
    const struct tsm_snapshot_file *f = first.shards[0].files;
    assert_true(tsm_str_eq(f[0].name, TSM_STR("000000001-000000001.tsm")));
    assert_int_equal(f[0].size, 5);
    assert_true(read_digests(&tsm_fs_posix, temp_dir, &first));

    first.index = 77;
    first.meta = TSM_STR("some bytes");
    tsm_snapshot_encode(&first, &bytes);
    assert_int_equal(tsm_snapshot_decode(bytes.data, bytes.len, &back, NULL), TSM_OK);
    assert_int_equal(back.index, 77);
    assert_true(tsm_str_eq(back.meta, first.meta));
    assert_int_equal(back.n, 1);
    assert_true(tsm_str_eq(back.shards[0].db, TSM_STR("db")) &&
                tsm_str_eq(back.shards[0].rp, TSM_STR("autogen")));
    assert_int_equal(back.shards[0].n, 3);
    for (size_t i = 0; i < 3; i++) {
        const struct tsm_snapshot_file *a = &first.shards[0].files[i],
                                       *b = &back.shards[0].files[i];
        assert_true(tsm_str_eq(a->name, b->name) && a->size == b->size && a->digest == b->digest &&
                    a->mtime == b->mtime);
    }
    tsm_snapshot_release(&back);
    for (size_t n = 0; n < bytes.len; n++)
        assert_int_equal(tsm_snapshot_decode(bytes.data, n, &back, NULL), TSM_ECORRUPT);
    tsm_buf_byte(&bytes, 5);
    assert_int_equal(tsm_snapshot_decode(bytes.data, bytes.len, &back, NULL), TSM_OK);
    assert_int_equal(back.level, 5);
    assert_int_equal(back.senders.n, 0);
    tsm_snapshot_release(&back);
    size_t level = bytes.len - 1;
    tsm_buf_puts(&bytes, "\3who");
    assert_int_equal(tsm_snapshot_decode(bytes.data, bytes.len, &back, NULL), TSM_OK);
    assert_true(tsm_str_eq(back.senders, TSM_STR("who")));
    tsm_snapshot_release(&back);
    tsm_buf_puts(&bytes, "\4when");
    assert_int_equal(tsm_snapshot_decode(bytes.data, bytes.len, &back, NULL), TSM_OK);
    assert_true(tsm_str_eq(back.runs, TSM_STR("when")));
    tsm_snapshot_release(&back);
    bytes.len = level + 1;
    bytes.data[level] = 1;
    assert_int_equal(tsm_snapshot_decode(bytes.data, bytes.len, &back, NULL), TSM_ECORRUPT);
    bytes.data[0] = 9;
    assert_int_equal(tsm_snapshot_decode(bytes.data, bytes.len, &back, NULL), TSM_ECORRUPT);

    first.level = 8;
    first.unsent = TSM_STR("waiting");
    tsm_buf_reset(&bytes);
    tsm_snapshot_encode(&first, &bytes);
    assert_int_equal(tsm_snapshot_decode(bytes.data, bytes.len, &back, NULL), TSM_OK);
    assert_true(tsm_str_eq(back.unsent, first.unsent) && !back.senders.n && !back.inventory.n);
    tsm_snapshot_release(&back);
    tsm_snapshot_release(&first);
    tsm_buf_release(&bytes);
    tsm_meta_release(&meta);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_batch_comes_back),
        cmocka_unit_test(a_batch_keeps_its_fit_beside_its_guard),
        cmocka_unit_test(packed_points_count_for_more_than_their_bytes),
        cmocka_unit_test(a_batch_without_a_time_is_read),
        cmocka_unit_test(a_change_comes_back),
        cmocka_unit_test(the_leader_puts_its_time_into_entries),
        cmocka_unit_test(a_body_comes_back),
        cmocka_unit_test(a_level_comes_back),
        cmocka_unit_test(bytes_that_are_no_entry_are_refused),
        cmocka_unit_test(what_no_entry_can_hold_is_named),
        cmocka_unit_test_setup_teardown(a_snapshot_lists_files_and_comes_back, make_temp,
                                        remove_temp),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
