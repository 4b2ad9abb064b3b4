/* tests/unit/test_value_sort.c: one place of a sort is what the whole sort would put there, ties
 * included. The faster ways to partition, merge and find a rank give what the plain ones do. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/alloc.h"
#include "query/expr/rank.h"
#include "query/expr/value_sort.h"

enum { ROUNDS = 3000, MOST = 5000 };

/* Values with many and with few ties; in order, against it, nearly in order, in none. */
static void fill(struct tsm_value_item *items, size_t n, unsigned *seed)
{
    static const int kinds[] = {2, 5, 100, 1000, 1000000};
    int most = kinds[(size_t)rand_r(seed) % (sizeof kinds / sizeof *kinds)],
        pattern = rand_r(seed) % 5;
    for (size_t i = 0; i < n; i++) {
        double any = rand_r(seed) % most;
        double v[] = {(double)(i % (size_t)most), -(double)(i / 3), (double)i + (i % 100 ? 0 : any),
                      any, any};
        items[i] = (struct tsm_value_item){.v.f = v[pattern], .ref = {0, (uint32_t)i}};
    }
}

static void one_place(void **state)
{
    (void)state;
    unsigned seed = 20200301;
    struct tsm_value_item *items = tsm_realloc_array(NULL, MOST, sizeof *items),
                          *sorted = tsm_realloc_array(NULL, MOST, sizeof *sorted),
                          *some = tsm_realloc_array(NULL, MOST, sizeof *some);
    for (int round = 0; round < ROUNDS; round++) {
        size_t n = 1 + (size_t)rand_r(&seed) % (round % 20 ? 200 : MOST);
        fill(items, n, &seed);
        memcpy(sorted, items, n * sizeof *items);
        tsm_sort_values(sorted, n, TSM_FLOAT, NULL);
        for (size_t i = 1; i < n; i++)
            assert_true(sorted[i - 1].v.f <= sorted[i].v.f);
        for (int i = 0; i < 3; i++) {
            size_t k = (size_t)rand_r(&seed) % n;
            memcpy(some, items, n * sizeof *items);
            tsm_sort_values_to(some, n, TSM_FLOAT, k);
            assert_int_equal(some[k].ref.row, sorted[k].ref.row);
        }
    }
    tsm_free(items);
    tsm_free(sorted);
    tsm_free(some);
}

static union tsm_num as_type(enum tsm_type type, double v)
{
    if (type == TSM_FLOAT)
        return (union tsm_num){.f = v / 7 + 0.0};
    return (union tsm_num){.u = (uint64_t)(int64_t)v + (type == TSM_UNSIGNED ? INT64_MAX : 0)};
}

static const enum tsm_type numbers[] = {TSM_UNSIGNED, TSM_FLOAT, TSM_INTEGER};

/* Unsigned values are not partitioned in blocks. */
static void same_exchanges(void **state)
{
    static struct tsm_value_item items[MOST], sorted[3][MOST];
    unsigned seed = 1;
    (void)state;
    for (int round = 0; round < 100; round++) {
        size_t n = 1 + (size_t)rand_r(&seed) % MOST;
        fill(items, n, &seed);
        for (size_t k = 0; k < 3; k++) {
            for (size_t i = 0; i < n; i++)
                sorted[k][i] = (struct tsm_value_item){as_type(numbers[k], items[i].v.f),
                                                       items[i].ref};
            tsm_sort_values(sorted[k], n, numbers[k], NULL);
            for (size_t i = 0; i < n; i++)
                assert_int_equal(sorted[k][i].ref.row, sorted[0][i].ref.row);
        }
    }
}

static bool never_less(void *ctx, struct tsm_row_ref x, struct tsm_row_ref y)
{
    (void)ctx, (void)x, (void)y;
    return false;
}

/* A merge that compares ties takes each row from the heap. */
static void merge_in_lockstep(void **state)
{
    enum { INPUTS = 40, TIMES = 150 };
    static int64_t t[INPUTS][TIMES];
    static struct tsm_row_ref got[INPUTS * TIMES], want[INPUTS * TIMES];
    struct tsm_merge_input in[INPUTS];
    unsigned seed = 2;
    (void)state;
    for (size_t round = 0; round < 400; round++) {
        size_t n = 1 + round / 2 % INPUTS, total = 0;
        for (size_t i = 0; i < n; total += in[i++].n) {
            int first = rand_r(&seed) % 16 ? 0 : rand_r(&seed) % TIMES;
            int end = rand_r(&seed) % 16 ? TIMES : rand_r(&seed) % TIMES;
            in[i] = (struct tsm_merge_input){t[i], 0};
            for (int time = first; time < end; time++)
                if (rand_r(&seed) % 700)
                    t[i][in[i].n++] = time;
        }
        tsm_merge_rows(in, n, round % 2, NULL, NULL, got, NULL);
        tsm_merge_rows(in, n, round % 2, never_less, NULL, want, NULL);
        assert_memory_equal(got, want, total * sizeof *got);
    }
}

