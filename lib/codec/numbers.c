/* codec/numbers.c: choosing what to predict a value by. */
#include "codec/numbers.h"

#include <stdckdint.h>

#include "codec/bins.h"
#include "codec/scratch.h"
#include "base/banned.h"

enum { /* the first byte */
       ORDER = 3,
       FOLDED = 4,
       DIVIDED = 8,
       CENTERED = 16,
       CONSTANT = 32,
};
enum {
    ORDERS = 3,
    FEW = 32,     /* values: no second differences, and only one bin */
    SMALL = 256,  /* numbers below this are counted */
    SAMPLE = 31,  /* values that the center is taken from */
    ROUGH = 11,   /* the same, for comparing orders */
    GLANCES = 256 /* values that the order is chosen by */
};

/* Value i + order, or its difference of this order. */
static inline uint64_t term(const uint64_t *v, size_t i, unsigned order)
{
    return order == 0 ? v[i] : order == 1 ? v[i + 1] - v[i] : v[i + 2] - 2 * v[i + 1] + v[i];
}

/* The median of a sample, or a value that a quarter of it has. */
static uint64_t center_of(const uint64_t *v, size_t n, unsigned order, size_t size)
{
    int64_t x[SAMPLE], sorted[SAMPLE] = {0};
    for (size_t i = 0; i < size; i++)
        x[i] = (int64_t)term(v, i * n / size, order);
    /* By ranks: a sort would mispredict its branches. */
    size_t most = size / 4, mode = size;
    for (size_t i = 0; i < size; i++)
        sorted[i] = INT64_MIN;
    for (size_t i = 0; i < size; i++) {
        size_t below = 0;
        for (size_t k = 0; k < size; k++)
            below += x[k] < x[i];
        sorted[below] = x[i];
    }
    for (size_t i = 1, first = 0; i < size; i++) {
        if (sorted[i] == INT64_MIN)
            sorted[i] = sorted[first];
        else
            first = i;
        if (i - first >= most) {
            most = i - first + 1;
            mode = first;
        }
    }
    return (uint64_t)sorted[mode < size ? mode : size / 2];
}

/* The bits that some of the terms take. */
static inline uint64_t spread_of(const uint64_t *v, size_t n, unsigned order, size_t sample)
{
    uint64_t center = center_of(v, n, order, sample), bits = 0;
    for (size_t i = 0, step = n / GLANCES * 2 + 1; i < n; i += step) {
        uint64_t x = tsm_zigzag((int64_t)(term(v, i, order) - center));
        bits += 63 - (unsigned)__builtin_clzll(x | 1) + 2 * (x != 0);
    }
    return bits;
}

static uint64_t range_of(const uint64_t *v, size_t n, unsigned order)
{
    int64_t min = INT64_MAX, max = INT64_MIN;
    for (size_t i = 0; i < n; i++) {
        int64_t x = (int64_t)term(v, i, order);
        min = x < min ? x : min;
        max = x > max ? x : max;
    }
    return (uint64_t)max - (uint64_t)min;
}

static unsigned choose_order(const uint64_t *v, size_t n)
{
    if (n < FEW)
        return n > 2 && tsm_bit_length(range_of(v, n - 1, 1)) * (n - 1) + 8 <
                            tsm_bit_length(range_of(v, n, 0)) * n;
    uint64_t values = spread_of(v, n - 2, 0, ROUGH), first = spread_of(v, n - 2, 1, ROUGH);
    if (values <= first)
        return 0;
    uint64_t second = spread_of(v, n - 2, 2, ROUGH);
    /* A center that is off by one doubles the bits of small steps. */
    if (second < first)
        first = spread_of(v, n - 2, 1, SAMPLE);
    return second < first - first / 8 ? 2 : 1;
}

/* Division without remainder is a multiplication. */
struct divisor {
    uint64_t value, inverse; /* of its odd part, modulo 2^64 */
    unsigned twos;
};

