/* tests/unit/test_meta_map.c: the map of a cluster with several groups; how groups follow it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <string.h>

#include "base/alloc.h"
#include "meta/meta_db.h"

/* Ids of groups (base/group_id.h). */
#define A UINT64_C(0xa00000001)
#define B UINT64_C(0xb00000001)
#define C UINT64_C(0xc00000001)

static struct tsm_map_edit of_member(uint64_t group, uint64_t node, const char *url, uint64_t free)
{
    return (struct tsm_map_edit){
        .kind = TSM_MAP_MEMBER, .group = group, .node = node, .url = tsm_str_of(url), .free = free};
}

static int edit(struct tsm_meta *m, struct tsm_map_edit e, int64_t now)
{
    /* as it goes through the log */
    struct tsm_buf b = {0};
    struct tsm_arena a = {0};
    struct tsm_map_edit back;
    tsm_map_edit_encode(&e, &b);
    assert_int_equal(tsm_map_edit_decode(tsm_buf_view(&b), &a, &back, NULL), TSM_OK);
    int rc = tsm_meta_edit(m, &back, now, 0, NULL);
    tsm_buf_release(&b);
    tsm_arena_release(&a);
    return rc;
}

static int place(struct tsm_meta *m, const char *name)
{
    struct tsm_str s = tsm_str_of(name);
    return edit(m,
                (struct tsm_map_edit){
                    .kind = TSM_MAP_PLACE, .database = TSM_STR("d"), .measurements = {&s, 1, 1}},
                9);
}

static int set(struct tsm_meta *m, const char *name, const char *tag, uint64_t *groups, size_t n)
{
    struct tsm_str s = tsm_str_of(name);
    return edit(m,
                (struct tsm_map_edit){.kind = TSM_MAP_SET,
                                      .database = TSM_STR("d"),
                                      .measurements = {&s, 1, 1},
                                      .tag = tsm_str_of(tag),
                                      .slots = {groups, n, n}},
                9);
}

static uint64_t group_of(const struct tsm_meta *m, const char *measurement)
{
    const struct tsm_placement *p = tsm_placement_find(&m->databases[0], tsm_str_of(measurement));
    return p ? p->slots.items[0] : 0;
}

static int tell_all(struct tsm_meta *m, uint64_t group)
{
    return edit(m, (struct tsm_map_edit){.kind = TSM_MAP_PLACE, .group = group}, 9);
}

static void make(struct tsm_meta *m)
{
    *m = (struct tsm_meta){.index = 1};
    assert_int_equal(tsm_meta_create_database(m, TSM_STR("d"), NULL, NULL), TSM_OK);
    assert_int_equal(edit(m, of_member(A, 1, "http://a1", 1000), 100), TSM_OK);
    assert_int_equal(edit(m, of_member(B, 4, "http://b1", 1000), 200), TSM_OK);
    assert_int_equal(tell_all(m, A), TSM_OK);
    assert_int_equal(place(m, "early"), TSM_EMOVED); /* B may have it */
    assert_int_equal(tell_all(m, B), TSM_OK);
}

/* The same after a way through a file. */
static void write_and_read(struct tsm_meta *m)
{
    struct tsm_buf b = {0}, again = {0};
    struct tsm_err err = {0};
    tsm_meta_encode_sealed(m, &b);
    tsm_meta_release(m);
    if (tsm_meta_decode(b.data, b.len, m, &err) != TSM_OK)
        fail_msg("%s", err.msg);
    tsm_meta_encode_sealed(m, &again);
    assert_true(tsm_str_eq(tsm_buf_view(&b), tsm_buf_view(&again)));
    tsm_buf_release(&b);
    tsm_buf_release(&again);
}

