/* tests/unit/test_removal.c: spans as bytes, as changes, and what they cost in a directory. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "edit/store.h"
#include "format/tombstone.h"
#include "query/change/row_list.h"
#include "query/context/row_sink.h"
#include "query/query.h"
#include "temp_dir.h"

enum { TIMES = 100, SPANS = 12 };

static struct tsm_removal removal_of(const struct tsm_series_span *spans, size_t n)
{
    return (struct tsm_removal){TSM_STR("autogen"), TSM_STR("m"), TSM_STR("v"), spans, n};
}

/* Marks the times that a piece has for the series with these tags, and without any. */
static void mark_piece(struct tsm_str bytes, bool found[2][TIMES])
{
    const struct tsm_tag tags[] = {{TSM_STR("a b"), TSM_STR("1")}, {TSM_STR("a-"), TSM_STR("=")}};
    struct tsm_arena a = {0};
    struct tsm_removal r;
    struct tsm_row_index x;
    assert_int_equal(tsm_removal_decode(bytes, &a, &r, NULL), TSM_OK);
    assert_true(tsm_row_index_of_spans(&x, &r));
    assert_null(tsm_row_index_find(&x, tags, 1));
    for (size_t series = 0; series < 2; series++) {
        const struct tsm_delete_times *times = tsm_row_index_find(&x, tags, 2 * series);
        for (size_t i = 0; times && i < times->n; i++) {
            assert_true(i == 0 ? x.tmin <= times->t[i] : times->last[i - 1] < times->t[i]);
            for (int64_t t = times->t[i]; t <= times->last[i] && t <= x.tmax; t++)
                found[series][t] = true;
        }
    }
    tsm_row_index_release(&x);
    tsm_arena_release(&a);
}

static void pieces_have_all_spans(void **state)
{
    static const char *const keys[] = {"m", "m,a\\ b=1,a-=\\=", "m,a-==,a\\ b=1"};
    struct tsm_buf bytes = {0};
    unsigned seed = 1;
    (void)state;
    for (int round = 0; round < 2000; round++) {
        struct tsm_series_span spans[SPANS];
        bool meant[2][TIMES] = {{false}}, found[2][TIMES] = {{false}};
        for (size_t i = 0; i < SPANS; i++) {
            int key = rand_r(&seed) % 3, first = rand_r(&seed) % 80;
            spans[i] = (struct tsm_series_span){tsm_str_of(keys[key]), first,
                                                first + rand_r(&seed) % 20};
            for (int64_t t = first; t <= spans[i].last; t++)
                meant[key > 0][t] = true;
        }
        for (size_t at = 0; at < SPANS;) {
            const struct tsm_removal r = removal_of(spans + at, SPANS - at);
            tsm_buf_reset(&bytes);
            at += tsm_removal_encode(&r, (size_t)rand_r(&seed) % 300, &bytes);
            mark_piece(tsm_buf_view(&bytes), found);
        }
        assert_memory_equal(found, meant, sizeof meant);
    }
    tsm_buf_release(&bytes);
}

static void changes_are_checked_and_routed(void **state)
{
    const struct tsm_str sound = TSM_STR("\1p\1m\1v\1m\5\2"), db = TSM_STR("d");
    const struct tsm_str malformed[] = {
        TSM_STR("\0\1m\0\1m\5\2"),                                      /* no policy */
        TSM_STR("\1p\1m\0\0\5\2"),                                      /* no series */
        TSM_STR("\1p\1m\0\1n\5\2"),                                     /* another measurement */
        TSM_STR("\1p\1m\0\3m,t\5\2"),                                   /* half a tag */
        TSM_STR("\1p\1m\0\1m\5\377\377\377\377\377\377\377\377\377\1"), /* from 5 to 4 */
    };
    struct tsm_arena a = {0};
    struct tsm_change c;
    (void)state;
    for (size_t n = 0; n < sound.n; n++)
        assert_int_equal(tsm_removal_change(tsm_str(sound.p, n), db, 0, &a, &c, NULL), TSM_EQUERY);
    for (size_t i = 0; i < sizeof malformed / sizeof *malformed; i++)
        assert_int_equal(tsm_removal_change(malformed[i], db, 0, &a, &c, NULL), TSM_EQUERY);
    assert_int_equal(tsm_removal_change(sound, db, 0, &a, &c, NULL), TSM_OK);
    assert_true(tsm_str_starts(c.text, TSM_STR("DELETE FROM m ")) && tsm_change_drops_field(&c));
    c.rules = tsm_rules_at(4);
    assert_int_equal(tsm_change_check_rules(&c, NULL), TSM_EQUERY);
    c.rules = tsm_rules_at(5);
    assert_int_equal(tsm_change_check_rules(&c, NULL), TSM_OK);
    assert_int_equal(tsm_removal_change(TSM_STR("\1p\1\377\0\1\377\5\2"), db, 0, &a, &c, NULL),
                     TSM_OK);
    assert_true(tsm_str_starts(c.text, TSM_STR("DELETE WHERE ")) && !tsm_change_drops_field(&c));
    tsm_arena_release(&a);
}

