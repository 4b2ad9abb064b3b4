/* Watches: which entries of an edit the leader makes void. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/alloc.h"
#include "cluster/state/watches.h"
#include "meta/portion.h"
#include "meta/meta_map.h"
#include "query/change/removal.h"
#include "base/banned.h"

enum { NOW = 1000000 };

struct leader {
    struct tsm_watches watches;
    uint64_t term, number;
};

static int begin(void **state)
{
    struct leader *l = *state = tsm_calloc(1, sizeof *l);
    l->term = 1;
    return 0;
}

static int end(void **state)
{
    tsm_watches_release(&((struct leader *)*state)->watches);
    tsm_free(*state);
    return 0;
}

/* Frees the entry. */
static bool passes(struct leader *l, uint8_t *p, const size_t *len)
{
    tsm_watches_check(&l->watches, l->term, p, *len);
    bool does = tsm_entry_guard(p, *len) != TSM_GUARD_VOID;
    tsm_free(p);
    return does;
}

static bool begins(struct leader *l, uint64_t ends, uint64_t id, struct tsm_edit_claim c,
                   struct tsm_str m)
{
    size_t len;
    return passes(l, tsm_watches_entry(ends, id, c, TSM_STR("db"), &m, id != 0, &len), &len);
}

static void watch_of(struct leader *l, uint64_t ends, uint64_t id, struct tsm_str m)
{
    assert_true(begins(l, ends, id, (struct tsm_edit_claim){0}, m));
}

static void watch(struct leader *l, uint64_t ends, uint64_t id)
{
    watch_of(l, ends, id, TSM_STR("m"));
}

static struct tsm_write_id next_id(struct leader *l, uint64_t watch_id)
{
    return (struct tsm_write_id){watch_id, ++l->number, 0, watch_id != 0};
}

/* id 0: it is no part of an edit. */
static bool writes(struct leader *l, uint64_t id, const char *lines)
{
    const struct tsm_raft_entry head = {.now = NOW, .db = TSM_STR("db"), .id = next_id(l, id)};
    const struct tsm_line_options opt = {.unit = 1, .now = TSM_TIME_OPEN};
    struct tsm_entry_encoder *e = tsm_entry_encoder_new();
    struct tsm_points points = {0};
    size_t len;
    assert_true(tsm_line_parse(tsm_str_of(lines), &opt, &points, NULL, NULL));
    uint8_t *p = tsm_entry_batch(e, &head, &points, 0, points.n, &len);
    tsm_points_release(&points);
    tsm_entry_encoder_free(e);
    return passes(l, p, &len);
}

static bool changes(struct leader *l, struct tsm_change c)
{
    size_t len;
    return passes(l, tsm_entry_change(&c, &len), &len);
}

static bool removes(struct leader *l, uint64_t id, const char *series, int64_t first, int64_t last)
{
    const struct tsm_series_span span = {tsm_str_of(series), first, last};
    const struct tsm_removal r = {TSM_STR("rp"), TSM_STR("m"), {0}, &span, 1};
    struct tsm_buf b = {0};
    struct tsm_arena a = {0};
    struct tsm_change c;
    tsm_removal_encode(&r, SIZE_MAX, &b);
    assert_int_equal(tsm_removal_change(tsm_buf_view(&b), TSM_STR("db"), 0, &a, &c, NULL), TSM_OK);
    c.id = next_id(l, id);
    bool does = changes(l, c);
    tsm_arena_release(&a);
    tsm_buf_release(&b);
    return does;
}

static void only_the_same_series_and_times_disturb(void **state)
{
    struct leader *l = *state;
    watch(l, 0, 1);
    assert_true(writes(l, 0, "m,b=2,a=1 v=1 10\nm,a=1,b=2 v=1\nother v=1 10"));
    assert_false(writes(l, 1, "m,a=1,b=2 v=2 10"));
    assert_false(removes(l, 1, "m,a=1,b=2", 10, 11));
    assert_false(removes(l, 1, "m,a=1,b=2", 11, NOW));
    assert_true(writes(l, 1, "m,a=1,b=2 v=2 11"));
    assert_true(removes(l, 1, "m,a=1,b=2", 11, NOW - 1));
    assert_true(removes(l, 1, "m,a=2,b=1", 0, NOW));
    assert_false(writes(l, 1, "unwatched v=1 1"));
}

