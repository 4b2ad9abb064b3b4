/* tests/unit/test_agreed_types.c: tables of field types, and their edits in the map. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "codec/values.h"
#include "meta/agreed_types.h"

static struct tsm_type_span span(const char *field, int64_t tmin, int64_t tmax, uint8_t type)
{
    return (struct tsm_type_span){7, tsm_str_of(field), tmin, tmax, type};
}

static struct tsm_str sample(struct tsm_arena *a)
{
    struct tsm_type_span shards[] = {span("v", 40, 49, TSM_STRING), span("w", 0, 9, TSM_BOOLEAN),
                                     span("v", 0, 9, TSM_FLOAT), span("v", 20, 29, TSM_FLOAT),
                                     span("v", 42, 43, TSM_INTEGER)};
    return tsm_type_spans_agree(&(struct tsm_type_spans){shards, 5, 5}, a);
}

static void a_type_holds_until_the_next(void **state)
{
    (void)state;
    struct tsm_arena a = {0};
    struct tsm_str table = sample(&a);
    const struct tsm_type_span expected[] = {
        span("v", INT64_MIN, 39, TSM_FLOAT),  span("v", 39, 40, TSM_TYPE_FREE),
        span("v", 40, 41, TSM_STRING),        span("v", 42, 42, TSM_TYPE_FREE),
        span("v", 44, INT64_MAX, TSM_STRING), span("w", INT64_MIN, INT64_MAX, TSM_BOOLEAN),
        span("u", 0, 0, TSM_TYPE_FREE),       span("x", 0, 0, TSM_TYPE_FREE)};
    for (size_t i = 0; i < sizeof expected / sizeof *expected; i++)
        assert_int_equal(tsm_types_agreed(table, &expected[i]), expected[i].type);
    while (--table.n)
        assert_false(tsm_type_spans_decode(&(struct tsm_type_spans){0}, table, &a));
    tsm_arena_release(&a);
}

static void edits_are_compared_and_fenced(void **state)
{
    (void)state;
    struct tsm_meta m = {0};
    struct tsm_err err;
    struct tsm_str name = TSM_STR("s");
    uint64_t slots[TSM_SLOTS];
    for (size_t i = 0; i < TSM_SLOTS; i++)
        slots[i] = 1;
    struct tsm_map_edit member = {
        .kind = TSM_MAP_MEMBER, .group = 0x1111111111111111, .node = 1, .url = name, .level = 5};
    struct tsm_map_edit set = {.kind = TSM_MAP_SET,
                               .database = name,
                               .measurements = {&name, 1, 1},
                               .tag = name,
                               .slots = {slots, TSM_SLOTS, TSM_SLOTS}};
    struct tsm_map_edit e = {.kind = TSM_MAP_TYPES,
                             .database = name,
                             .measurements = set.measurements,
                             .types = sample(&m.arena),
                             .typed = 10,
                             .seen_version = 1};
    assert_int_equal(tsm_meta_create_database(&m, name, NULL, &err), TSM_OK);
    assert_int_equal(tsm_meta_edit(&m, &member, 1, 1, &err), TSM_OK);
    assert_int_equal(tsm_meta_edit(&m, &set, 1, 2, &err), TSM_OK);
    assert_int_equal(tsm_meta_edit(&m, &e, 1, 3, &err), TSM_EMOVED); /* of other owners */
    e.seen_version = 2;
    assert_int_equal(tsm_meta_edit(&m, &e, 1, 4, &err), TSM_OK);
    assert_int_equal(m.map.fence, 2);
    e.typed = 20;
    assert_int_equal(tsm_meta_edit(&m, &e, 1, 5, &err), TSM_EMOVED); /* the second of two */
    e.after = 10;
    e.state = 1;
    assert_int_equal(tsm_meta_edit(&m, &e, 1, 6, &err), TSM_OK);
    assert_int_equal(m.map.fence, 6);
    assert_int_equal(m.databases->placements->types.n, e.types.n);
    member.group *= 2; /* the first one was alone, and has checked nothing */
    assert_int_equal(tsm_meta_edit(&m, &member, 1, 7, &err), TSM_OK);
    assert_int_equal(m.databases->placements->types.n, 0);
    tsm_meta_release(&m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_type_holds_until_the_next),
        cmocka_unit_test(edits_are_compared_and_fenced),
    };
    return cmocka_run_group_tests_name("agreed_types", tests, NULL, NULL);
}
