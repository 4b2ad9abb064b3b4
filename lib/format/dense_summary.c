/* format/dense_summary.c: summaries as differences, in varints. */
#include "format/dense_summary.h"

#include "codec/decimals.h"
#include "base/banned.h"

enum {               /* the first byte */
       POWER = 0x1f, /* of ten, which is the unit of the times */
       WIDE = 0x20,  /* the sum of integers has a high half */
       NONE = 0xff,
};
enum { BITS = 0x1f, PARTS = 0x20 }; /* in the second byte, which only floats have */
enum { FIRST, LAST, MIN, MAX, VALUES };

/* Of a double only the leading bytes, up to the last one that is not 0. */
static void put_double(struct tsm_buf *out, uint64_t bits)
{
    size_t n = bits ? 8 - (size_t)__builtin_ctzll(bits) / 8 : 0;
    uint8_t *p = tsm_buf_room(out, 9);
    p[0] = (uint8_t)n;
    tsm_put_be64(p + 1, bits);
    out->len += 1 + n;
}

static inline uint64_t get_double(struct tsm_bytes *in)
{
    unsigned n = tsm_bytes_one(in);
    bool roomy = tsm_bytes_left(in) >= 8;
    const uint8_t *p = tsm_bytes_take(in, n);
    in->bad |= n > 8;
    if (in->bad || n == 0)
        return 0;
    uint8_t padded[8] = {0};
    return tsm_get_be64(roomy ? p : memcpy(padded, p, n)) & UINT64_MAX << (64 - 8 * n);
}

static void put_integers(struct tsm_buf *out, const uint64_t v[VALUES])
{
    tsm_buf_varint(out, v[MIN]);
    tsm_buf_uvarint(out, v[FIRST] - v[MIN]);
    tsm_buf_uvarint(out, v[LAST] - v[MIN]);
    tsm_buf_uvarint(out, v[MAX] - v[MIN]);
}

static inline void get_integers(struct tsm_bytes *in, struct tsm_summary *s)
{
    s->min = tsm_bytes_varint(in);
    s->first = s->min + tsm_bytes_uvarint(in);
    s->last = s->min + tsm_bytes_uvarint(in);
    s->max = s->min + tsm_bytes_uvarint(in);
}

/* The exponent at which all are exact decimals, with their digits; or BITS. */
static unsigned find_digits(const uint64_t v[VALUES], uint64_t digits[VALUES])
{
    unsigned exponent = 0;
    for (size_t i = 0; i < VALUES; i++)
        exponent = tsm_decimal_exponent(v[i], exponent);
    for (size_t i = 0; i < VALUES; i++)
        if (exponent == TSM_POWER10_DOUBLES || !tsm_decimal_digits(v[i], exponent, &digits[i]) ||
            tsm_decimal_value(digits[i], exponent) != v[i])
            return BITS;
    return exponent;
}

static void put_floats(struct tsm_buf *out, const uint64_t v[VALUES], const struct tsm_summary *s)
{
    uint64_t digits[VALUES], parts[TSM_SUMMARY_PARTS];
    unsigned exponent = find_digits(v, digits), nparts = TSM_SUMMARY_PARTS;
    memcpy(parts, s->sum.parts, sizeof parts);
    while (nparts > 0 && parts[nparts - 1] == 0)
        nparts--;
    tsm_buf_byte(out, (uint8_t)(nparts * PARTS + exponent));
    if (exponent != BITS)
        put_integers(out, digits);
    for (size_t i = 0; exponent == BITS && i < VALUES; i++)
        put_double(out, v[i]);
    for (size_t i = 0; i < nparts; i++)
        put_double(out, parts[i]);
}

