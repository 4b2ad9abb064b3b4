/* tests/unit/test_batch.c: points as bytes and back, and any other bytes. */
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "base/alloc.h"
#include "base/bytes.h"
#include "base/map.h"
#include "base/power10.h"
#include "base/time.h"
#include "format/batch.h"

static void no_reject(void *ctx, uint32_t line, struct tsm_str text, const char *cause)
{
    (void)ctx;
    fail_msg("line %u: %.*s: %s", line, (int)text.n, text.p, cause);
}

static void parse(const char *text, struct tsm_points *out)
{
    struct tsm_line_options opt = {.unit = 1};
    tsm_line_parse(tsm_str_of(text), &opt, out, no_reject, NULL);
}

static void assert_same_value(const struct tsm_field *a, const struct tsm_field *b)
{
    assert_int_equal(a->type, b->type);
    if (a->type == TSM_STRING)
        assert_true(tsm_str_eq(a->value.s, b->value.s));
    else if (a->type == TSM_BOOLEAN)
        assert_int_equal(a->value.b, b->value.b);
    else
        assert_true(a->value.u == b->value.u);
}

static void assert_same_point(const struct tsm_points *x, size_t i, const struct tsm_points *y,
                              size_t k)
{
    const struct tsm_point *a = &x->points[i], *b = &y->points[k];
    assert_true(tsm_str_eq(a->raw_key, b->raw_key));
    assert_true(a->hash == b->hash && a->time == b->time);
    assert_int_equal(a->nfields, b->nfields);
    for (uint32_t f = 0; f < a->nfields; f++) {
        assert_true(
            tsm_str_eq(x->fields[a->first_field + f].name, y->fields[b->first_field + f].name));
        assert_same_value(&x->fields[a->first_field + f], &y->fields[b->first_field + f]);
    }
}

static const char lines[] = "cpu,host=a,dc=x f=1.5,i=-9223372036854775808i,b=true,s=\"a "
                            "\\\"word\\\"\" -9223372036854775806\n"
                            "cpu,host=b u=18446744073709551615u,f=-0 9223372036854775806\n"
                            "cpu,host=a,dc=x i=3i,f=2.25 5\n"
                            "mem,host=\\ a s=\"\",b=false 5\n"
                            "cpu,host=b f=3e300 4\n";

static void every_point_comes_back(void **state)
{
    (void)state;
    struct tsm_batch_encoder *e = tsm_batch_encoder_new();
    struct tsm_points in = {0}, out = {0};
    struct tsm_buf bytes = {0};
    struct tsm_err err;
    static const uint32_t all[] = {0, 1, 2, 3, 4}, some[] = {4, 2};
    parse(lines, &in);
    for (int round = 0; round < 3; round++) {
        tsm_buf_reset(&bytes);
        tsm_batch_encode(e, &in, all, 5, &bytes);
        tsm_points_reset(&out);
        assert_int_equal(tsm_batch_decode(bytes.data, bytes.len, &out, &err), TSM_OK);
        assert_int_equal(out.n, 5);
        for (size_t i = 0; i < 5; i++)
            assert_same_point(&in, i, &out, i);
    }
    tsm_buf_reset(&bytes);
    tsm_batch_encode(e, &in, some, 2, &bytes);
    tsm_points_reset(&out);
    assert_int_equal(tsm_batch_decode(bytes.data, bytes.len, &out, &err), TSM_OK);
    assert_int_equal(out.n, 2);
    assert_same_point(&in, 4, &out, 0);
    assert_same_point(&in, 2, &out, 1);
    tsm_buf_reset(&bytes);
    tsm_batch_encode(e, &in, NULL, 0, &bytes);
    tsm_points_reset(&out);
    assert_int_equal(tsm_batch_decode(bytes.data, bytes.len, &out, &err), TSM_OK);
    assert_int_equal(out.n, 0);
    tsm_points_release(&in);
    tsm_points_release(&out);
    tsm_buf_release(&bytes);
    tsm_batch_encoder_free(e);
}

