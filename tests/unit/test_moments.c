/* test_moments.c: standard deviations that rounded sums get wrong, in any order of values. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <float.h>
#include <math.h>
#include <stdlib.h>

#include "query/expr/functions.h"

enum { SIDE = 700, N = 2 * SIDE + 1 };

static double deviation(enum tsm_type type, const void *v, size_t n)
{
    struct tsm_moments m = {0};
    struct tsm_arena a = {0};
    tsm_moments_add(&m, type, v, n, &a);
    double d = tsm_moments_deviation(&m);
    tsm_arena_release(&a);
    return d;
}

/* One value in the middle, and equally many at a distance on each side: that is the deviation. */
static void check_floats(double middle, double distance)
{
    double v[N] = {middle};
    for (size_t i = 1; i < N; i++)
        v[i] = i % 2 ? middle - distance : middle + distance;
    assert_true(deviation(TSM_FLOAT, v, 3) == distance);
    assert_true(deviation(TSM_FLOAT, v, N) == distance);
}

static void check_integers(enum tsm_type type, uint64_t middle, uint64_t distance)
{
    uint64_t v[N] = {middle};
    for (size_t i = 1; i < N; i++)
        v[i] = i % 2 ? middle - distance : middle + distance;
    assert_true(deviation(type, v, N) == (double)distance);
}

static void known_values(void **state)
{
    (void)state;
    check_floats(1e9, 0x1p-23);
    check_floats(0.1, 0);
    check_floats(-0.0, 0);
    check_floats(-DBL_MAX, 0);
    for (int exponent = -1074; exponent <= 1023; exponent++) {
        check_floats(0, ldexp(1, exponent));
        if (exponent <= 1023 - 52)
            check_floats(ldexp(-0x1.fedcba9876543p52, exponent), ldexp(3, exponent));
    }
    check_integers(TSM_INTEGER, INT64_MAX - 1, 1);
    check_integers(TSM_INTEGER, (uint64_t)INT64_MIN + 3, 3);
    check_integers(TSM_INTEGER, 0, INT64_MAX);
    check_integers(TSM_UNSIGNED, UINT64_MAX - 5, 5);
    assert_true(isnan(deviation(TSM_FLOAT, (double[]){1}, 1)));
    assert_true(isnan(deviation(TSM_FLOAT, (double[]){1, 2, INFINITY}, 3)));
    assert_true(deviation(TSM_FLOAT, (double[]){1, 3, NAN, 5}, 4) == 2);
    assert_true(isnan(deviation(TSM_FLOAT, (double[]){NAN, 2}, 2)));
    assert_true(deviation(TSM_FLOAT, (double[]){NAN, NAN}, 2) == 0);
}

static double in_two_passes(const double *v, size_t n)
{
    long double mean = 0, squares = 0;
    for (size_t i = 0; i < n; i++)
        mean += (long double)v[i] / n;
    for (size_t i = 0; i < n; i++)
        squares += (v[i] - mean) * (v[i] - mean);
    return (double)sqrtl(squares / (n - 1));
}

/* Backwards, and in packed pieces that are too short for vectors. */
static double in_pieces(const double *v, size_t n, unsigned *seed)
{
    struct tsm_moments all = {0};
    struct tsm_arena a = {0};
    for (size_t some; n; n -= some) {
        struct tsm_moments piece = {0};
        some = 1 + (size_t)rand_r(seed) % (n < 12 ? n : 12);
        tsm_moments_add(&piece, TSM_FLOAT, v + n - some, some, &a);
        struct tsm_str packed = tsm_moments_pack(&piece, &a);
        assert_false(tsm_moments_join_packed(&all, tsm_str(packed.p, packed.n - 1), some, &a));
        assert_true(tsm_moments_join_packed(&all, packed, some, &a));
    }
    double d = tsm_moments_deviation(&all);
    tsm_arena_release(&a);
    return d;
}

static void mixed_magnitudes(void **state)
{
    static const int widths[] = {1, 12, 30, 200, 2000};
    unsigned seed = 56;
    double v[N];
    (void)state;
    for (int round = 0; round < 300; round++) {
        int width = widths[round % 5], least = -1030 + rand_r(&seed) % (2020 - width);
        size_t n = 2 + (size_t)rand_r(&seed) % (N - 1);
        for (size_t i = 0; i < n; i++) {
            double digits = rand_r(&seed) / 7.0 - 1e8;
            v[i] = ldexp(digits, least + rand_r(&seed) % width);
        }
        double d = deviation(TSM_FLOAT, v, n);
        assert_true(fabs(d / in_two_passes(v, n) - 1) <= 2 * DBL_EPSILON);
        assert_true(d == in_pieces(v, n, &seed));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(known_values),
                                       cmocka_unit_test(mixed_magnitudes)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