static void test_places(void **state)
{
    struct tsm_meta m;
    (void)state;
    make(&m);
    /* New measurements take turns, as long as the groups have the same room. */
    assert_int_equal(place(&m, "x"), TSM_OK);
    assert_int_equal(place(&m, "y"), TSM_OK);
    assert_int_equal(group_of(&m, "x") + group_of(&m, "y"), 3);
    /* Who has a group keeps it. */
    uint64_t had = group_of(&m, "x"), one = 1, two = 2, none = 7;
    assert_int_equal(edit(&m, of_member(had == 1 ? B : A, had == 1 ? 4 : 1, "u", 1 << 20), 300),
                     TSM_OK);
    assert_int_equal(place(&m, "x"), TSM_OK);
    assert_int_equal(group_of(&m, "x"), had);
    assert_int_equal(place(&m, "z"), TSM_OK);
    assert_int_equal(group_of(&m, "z"), 3 - had); /* it has more room now */
    /* A rule for new ones of the database. */
    assert_int_equal(set(&m, "", "", &one, 1), TSM_OK);
    for (char name[] = "a"; *name < 'h'; ++*name) {
        assert_int_equal(place(&m, name), TSM_OK);
        assert_int_equal(group_of(&m, name), 1);
    }
    assert_int_equal(set(&m, "x", "", &two, 1), TSM_OK);
    assert_int_equal(group_of(&m, "x"), 2);
    assert_int_equal(set(&m, "x", "", &none, 1), TSM_EQUERY);
    assert_int_equal(set(&m, "x", "host", &two, 1), TSM_EQUERY);
    write_and_read(&m);
    assert_int_equal(group_of(&m, "x"), 2);
    assert_int_equal(group_of(&m, "a"), 1);
    tsm_meta_release(&m);
}

static void test_slots(void **state)
{
    struct tsm_meta m;
    uint64_t groups[TSM_SLOTS];
    size_t seen[3] = {0};
    (void)state;
    make(&m);
    for (size_t i = 0; i < TSM_SLOTS; i++)
        groups[i] = 1 + i % 2;
    assert_int_equal(set(&m, "m", "host", groups, TSM_SLOTS), TSM_OK);
    write_and_read(&m);
    const struct tsm_placement *p = tsm_placement_find(&m.databases[0], TSM_STR("m"));
    assert_true(tsm_placement_has(p, 1) && tsm_placement_has(p, 2) && !tsm_placement_has(p, 3));
    for (int i = 0; i < 1000; i++) {
        struct tsm_str host = tsm_str((const char *)&i, sizeof i);
        seen[p->slots.items[tsm_placement_slot(p, host)]]++;
    }
    assert_true(seen[1] > 400 && seen[2] > 400);
    tsm_meta_release(&m);
}

static void test_forget(void **state)
{
    struct tsm_meta m;
    (void)state;
    make(&m);
    assert_int_equal(place(&m, "x"), TSM_OK);
    uint64_t had = group_of(&m, "x");
    struct tsm_map_edit e = {.kind = TSM_MAP_FORGET, .group = had};
    assert_int_equal(edit(&m, e, 400), TSM_EQUERY); /* it has x */
    e.group = 3 - had;
    assert_int_equal(edit(&m, e, 400), TSM_OK);
    assert_int_equal(m.map.ngroups, 1);
    /* Its number is not given again. */
    assert_int_equal(edit(&m, of_member(C, 9, "http://c1", 5), 500), TSM_OK);
    assert_int_equal(m.map.groups[1].number, 3);
    tsm_meta_release(&m);
}

static bool follow_at(struct tsm_meta *m, const struct tsm_meta *first, struct tsm_texts *names,
                      uint64_t index)
{
    static struct tsm_arena a;
    *names = (struct tsm_texts){0};
    tsm_arena_release(&a);
    if (tsm_meta_follow_check(m, first, NULL) != TSM_OK)
        return false;
    tsm_meta_follow_drops(m, first, &a, names);
    tsm_meta_follow(m, first, index);
    write_and_read(m);
    return true;
}

static bool follow(struct tsm_meta *m, const struct tsm_meta *first, struct tsm_texts *names)
{
    return follow_at(m, first, names, 0);
}

