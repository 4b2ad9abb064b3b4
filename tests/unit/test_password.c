/* tests/unit/test_password.c: bcrypt, as InfluxDB has it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "api/password_cache.h"
#include "query/change/password.h"

#include "base/banned.h"

static void check_influxd(void **state)
{
    (void)state;
    /* By golang.org/x/crypto/bcrypt, as in a meta.db of influxd 1.6.7. */
    static const struct {
        const char *password, *hash;
    } cases[] = {
        {"secret", "$2a$10$ehvMVPUxgbTiki5gnaDLt.33H3PC03FP4MWvhP.qFeYKtWr7G.wMy"},
        {"", "$2a$10$ZcCIVNxjhQpaBP6FKbSqLeFetHXNDPhTzKlOX7A.SI56ur1AYRhRS"},
        {"pässwörd 日本", "$2a$10$KS3YjENgvT/uJ.tx9XhrOe.iugavQnaVNi9xSmtrdMto5C1zwW3zi"},
        {"xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx",
         "$2a$10$Thmxz7ds5fuXIW03U4mh/uhm53v8zJa1H0ZX/GvkwFadKZihs1OZ."},
        {"\\ ' \" $2a$", "$2a$10$z0/lTZQ0x2RwbFH6dNrti.N6NhzRbrrNP7953.LEeC6ZVkntPIPcq"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct tsm_str hash = tsm_str_of(cases[i].hash);
        assert_true(tsm_password_check(tsm_str_of(cases[i].password), hash));
        assert_false(tsm_password_check(TSM_STR("another"), hash));
        assert_false(
            tsm_password_check(tsm_str_of(cases[i].password), tsm_str(hash.p, hash.n - 1)));
    }
}

static void own_hashes(void **state)
{
    (void)state;
    static const char *const passwords[] = {"", "x", "pass word", "p\xc3\xa4ss", "\xff\xa3", "'\""};
    for (size_t i = 0; i < sizeof passwords / sizeof *passwords; i++) {
        struct tsm_buf hash = {0}, other = {0};
        struct tsm_str password = tsm_str_of(passwords[i]);
        assert_int_equal(tsm_password_hash(password, 4, &hash, NULL), TSM_OK);
        assert_int_equal(tsm_password_hash(password, 4, &other, NULL), TSM_OK);
        assert_int_equal(hash.len, 60);
        assert_true(tsm_str_starts(tsm_buf_view(&hash), TSM_STR("$2a$04$")));
        assert_false(tsm_str_eq(tsm_buf_view(&hash), tsm_buf_view(&other))); /* salted */
        assert_true(tsm_password_check(password, tsm_buf_view(&hash)));
        assert_false(tsm_password_check(TSM_STR("y"), tsm_buf_view(&hash)));
        tsm_buf_release(&hash);
        tsm_buf_release(&other);
    }
    struct tsm_buf hash = {0};
    assert_int_equal(tsm_password_hash(TSM_STR("a\0b"), 4, &hash, NULL), TSM_EQUERY);
    assert_int_equal(hash.len, 0);
}

/* Whatever stands in a meta.db: no password fits, and nothing breaks. */
static void odd_hashes(void **state)
{
    (void)state;
    static const char *const hashes[] = {
        "",
        "x",
        "$",
        "$2",
        "$2a",
        "$2a$",
        "$2a$04",
        "$2a$04$",
        "$1$aaaaaaaa$bbbbbbbbbbbbbbbbbbbbbb",
        "*0",
        "$2a$99$RRRRRRRRRRRRRRRRRRRRRuRRRRRRRRRRRRRRRRRRRRRRRRRRRRRRR",
    };
    for (size_t i = 0; i < sizeof hashes / sizeof *hashes; i++)
        for (size_t k = 0; k < 2; k++)
            assert_false(tsm_password_check(k ? TSM_STR("") : TSM_STR("x"), tsm_str_of(hashes[i])));
    char longest[400];
    memset(longest, 'x', sizeof longest);
    memcpy(longest, "$2a$04$", 7);
    assert_false(tsm_password_check(TSM_STR("x"), tsm_str(longest, sizeof longest)));
}

static void cache_keeps_all_users(void **state)
{
    (void)state;
    enum { USERS = 10000 };
    struct tsm_arena a = {0};
    struct tsm_user *u = tsm_arena_calloc(&a, USERS * sizeof *u);
    struct tsm_meta m = {.users = u, .nusers = USERS};
    struct tsm_password_cache *c = tsm_password_cache_new();
    for (size_t i = 0; i < USERS; i++) {
        u[i].name = tsm_str_of(tsm_arena_printf(&a, "device%zu", i));
        u[i].hash = TSM_STR("old");
        tsm_password_cache_add(c, &m, &u[i], u[i].name);
    }
    for (size_t i = 0; i < USERS; i++) {
        assert_true(tsm_password_cache_has(c, &u[i], u[i].name));
        assert_false(tsm_password_cache_has(c, &u[i], u[(i + 1) % USERS].name));
    }
    u->hash = TSM_STR("new");
    assert_false(tsm_password_cache_has(c, u, u->name));
    m.nusers = 2;
    tsm_password_cache_add(c, &m, u, TSM_STR("changed"));
    assert_true(tsm_password_cache_has(c, u, TSM_STR("changed")));
    assert_true(tsm_password_cache_has(c, &u[1], u[1].name));
    assert_false(tsm_password_cache_has(c, &u[2], u[2].name));
    tsm_password_cache_free(c);
    tsm_arena_release(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(check_influxd),
        cmocka_unit_test(own_hashes),
        cmocka_unit_test(odd_hashes),
        cmocka_unit_test(cache_keeps_all_users),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
