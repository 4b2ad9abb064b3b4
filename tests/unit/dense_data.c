/* tests/unit/dense_data.c: see dense_data.h. */
#include "dense_data.h"

#include <setjmp.h>
#include <stdarg.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <zstd.h>

#include "base/alloc.h"
#include "codec/block.h"

#define SIGN (UINT64_C(1) << 63)
#define SECOND INT64_C(1000000000)
#define ONE_OF(list, r) (list)[(r) % (sizeof(list) / sizeof(list)[0])]

/* ---- columns --------------------------------------------------------------------------------- */

uint64_t next_random(uint64_t *state)
{
    *state = *state * UINT64_C(0xd1342543de82ef95) + 1;
    uint64_t x = (*state ^ *state >> 32) * UINT64_C(0x9e3779b97f4a7c15);
    return x ^ x >> 29;
}

static uint64_t cents(uint64_t digits, bool single)
{
    char text[32];
    snprintf(text, sizeof text, "%llde-2", (long long)digits);
    union tsm_value v = {.f = single ? (double)strtof(text, NULL) : strtod(text, NULL)};
    return v.u;
}

static uint64_t finite_bits(uint64_t bits)
{
    return (bits >> 52 & 0x7ff) == 0x7ff ? bits ^ SIGN >> 1 : bits;
}

/* r: a random number. walk: a sum of small random steps. */
static uint64_t number_of(enum shape shape, uint64_t i, uint64_t r, uint64_t walk)
{
    static const uint64_t integers[] = {0, 1, UINT64_MAX, SIGN, SIGN - 1, SIGN + 1, UINT64_MAX - 1};
    static const uint64_t floats[] = {0,
                                      SIGN,
                                      1,
                                      SIGN + 1,
                                      0x000fffffffffffff,
                                      0x0010000000000000,
                                      0x7fefffffffffffff,
                                      0xffefffffffffffff,
                                      0x4320000000000000,
                                      0x431ffffffffffffc,
                                      0xc31ffffffffffff8,
                                      0x4340000000000000,
                                      0x3ff0000000000000};
    uint64_t word = r % 9;
    switch (shape) {
    case INT_CONSTANT:
        return (uint64_t)-42;
    case INT_STEADY:
        return 1000 + 7 * i;
    case INT_SQUARES:
        return 1000 * i * i;
    case INT_CURVE:
        return 1000 * i * i + r % 3;
    case INT_WALK:
        return walk;
    case INT_HALVING:
        return (uint64_t)__builtin_ctzll(r | 1 << 12);
    case INT_SKEWED:
        return r >> 48 >> r % 16;
    case INT_SPARSE:
        return r % 40 ? 0 : r >> 50;
    case INT_MULTIPLES:
        return r % 1000 * 12288;
    case INT_WORDS:
        return next_random(&word);
    case INT_EXTREMES:
    case UINT_EXTREMES:
        return ONE_OF(integers, r) ^ (shape == UINT_EXTREMES ? r >> 56 : 0);
    case UINT_WIDTHS:
        return r >> r % 64;
    case FLOAT_CONSTANT:
        return cents(150, false);
    case FLOAT_CENTS:
    case FLOAT_SINGLES:
        return cents(walk, shape == FLOAT_SINGLES);
    case FLOAT_EXCEPTIONS:
        return r % 50 > 1 ? cents(walk, false) : r % 50 ? ONE_OF(floats, r >> 8) : finite_bits(r);
    case FLOAT_NOISE:
        return finite_bits(r);
    case FLOAT_POSITIVE:
        return UINT64_C(0x7000000000000000) | r >> 12;
    case FLOAT_WORDS:
        return finite_bits(next_random(&word));
    case FLOAT_EXTREMES:
        return ONE_OF(floats, r);
    case BOOL_NOISE:
        return r % 2;
    case BOOL_RARE:
        return r % 100 != 0;
    default:
        return r;
    }
}