static void test_follow(void **state)
{
    struct tsm_meta first, m = {.index = 1};
    struct tsm_texts dropped;
    const struct tsm_rp_spec week = {.name = TSM_STR("week"),
                                     .duration = &(int64_t){604800000000000}};
    bool created;
    (void)state;
    make(&first);
    assert_int_equal(tsm_meta_create_database(&m, TSM_STR("own"), NULL, NULL), TSM_OK);
    assert_true(follow(&m, &first, &dropped));
    assert_false(follow(&m, &first, &dropped)); /* it is not newer */
    tsm_meta_group_for(&m, tsm_meta_rp(tsm_meta_database(&m, TSM_STR("d")), TSM_STR("")), 5,
                       &created);

    /* What changes there changes here; shards stay. */
    assert_int_equal(tsm_meta_create_rp(&first, TSM_STR("d"), &week, NULL), TSM_OK);
    assert_int_equal(tsm_meta_create_user(&first, TSM_STR("u"), TSM_STR("hash"), true, NULL),
                     TSM_OK);
    tsm_meta_map_changed(&first, 1000, 0);
    assert_true(follow(&m, &first, &dropped));
    assert_int_equal(dropped.n, 0);
    assert_non_null(tsm_meta_user(&m, TSM_STR("u")));
    const struct tsm_database *d = tsm_meta_database(&m, TSM_STR("d"));
    assert_int_equal(tsm_meta_rp(d, TSM_STR("week"))->duration, *week.duration);
    assert_int_equal(tsm_meta_rp(d, TSM_STR(""))->ngroups, 1);

    /* A policy that was dropped, and a database that was dropped and made again. */
    assert_int_equal(tsm_meta_drop_rp(&first, TSM_STR("d"), TSM_STR("week")), TSM_OK);
    tsm_meta_map_changed(&first, 2000, 0);
    assert_true(follow(&m, &first, &dropped));
    assert_int_equal(dropped.n, 2);
    assert_true(tsm_str_eq(dropped.items[1], TSM_STR("week")));
    assert_int_equal(tsm_meta_drop_database(&first, TSM_STR("d")), TSM_OK);
    tsm_meta_map_changed(&first, 3000, 0);
    assert_int_equal(tsm_meta_create_database(&first, TSM_STR("d"), NULL, NULL), TSM_OK);
    tsm_meta_map_changed(&first, 4000, 0);
    assert_true(follow(&m, &first, &dropped));
    assert_int_equal(dropped.n, 2);
    assert_int_equal(dropped.items[1].n, 0);
    d = tsm_meta_database(&m, TSM_STR("d"));
    assert_int_equal(tsm_meta_rp(d, TSM_STR(""))->ngroups, 0);
    assert_int_equal(d->created, 4000);
    assert_non_null(tsm_meta_database(&m, TSM_STR("own"))); /* nobody has dropped it */
    tsm_meta_release(&first);
    tsm_meta_release(&m);
}

/* Changes that are carried out again, on the state that they led to, change nothing for others. */
static void test_again(void **state)
{
    struct tsm_meta m;
    (void)state;
    make(&m);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(tsm_meta_drop_database(&m, TSM_STR("d")), TSM_OK);
        tsm_meta_map_changed(&m, 3000, 0);
        assert_int_equal(tsm_meta_create_database(&m, TSM_STR("d"), NULL, NULL), TSM_OK);
        tsm_meta_map_changed(&m, 4000, 0);
    }
    uint64_t created = m.databases[0].created;
    assert_int_equal(created, 4000);
    /* All members have the same version, also one that has applied some entries twice. */
    struct tsm_map_edit set = {.kind = TSM_MAP_SET,
                               .database = TSM_STR("d"),
                               .measurements = {&(struct tsm_str){"m", 1}, 1, 1},
                               .slots = {&m.map.groups[0].number, 1, 1}};
    for (uint64_t index = 98; index <= 100; index += 2)
        for (int i = 0; i < 2; i++) {
            assert_int_equal(tsm_meta_edit(&m, &set, 5000, index, NULL), TSM_OK);
            tsm_meta_map_changed(&m, 5000, index + 1);
        }
    assert_int_equal(tsm_meta_edit(&m, &set, 5000, 98, NULL), TSM_OK);
    assert_int_equal(m.map.version, 101);
    assert_int_equal(m.map.fence, 100);
    for (size_t i = 0; i < m.map.dropped.n; i++)
        assert_int_not_equal(m.map.dropped.items[i], created);
    tsm_meta_release(&m);
}

static int step(struct tsm_meta *m, uint64_t group, uint64_t after, uint64_t move)
{
    return edit(m,
                (struct tsm_map_edit){.kind = TSM_MAP_SET,
                                      .database = TSM_STR("d"),
                                      .measurements = {&(struct tsm_str){"m", 1}, 1, 1},
                                      .slots = {&group, 1, 1},
                                      .after = after,
                                      .move = move},
                9);
}

