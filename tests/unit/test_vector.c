/*
 * test_vector.c: code with vectors gives the same bits as the plain code. Few values always take
 * the plain way, so each function is asked for all values at once, and for one after the other.
 */
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/alloc.h"
#include "base/bytes.h"
#include "base/exact.h"
#include "codec/extreme.h"
#include "codec/simple8b.h"
#include "codec/summary.h"
#include "codec/vector.h"
#include "query/expr/eval.h"

enum { ROUNDS = 3000, MOST = 300 };

static const enum tsm_type types[] = {TSM_FLOAT, TSM_INTEGER, TSM_UNSIGNED};
static uint64_t seed = 1;

static uint64_t any_word(void)
{
    uint64_t x = seed += 0x9e3779b97f4a7c15;
    x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9;
    x = (x ^ x >> 27) * 0x94d049bb133111eb;
    return x ^ x >> 31;
}

static size_t below(size_t n)
{
    return any_word() % n;
}

static uint64_t bits_of(double f)
{
    uint64_t u;
    memcpy(&u, &f, sizeof u);
    return u;
}

/* kind 0: few different ones; 1: at the ends of the type; 2: as sensors have them; 3: any. */
static uint64_t any_value(enum tsm_type type, size_t kind)
{
    static const double floats[] = {0.0, -0.0, 5e-324, -5e-324, 1.7e308, -1.7e308, 0x1p53, -0x1p53};
    static const uint64_t ends[] = {0, INT64_MAX, UINT32_MAX, UINT64_C(1) << 53,
                                    -(INT64_C(1) << 53)};
    int64_t small = (int64_t)below(kind ? 200001 : 5) - (kind ? 100000 : 2);
    if (kind == 1)
        return type == TSM_FLOAT ? bits_of(floats[below(8)]) : ends[below(5)] + below(5) - 2;
    if (kind == 3)
        return any_word() & ~(type == TSM_FLOAT ? UINT64_C(1) << 52 : 0); /* finite */
    return type == TSM_FLOAT ? bits_of((double)small / (kind ? 100 : 2)) : (uint64_t)small;
}

/* Exactly n, so that a sanitizer sees what is read behind them. */
static void *any_values(enum tsm_type type, size_t kind, size_t n)
{
    char *v = tsm_alloc(8 * n);
    for (size_t i = 0; i < n; i++)
        memcpy(v + 8 * i, &(uint64_t){any_value(type, kind)}, 8);
    return v;
}

static int need_vectors(void **state)
{
    (void)state;
    if (!tsm_has_vectors())
        print_message("this processor has no vectors: only the plain code runs\n");
    assert_false(tsm_vector_pays(8));
    return 0;
}

/* Any bits are a word, also those that no encoder writes. */
static void unpacking(void **state)
{
    (void)state;
    for (size_t round = 0; round < ROUNDS; round++) {
        size_t len = 8 * (1 + below(40)), least = below(16), selectors = 1 + below(16 - least);
        uint8_t *p = tsm_alloc(len);
        for (size_t i = 0; i < len; i += 8) {
            uint64_t bits = below(4)   ? any_word()
                            : below(2) ? 0xaaaaaaaaaaaaaaaa >> below(2)
                                       : -below(2);
            tsm_put_be64(p + i, (least + below(selectors)) << 60 | (bits & TSM_SIMPLE8B_MAX));
        }
        size_t n = tsm_simple8b_count(p, len);
        uint64_t base = any_word(), *want = tsm_alloc(8 * n), *got = tsm_calloc(n + 4, 8);
        tsm_simple8b_decode_zigzag_sums(p, len, base, got);
        for (size_t i = 0, at = 0; i < len; at += tsm_simple8b_count(p + i, 8), i += 8)
            tsm_simple8b_decode_zigzag_sums(p + i, 8, at ? want[at - 1] : base, want + at);
        assert_memory_equal(got, want, 8 * n);
        assert_int_equal(got[n] | got[n + 1] | got[n + 2] | got[n + 3], 0);
        tsm_free(got);
        tsm_free(want);
        tsm_free(p);
    }
}

static void sums_of_integers(void **state)
{
    (void)state;
    for (size_t round = 0; round < ROUNDS; round++) {
        size_t n = 1 + below(MOST);
        uint64_t *v = any_values(TSM_INTEGER, below(4), n), low;
        int64_t high;
        unsigned __int128 want = 0;
        for (size_t i = 0; i < n; i++) {
            tsm_sum_integers(v + i, 1, round % 2, &high, &low);
            want += (unsigned __int128)high << 64 | low;
        }
        tsm_sum_integers(v, n, round % 2, &high, &low);
        assert_int_equal(low, (uint64_t)want);
        assert_int_equal(high, (uint64_t)(want >> 64));
        tsm_free(v);
    }
}