static inline void get_floats(struct tsm_bytes *in, struct tsm_summary *s)
{
    unsigned head = tsm_bytes_one(in), exponent = head % PARTS, nparts = head / PARTS;
    if (exponent == BITS) {
        s->first = get_double(in);
        s->last = get_double(in);
        s->min = get_double(in);
        s->max = get_double(in);
    } else if (exponent < TSM_POWER10_DOUBLES) {
        get_integers(in, s);
        s->first = tsm_decimal_value(s->first, exponent);
        s->last = tsm_decimal_value(s->last, exponent);
        s->min = tsm_decimal_value(s->min, exponent);
        s->max = tsm_decimal_value(s->max, exponent);
    } else {
        in->bad = true;
    }
    in->bad |= nparts > TSM_SUMMARY_PARTS;
    for (size_t i = 0; i < nparts && !in->bad; i++) {
        uint64_t bits = get_double(in);
        memcpy(&s->sum.parts[i], &bits, sizeof bits);
    }
}

/* The sum, if all values were the smallest one. Booleans have no sum. */
static inline unsigned __int128 least_sum(enum tsm_type type, const struct tsm_summary *s)
{
    unsigned __int128 min = type == TSM_INTEGER    ? (unsigned __int128)(__int128)(int64_t)s->min
                            : type == TSM_UNSIGNED ? s->min
                                                   : 0;
    return min * s->n;
}

void tsm_dense_summary_put(struct tsm_buf *out, enum tsm_type type, int64_t tmin,
                           const struct tsm_summary *s)
{
    if (s->n == 0 || type == TSM_STRING) {
        tsm_buf_byte(out, s->n ? 0 : NONE);
        return;
    }
    uint64_t v[VALUES] = {s->first, s->last, s->min, s->max};
    uint64_t min_time = (uint64_t)s->min_time - (uint64_t)tmin,
             max_time = (uint64_t)s->max_time - (uint64_t)tmin;
    unsigned power = 0;
    for (; (min_time | max_time) && min_time % 10 == 0 && max_time % 10 == 0; power++) {
        min_time /= 10;
        max_time /= 10;
    }
    size_t head = out->len;
    tsm_buf_byte(out, (uint8_t)power);
    tsm_buf_uvarint(out, min_time);
    tsm_buf_uvarint(out, max_time);
    if (type == TSM_FLOAT) {
        put_floats(out, v, s);
        return;
    }
    unsigned __int128 sum = (unsigned __int128)(uint64_t)s->sum.whole.high << 64 | s->sum.whole.low;
    sum -= least_sum(type, s);
    put_integers(out, v);
    tsm_buf_uvarint(out, (uint64_t)sum);
    if (sum >> 64) {
        out->data[head] |= WIDE;
        tsm_buf_uvarint(out, (uint64_t)(sum >> 64));
    }
}

bool tsm_dense_summary_get(const uint8_t *p, size_t len, enum tsm_type type, int64_t tmin,
                           uint64_t n, struct tsm_summary *s)
{
    struct tsm_bytes in = {p, p + len, false};
    unsigned head = tsm_bytes_one(&in);
    *s = (struct tsm_summary){.n = n};
    if ((head & ~WIDE) >= TSM_POWER10_UINTS)
        return false;
    if (type == TSM_STRING)
        return !in.bad;
    uint64_t unit = tsm_power10[head & POWER];
    s->min_time = (int64_t)((uint64_t)tmin + unit * tsm_bytes_uvarint(&in));
    s->max_time = (int64_t)((uint64_t)tmin + unit * tsm_bytes_uvarint(&in));
    if (type == TSM_FLOAT) {
        get_floats(&in, s);
        return !in.bad;
    }
    get_integers(&in, s);
    unsigned __int128 sum = least_sum(type, s) + tsm_bytes_uvarint(&in);
    if (head & WIDE)
        sum += (unsigned __int128)tsm_bytes_uvarint(&in) << 64;
    s->sum.whole.low = (uint64_t)sum;
    s->sum.whole.high = (int64_t)(uint64_t)(sum >> 64);
    return !in.bad;
}