/* A group whose data came back as another group. */
static void test_heir(void **state)
{
    struct tsm_meta m;
    (void)state;
    make(&m);
    assert_int_equal(place(&m, "x"), TSM_OK);
    uint64_t had = group_of(&m, "x"), other = 3 - had, heir = 3;
    assert_int_equal(edit(&m, of_member(C, 9, "http://c1", 5), 100), TSM_OK);
    assert_int_equal(set(&m, "y", "host",
                         (uint64_t[TSM_SLOTS]){[0 ... 31] = heir, [32 ... 63] = other}, TSM_SLOTS),
                     TSM_OK);
    uint64_t fence = m.map.fence;
    struct tsm_map_edit e = {.kind = TSM_MAP_FORGET, .group = had, .slots = {&had, 1, 1}};
    assert_int_equal(edit(&m, e, 200), TSM_EQUERY); /* itself */
    e.slots.items = &heir;
    assert_int_equal(edit(&m, e, 200), TSM_OK);
    write_and_read(&m);
    assert_int_equal(m.map.ngroups, 2);
    assert_null(tsm_group_find(&m.map, heir));
    assert_true(tsm_group_find(&m.map, had)->id == C);
    assert_int_equal(group_of(&m, "x"), had);
    assert_int_equal(group_of(&m, "y"), had);
    assert_true(m.map.fence > fence);
    tsm_meta_release(&m);
}

/* A group that was made anew out of one member keeps its number. The members that were left behind
 * are refused. */
static void test_recovery(void **state)
{
    struct tsm_meta m;
    const uint64_t anew = A + 0x50001;
    (void)state;
    make(&m);
    assert_int_equal(edit(&m, of_member(A, 2, "http://a2", 1000), 100), TSM_OK);
    uint64_t number = m.map.groups[0].number;
    assert_int_equal(edit(&m, of_member(anew, 2, "http://a2", 1000), 200), TSM_OK);
    assert_int_equal(m.map.ngroups, 2);
    assert_int_equal(m.map.groups[0].number, number);
    assert_int_equal(m.map.groups[0].nmembers, 1);
    assert_int_equal(edit(&m, of_member(A, 1, "http://a1", 1000), 300), TSM_EQUERY);
    assert_int_equal(edit(&m, of_member(anew + 0x10000, 1, "http://a1", 1000), 300), TSM_EQUERY);
    assert_int_equal(m.map.groups[0].id, anew);
    assert_int_equal(m.map.ngroups, 2);
    tsm_meta_release(&m);
}

/* However many measurements move, a fence stays until a snapshot has the entries after it. */
static void test_many_fences(void **state)
{
    enum { MOVES = 1000, FIRST = 1000 };
    struct tsm_meta m;
    (void)state;
    make(&m);
    struct tsm_map_version old = {true, m.map.epoch, m.map.version};
    for (uint64_t i = 0; i < MOVES; i++) {
        tsm_map_forget_fences(&m.map, FIRST + 1);
        m.map.fence = m.map.version = FIRST + i;
        tsm_map_note_fence(&m.arena, &m.map, FIRST + i);
    }
    assert_true(tsm_map_version_was_old(&m.map, &old, FIRST + 2));
    size_t n = m.map.nfences;
    tsm_map_forget_fences(&m.map, FIRST + MOVES);
    assert_true(m.map.nfences < n / 2);
    assert_true(tsm_map_version_was_old(&m.map, &old, FIRST + MOVES));
    tsm_meta_release(&m);
}

/* A step that comes late, or twice, or is of somebody else's move, changes nothing. */
static void test_steps(void **state)
{
    struct tsm_meta m;
    (void)state;
    make(&m);
    uint64_t one = m.map.groups[0].number, two = m.map.groups[1].number;
    assert_int_equal(step(&m, one, 0, 10), TSM_OK);
    assert_int_equal(step(&m, one, 0, 20), TSM_EQUERY);
    assert_int_equal(step(&m, one, 10, 11), TSM_OK);
    assert_int_equal(step(&m, two, 11, 12), TSM_OK);
    assert_int_equal(step(&m, one, 10, 11), TSM_EQUERY);
    assert_int_equal(step(&m, two, 12, 0), TSM_OK);
    assert_int_equal(step(&m, one, 11, 12), TSM_EQUERY);
    const struct tsm_placement *p = tsm_placement_find(&m.databases[0], TSM_STR("m"));
    assert_int_equal(p->slots.items[0], two);
    assert_int_equal(p->move, 0);
    tsm_meta_release(&m);
}