static void make_string(struct tsm_buf *s, enum shape shape, size_t i, uint64_t r)
{
    static const char *const words[] = {"ok", "", "warning", "\xff\x01"};
    tsm_buf_reset(s);
    tsm_buf_room(s, 1);
    if (shape == STRING_WORDS)
        tsm_buf_puts(s, ONE_OF(words, r));
    if (shape == STRING_SHORT && i < 100)
        tsm_buf_byte(s, (uint8_t)i);
    if (shape == STRING_LINES)
        tsm_buf_printf(s, "GET /items/%u took %u ms", (unsigned)(r >> 48), (unsigned)(r % 90));
    for (size_t k = 0; shape == STRING_LONG && i % 500 == 0 && k < 70000 + i; k++)
        tsm_buf_byte(s, (uint8_t)(k % 251));
}

static int64_t time_of(enum pace pace, size_t i, size_t n, int64_t before, uint64_t r)
{
    int64_t on_time = (1700000000 + 10 * (int64_t)i) * SECOND;
    if (pace == WHOLE_RANGE)
        return i == 0       ? INT64_MIN
               : i + 1 == n ? INT64_MAX
                            : (int64_t)(SIGN + UINT64_MAX / n * i + r % 1000);
    if (pace == GAPS && i > 0)
        return before + (int64_t)(r % 30 ? 1 : 2 + r % 7) * 10 * SECOND;
    return on_time + (pace == JITTER ? (int64_t)(r % 50) * 1000000 : 0);
}

void make_column(struct tsm_values *c, enum shape shape, enum pace pace, size_t n, uint64_t seed)
{
    enum tsm_type type = shape >= STRING_EMPTY     ? TSM_STRING
                         : shape >= BOOL_NOISE     ? TSM_BOOLEAN
                         : shape >= FLOAT_CONSTANT ? TSM_FLOAT
                         : shape >= UINT_NOISE     ? TSM_UNSIGNED
                                                   : TSM_INTEGER;
    struct tsm_buf text = {0};
    uint64_t walk = 2000, clock = ~seed;
    int64_t t = 0;
    tsm_values_reset(c, type, n);
    for (size_t i = 0; i < n; i++) {
        uint64_t r = next_random(&seed);
        walk += (r >> 20) % 11 + (r >> 40) % 11 - 10;
        union tsm_value v = {.u = number_of(shape, i, r, walk)};
        if (type == TSM_BOOLEAN)
            v = (union tsm_value){.b = v.u != 0};
        if (type == TSM_STRING) {
            make_string(&text, shape, i, r);
            v.s = tsm_buf_view(&text);
        }
        t = time_of(pace, i, n, t, next_random(&clock));
        tsm_values_add(c, t, v);
    }
    tsm_buf_release(&text);
}

void assert_points(const struct tsm_values *got, const struct tsm_values *want, size_t n)
{
    assert_int_equal(got->type, want->type);
    assert_int_equal(got->n, n);
    assert_true(n == 0 || memcmp(got->t, want->t, n * sizeof *got->t) == 0);
    if (n && got->type != TSM_STRING)
        assert_true(memcmp(got->v.p, want->v.p, n * tsm_value_size(got->type)) == 0);
    for (size_t i = 0; got->type == TSM_STRING && i < n; i++)
        assert_true(tsm_str_eq(got->v.s[i], want->v.s[i]));
}

/* ---- files ----------------------------------------------------------------------------------- */

void put_points(struct tsm_writer *w, bool dense, struct tsm_str key, const struct tsm_values *c,
                size_t from, size_t to)
{
    struct tsm_buf block = {0};
    struct tsm_summary s;
    struct tsm_err err = {0};
    if (tsm_block_encode_as(dense, &block, c, from, to, &err) != TSM_OK ||
        tsm_writer_block(w, key, c->type, c->t[from], c->t[to - 1], block.data, block.len, &err) !=
            TSM_OK)
        fail_msg("%s", err.msg);
    tsm_summarize(c, from, to, &s);
    tsm_writer_summary(w, &s);
    tsm_buf_release(&block);
}

void load_file(const char *path, struct tsm_buf *out)
{
    tsm_buf_reset(out);
    assert_int_equal(tsm_fs_read_file(&tsm_fs_posix, path, 1 << 28, out, NULL), TSM_OK);
}

void save_file(const char *path, const uint8_t *p, size_t n)
{
    FILE *f = fopen(path, "wb");
    assert_non_null(f);
    assert_int_equal(fwrite(p, 1, n, f), n);
    assert_int_equal(fclose(f), 0);
}

/* ---- the second decoder ---------------------------------------------------------------------- */