static void sums_of_floats(void **state)
{
    (void)state;
    for (size_t round = 0; round < ROUNDS / 3; round++) {
        enum { PARTS = 40 };
        size_t n = 1 + below(MOST);
        double *v = any_values(TSM_FLOAT, below(4), n), parts[2][PARTS] = {{0}};
        struct tsm_exact want = {0}, got = {0};
        struct tsm_arena a = {0};
        if (below(3) == 0) /* mostly, two doubles cannot hold the sum then */
            v[below(n)] = below(8) ? ldexp(1.1, (int)below(400) - 200) : INFINITY;
        for (size_t i = 0; i < n; i++)
            tsm_exact_add(&want, v + i, 1, &a);
        size_t first = below(n);
        tsm_exact_add(&got, v, first, &a);
        tsm_exact_add(&got, v + first, n - first, &a);
        assert_int_equal(bits_of(tsm_exact_value(&got)), bits_of(tsm_exact_value(&want)));
        assert_int_equal(tsm_exact_parts(&got, parts[0], PARTS),
                         tsm_exact_parts(&want, parts[1], PARTS));
        assert_memory_equal(parts[0], parts[1], sizeof parts[0]);
        tsm_arena_release(&a);
        tsm_free(v);
    }
}

static void extremes(void **state)
{
    (void)state;
    for (size_t round = 0; round < ROUNDS; round++) {
        enum tsm_type type = types[below(3)];
        size_t (*find)(enum tsm_type, const void *, size_t) = round % 2 ? tsm_find_max
                                                                        : tsm_find_min;
        size_t n = 1 + below(round % 3 ? 40 : MOST), want = 0;
        char *v = any_values(type, below(4), n), *two = tsm_alloc(16);
        for (size_t i = 1; i < n; i++) {
            memcpy(two, v + 8 * want, 8);
            memcpy(two + 8, v + 8 * i, 8);
            want = find(type, two, 2) ? i : want;
        }
        assert_int_equal(find(type, v, n), want);
        tsm_free(two);
        tsm_free(v);
    }
}

/* The inputs are named x and y. */
static size_t input_of(void *ctx, const struct tsm_expr *e, enum tsm_type *type)
{
    size_t i = e->u.var.name.p[0] == 'y';
    *type = ((const struct tsm_cells *)ctx)[i].type;
    return i;
}

static struct tsm_expr *variable(struct tsm_arena *a, const char *name)
{
    struct tsm_expr *e = tsm_expr_new(a, TSM_EXPR_VAR);
    e->u.var.name = tsm_str_of(name);
    return e;
}

static struct tsm_expr *constant(struct tsm_arena *a, enum tsm_type type, const void *v)
{
    struct tsm_expr *e = tsm_expr_new(a, type == TSM_FLOAT     ? TSM_EXPR_NUMBER
                                         : type == TSM_INTEGER ? TSM_EXPR_INTEGER
                                                               : TSM_EXPR_UNSIGNED);
    memcpy(&e->u, v, 8);
    return e;
}

/* Here the plain way is a comparison with a column that has the constant in each row. */
static void filters(void **state)
{
    static const enum tsm_token ops[] = {TSM_TOK_EQ,  TSM_TOK_NEQ, TSM_TOK_LT,
                                         TSM_TOK_LTE, TSM_TOK_GT,  TSM_TOK_GTE};
    (void)state;
    for (size_t round = 0; round < ROUNDS; round++) {
        size_t n = 1 + below(MOST), kind = below(4), counts[2], set = 0;
        struct tsm_cells in[2] = {{.type = types[below(3)]}, {.type = types[below(3)]}};
        char *x = any_values(in[0].type, kind, n), *y = any_values(in[1].type, kind, n);
        if (in[0].type == TSM_FLOAT)
            memcpy(x + 8 * below(n), &(double){below(2) ? NAN : -INFINITY}, 8);
        for (size_t i = 1; i < n; i++)
            memcpy(y + 8 * i, y, 8);
        in[0].v.p = x;
        in[1].v.p = y;
        struct tsm_arena a = {0};
        struct tsm_expr *right[2] = {constant(&a, in[1].type, y), variable(&a, "y")};
        uint8_t masks[2][MOST];
        for (size_t k = 0; k < 2; k++) {
            struct tsm_program_space *space = tsm_program_space_new();
            struct tsm_expr *e = tsm_expr_binary(&a, ops[round % 6], variable(&a, "x"), right[k]);
            struct tsm_expr_program *p = tsm_program_new(&a, e, TSM_RULES_FIELDS, input_of, in);
            assert_int_equal(tsm_program_filter(p, space, NULL, in, n, masks[k], &counts[k], NULL),
                             TSM_OK);
            tsm_program_space_free(space);
        }
        assert_memory_equal(masks[0], masks[1], n);
        for (size_t i = 0; i < n; i++)
            set += masks[1][i];
        assert_int_equal(counts[0], set);
        tsm_arena_release(&a);
        tsm_free(x);
        tsm_free(y);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(unpacking), cmocka_unit_test(sums_of_integers),
        cmocka_unit_test(sums_of_floats), cmocka_unit_test(extremes), cmocka_unit_test(filters)};
    return cmocka_run_group_tests(tests, need_vectors, NULL);
}
