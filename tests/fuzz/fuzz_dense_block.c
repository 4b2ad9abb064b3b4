/*
 * tests/fuzz/fuzz_dense_block.c: dense blocks. The lowest bit of the first byte chooses:
 *
 *   0  The rest is a block, but for the top bit of its type. Parts must agree with the whole.
 *   1  The rest is made into points of the type in the next three bits. They must come back.
 */
#include <math.h>
#include <stdckdint.h>
#include <stdlib.h>

#include "base/alloc.h"
#include "codec/block.h"
#include "codec/dense.h"
#include "codec/varints.h"
#include "format/dense_summary.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t len);

enum { MOST_POINTS = 1 << 13, MOST_TEXT = 1 << 20 }; /* more only takes time */

static void check(bool holds)
{
    if (!holds)
        abort();
}

/* part has the first n points of all. */
static void check_start(const struct tsm_values *part, const struct tsm_values *all, size_t n)
{
    check(part->type == all->type && part->n == n &&
          memcmp(part->t, all->t, n * sizeof *all->t) == 0);
    if (all->type != TSM_STRING)
        check(memcmp(part->v.p, all->v.p, n * tsm_value_size(all->type)) == 0);
    for (size_t i = 0; all->type == TSM_STRING && i < n; i++)
        check(tsm_str_eq(part->v.s[i], all->v.s[i]));
}

/* A few points are read by the plain code, and many by the vector code. */
static void check_parts(const uint8_t *p, size_t len, const struct tsm_values *all)
{
    struct tsm_values part = {0};
    size_t ends[] = {0, all->n < 15 ? all->n - 1 : 14, all->n / 2, all->n - 1};
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++) {
        check(tsm_block_decode_until(p, len, all->t[ends[i]], &part, NULL) == TSM_OK);
        check_start(&part, all, ends[i] + 1);
    }
    tsm_values_release(&part);
}

static void check_summary(const struct tsm_values *c)
{
    struct tsm_summary s[2];
    struct tsm_buf record = {0};
    tsm_summarize(c, 0, c->n, &s[0]);
    tsm_dense_summary_put(&record, c->type, c->t[0], &s[0]);
    check(record.len <= TSM_DENSE_SUMMARY_MOST);
    check(tsm_dense_summary_get(record.data, record.len, c->type, c->t[0], c->n, &s[1]));
    check(memcmp((const uint8_t *)&s[0], (const uint8_t *)&s[1], sizeof s[0]) == 0);
    tsm_buf_release(&record);
}

static void check_round_trip(const struct tsm_values *c)
{
    struct tsm_values again = {0};
    struct tsm_buf block = {0};
    bool finite = true;
    for (size_t i = 0; c->type == TSM_FLOAT && i < c->n; i++)
        finite = finite && isfinite(c->v.f[i]);
    check(tsm_dense_encode(&block, c, 0, c->n, NULL) == (finite ? TSM_OK : TSM_ELIMIT));
    if (finite) {
        check(tsm_block_decode(block.data, block.len, &again, NULL) == TSM_OK);
        check_start(&again, c, c->n);
        check_parts(block.data, block.len, c);
        check_summary(c);
    }
    tsm_buf_release(&block);
    tsm_values_release(&again);
}

static bool is_small(const struct tsm_values *c)
{
    size_t text = 0;
    for (size_t i = 0; c->type == TSM_STRING && i < c->n; i++)
        text += c->v.s[i].n;
    return text <= MOST_TEXT;
}

static void read_block(const uint8_t *bytes, size_t len, struct tsm_values *c)
{
    uint8_t *p = memcpy(tsm_alloc(len), bytes, len);
    struct tsm_block_parts b;
    struct tsm_regular regular;
    p[0] |= TSM_DENSE_BLOCK;
    if (tsm_dense_split(p, len, &b, NULL) == TSM_OK && b.n <= MOST_POINTS) {
        int64_t middle = b.tmin / 2 + b.tmax / 2;
        tsm_block_decode_until(p, len, middle, c, NULL);
        tsm_block_decode_regular(tsm_str((const char *)p, len), b.tmin, b.tmax, b.tmin, middle, c,
                                 &regular);
        if (tsm_block_decode(p, len, c, NULL) == TSM_OK && is_small(c)) {
            check(c->n == b.n && c->t[0] == b.tmin && c->t[b.n - 1] == b.tmax);
            check_parts(p, len, c);
            check_round_trip(c);
        }
    }
    tsm_free(p);
}

/* Each run has a byte of choices, a step of time and a number, so few bytes make long columns. */
static void make_points(struct tsm_bytes in, struct tsm_values *c)
{
    enum { REPEATS = 0x0f, ADDED = 0x10, DECIMAL = 0x20, SINGLE = 0x40, EARLIER = 0x80 };
    int64_t t = (int64_t)tsm_bytes_varint(&in);
    uint64_t x = 0;
    while (tsm_bytes_left(&in) && !in.bad && c->n < MOST_POINTS) {
        unsigned how = tsm_bytes_one(&in);
        uint64_t step = tsm_bytes_uvarint(&in) | 1, number = tsm_bytes_varint(&in);
        for (unsigned i = 0; i <= (how & REPEATS); i++) {
            x = how & ADDED ? x + number : number;
            union tsm_value v = {.u = x};
            if (c->type == TSM_FLOAT && how & DECIMAL)
                v.f = how & SINGLE ? (float)((double)v.i / 1000) : (double)v.i / 1000;
            if (c->type == TSM_BOOLEAN)
                v.b = x % 2;
            if (c->type == TSM_STRING)
                v.s = tsm_str((const char *)in.p, x % 64 % (tsm_bytes_left(&in) + 1));
            tsm_values_add(
                c, t,
                how & EARLIER && c->n && c->type != TSM_STRING ? tsm_values_get(c, x % c->n) : v);
            if (ckd_add(&t, t, step))
                return;
        }
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t len)
{
    struct tsm_values c = {0};
    if (len < 2)
        return 0;
    if (p[0] % 2) {
        tsm_values_reset(&c, (enum tsm_type)(p[0] / 2 % 8 % TSM_TYPES), 0);
        make_points((struct tsm_bytes){p + 1, p + len, false}, &c);
        if (c.n)
            check_round_trip(&c);
    } else {
        read_block(p + 1, len - 1, &c);
    }
    tsm_values_release(&c);
    return 0;
}