struct reading {
    struct tsm_bytes in;
    unsigned forms;
};

struct bits {
    const uint8_t *p;
    uint64_t len, at;
};

static void met(struct reading *r, unsigned form, bool there)
{
    r->forms |= (unsigned)there << form;
}

static struct bits take_bits(struct reading *r, uint64_t len)
{
    struct bits b = {tsm_bytes_take(&r->in, len), len, 0};
    assert_false(r->in.bad);
    return b;
}

static uint64_t next_bits(struct bits *b, unsigned n)
{
    uint64_t x = 0;
    assert_true(b->at + n <= 8 * b->len);
    for (unsigned i = 0; b->p && i < n; i++, b->at++)
        x |= (uint64_t)(b->p[b->at / 8] >> b->at % 8 & 1) << i;
    return x;
}

static void read_code(struct reading *r, size_t n, uint64_t *out);

static void read_sparse(struct reading *r, size_t n, uint64_t *out)
{
    size_t m = tsm_bytes_uvarint(&r->in);
    uint64_t *gaps = tsm_calloc(2 * m + 1, sizeof *gaps), *values = gaps + m;
    read_code(r, m, gaps);
    read_code(r, m, values);
    memset(out, 0, n * sizeof *out);
    for (size_t i = 0, at = 0; i < m; i++, at++) {
        at += gaps[i];
        assert_true(at < n);
        out[at] = values[i] + 1;
    }
    tsm_free(gaps);
}

static void read_code(struct reading *r, size_t n, uint64_t *out)
{
    unsigned first = tsm_bytes_one(&r->in), width[16] = {0}, nbins = 16;
    bool one = first <= 64, several = !one && first < 80;
    met(r,
        one            ? FORM_ONE_BIN
        : several      ? FORM_BINS
        : first == 254 ? FORM_UNARY
                       : FORM_SPARSE,
        true);
    assert_true(one || several || first >= 254);
    if (first == 255) {
        read_sparse(r, n, out);
        return;
    }
    width[0] = one ? first : 0;
    nbins = several ? first - 63 : nbins;
    for (unsigned k = 0; several && k < nbins; k++)
        width[k] = tsm_bytes_one(&r->in);
    uint64_t len = one ? (n * first + 7) / 8 : several ? tsm_bytes_uvarint(&r->in) : 0;
    uint64_t unary_len = one ? 0 : tsm_bytes_uvarint(&r->in);
    struct bits offsets = take_bits(r, len), unary = take_bits(r, unary_len);
    for (size_t i = 0; i < n; i++) {
        uint64_t start = 0;
        unsigned k = 0;
        for (; !one && !next_bits(&unary, 1); k++) {
            assert_true(k + 1 < nbins);
            start += UINT64_C(1) << width[k];
        }
        out[i] = start + next_bits(&offsets, width[k]);
    }
    assert_int_equal((offsets.at + 7) / 8, len);
    assert_int_equal((unary.at + 7) / 8, unary_len);
}

/* These two return n values (tsm_free). */
static uint64_t *read_numbers(struct reading *r, size_t n, uint64_t origin)
{
    unsigned head = tsm_bytes_one(&r->in), order = head & 3;
    uint64_t *v = tsm_calloc(n + 2, sizeof *v);
    assert_true(head < 64 && order < 3 && order <= n);
    met(r, (head & 32 ? FORM_CONSTANT_0 : FORM_ORDER_0) + order, true);
    met(r, FORM_FOLDED, head & 4);
    met(r, FORM_DIVIDED, head & 8);
    met(r, FORM_CENTERED, head & 16);
    for (unsigned i = 0; i < order; i++)
        v[i] = (i ? v[0] : origin) + tsm_bytes_varint(&r->in);
    uint64_t center = head & 16 ? tsm_bytes_varint(&r->in) : 0;
    uint64_t divisor = head & 8 ? tsm_bytes_uvarint(&r->in) : 1;
    if (!(head & 32))
        read_code(r, n - order, v + order);
    for (size_t i = order; i < n; i++) {
        uint64_t term = center + divisor * (head & 4 ? (uint64_t)tsm_unzigzag(v[i]) : v[i]);
        v[i] = term + (order == 0 ? origin : order == 1 ? v[i - 1] : 2 * v[i - 1] - v[i - 2]);
    }
    return v;
}