static void no_mark_is_lost_among_many(void **state)
{
    enum { SERIES = 10000, POINTS = 6 * SERIES };
    struct leader *l = *state;
    struct tsm_buf b = {0};
    watch(l, 0, 1);
    for (int i = 0; i < POINTS; i++)
        tsm_buf_printf(&b, "m,s=%d v=1 %d\n", i % SERIES, NOW + i * 7919 % 100003);
    assert_true(writes(l, 0, tsm_buf_cstr(&b)));
    for (int i = 0; i < POINTS; i += 7) {
        int64_t t = NOW + i * 7919 % 100003;
        tsm_buf_reset(&b);
        tsm_buf_printf(&b, "m,s=%d", i % SERIES);
        assert_false(removes(l, 1, tsm_buf_cstr(&b), t, t));
        assert_true(removes(l, 1, tsm_buf_cstr(&b), -NOW, NOW - 1));
    }
    tsm_buf_release(&b);
}

static void a_measurement_has_only_its_newest_watch(void **state)
{
    struct leader *l = *state;
    watch(l, 0, 1);
    watch(l, 0, 2);
    watch_of(l, 0, 3, TSM_STR("n"));
    assert_false(removes(l, 1, "m", 1, 9));
    assert_true(writes(l, 2, "m v=1 5"));
    assert_true(writes(l, 3, "n v=1 5"));
}

static void a_watch_ends_with_its_successor_its_term_or_too_many_others(void **state)
{
    struct leader *l = *state;
    watch(l, 0, 1);
    watch(l, 1, 2);
    assert_false(writes(l, 1, "m v=1 1"));
    assert_true(writes(l, 2, "m v=1 1"));
    l->term += 2;
    assert_false(writes(l, 2, "m v=1 1"));
    watch(l, 0, 3);
    watch(l, 3, 0);
    assert_int_equal(l->watches.n, 0);
    for (uint64_t i = 0; i <= TSM_WATCHES_MOST; i++)
        watch_of(l, 0, 10 + i, tsm_str(&(char){(char)('A' + i)}, 1));
    assert_false(writes(l, 10, "A v=1 1"));
    assert_true(writes(l, 11, "B v=1 1"));
}

static bool survives(struct leader *l, struct tsm_change c)
{
    watch(l, 1, 1);
    c.database = TSM_STR("db");
    assert_true(changes(l, c));
    return writes(l, 1, "m v=1 1");
}

static void deletes_drops_and_moves_end_a_watch(void **state)
{
    static const char *const pairs[][2] = {
        {"DELETE FROM m", "DELETE FROM n"},
        {"DROP SERIES WHERE a = 'b'", "DROP SERIES FROM n"},
        {"DROP MEASUREMENT m", "DROP MEASUREMENT n"},
        {"DROP DATABASE db", "DROP DATABASE other"},
        {"DROP RETENTION POLICY rp ON db", "DROP RETENTION POLICY rp ON other"},
        {"DROP SHARD 1", "CREATE DATABASE db"},
    };
    struct tsm_buf b = {0};
    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        assert_false(survives(*state, (struct tsm_change){.text = tsm_str_of(pairs[i][0])}));
        assert_true(survives(*state, (struct tsm_change){.text = tsm_str_of(pairs[i][1])}));
    }
    tsm_portion_pack(&b, &(struct tsm_portion){
                             .database = TSM_STR("db"), .measurement = TSM_STR("m"), .slots = 1});
    assert_false(survives(
        *state, (struct tsm_change){.portion = tsm_buf_view(&b), .records = TSM_STR("r")}));
    tsm_buf_release(&b);
}