static void many_series_grow_the_table(void **state)
{
    (void)state;
    enum { N = 5000 };
    struct tsm_batch_encoder *e = tsm_batch_encoder_new();
    struct tsm_points in = {0}, out = {0};
    struct tsm_buf text = {0}, bytes = {0};
    struct tsm_err err;
    uint32_t *which = tsm_realloc_array(NULL, N, sizeof *which);
    for (uint32_t i = 0; i < N; i++) {
        tsm_buf_printf(&text, "m,d=%u f%u=%u %u\n", i % 3001, i % 7, i, i);
        which[i] = i;
    }
    parse(tsm_buf_cstr(&text), &in);
    for (int round = 0; round < 2; round++) {
        tsm_buf_reset(&bytes);
        tsm_batch_encode(e, &in, which, N, &bytes);
    }
    assert_int_equal(tsm_batch_decode(bytes.data, bytes.len, &out, &err), TSM_OK);
    for (uint32_t i = 0; i < N; i++)
        assert_same_point(&in, i, &out, i);
    tsm_free(which);
    tsm_points_release(&in);
    tsm_points_release(&out);
    tsm_buf_release(&text);
    tsm_buf_release(&bytes);
    tsm_batch_encoder_free(e);
}

/* Every cut is found; a flipped bit never leads astray, and what is decoded all the same is
 * well-formed. */
