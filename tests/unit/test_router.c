/* tests/unit/test_router.c: which group gets which points. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "meta/meta_map.h"
#include "proxy/parcel.h"
#include "proxy/router.h"

/* The name of a measurement ends here where it ends in the engine, so that a query finds it: at a
 * comma, unless the character before is '\'. */
static void test_names(void **state)
{
    uint64_t one[] = {1}, two[] = {2};
    struct tsm_placement placements[] = {
        {.measurement = TSM_STR("a"), .slots = {one, 1, 1}},
        {.measurement = TSM_STR("a,b"), .slots = {two, 1, 1}},
        {.measurement = TSM_STR("a\\,b"), .slots = {two, 1, 1}},
    };
    struct tsm_database db = {.placements = placements, .nplacements = 3};
    struct tsm_points points = {0};
    struct tsm_routing r = {0};
    (void)state;
    tsm_parcel_parse(TSM_STR("a x=1 1\n"
                             "a,b=c x=1 1\n"
                             "a\\,b x=1 1\n"
                             "a\\\\,b x=1 1\n"
                             "other,b=c x=1 1\n"),
                     &points);
    assert_int_equal(points.n, 5);
    tsm_route(&db, &points, &r);
    const uint64_t want[] = {1, 1, 2, 2, 0};
    assert_memory_equal(r.groups, want, sizeof want);
    assert_int_equal(r.missing.n, 1);
    assert_true(tsm_str_eq(r.missing.items[0], TSM_STR("other")));
    tsm_routing_release(&r);
    tsm_points_release(&points);
}

/* A point belongs where its stored key does, however its line is written. */
static void test_spellings(void **state)
{
    static const char *const measurements[] = {"m", "a\\=b", "a=b", "q\\\"", "q\""};
    static const char *const tags[] = {"arch", "dc", "h\\ x", "host", "os", "zone"};
    static const char *const values[] = {"", "=", "\\=", "\\ ", "\\,"};
    uint64_t slots[TSM_SLOTS];
    struct tsm_placement placements[] = {{.measurement = TSM_STR("a=b")},
                                         {.measurement = TSM_STR("m")},
                                         {.measurement = TSM_STR("q\"")}};
    struct tsm_database db = {.placements = placements, .nplacements = 3};
    unsigned seed = 1;
    (void)state;
    for (size_t i = 0; i < TSM_SLOTS; i++)
        slots[i] = i + 1;
    for (size_t i = 0; i < db.nplacements; i++) {
        placements[i].tag = TSM_STR("host");
        placements[i].slots.items = slots;
        placements[i].slots.n = TSM_SLOTS;
    }
    for (int run = 0; run < 2000; run++) {
        struct tsm_buf text = {0}, key = {0};
        struct tsm_points points = {0};
        struct tsm_routing r = {0};
        tsm_buf_puts(&text, measurements[rand_r(&seed) % 5]);
        for (int left = rand_r(&seed) % 64, i; left;) {
            i = rand_r(&seed) % 6;
            if (left >> i & 1)
                tsm_buf_printf(&text, ",%s=%s%d", tags[i], run % 2 ? "" : values[rand_r(&seed) % 5],
                               run);
            left &= ~(1 << i);
        }
        assert_int_equal(tsm_line_key(tsm_buf_view(&text), &key, NULL), TSM_OK);
        tsm_buf_printf(&text, " x=1 1\n%s x=1 1\n", tsm_buf_cstr(&key));
        tsm_parcel_parse(tsm_buf_view(&text), &points);
        assert_int_equal(points.n, 2);
        tsm_route(&db, &points, &r);
        assert_int_not_equal(r.groups[1], 0);
        assert_int_equal(r.groups[0], r.groups[1]);
        tsm_routing_release(&r);
        tsm_points_release(&points);
        tsm_buf_release(&text);
        tsm_buf_release(&key);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_names),
                                       cmocka_unit_test(test_spellings)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