static void a_claim_bars_other_edits_and_those_that_were_reading(void **state)
{
    const struct tsm_edit_claim first = {7, .blocks = TSM_BLOCKS_EDITS},
                                reader = {8, .blocks = TSM_BLOCKS_NOTHING};
    const struct tsm_change deletion = {.database = TSM_STR("db"),
                                        .text = TSM_STR("DELETE FROM m")};
    const struct tsm_str m = TSM_STR("m");
    struct leader *l = *state;
    assert_true(begins(l, 0, 1, reader, m));
    assert_true(begins(l, 0, 2, first, m));
    assert_false(begins(l, 1, 3, (struct tsm_edit_claim){8, .blocks = TSM_BLOCKS_EDITS}, m));
    assert_true(writes(l, 2, "m v=1 1"));
    assert_true(changes(l, deletion));
    assert_false(begins(l, 0, 4, (struct tsm_edit_claim){0}, m));
    watch_of(l, 0, 5, TSM_STR("n"));
    assert_true(begins(l, 0, 6, first, m)); /* after a kill */
    assert_true(begins(l, 0, 0, first, m));
    assert_false(begins(l, 1, 7, reader, m));
    watch(l, 0, 8);
}

static bool places(struct leader *l, enum tsm_map_edit_kind kind, uint64_t id, struct tsm_str m)
{
    const struct tsm_map_edit e = {
        .kind = kind, .node = id, .database = TSM_STR("db"), .measurements = {&m, 1, 1}};
    struct tsm_buf b = {0};
    tsm_map_edit_encode(&e, &b);
    bool does = changes(l, (struct tsm_change){.map = tsm_buf_view(&b)});
    tsm_buf_release(&b);
    return does;
}

static void a_conditional_set_loses_to_a_first_writer(void **state)
{
    const struct tsm_str m = TSM_STR("m");
    struct leader *l = *state;
    watch(l, 0, 1);
    assert_true(places(l, TSM_MAP_PLACE, 0, TSM_STR("other")));
    assert_true(places(l, TSM_MAP_SET, 1, m));
    watch(l, 1, 2);
    assert_true(places(l, TSM_MAP_PLACE, 0, m));
    assert_false(places(l, TSM_MAP_SET, 2, m));
    watch(l, 2, 3);
    l->term++;
    assert_false(places(l, TSM_MAP_SET, 3, m));
    assert_true(places(l, TSM_MAP_SET, 0, m));
}

static void a_claim_outlasts_its_term_but_not_a_snapshot(void **state)
{
    const struct tsm_edit_claim claim = {7, .blocks = TSM_BLOCKS_EDITS_AND_DELETES};
    const struct tsm_change deletion = {.database = TSM_STR("db"),
                                        .text = TSM_STR("DELETE FROM m")};
    struct leader *l = *state;
    for (int snapshot = 0; snapshot < 2; snapshot++) {
        l->term = 0;
        assert_true(begins(l, 0, 1, claim, TSM_STR("m")));
        assert_true(writes(l, 1, "m v=1 1") && changes(l, deletion));
        l->term = 2;
        assert_false(writes(l, 1, "m v=1 1") || changes(l, deletion));
        l->term = 0;
        l->watches.skipped = snapshot;
        assert_true(snapshot || begins(l, 0, 0, claim, TSM_STR("m")));
        l->term = 4;
        assert_true(changes(l, deletion));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_claim_outlasts_its_term_but_not_a_snapshot, begin, end),
        cmocka_unit_test_setup_teardown(a_conditional_set_loses_to_a_first_writer, begin, end),
        cmocka_unit_test_setup_teardown(a_claim_bars_other_edits_and_those_that_were_reading, begin,
                                        end),
        cmocka_unit_test_setup_teardown(only_the_same_series_and_times_disturb, begin, end),
        cmocka_unit_test_setup_teardown(no_mark_is_lost_among_many, begin, end),
        cmocka_unit_test_setup_teardown(a_measurement_has_only_its_newest_watch, begin, end),
        cmocka_unit_test_setup_teardown(a_watch_ends_with_its_successor_its_term_or_too_many_others,
                                        begin, end),
        cmocka_unit_test_setup_teardown(deletes_drops_and_moves_end_a_watch, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