static void damaged_bytes_are_harmless(void **state)
{
    (void)state;
    struct tsm_batch_encoder *e = tsm_batch_encoder_new();
    struct tsm_points in = {0};
    struct tsm_buf bytes = {0};
    struct tsm_err err;
    static const uint32_t all[] = {0, 1, 2, 3, 4};
    parse(lines, &in);
    tsm_batch_encode(e, &in, all, 5, &bytes);
    for (size_t n = 0; n < bytes.len; n++) {
        struct tsm_points out = {0};
        uint8_t *copy = tsm_alloc(n +
                                  1); /* of exactly this size: what is read behind it is noticed */
        memcpy(copy, bytes.data, n);
        assert_int_equal(tsm_batch_decode(copy, n, &out, &err), TSM_ECORRUPT);
        assert_non_null(strstr(err.msg, "offset "));
        tsm_free(copy);
        tsm_points_release(&out);
    }
    for (size_t bit = 0; bit < 8 * bytes.len; bit++) {
        struct tsm_points out = {0};
        bytes.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
        if (tsm_batch_decode(bytes.data, bytes.len, &out, &err) == TSM_OK)
            for (size_t i = 0; i < out.n; i++)
                assert_true(out.points[i].first_field + out.points[i].nfields <= out.nfields &&
                            out.points[i].nfields > 0);
        tsm_points_release(&out);
        bytes.data[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
    tsm_points_release(&in);
    tsm_buf_release(&bytes);
    tsm_batch_encoder_free(e);
}

/* Names are found by a table too: a line with many fields costs no more for each. */
static void many_names_come_back(void **state)
{
    (void)state;
    enum { N = 200000 };
    struct tsm_batch_encoder *e = tsm_batch_encoder_new();
    struct tsm_points in = {0}, out = {0};
    struct tsm_buf text = {0}, bytes = {0};
    static const uint32_t both[] = {0, 1};
    tsm_buf_puts(&text, "m ");
    for (uint32_t i = 0; i < N; i++)
        tsm_buf_printf(&text, "%sfield%u=%ui", i ? "," : "", i, i);
    tsm_buf_puts(&text, " 1\nm ");
    for (uint32_t i = N; i-- > 0;)
        tsm_buf_printf(&text, "field%u=%ui%s", i, i, i ? "," : " 2\n");
    parse(tsm_buf_cstr(&text), &in);
    tsm_batch_encode(e, &in, both, 2, &bytes);
    assert_int_equal(tsm_batch_decode(bytes.data, bytes.len, &out, NULL), TSM_OK);
    assert_same_point(&in, 0, &out, 0);
    assert_same_point(&in, 1, &out, 1);
    tsm_points_release(&in);
    tsm_points_release(&out);
    tsm_buf_release(&text);
    tsm_buf_release(&bytes);
    tsm_batch_encoder_free(e);
}

/* What no line can hold is not let in by this way either. */
static void impossible_points_are_refused(void **state)
{
    (void)state;
    static const struct {
        const char *cause, *bytes;
        size_t n;
    } cases[] = {
#define CASE(cause, bytes) {cause, bytes, sizeof(bytes) - 1}
        CASE("a float that is no number", "\1\1m\1\1f\1"
                                          "\0\2\1\0"
                                          "\x7f\xf8\0\0\0\0\0\1"),
        CASE("a float that is no number", "\1\1m\1\1f\1"
                                          "\0\2\1\0"
                                          "\xff\xf0\0\0\0\0\0\0"),
        CASE("a bad boolean", "\1\1m\1\1f\1"
                              "\0\2\1\2\2"),
        CASE("an unknown field type", "\1\1m\1\1f\1"
                                      "\0\2\1\5\0"),
        CASE("an unknown field type", "\1\1m\1\1f\1"
                                      "\0\2\1\7\0"),
        CASE("a field without a name", "\1\1m\1\1f\1"
                                       "\0\2\1\x0a\1"),
        CASE("a point without a key", "\1\1m\1\1f\1"
                                      "\1\2\1\2\1"),
        CASE("a point with a bad number of fields", "\1\1m\1\1f\1"
                                                    "\0\2\0\2\1"),
        CASE("a point with a bad number of fields", "\1\1m\1\1f\1"
                                                    "\0\2\2\2\1"),
        CASE("more points than there are bytes", "\1\1m\1\1f\2"
                                                 "\0\2\1\2\1"),
        CASE("bytes behind the last point", "\1\1m\1\1f\1"
                                            "\0\2\1\2\1\0"),
        CASE("a key or name of no possible length", "\1\0\1\1f\0"),
        CASE("a key or name of no possible length", "\1\1m\1\0\0"),
        CASE("a key or name that is cut", "\1\x09m\1\1f\0"),
        CASE("more keys or names than there are bytes", "\x7f\1m"),
        CASE("a time out of range", "\1\1m\1\1f\1"
                                    "\0\xff\xff\xff\xff\xff\xff\xff\xff\xff\1\1\2\1"),
        CASE("a bad time", "\1\1m\1\1f\1"
                           "\0\xff\xff\xff\xff\xff\xff\xff\xff\xff\2\1\2\1"),
#undef CASE
    };
    struct tsm_points out = {0};
    struct tsm_err err;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        tsm_points_reset(&out);
        assert_int_equal(tsm_batch_decode((const uint8_t *)cases[i].bytes, cases[i].n, &out, &err),
                         TSM_ECORRUPT);
        if (!strstr(err.msg, cases[i].cause))
            fail_msg("case %zu: %s", i, err.msg);
    }
    tsm_points_release(&out);
}

/* A TSM key has two bytes for its length. */
static void long_keys(void **state)
{
    (void)state;
    for (size_t key = TSM_KEY_MAX - 8; key <= TSM_KEY_MAX + 1; key++) {
        struct tsm_points out = {0};
        struct tsm_buf b = {0};
        tsm_buf_byte(&b, 1);
        b.len += tsm_put_uvarint(tsm_buf_room(&b, TSM_VARINT_MAX), key);
        memset(tsm_buf_room(&b, key), 'k', key);
        b.len += key;
        tsm_buf_add(&b,
                    "\1\2ff\1"
                    "\0\2\1\2\1",
                    10);
        assert_int_equal(tsm_batch_decode(b.data, b.len, &out, NULL),
                         key + 4 + 2 <= TSM_KEY_MAX ? TSM_OK : TSM_ECORRUPT);
        tsm_buf_release(&b);
        tsm_points_release(&out);
    }
}

/* ---- packed points ---- */

static uint64_t seed;
static struct tsm_buf rooms; /* pointers to what unpacked points borrow from */

static uint64_t below(uint64_t n)
{
    uint64_t x = seed += 0x9e3779b97f4a7c15u;
    x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9u;
    x = (x ^ (x >> 27)) * 0x94d049bb133111ebu;
    return (x ^ (x >> 31)) % n;
}

/* The bytes and the room are allocated to size, so that a sanitizer sees an access beyond them. */
static int unpack(struct tsm_str packed, struct tsm_points *out)
{
    struct tsm_batch_size size;
    char *copy = tsm_alloc(packed.n);
    packed.p = memcpy(copy, packed.p, packed.n);
    int rc = TSM_ECORRUPT;
    if (tsm_batch_measure(packed, &size)) {
        uint8_t *room = tsm_alloc(size.bytes);
        size_t points = out->n, values = out->nfields;
        rc = tsm_batch_unpack(packed, room, out, NULL);
        assert_true(rc != TSM_OK ||
                    (out->n - points == size.points && out->nfields - values == size.values));
        tsm_buf_add(&rooms, &room, sizeof room);
    }
    tsm_free(copy);
    return rc;
}

static void free_rooms(void)
{
    for (size_t at = 0; at < rooms.len; at += sizeof(void *))
        tsm_free(*(void **)(rooms.data + at));
    tsm_buf_release(&rooms);
}

/* Few letters, so that parts and rests of keys repeat, or nearly do. */
static struct tsm_str random_key(struct tsm_points *all, size_t longest)
{
    struct tsm_buf key = {0};
    struct tsm_str old = all->n ? all->points[below(all->n)].raw_key : TSM_STR("m");
    size_t how = below(4), cut = below(old.n);
    if (how == 0)
        return tsm_arena_str(&all->arena, old);
    tsm_buf_add(&key, old.p, how == 1 ? cut : 0);
    for (size_t n = 1 + below(below(8) ? 4 : longest), letters = 2 + below(40); n; n--)
        tsm_buf_byte(&key, below(letters) ? (uint8_t) "ab\\"[below(3)] : ',');
    tsm_buf_add(&key, old.p + cut, old.n - cut);
    struct tsm_str kept = tsm_arena_str(&all->arena, tsm_buf_view(&key));
    kept.n = kept.n < longest ? kept.n : longest;
    tsm_buf_release(&key);
    return kept;
}

static double random_float(void)
{
    static const double odd[] = {0.0,  -0.0,  0x1p-1074, 0x1p44,    0x1p45,
                                 1e15, 1e-14, 1e-15,     0.1 + 0.2, 0x1.fffffffffffffp1023};
    union tsm_value v = {.u = below(UINT64_MAX)};
    int64_t digits = v.i >> below(64);
    if (below(4))
        v.f = (double)digits / tsm_power10_double[below(18)];
    return isfinite(v.f) && below(20) ? v.f : odd[below(sizeof odd / sizeof *odd)];
}

static void add_random_point(struct tsm_points *all, size_t longest)
{
    static const int64_t odd[] = {TSM_TIME_MIN, TSM_TIME_MAX, TSM_TIME_OPEN, 0, INT64_C(1) << 59};
    const struct tsm_point before = all->n ? all->points[all->n - 1] : (struct tsm_point){0};
    bool same = all->n && below(3);
    struct tsm_point p = {.raw_key = random_key(all, longest),
                          .time = (int64_t)(below(1000) * tsm_power10[below(16)]),
                          .first_field = (uint32_t)all->nfields,
                          .nfields = same ? before.nfields : 1 + (uint32_t)below(4)};
    p.hash = tsm_hash(p.raw_key);
    p.time = below(3) ? p.time : below(9) ? before.time : odd[below(5)];
    TSM_GROW(all->fields, all->nfields + p.nfields, all->capfields);
    for (uint32_t i = 0; i < p.nfields; i++) {
        struct tsm_field f = same ? all->fields[before.first_field + i] : (struct tsm_field){0};
        if (!same || !below(20))
            f.name = tsm_str(&"aabab"[below(4)], 1 + below(2));
        if (!same || !below(20))
            f.type = below(2) ? TSM_FLOAT : (enum tsm_type)below(TSM_TYPES);
        f.value.i = (int64_t)below(UINT64_MAX) >> below(64);
        if (f.type == TSM_FLOAT)
            f.value.f = random_float();
        else if (f.type == TSM_BOOLEAN)
            f.value.b = below(2);
        else if (f.type == TSM_STRING)
            f.value.s = tsm_str(p.raw_key.p, below(p.raw_key.n));
        all->fields[all->nfields++] = f;
    }
    TSM_GROW(all->points, all->n + 1, all->cap);
    all->points[all->n++] = p;
}

/* One encoder packs batches of all sizes, between plain ones. They are unpacked behind others. */
static void packed_points_come_back(void **state)
{
    (void)state;
    struct tsm_batch_encoder *e = tsm_batch_encoder_new();
    for (uint64_t round = 0; round < 120; round++) {
        struct tsm_points in = {0}, out = {.open_unit = 1};
        struct tsm_buf bytes = {0};
        bool huge = round % 30 == 1;
        seed = round;
        for (size_t n = 1 + below(huge ? 40 : 1u << round % 13); n; n--)
            add_random_point(&in, huge ? TSM_KEY_MAX - 6 : 300);
        const size_t cuts[] = {0, below(in.n), in.n};
        for (size_t i = 0; i < 2; i++) {
            tsm_batch_encode(e, &in, &(uint32_t){0}, 1, &bytes);
            tsm_buf_reset(&bytes);
            assert_true(tsm_batch_pack(e, &in, cuts[i], cuts[i + 1], &bytes));
            assert_int_equal(unpack(tsm_buf_view(&bytes), &out), TSM_OK);
        }
        assert_int_equal(out.n, in.n);
        for (size_t i = 0; i < in.n; i++)
            assert_same_point(&in, i, &out, i);
        free_rooms();
        tsm_buf_release(&bytes);
        tsm_points_release(&in);
        tsm_points_release(&out);
    }
    tsm_batch_encoder_free(e);
}

/* Ten metrics of each pod, as from Prometheus. */
static void add_scrape(struct tsm_buf *text, unsigned pods)
{
    seed = 1;
    for (unsigned pod = 0; pod < pods; pod++) {
        unsigned long long id = below(UINT64_MAX);
        for (unsigned metric = 0; metric < 10; metric++)
            tsm_buf_printf(text,
                           "container_metric_%u,cluster=north,id=/kubepods/burstable/pod%llx,"
                           "job=kubelet,namespace=team-%u,pod=service-%u value=%.2f "
                           "1700000000%03u000000\n",
                           metric, id, pod % 7, pod, (double)below(100000000) / 100, pod);
    }
}

static void a_sample_of_a_scrape_takes_eight_bytes(void **state)
{
    (void)state;
    struct tsm_batch_encoder *e = tsm_batch_encoder_new();
    struct tsm_buf text = {0}, bytes = {0};
    struct tsm_points in = {0};
    add_scrape(&text, 200);
    parse(tsm_buf_cstr(&text), &in);
    assert_true(tsm_batch_pack(e, &in, 0, in.n, &bytes));
    assert_in_range(bytes.len, 3 * in.n, 8 * in.n);
    tsm_buf_release(&text);
    tsm_buf_release(&bytes);
    tsm_points_release(&in);
    tsm_batch_encoder_free(e);
}

/* The file is never written anew: stored logs have such bytes. It has streams of both kinds. */
static void recorded_points_are_read_and_damage_is_harmless(void **state)
{
    (void)state;
    struct tsm_buf text = {0};
    struct tsm_points in = {0}, out = {0};
    char bytes[4096];
    tsm_buf_puts(&text, lines);
    add_scrape(&text, 6);
    parse(tsm_buf_cstr(&text), &in);
    FILE *file = fopen("tests/unit/golden/packed.points", "rb");
    assert_non_null(file);
    struct tsm_str packed = tsm_str(bytes, fread(bytes, 1, sizeof bytes, file));
    assert_int_equal(fclose(file), 0);
    assert_int_equal(unpack(packed, &out), TSM_OK);
    assert_int_equal(out.n, in.n);
    for (size_t i = 0; i < in.n; i++)
        assert_same_point(&in, i, &out, i);
    for (size_t at = 0; at < packed.n; at++) {
        assert_int_equal(unpack(tsm_str(bytes, at), &out), TSM_ECORRUPT);
        for (unsigned bit = 0; bit < 8; bit++) {
            ((uint8_t *)bytes)[at] ^= 1u << bit;
            tsm_points_reset(&out);
            int rc = unpack(packed, &out);
            assert_true(rc == TSM_OK || rc == TSM_ECORRUPT);
            ((uint8_t *)bytes)[at] ^= 1u << bit;
        }
        free_rooms();
    }
    tsm_buf_release(&text);
    tsm_points_release(&in);
    tsm_points_release(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_point_comes_back),
        cmocka_unit_test(many_series_grow_the_table),
        cmocka_unit_test(many_names_come_back),
        cmocka_unit_test(damaged_bytes_are_harmless),
        cmocka_unit_test(impossible_points_are_refused),
        cmocka_unit_test(long_keys),
        cmocka_unit_test(packed_points_come_back),
        cmocka_unit_test(a_sample_of_a_scrape_takes_eight_bytes),
        cmocka_unit_test(recorded_points_are_read_and_damage_is_harmless),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