static struct divisor divisor_of(uint64_t value)
{
    struct divisor d = {value, 1, (unsigned)__builtin_ctzll(value)};
    uint64_t odd = value >> d.twos;
    for (int i = 0; i < 6 && odd > 1; i++) /* each step doubles the bits that are right */
        d.inverse *= 2 - odd * d.inverse;
    return d;
}

static inline uint64_t divide(uint64_t x, const struct divisor *d)
{
    return (x >> d->twos) * d->inverse;
}

/* Of the distances from min, of which `range` is the largest. */
static struct divisor common_divisor(const uint64_t *v, size_t n, uint64_t min, uint64_t range)
{
    struct divisor d = divisor_of(range);
    for (size_t i = 0; i < n && d.value > 1; i++) {
        uint64_t x = v[i] - min, product;
        if (!ckd_mul(&product, divide(x, &d), d.value) && product == x)
            continue;
        uint64_t a = d.value;
        while (x) {
            uint64_t rest = a % x;
            a = x;
            x = rest;
        }
        d = divisor_of(a);
    }
    return d;
}

static void put_head(struct tsm_buf *out, unsigned head, const uint64_t *v, uint64_t origin,
                     uint64_t center, uint64_t divisor)
{
    unsigned order = head & ORDER;
    center -= order ? 0 : origin;
    tsm_buf_byte(out, (uint8_t)(head | (center ? CENTERED : 0) | (divisor > 1 ? DIVIDED : 0)));
    if (order > 0)
        tsm_buf_varint(out, v[0] - origin);
    if (order > 1)
        tsm_buf_varint(out, v[1] - v[0]);
    if (center)
        tsm_buf_varint(out, center);
    if (divisor > 1)
        tsm_buf_uvarint(out, divisor);
}

static inline void take_terms(const uint64_t *v, size_t n, unsigned order, uint64_t *to,
                              uint64_t *least, uint64_t *range)
{
    int64_t min = INT64_MAX, max = INT64_MIN;
    for (size_t i = 0; i < n; i++) {
        int64_t x = (int64_t)(to[i] = term(v, i, order));
        min = x < min ? x : min;
        max = x > max ? x : max;
    }
    *least = (uint64_t)min;
    *range = (uint64_t)max - (uint64_t)min;
}

/* The bins for numbers as they are, and for their distances from a center. */
struct candidates {
    uint64_t center; /* 0: there is no second one */
    struct tsm_bins plain, folded;
};

/* Each of few different numbers is counted, which also gives their exact median. */
static void count_small(const uint64_t *x, size_t n, uint64_t max, struct candidates *c)
{
    uint32_t counts[SMALL], odd[SMALL];
    uint64_t v[SMALL], mode = 0;
    memset(counts, 0, (max + 1) * sizeof *counts);
    memset(odd, 0, (max + 1) * sizeof *odd);
    for (size_t i = 0; i + 1 < n; i += 2) {
        counts[x[i]]++;
        odd[x[i + 1]]++;
    }
    counts[x[n - 1]] += n % 2;
    for (size_t k = 0, below = 0; k <= max; below += counts[k++]) {
        v[k] = k;
        counts[k] += odd[k];
        mode = counts[k] > counts[mode] ? k : mode;
        c->center = below <= n / 2 ? k : c->center;
    }
    c->center = counts[mode] > n / 4 ? mode : c->center;
    c->plain = tsm_bins_choose(v, counts, max + 1, max);
    for (size_t k = 0; k <= max; k++)
        v[k] = tsm_zigzag((int64_t)(k - c->center));
    if (c->center)
        c->folded = tsm_bins_choose(v, counts, max + 1, v[0] > v[max] ? v[0] : v[max]);
}

/* Returns the largest. */
static uint64_t fold(uint64_t *x, size_t n, uint64_t center)
{
    uint64_t max = 0;
    for (size_t i = 0; i < n; i++) {
        x[i] = tsm_zigzag((int64_t)(x[i] - center));
        max = x[i] > max ? x[i] : max;
    }
    return max;
}

