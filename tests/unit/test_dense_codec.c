/* test_dense_codec.c: dense blocks come back to the bit, in whole and in part, and are small. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <math.h>

#include "base/alloc.h"
#include "codec/bins.h"
#include "codec/block.h"
#include "codec/dense.h"
#include "codec/vector.h"
#include "dense_data.h"

static const size_t sizes[] = {1, 2, 3, 15, 16, 17, 31, 32, 33, 257, 1000, 5000};
static struct tsm_values column, got;
static struct tsm_buf block;

/* The block gets memory of exactly its size, so that a sanitizer sees a read behind it. */
static void encode(void)
{
    struct tsm_buf b = {0};
    assert_int_equal(tsm_dense_encode(&b, &column, 0, column.n, NULL), TSM_OK);
    tsm_buf_release(&block);
    block = (struct tsm_buf){memcpy(tsm_alloc(b.len), b.data, b.len), b.len, b.len};
    tsm_buf_release(&b);
}

static int decode(size_t len)
{
    return tsm_block_decode(block.data, len, &got, NULL);
}

static void every_column_comes_back_and_every_form_is_used(void **state)
{
    unsigned forms = 0;
    (void)state;
    for (enum shape shape = 0; shape < SHAPES; shape++)
        for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++)
            for (enum pace pace = 0; pace < PACES; pace++) {
                struct tsm_block_info info;
                make_column(&column, shape, pace, sizes[i], 100 * i + pace);
                encode();
                assert_int_equal(decode(block.len), TSM_OK);
                assert_points(&got, &column, column.n);
                forms |= check_by_specification(block.data, block.len, &column);
                assert_int_equal(tsm_block_info(block.data, block.len, &info, NULL), TSM_OK);
                assert_int_equal(info.n, column.n);
                assert_int_equal(TSM_DENSE_HEAD + info.time_bytes + info.value_bytes, block.len);
            }
    assert_int_equal(forms, ALL_FORMS);
}

static void check_until(int64_t until, size_t n)
{
    assert_int_equal(tsm_block_decode_until(block.data, block.len, until, &got, NULL), TSM_OK);
    assert_points(&got, &column, n);
}

static void a_part_is_the_start_of_the_whole(void **state)
{
    (void)state;
    for (enum shape shape = 0; shape < SHAPES; shape++)
        for (enum pace pace = 0; pace < PACES; pace++) {
            make_column(&column, shape, pace, 300, shape);
            encode();
            for (size_t i = 0; i < column.n; i += i < 40 ? 1 : 37) {
                check_until(column.t[i], i + 1);
                if (column.t[i] > INT64_MIN)
                    check_until(column.t[i] - 1, i);
            }
            check_until(INT64_MAX, column.n);
            assert_int_equal(tsm_block_decode_times(block.data, block.len, &got, NULL), TSM_OK);
            assert_int_equal(got.n, column.n);
            assert_memory_equal(got.t, column.t, column.n * sizeof *got.t);
        }
}

static void regular_times_give_any_range(void **state)
{
    uint64_t seed = 1;
    (void)state;
    for (enum shape shape = 0; shape < STRING_EMPTY; shape++) {
        struct tsm_regular r;
        make_column(&column, shape, REGULAR, 200, shape);
        encode();
        const int64_t *t = column.t;
        size_t size = tsm_value_size(column.type);
        for (int round = 0; round < 50; round++) {
            size_t from = next_random(&seed) % 200, last = from + next_random(&seed) % (200 - from);
            assert_true(tsm_block_decode_regular(tsm_buf_view(&block), t[0], t[199],
                                                 t[from] - round % 2, t[last] + round % 3, &got,
                                                 &r));
            assert_int_equal(r.first, t[from]);
            assert_int_equal(r.step, t[1] - t[0]);
            assert_int_equal(r.n, last + 1 - from);
            assert_memory_equal(r.v, column.v.b + from * size, r.n * size);
        }
        make_column(&column, shape, JITTER, 200, shape);
        encode();
        assert_false(tsm_block_decode_regular(tsm_buf_view(&block), column.t[0], column.t[199],
                                              INT64_MIN, INT64_MAX, &got, &r));
    }
}

/* Few numbers are always read by the plain code. tsm_bins_apply() is plain code, too. */
static void vectors_give_what_the_plain_code_gives(void **state)
{
    enum { N = 203, FEW = TSM_VECTOR_LEAST - 1 };
    uint64_t seed = 2, v[N], want[N], out[N];
    (void)state;
    for (unsigned round = 0; round < 64 * 16; round++) {
        unsigned width = round / 16 + 1;
        uint64_t max = 0;
        for (size_t i = 0; i < N; i++) {
            uint64_t r = next_random(&seed);
            v[i] = r >> (64 - width) >> (round & 8 ? r % width : 0);
            max = v[i] > max ? v[i] : max;
        }
        struct tsm_bins bins = tsm_bins_choose(v, NULL, N, max);
        struct tsm_bins_map map = {round & 1, round & 2, next_random(&seed),
                                   round & 4 ? next_random(&seed) : 1, next_random(&seed)};
        if (max < TSM_BINS_MOST && width % 2 == 0)
            bins.n = 0;
        tsm_buf_reset(&block);
        tsm_bins_encode(&block, &bins, v, N);
        tsm_bins_apply(&map, memcpy(want, v, sizeof v), N);
        for (size_t n = FEW; n <= N; n += 47) {
            struct tsm_bytes in = {block.data, block.data + block.len, false};
            assert_true(tsm_bins_decode(&in, N, n, &map, out));
            assert_ptr_equal(in.p, in.end);
            assert_memory_equal(out, want, n * sizeof *out);
        }
    }
}