/* Entries of the log meet the fences as of their place in it, also when meta.db is newer. */
static void test_fences(void **state)
{
    struct tsm_meta first, m = {.index = 1};
    struct tsm_texts dropped;
    (void)state;
    make(&first);
    assert_true(follow_at(&m, &first, &dropped, 50));
    struct tsm_map_version old = {true, m.map.epoch, m.map.version}, none = {0};
    assert_int_equal(step(&first, first.map.groups[0].number, 0, 10), TSM_OK);
    assert_true(follow_at(&m, &first, &dropped, 70));
    struct tsm_map_version new = {true, m.map.epoch, m.map.version};
    assert_int_equal(step(&first, first.map.groups[1].number, 10, 11), TSM_OK);
    assert_true(follow_at(&m, &first, &dropped, 90));
    assert_false(tsm_map_version_was_old(&m.map, &old, 10));
    assert_false(tsm_map_version_was_old(&m.map, &old, 60));
    assert_false(tsm_map_version_was_old(&m.map, &old, 70));
    assert_true(tsm_map_version_was_old(&m.map, &old, 71));
    assert_false(tsm_map_version_was_old(&m.map, &new, 90));
    assert_true(tsm_map_version_was_old(&m.map, &new, 91));
    assert_true(tsm_map_version_is_old(&m.map, &new));
    assert_false(tsm_map_version_was_old(&m.map, &none, 91)); /* who has no map means this group */
    tsm_meta_release(&first);
    tsm_meta_release(&m);
}

static int set_store(struct tsm_meta *m, const char *url, uint64_t state)
{
    return edit(
        m, (struct tsm_map_edit){.kind = TSM_MAP_STORE, .url = tsm_str_of(url), .state = state}, 9);
}

static void the_list_of_stores(void **state)
{
    (void)state;
    struct tsm_meta m = {0}, back = {0};
    struct tsm_buf b = {0};
    assert_int_equal(set_store(&m, "http://a", TSM_STORE_USED), TSM_OK);
    assert_int_equal(set_store(&m, "http://b", TSM_STORE_USED), TSM_OK);
    assert_int_equal(set_store(&m, "http://c", TSM_STORE_REPLACED), TSM_EQUERY);
    assert_int_equal(set_store(&m, "http://a", TSM_STORE_REPLACED), TSM_OK);
    assert_int_equal(m.map.version, 0); /* there is still no map */
    tsm_meta_encode_sealed(&m, &b);
    assert_int_equal(tsm_meta_decode(b.data, b.len, &back, NULL), TSM_OK);
    assert_int_equal(back.stores.n, 2);
    assert_int_equal(back.stores.items[0].state, TSM_STORE_REPLACED);
    assert_true(tsm_str_eq(back.stores.items[1].url, TSM_STR("http://b")));
    assert_int_equal(set_store(&back, "http://a", 0), TSM_OK);
    assert_int_equal(set_store(&back, "http://a", 0), TSM_EQUERY);
    assert_int_equal(back.stores.n, 1);
    tsm_buf_release(&b);
    tsm_meta_release(&m);
    tsm_meta_release(&back);
}

static void test_version(void **state)
{
    const struct tsm_group_map map = {.epoch = UINT64_MAX, .version = UINT64_MAX};
    char text[TSM_MAP_VERSION_SIZE];
    (void)state;
    tsm_map_version_print(&map, text);
    assert_string_equal(text, "18446744073709551615.18446744073709551615");
    struct tsm_map_version v = tsm_map_version_parse(tsm_str_of(text));
    assert_true(v.known && v.epoch == UINT64_MAX && v.version == UINT64_MAX);
    for (const char *const *p =
             (const char *const[]){"", ".", "1", "1.", ".1", "1.x", "-1.2", NULL};
         *p; p++)
        assert_false(tsm_map_version_parse(tsm_str_of(*p)).known);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_places),   cmocka_unit_test(test_slots),
        cmocka_unit_test(test_forget),   cmocka_unit_test(test_follow),
        cmocka_unit_test(test_again),    cmocka_unit_test(the_list_of_stores),
        cmocka_unit_test(test_version),  cmocka_unit_test(test_steps),
        cmocka_unit_test(test_fences),   cmocka_unit_test(test_heir),
        cmocka_unit_test(test_recovery), cmocka_unit_test(test_many_fences),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