/* The time of an item is its row. */
static void pass(struct tsm_rank *rank, const struct tsm_value_item *items, size_t n)
{
    for (size_t i = 0; i < n; i++)
        tsm_rank_add(rank, i % 3, 0, &(int64_t){items[i].ref.row}, &items[i].v, 1);
}

static void rank_in_passes(void **state)
{
    static struct tsm_value_item items[MOST];
    unsigned seed = 3;
    (void)state;
    for (int round = 0; round < 600; round++) {
        enum tsm_type type = numbers[round % 3];
        size_t n = 1 + (size_t)rand_r(&seed) % 1000, at = (size_t)rand_r(&seed) % n;
        struct tsm_rank *rank = tsm_rank_new(type, 3, (size_t)1 << round % 20);
        struct tsm_rank_found f;
        fill(items, n, &seed);
        for (size_t i = 0; i < n; i++)
            items[i].v = as_type(type, items[i].v.f - 40);
        union tsm_num sample[100]; /* a poor one, if the values are in order */
        for (size_t i = 0; i < 100; i++)
            sample[i] = items[i % n].v;
        if (rand_r(&seed) % 2)
            tsm_rank_guess(rank, sample, 100, (double)at / (double)n);
        do {
            pass(rank, items, n);
            assert_true(tsm_rank_narrow(rank, at));
        } while (!tsm_rank_result(rank, &f) || !f.located);
        assert_false(tsm_rank_narrow(rank, at)); /* after a pass that lacked values */
        tsm_rank_free(rank);
        size_t equal = 0;
        for (size_t i = 0; i < n; i++)
            if (items[i].v.u == f.v.u && equal++ == 0)
                assert_int_equal(f.t, i);
        assert_true(f.ambiguous == (equal > 1 || (type == TSM_FLOAT && f.v.f == 0)));
        tsm_sort_values(items, n, type, NULL);
        assert_int_equal(f.v.u, items[at].v.u);
        assert_true(at == 0 || f.before.u == items[at - 1].v.u);
    }
}

static void selection_is_a_place_of_the_sort(void **state)
{
    static struct tsm_value_item items[MOST];
    static union tsm_num v[MOST];
    unsigned seed = 4;
    (void)state;
    for (int round = 0; round < 600; round++) {
        enum tsm_type type = numbers[round % 3];
        size_t n = 1 + (size_t)rand_r(&seed) % (round % 2 ? 20 : 1000);
        size_t at = (size_t)rand_r(&seed) % n;
        uint64_t sum = 0;
        fill(items, n, &seed);
        for (size_t i = 0; i < n; i++) {
            v[i] = as_type(type, items[i].v.f - 40);
            if (type != TSM_FLOAT && round % 5 == 0 && i % 3)
                v[i].u = type == TSM_INTEGER ? INT64_MAX : UINT64_MAX;
            items[i].v = v[i];
            sum += v[i].u;
        }
        tsm_select_value(v, n, at, type);
        tsm_sort_values(items, n, type, NULL);
        assert_int_equal(v[at].u, items[at].v.u);
        for (size_t i = 0; i < n; sum -= v[i++].u)
            assert_false(i < at ? tsm_num_less(type, v[at], v[i])
                                : tsm_num_less(type, v[i], v[at]));
        assert_int_equal(sum, 0);
    }
}

/* Small and large tables, and integers inside and outside of the bitmap. */
static void a_set_keeps_each_value_once(void **state)
{
    enum { N = 60000, PIECE = 600 };
    static union tsm_num v[N], kept[N];
    static int64_t t[N], times[N], earliest[N];
    unsigned seed = 5;
    (void)state;
    for (int round = 0; round < 24; round++) {
        struct tsm_value_set set = {.type = numbers[round % 3], .any_time = round / 3 % 2};
        int kinds = round / 6 % 2 ? N : 700, apart = round / 12 ? 997 : 1;
        size_t different = 0;
        memset(earliest, 0, sizeof earliest);
        for (size_t i = 0; i < N; i++) {
            int x = rand_r(&seed) % kinds;
            v[i] = set.type == TSM_FLOAT ? (union tsm_num){.f = (x - 9) * apart}
                                         : (union tsm_num){.i = (int64_t)(x - 9) * apart};
            t[i] = 1 + rand_r(&seed) % 1000;
            different += !earliest[x];
            earliest[x] = earliest[x] && earliest[x] < t[i] ? earliest[x] : t[i];
        }
        for (size_t i = 0; i < N; i += PIECE)
            tsm_value_set_add(&set, t + i, v + i, PIECE, times, kept);
        assert_int_equal(set.n, different);
        for (size_t i = 0; i < set.n; i++) {
            int64_t x = (set.type == TSM_FLOAT ? (int64_t)kept[i].f : kept[i].i) / apart + 9;
            assert_true(set.any_time ? earliest[x] != 0 : times[i] == earliest[x]);
            earliest[x] = 0;
        }
        tsm_value_set_release(&set);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(one_place),
                                       cmocka_unit_test(same_exchanges),
                                       cmocka_unit_test(merge_in_lockstep),
                                       cmocka_unit_test(rank_in_passes),
                                       cmocka_unit_test(selection_is_a_place_of_the_sort),
                                       cmocka_unit_test(a_set_keeps_each_value_once)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