static void typical_data_are_small(void **state)
{
    static const struct {
        enum shape shape;
        enum pace pace;
        size_t most; /* bytes for 1000 points */
    } cases[] = {
        {INT_CONSTANT, REGULAR, 2},        {INT_STEADY, REGULAR, 4},
        {INT_CONSTANT, GAPS, 70},          {INT_CONSTANT, JITTER, 850},
        {INT_WALK, REGULAR, 600},          {INT_SPARSE, REGULAR, 110},
        {INT_MULTIPLES, REGULAR, 1270},    {INT_WORDS, REGULAR, 560},
        {UINT_NOISE, REGULAR, 8020},       {FLOAT_CONSTANT, REGULAR, 3},
        {FLOAT_CENTS, REGULAR, 600},       {FLOAT_SINGLES, REGULAR, 600},
        {FLOAT_EXCEPTIONS, REGULAR, 1400}, {FLOAT_NOISE, REGULAR, 8050},
        {BOOL_NOISE, REGULAR, 130},        {BOOL_RARE, REGULAR, 30},
        {STRING_WORDS, REGULAR, 290},      {STRING_LINES, REGULAR, 8000},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        make_column(&column, cases[i].shape, cases[i].pace, 1000, 7);
        encode();
        assert_in_range(block.len - TSM_DENSE_HEAD, 1, cases[i].most);
    }
}

static void the_example_of_the_specification(void **state)
{
    static const uint64_t cents[] = {2150, 2175, 2125, 2200};
    (void)state;
    tsm_values_reset(&column, TSM_FLOAT, 4);
    for (int i = 0; i < 4; i++)
        tsm_values_add(&column, i, (union tsm_value){.f = (double)cents[i] / 100});
    encode();
    assert_int_equal(block.len, TSM_DENSE_HEAD + 7);
    assert_memory_equal(block.data + TSM_DENSE_HEAD, "\x42\x18\x9a\x21\x19\x02\xc9", 7);
}

static void a_block_of_another_length_is_refused(void **state)
{
    (void)state;
    for (enum shape shape = 0; shape < SHAPES; shape++) {
        make_column(&column, shape, shape % PACES, 70, 3);
        encode();
        for (size_t len = 0; len < block.len; len++)
            assert_int_equal(decode(len), TSM_ECORRUPT);
        tsm_buf_byte(&block, 0);
        assert_int_equal(decode(block.len), TSM_ECORRUPT);
    }
}

static void times_must_be_those_of_the_head(void **state)
{
    (void)state;
    make_column(&column, INT_WALK, JITTER, 100, 4);
    encode();
    tsm_put_be64(block.data + 13, (uint64_t)column.t[99] - 1);
    assert_int_equal(decode(block.len), TSM_ECORRUPT);
    assert_int_equal(tsm_block_decode_until(block.data, block.len, column.t[5], &got, NULL),
                     TSM_ECORRUPT);
}

static void what_no_block_holds_is_refused(void **state)
{
    enum { N = 1 << 20, LONG = 4096 };
    static char text[LONG];
    (void)state;
    tsm_buf_reset(&block);
    make_column(&column, FLOAT_CENTS, REGULAR, 10, 5);
    column.v.f[9] = INFINITY;
    assert_int_equal(tsm_dense_encode(&block, &column, 0, 10, NULL), TSM_ELIMIT);
    column.v.f[9] = NAN;
    assert_int_equal(tsm_dense_encode(&block, &column, 0, 10, NULL), TSM_ELIMIT);
    assert_int_equal(tsm_dense_encode(&block, &column, 3, 3, NULL), TSM_ELIMIT);
    assert_int_equal(block.len, 0);

    /* One word, which comes to 4 GiB when the block has N points. */
    make_column(&column, STRING_EMPTY, REGULAR, N, 5);
    for (size_t i = 0; i < N; i++)
        column.v.s[i] = tsm_str(text, LONG);
    assert_int_equal(tsm_dense_encode(&block, &column, 0, N, NULL), TSM_ELIMIT);
    assert_int_equal(tsm_dense_encode(&block, &column, 0, 2, NULL), TSM_OK);
    struct tsm_block_parts b = {.type = TSM_STRING, .n = N - 1, .tmin = 1, .tmax = N - 1};
    tsm_dense_put_head(block.data, &b);
    assert_int_equal(decode(block.len), TSM_OK);
    b.n = b.tmax = N;
    tsm_dense_put_head(block.data, &b);
    assert_int_equal(decode(block.len), TSM_ECORRUPT);
}

static int release(void **state)
{
    (void)state;
    tsm_values_release(&column);
    tsm_values_release(&got);
    tsm_buf_release(&block);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_column_comes_back_and_every_form_is_used),
        cmocka_unit_test(a_part_is_the_start_of_the_whole),
        cmocka_unit_test(regular_times_give_any_range),
        cmocka_unit_test(vectors_give_what_the_plain_code_gives),
        cmocka_unit_test(typical_data_are_small),
        cmocka_unit_test(the_example_of_the_specification),
        cmocka_unit_test(a_block_of_another_length_is_refused),
        cmocka_unit_test(times_must_be_those_of_the_head),
        cmocka_unit_test(what_no_block_holds_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, release);
}