/* x: n terms from min to min + range. They are changed. */
static void put_terms(struct tsm_buf *out, unsigned order, const uint64_t *v, uint64_t origin,
                      uint64_t *x, size_t n, uint64_t min, uint64_t range)
{
    struct divisor d = common_divisor(x, n, min, range);
    uint64_t max = divide(range, &d);
    for (size_t i = 0; i < n; i++)
        x[i] = divide(x[i] - min, &d);
    struct candidates c = {0};
    bool counted = n >= FEW && max < SMALL;
    if (counted) {
        count_small(x, n, max, &c);
    } else {
        c.plain = tsm_bins_choose(x, NULL, n, max);
        c.center = n < FEW ? 0 : center_of(x, n, 0, SAMPLE);
        if (c.center)
            c.folded = tsm_bins_choose(x, NULL, n, fold(x, n, c.center));
    }
    /* Where most numbers are the center, they take less than their bins say. */
    bool folds = c.center && (c.folded.bits < c.plain.bits || c.folded.bits < n + n / 2);
    if (folds && counted)
        fold(x, n, c.center);
    for (size_t i = 0; !folds && !counted && c.center && i < n; i++)
        x[i] = (uint64_t)tsm_unzigzag(x[i]) + c.center;
    put_head(out, order | (folds ? FOLDED : 0), v, origin, folds ? min + c.center * d.value : min,
             d.value);
    tsm_bins_encode(out, folds ? &c.folded : &c.plain, x, n);
}

void tsm_numbers_encode(struct tsm_buf *out, const uint64_t *v, size_t n, uint64_t origin)
{
    size_t same = 1;
    while (same < n && v[same] == v[0])
        same++;
    if (same >= n) {
        put_head(out, CONSTANT, v, origin, v[0], 1);
        return;
    }
    struct tsm_scratch room;
    unsigned order = choose_order(v, n);
    uint64_t *terms = tsm_scratch_take(&room, n * sizeof *terms), min, range;
    if (order == 0)
        take_terms(v, n, 0, terms, &min, &range);
    else if (order == 1)
        take_terms(v, n - 1, 1, terms, &min, &range);
    else
        take_terms(v, n - 2, 2, terms, &min, &range);
    if (range == 0)
        put_head(out, order | CONSTANT, v, origin, min, 1);
    else
        put_terms(out, order, v, origin, terms, n - order, min, range);
    tsm_scratch_release(&room);
}

bool tsm_numbers_decode(struct tsm_bytes *in, size_t n, size_t want, uint64_t origin, uint64_t *out)
{
    unsigned head = tsm_bytes_one(in), order = head & ORDER;
    if (head >= TSM_NUMBERS_HEADS || order >= ORDERS || order > n)
        return false;
    struct tsm_bins_map map = {.folded = head & FOLDED, .summed = order > 0};
    for (unsigned i = 0; i < order; i++) {
        map.start = tsm_bytes_varint(in) + (i ? 0 : origin);
        if (i < want)
            out[i] = map.start;
    }
    map.center = (head & CENTERED ? tsm_bytes_varint(in) : 0) + (order ? 0 : origin);
    map.divisor = head & DIVIDED ? tsm_bytes_uvarint(in) : 1;
    size_t first = order < want ? order : want;
    if (!(head & CONSTANT)) {
        if (!tsm_bins_decode(in, n - order, want - first, &map, out + first))
            return false;
    } else {
        uint64_t step = order ? map.center : 0, x = order ? map.start : map.center;
        for (size_t i = first; i < want; i++)
            out[i] = x += step;
    }
    if (order == 2 && want > 0)
        tsm_bins_apply(&(struct tsm_bins_map){false, true, 0, 1, out[0]}, out + 1, want - 1);
    return !in->bad;
}
