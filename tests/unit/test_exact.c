/* test_exact.c: exact sums are the same in every order, and nearest to the truth. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <float.h>
#include <math.h>
#include <stdlib.h>
#include <cmocka.h>

#include "base/exact.h"

enum { VALUES = 1000 };

static struct tsm_arena arena;

static double sum_of(const double *v, size_t n)
{
    struct tsm_exact s = {0};
    tsm_exact_add(&s, v, n, &arena);
    return tsm_exact_value(&s);
}

#define assert_sum(expected, ...)                                   \
    do {                                                            \
        const double v[] = {__VA_ARGS__};                           \
        assert_true(sum_of(v, sizeof v / sizeof *v) == (expected)); \
    } while (0)

static void known_sums(void **state)
{
    (void)state;
    assert_true(sum_of(NULL, 0) == 0);
    assert_sum(1.0, 0.1, 0.1, 0.1, 0.1, 0.1, 0.1, 0.1, 0.1, 0.1, 0.1);
    assert_sum(1.0, 1e100, 1.0, -1e100);
    assert_sum(1e-300, 1e300, 1e-300, 1.0, -1e300, -1.0);
    assert_sum(DBL_TRUE_MIN, DBL_MAX, DBL_TRUE_MIN, -DBL_MAX);
    assert_sum(-DBL_TRUE_MIN, 1.0, -DBL_TRUE_MIN, -1.0);
    assert_sum(DBL_MAX, DBL_MAX, DBL_MAX, -DBL_MAX); /* although it is too large on the way */
    assert_sum(INFINITY, DBL_MAX, DBL_MAX);
    assert_sum(-INFINITY, -DBL_MAX, -DBL_MAX, 1.0);
    assert_sum(INFINITY, 1.0, INFINITY, 2.0);
    const double opposite[] = {INFINITY, 1.0, -INFINITY}, none[] = {1.0, NAN};
    assert_true(isnan(sum_of(opposite, 3)));
    assert_true(isnan(sum_of(none, 2)));
    /* halfway between two doubles: the even one, unless the smallest part decides */
    assert_sum(0x1p53, 0x1p53, 1.0);
    assert_sum(0x1p53 + 2, 0x1p53, 1.0, DBL_TRUE_MIN);
    assert_sum(0x1p53 + 4, 0x1p53 + 2, 1.0);
    assert_sum(0x1p53 + 2, 0x1p53 + 2, 1.0, -DBL_TRUE_MIN);
}

/* Numbers of all sizes; some leave nearly nothing of each other. */
static void fill(double *v, int exponents)
{
    for (size_t i = 0; i < VALUES; i++) {
        int exponent = exponents ? rand() % (2 * exponents) - exponents : 0;
        v[i] = ldexp((double)rand() / 3 - (double)rand() / 7, exponent);
        if (i && rand() % 4 == 0)
            v[i] = -v[rand() % (int)i];
    }
}

static void shuffle(double *v)
{
    for (size_t i = VALUES; i > 1; i--) {
        size_t k = (size_t)rand() % i;
        double swap = v[i - 1];
        v[i - 1] = v[k];
        v[k] = swap;
    }
}

static void every_order_and_cut_is_the_same(void **state)
{
    (void)state;
    static const int exponents[] = {0, 5, 40, 100, 900};
    double v[VALUES], parts[64], others[64];
    srand(1);
    for (int round = 0; round < 200; round++) {
        fill(v, exponents[round % 5]);
        struct tsm_exact whole = {0};
        tsm_exact_add(&whole, v, VALUES, &arena);
        double sum = tsm_exact_value(&whole);
        size_t n = tsm_exact_parts(&whole, parts, 64);
        assert_true(n <= 64 && (n == 0 || parts[0] == sum));
        shuffle(v);
        struct tsm_exact all = {0}, running = {0};
        for (size_t from = 0, to; from < VALUES; from = to) {
            struct tsm_exact one = {0};
            to = from + 1 + (size_t)rand() % 100;
            to = to < VALUES ? to : VALUES;
            tsm_exact_add(&one, v + from, to - from, &arena);
            tsm_exact_join(&all, &one, &arena);
            tsm_exact_add(&running, v + from, to - from, &arena);
        }
        assert_int_equal(tsm_exact_parts(&running, others, 64), n);
        assert_memory_equal(parts, others, n * sizeof *parts);
        assert_true(tsm_exact_value(&all) == sum);
        assert_int_equal(tsm_exact_parts(&all, others, 64), n);
        assert_memory_equal(parts, others, n * sizeof *parts);
        struct tsm_exact again = {0}; /* the parts are all there is */
        tsm_exact_add(&again, parts, n, &arena);
        for (size_t i = 0; i < VALUES; i++)
            v[i] = -v[i];
        tsm_exact_add(&again, v, VALUES, &arena);
        assert_int_equal(tsm_exact_parts(&again, others, 64), 0);
    }
}

static void parts_are_limited(void **state)
{
    (void)state;
    const double v[] = {1.0, 0x1p-100, 0x1p-200, 0x1p-300};
    double parts[4];
    struct tsm_exact s = {0};
    tsm_exact_add(&s, v, 4, &arena);
    assert_int_equal(tsm_exact_parts(&s, parts, 3), SIZE_MAX);
    assert_int_equal(tsm_exact_parts(&s, parts, 4), 4);
    assert_memory_equal(parts, v, sizeof v);
    tsm_exact_add(&s, &(double){-INFINITY}, 1, &arena); /* to a sum that is wide */
    assert_true(tsm_exact_value(&s) == -INFINITY);
    assert_int_equal(tsm_exact_parts(&s, parts, 4), SIZE_MAX);
    const double large[] = {DBL_MAX, DBL_MAX};
    s = (struct tsm_exact){0};
    tsm_exact_add(&s, large, 2, &arena);
    assert_int_equal(tsm_exact_parts(&s, parts, 4), SIZE_MAX);
}

static void integers(void **state)
{
    (void)state;
    struct tsm_exact s = {0};
    tsm_exact_add_integer(&s, 0, UINT64_MAX, &arena);
    tsm_exact_add_integer(&s, -1, 2, &arena); /* 2 - 2^64 */
    assert_true(tsm_exact_value(&s) == 1.0);
    tsm_exact_add_integer(&s, 1 << 20, 1, &arena);
    tsm_exact_add_integer(&s, -(1 << 20), 0, &arena);
    assert_true(tsm_exact_value(&s) == 2.0);
}

static int release(void **state)
{
    (void)state;
    tsm_arena_release(&arena);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(known_sums),
        cmocka_unit_test(every_order_and_cut_is_the_same),
        cmocka_unit_test(parts_are_limited),
        cmocka_unit_test(integers),
    };
    return cmocka_run_group_tests(tests, NULL, release);
}