static struct tsm_query_options options;
static struct tsm_edit_store store;

static void ignore(void *ctx, const struct tsm_series_head *head, const struct tsm_cells *columns,
                   size_t row)
{
    (void)ctx, (void)head, (void)columns, (void)row;
}

static int run(const char *text, uint64_t *rows)
{
    struct tsm_err err;
    struct tsm_row_sink reader = tsm_row_sink(ignore, NULL);
    return tsm_query_run(&options, tsm_str_of(text), &reader.sink, rows, &err);
}

/* With so many values, at every tenth nanosecond. */
static void open_store(int values)
{
    struct tsm_buf lines = {0};
    struct tsm_err err;
    options = (struct tsm_query_options){.fs = &tsm_fs_posix,
                                         .dir = temp_dir,
                                         .database = TSM_STR("d"),
                                         .jobs = 1,
                                         .memory = 256 << 20};
    for (int i = 0; i < values; i++)
        tsm_buf_printf(&lines, "m v=\"a\nb\" %d\n", 10 * i);
    assert_int_equal(run("CREATE DATABASE d", NULL), TSM_OK);
    assert_int_equal(tsm_edit_store_directory(&options, &store, &err), TSM_OK);
    assert_int_equal(store.watch(store.ctx, NULL, 0, (struct tsm_edit_claim){0}, &err), TSM_OK);
    assert_int_equal(store.write(store.ctx, TSM_STR("autogen"), tsm_buf_view(&lines), &err),
                     TSM_OK);
    tsm_buf_release(&lines);
}

static void a_span_costs_one_tombstone(void **state)
{
    enum { MANY = 20000 };
    static struct tsm_series_span spans[MANY];
    struct tsm_removal r = removal_of(spans, MANY);
    struct tsm_tombstones t;
    struct tsm_err err;
    uint64_t rows;
    (void)state;
    open_store(4 * MANY);
    for (int64_t i = 0; i < MANY; i++)
        spans[MANY - 1 - i] = (struct tsm_series_span){TSM_STR("m"), 40 * i, 40 * i + 20};
    for (int again = 0; again < 2; again++)
        assert_int_equal(store.remove(store.ctx, &r, &err), TSM_OK);
    assert_int_equal(run("SELECT v FROM m", &rows), TSM_OK);
    assert_int_equal(rows, MANY);
    const char *path = in_temp("data/d/autogen/1/000000001-000000001.tombstone");
    assert_int_equal(tsm_tombstones_read(&tsm_fs_posix, path, &t, &err), TSM_OK);
    assert_int_equal(t.entries, MANY);
    tsm_tombstones_release(&t);
    spans->first = 0;
    spans->last = INT64_MAX;
    assert_int_equal(store.remove(store.ctx, &r, &err), TSM_OK);
    assert_false(tsm_fs_exists(&tsm_fs_posix, path));
    assert_int_equal(store.write(store.ctx, r.rp, TSM_STR("m v=1 1"), &err), TSM_OK);
    store.close(store.ctx);
}

static void nothing_else_changes_the_directory(void **state)
{
    uint64_t rows;
    (void)state;
    open_store(1);
    assert_int_equal(run("DELETE FROM m", NULL), TSM_ELOCKED);
    assert_int_equal(run("SELECT v INTO n FROM m", NULL), TSM_ELOCKED);
    assert_int_equal(run("SELECT v FROM m, n", &rows), TSM_OK);
    assert_int_equal(rows, 1);
    store.close(store.ctx);
    assert_int_equal(run("DELETE FROM m", NULL), TSM_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pieces_have_all_spans),
        cmocka_unit_test(changes_are_checked_and_routed),
        cmocka_unit_test_setup_teardown(a_span_costs_one_tombstone, make_temp, remove_temp),
        cmocka_unit_test_setup_teardown(nothing_else_changes_the_directory, make_temp, remove_temp),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