static uint64_t *read_decimals(struct reading *r, size_t n)
{
    unsigned head = tsm_bytes_one(&r->in), exponent = head & 31;
    met(r, exponent == 31 ? FORM_BITS : head & 128 ? FORM_SINGLE : FORM_DOUBLE, true);
    met(r, FORM_CORRECTED, head & 32);
    uint64_t *v = read_numbers(r, n, 0), *corrections = head & 32 ? read_numbers(r, n, 0) : NULL;
    double power = 1;
    for (unsigned e = 0; e < exponent; e++)
        power *= 10;
    for (size_t i = 0; i < n; i++) {
        union tsm_value x = {.f = (double)(int64_t)v[i] / power};
        x.f = head & 128 ? (double)(float)x.f : x.f;
        v[i] = (exponent == 31 ? v[i] : x.u) + (corrections ? corrections[i] : 0);
    }
    tsm_free(corrections);
    return v;
}

/* Returns where each of n strings begins in text, and where the last one ends. */
static uint64_t *read_strings(struct reading *r, size_t n, struct tsm_buf *text)
{
    unsigned head = tsm_bytes_one(&r->in);
    assert_true(head == 0xc1 || head == 0xc2);
    met(r, head == 0xc1 ? FORM_TEXT : FORM_ZSTD, true);
    uint64_t *at = read_numbers(r, n, 0), size = 0;
    for (size_t i = 0; i <= n; i++) {
        size += at[i];
        at[i] = size - at[i];
    }
    struct bits stored = take_bits(r, head == 0xc1 ? size : tsm_bytes_uvarint(&r->in));
    uint8_t *to = tsm_buf_room(text, size + 1);
    if (head == 0xc1)
        tsm_buf_add(text, stored.p, size);
    else
        assert_int_equal(ZSTD_decompress(to, size, stored.p, stored.len), size);
    return at;
}

static void check_times(struct reading *r, size_t len, const struct tsm_values *want)
{
    uint64_t first = (uint64_t)want->t[0], span = (uint64_t)want->t[want->n - 1] - first;
    const uint8_t *start = r->in.p;
    uint64_t *t = len ? read_numbers(r, want->n, first) : NULL;
    met(r, len ? FORM_TIMES : FORM_REGULAR, true);
    assert_ptr_equal(r->in.p, start + len);
    for (size_t i = 0; i < want->n; i++)
        assert_int_equal(want->t[i], t ? t[i] : first + (i ? span / (want->n - 1) * i : 0));
    tsm_free(t);
}

unsigned check_by_specification(const uint8_t *block, size_t len, const struct tsm_values *want)
{
    struct reading r = {{block + 25, block + len, false}, 0};
    struct tsm_buf text = {0};
    enum tsm_type type = want->type;
    assert_int_equal(block[0], 0x80 + type);
    assert_int_equal(tsm_get_be32(block + 1), want->n);
    check_times(&r, tsm_get_be32(block + 21), want);
    bool words = *r.in.p == 0xc0;
    met(&r,
        type == TSM_STRING  ? FORM_STRING_WORDS
        : type == TSM_FLOAT ? FORM_FLOAT_WORDS
                            : FORM_NUMBER_WORDS,
        words);
    r.in.p += words;
    size_t n = words ? tsm_bytes_uvarint(&r.in) : want->n;
    uint64_t *v = type == TSM_STRING  ? read_strings(&r, n, &text)
                  : type == TSM_FLOAT ? read_decimals(&r, n)
                                      : read_numbers(&r, n, 0);
    uint64_t *of = words ? read_numbers(&r, want->n, 0) : NULL;
    for (size_t i = 0; i < want->n; i++) {
        size_t k = of ? of[i] : i;
        assert_true(k < n);
        if (type == TSM_STRING)
            assert_true(
                tsm_str_eq(want->v.s[i], tsm_str((char *)text.data + v[k], v[k + 1] - v[k])));
        else
            assert_int_equal(v[k], type == TSM_BOOLEAN ? want->v.b[i] : want->v.u[i]);
    }
    assert_true(!r.in.bad && r.in.p == r.in.end);
    tsm_free(of);
    tsm_free(v);
    tsm_buf_release(&text);
    return r.forms;
}
