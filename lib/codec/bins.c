/* codec/bins.c: choosing bins by a histogram, and writing and reading numbers with them. */
#include "codec/bins.h"

#include "base/alloc.h"
#include "codec/bins_vector.h"
#include "codec/scratch.h"
#include "base/banned.h"

enum {
    WIDEST = 64, /* a first byte up to this is the width of the only bin */
    UNARY = 0xfe,
    SPARSE = 0xff,
    FEW = 16,      /* numbers get one bin */
    BIN_COST = 8,  /* bits */
    LIST_COST = 32 /* bits for the lengths that several bins need */
};

static uint64_t mask_of(unsigned width)
{
    return width < 64 ? (UINT64_C(1) << width) - 1 : UINT64_MAX;
}

/* ---- choosing -------------------------------------------------------------------------------- */

/* The histogram has eight cells from one power of two to the next. */
enum { CELLS = 8 * 62 };

static unsigned cell_of(uint64_t x)
{
    unsigned shift = 60 - (unsigned)__builtin_clzll(x | 8);
    return 8 * shift + (unsigned)(x >> shift);
}

static uint64_t cell_start(unsigned cell)
{
    return cell < 16 ? cell : (uint64_t)(8 + cell % 8) << (cell / 8 - 1);
}

/* A unary code costs one bit for each bin that a number reaches. So the best bins from a cell on do
 * not depend on those before it. */
struct search {
    uint64_t max;
    uint32_t from[CELLS + 1]; /* numbers in this cell and above */
    uint32_t bits[CELLS];     /* of the best bins from here on; 0: not known */
    uint8_t width[CELLS];     /* of the first of them */
};

static uint32_t search_from(struct search *s, unsigned cell)
{
    if (s->bits[cell])
        return s->bits[cell];
    uint64_t start = cell_start(cell);
    uint32_t left = s->from[cell];
    unsigned all = tsm_bit_length(s->max - start), best = all;
    uint32_t least = left * all;
    for (unsigned width = all; width-- > 0;) {
        unsigned next = cell_of(start + (UINT64_C(1) << width));
        uint32_t inside = left - s->from[next];
        if (inside == 0 || inside * 8 < left)
            break;
        uint32_t bits = inside * width + search_from(s, next);
        if (bits < least) {
            least = bits;
            best = width;
        }
    }
    s->width[cell] = (uint8_t)best;
    return s->bits[cell] = least + left + BIN_COST;
}

static void count_cells(struct search *s, const uint64_t *v, const uint32_t *counts, size_t n)
{
    size_t cells = cell_of(s->max) + 1, i = 0;
    uint32_t *odd =
        s->bits; /* a second count, so that equal neighbours do not wait for each other */
    memset(s->from, 0, (cells + 1) * sizeof *s->from);
    memset(odd, 0, cells * sizeof *odd);
    for (; counts && i < n; i++)
        s->from[cell_of(v[i])] += counts[i];
    for (; i + 1 < n; i += 2) {
        s->from[cell_of(v[i])]++;
        odd[cell_of(v[i + 1])]++;
    }
    if (i < n)
        s->from[cell_of(v[i])]++;
    for (size_t c = cells; c-- > 0; odd[c] = 0)
        s->from[c] += odd[c] + s->from[c + 1];
}

struct tsm_bins tsm_bins_choose(const uint64_t *v, const uint32_t *counts, size_t n, uint64_t max)
{
    struct tsm_bins one = {1, {(uint8_t)tsm_bit_length(max)}, n * tsm_bit_length(max)}, b = {0};
    if (!counts && (n < FEW || max <= 1))
        return one;
    struct search s;
    s.max = max;
    count_cells(&s, v, counts, n);
    one.bits = (uint64_t)s.from[0] * one.width[0];
    b.bits = search_from(&s, 0) + LIST_COST;
    if (max < TSM_BINS_MOST) { /* without offsets, decoding takes half the time */
        struct tsm_bins unary = {.bits = LIST_COST / 2};
        for (unsigned cell = 0; cell <= max; cell++)
            unary.bits += s.from[cell];
        if (unary.bits < one.bits && unary.bits <= b.bits + b.bits / 16)
            return unary;
    }
    if (b.bits >= one.bits)
        return one;
    /* A bin starts at or behind the cell that the search took for its start. */
    uint64_t start = 0;
    for (unsigned cell = 0;;) {
        unsigned all = tsm_bit_length(max - start), width = s.width[cell];
        if (width >= all || b.n + 1 == TSM_BINS_MOST) {
            b.width[b.n++] = (uint8_t)all;
            return b.n > 1 ? b : one;
        }
        b.width[b.n++] = (uint8_t)width;
        start += UINT64_C(1) << width;
        cell = cell_of(cell_start(cell) + (UINT64_C(1) << width));
    }
}

/* ---- writing --------------------------------------------------------------------------------- */

/* Writes bits from the lowest of each byte on. Eight bytes behind them are written to, too. */
struct bit_writer {
    uint8_t *p;
    uint64_t held;
    unsigned n; /* bits in held, fewer than 8 */
};

static inline void put_bits(struct bit_writer *w, uint64_t bits, unsigned n) /* at most 56 */
{
    w->held |= bits << w->n;
    w->n += n;
    uint64_t bytes = htole64(w->held);
    memcpy(w->p, &bytes, sizeof bytes);
    w->p += w->n / 8;
    w->held >>= w->n & ~7u;
    w->n %= 8;
}

static inline void put_offset(struct bit_writer *w, uint64_t bits, unsigned n)
{
    if (n > 56) {
        put_bits(w, (uint32_t)bits, 32);
        bits >>= 32;
        n -= 32;
    }
    put_bits(w, bits, n);
}

static size_t bytes_since(const struct bit_writer *w, const uint8_t *start)
{
    return (size_t)(w->p - start) + (w->n > 0);
}

static void encode_one(struct tsm_buf *out, unsigned width, const uint64_t *v, size_t n)
{
    tsm_buf_byte(out, (uint8_t)width);
    struct bit_writer w = {.p = tsm_buf_room(out, n * width / 8 + 16)};
    for (size_t i = 0; width && i < n; i++)
        put_offset(&w, v[i], width);
    out->len += bytes_since(&w, out->data + out->len);
}

static void encode_several(struct tsm_buf *out, const struct tsm_bins *b, const uint64_t *v,
                           size_t n)
{
    enum { HEAD = 1 + TSM_BINS_MOST + 2 * TSM_VARINT_MAX };
    uint64_t start[TSM_BINS_MOST] = {0}, last[TSM_BINS_MOST] = {0};
    uint8_t first_bin[CELLS] = {0}; /* that has numbers of a cell */
    for (unsigned k = 0, cell = 0; k < b->n; k++) {
        start[k] = k ? last[k - 1] + 1 : 0;
        last[k] = k + 1 < b->n ? start[k] + mask_of(b->width[k]) : UINT64_MAX;
        unsigned end = cell_of(last[k]) + 1;
        memset(first_bin + cell, (int)k, end - cell);
        cell = end;
    }
    uint8_t *offsets = tsm_buf_room(out, HEAD + 10 * n + 32) + HEAD, *unary = offsets + 8 * n + 16;
    struct bit_writer o = {.p = offsets}, u = {.p = unary};
    for (size_t i = 0; i < n; i++) {
        unsigned k = first_bin[cell_of(v[i])];
        k += v[i] > last[k];
        while (v[i] > last[k])
            k++;
        put_bits(&u, UINT64_C(1) << k, k + 1);
        put_offset(&o, v[i] - start[k], b->width[k]);
    }
    size_t offset_bytes = bytes_since(&o, offsets), unary_bytes = bytes_since(&u, unary);
    uint8_t *p = out->data + out->len;
    *p++ = (uint8_t)(WIDEST + b->n - 1);
    memcpy(p, b->width, b->n);
    p += b->n;
    p += tsm_put_uvarint(p, offset_bytes);
    p += tsm_put_uvarint(p, unary_bytes);
    memmove(p, offsets, offset_bytes);
    memmove(p + offset_bytes, unary, unary_bytes);
    out->len = (size_t)(p - out->data) + offset_bytes + unary_bytes;
}

static void encode_unary(struct tsm_buf *out, const uint64_t *v, size_t n)
{
    enum { HEAD = 1 + TSM_VARINT_MAX };
    uint8_t *p = tsm_buf_room(out, HEAD + 2 * n + 16);
    struct bit_writer w = {.p = p + HEAD};
    size_t i = 0;
    for (; i + 3 <= n; i += 3) {
        uint64_t a = v[i], b = a + 1 + v[i + 1], c = b + 1 + v[i + 2];
        put_bits(&w, UINT64_C(1) << a | UINT64_C(1) << b | UINT64_C(1) << c, (unsigned)c + 1);
    }
    for (; i < n; i++)
        put_bits(&w, UINT64_C(1) << v[i], (unsigned)v[i] + 1);
    size_t len = bytes_since(&w, p + HEAD), head = 1 + tsm_put_uvarint(p + 1, len);
    p[0] = UNARY;
    memmove(p + head, p + HEAD, len);
    out->len += head + len;
}

static void encode_all(struct tsm_buf *out, const struct tsm_bins *b, const uint64_t *v, size_t n)
{
    if (b->n == 0)
        encode_unary(out, v, n);
    else if (b->n == 1)
        encode_one(out, b->width[0], v, n);
    else
        encode_several(out, b, v, n);
}

/* Only the `others` numbers that are not 0, and how many zeros stand before each. False: that would
 * take more than `bits`. */
static bool encode_sparse(struct tsm_buf *out, const uint64_t *v, size_t n, size_t others,
                          uint64_t bits)
{
    uint64_t *gaps = tsm_realloc_array(NULL, 2 * others, sizeof *gaps), *values = gaps + others;
    uint64_t most_gap = 0, most_value = 0;
    for (size_t i = 0, k = 0, next = 0; i < n && k < others; i++) {
        if (!v[i])
            continue;
        most_gap |= gaps[k] = i - next;
        most_value |= values[k++] = v[i] - 1;
        next = i + 1;
    }
    struct tsm_bins g = tsm_bins_choose(gaps, NULL, others, most_gap),
                    x = tsm_bins_choose(values, NULL, others, most_value);
    bool pays = g.bits + x.bits + LIST_COST < bits;
    if (pays) {
        tsm_buf_byte(out, SPARSE);
        tsm_buf_uvarint(out, others);
        encode_all(out, &g, gaps, others);
        encode_all(out, &x, values, others);
    }
    tsm_free(gaps);
    return pays;
}

void tsm_bins_encode(struct tsm_buf *out, const struct tsm_bins *b, const uint64_t *v, size_t n)
{
    size_t others = 0;
    for (size_t i = 0; i < n && others <= n / 4; i++)
        others += v[i] != 0;
    if (others == 0 || others > n / 4 || !encode_sparse(out, v, n, others, b->bits))
        encode_all(out, b, v, n);
}

/* ---- reading --------------------------------------------------------------------------------- */

/* For each byte: the positions of its ones, a byte for each, and how many they are. */
#define ONE(b, i) \
    ((uint64_t)(((b) >> (i)&1) * (i)) << 8 * __builtin_popcount((b) & ((1 << (i)) - 1)))
#define ONES(b) (ONE(b, 1) | ONE(b, 2) | ONE(b, 3) | ONE(b, 4) | ONE(b, 5) | ONE(b, 6) | ONE(b, 7))
#define FOUR(f, b) f(b), f((b) + 1), f((b) + 2), f((b) + 3)
#define SIXTEEN(f, b) FOUR(f, b), FOUR(f, (b) + 4), FOUR(f, (b) + 8), FOUR(f, (b) + 12)
#define QUARTER(f, b) \
    SIXTEEN(f, b), SIXTEEN(f, (b) + 16), SIXTEEN(f, (b) + 32), SIXTEEN(f, (b) + 48)
#define EACH_BYTE(f) QUARTER(f, 0), QUARTER(f, 64), QUARTER(f, 128), QUARTER(f, 192)
static const uint64_t positions_of[256] = {EACH_BYTE(ONES)};
static const uint8_t ones_of[256] = {EACH_BYTE(__builtin_popcount)};

/* Appends the positions of the ones in two bytes. */
static inline uint8_t *put_ones(uint8_t *to, uint8_t low, uint8_t high)
{
    uint64_t first = htole64(positions_of[low]),
             second = htole64(positions_of[high] | 0x0808080808080808);
    memcpy(to, &first, sizeof first);
    to += ones_of[low];
    memcpy(to, &second, sizeof second);
    return to + ones_of[high];
}

/* The positions of the first `want` ones, modulo 16. `to` has room for 64 more. False: there are
 * fewer. */
static bool find_ones(const uint8_t *p, size_t len, size_t want, uint8_t *to)
{
    const uint8_t *end = p + len, *enough = to + want;
    for (; to < enough && end - p >= 8; p += 8) {
        to = put_ones(to, p[0], p[1]);
        to = put_ones(to, p[2], p[3]);
        to = put_ones(to, p[4], p[5]);
        to = put_ones(to, p[6], p[7]);
    }
    for (size_t i = 0, n = (size_t)(end - p); to < enough && i < n; i += 2)
        to = put_ones(to, p[i], i + 1 < n ? p[i + 1] : 0);
    return to >= enough;
}

/* Bytes behind the offsets that may be read: the decoders look for the end once in 8 numbers. */
enum { SLACK = 96 };

static inline uint64_t get_offset(const uint8_t *p, uint64_t at, unsigned width)
{
    uint64_t bits = tsm_get_le64(p + at / 8) >> at % 8;
    if (width > 57 && at % 8)
        bits |= (uint64_t)p[at / 8 + 8] << (64 - at % 8);
    return bits & mask_of(width);
}

static inline unsigned bin_of(const uint8_t *one)
{
    return (uint8_t)(one[0] - one[-1] - 1) % TSM_BINS_MOST;
}

/* Numbers [c->done, want), without the map. */
static void read_plain(struct tsm_bins_code *c, size_t want, uint64_t *out)
{
    uint64_t at = c->at;
    for (size_t i = c->done; i < want && at <= c->bits;) {
        for (size_t end = i + 8 < want ? i + 8 : want; i < end; i++) {
            unsigned k = c->ones ? bin_of(c->ones + i) : 0;
            out[i] = c->start[k] + get_offset(c->offsets, at, c->width[k]);
            at += c->width[k];
        }
    }
    c->at = at;
}

void tsm_bins_apply(const struct tsm_bins_map *map, uint64_t *v, size_t n)
{
    uint64_t center = map->center, divisor = map->divisor, sum = map->start;
    if (map->folded && map->summed)
        for (size_t i = 0; i < n; i++)
            v[i] = sum += center + divisor * (uint64_t)tsm_unzigzag(v[i]);
    else if (map->summed)
        for (size_t i = 0; i < n; i++)
            v[i] = sum += center + divisor * v[i];
    else if (map->folded)
        for (size_t i = 0; i < n; i++)
            v[i] = center + divisor * (uint64_t)tsm_unzigzag(v[i]);
    else if (center || divisor != 1)
        for (size_t i = 0; i < n; i++)
            v[i] = center + divisor * v[i];
}

static bool read_numbers(struct tsm_bins_code *c, size_t want, struct tsm_bins_map map,
                         uint64_t *out)
{
    tsm_bins_read_vectors(c, want, &map, out);
    read_plain(c, want, out);
    if (c->at > c->bits)
        return false;
    if (c->done)
        map.start = out[c->done - 1];
    tsm_bins_apply(&map, out + c->done, want - c->done);
    return true;
}

/* Reads the bins, and finds the offsets. first: the first byte, which has been read. Returns the
 * unary code. */
static struct tsm_bytes read_head(struct tsm_bytes *in, unsigned first, size_t n,
                                  struct tsm_bins_code *c)
{
    bool one = first <= WIDEST, several = !one && first != UNARY;
    c->nbins = one ? 1 : several ? first - WIDEST + 1 : TSM_BINS_MOST;
    in->bad |= c->nbins > TSM_BINS_MOST;
    for (unsigned k = 0; k < c->nbins && !in->bad; k++) {
        c->width[k] = (uint8_t)(one ? first : several ? tsm_bytes_one(in) : 0);
        c->start[k] = k ? c->start[k - 1] + mask_of(c->width[k - 1]) + 1 : 0;
        in->bad |= c->width[k] > WIDEST;
    }
    uint64_t len = one ? (n * first + 7) / 8 : several ? tsm_bytes_uvarint(in) : 0;
    uint64_t unary_len = one ? 0 : tsm_bytes_uvarint(in);
    c->offsets = tsm_bytes_take(in, len);
    c->bits = 8 * len;
    const uint8_t *unary = tsm_bytes_take(in, unary_len);
    return (struct tsm_bytes){unary, in->p, false};
}

static bool decode_all(struct tsm_bytes *in, unsigned first, size_t n, size_t want,
                       const struct tsm_bins_map *map, uint64_t *out)
{
    struct tsm_bins_code c = {.unary = first == UNARY};
    struct tsm_bytes unary = read_head(in, first, n, &c);
    if (in->bad)
        return false;
    struct tsm_scratch room;
    size_t len = c.bits / 8, padded = (size_t)(in->end - c.offsets) < len + SLACK ? len + SLACK : 0;
    uint8_t *bytes = tsm_scratch_take(&room, padded + 1 + want + 64), *ones = bytes + padded + 1;
    if (padded) {
        c.offsets = memcpy(bytes, c.offsets, len);
        memset(bytes + len, 0, SLACK);
    }
    ones[-1] = UINT8_MAX;
    c.ones = c.nbins > 1 ? ones : NULL;
    bool sound = (!c.ones || find_ones(unary.p, tsm_bytes_left(&unary), want, ones)) &&
                 read_numbers(&c, want, *map, out);
    tsm_scratch_release(&room);
    return sound;
}

static bool decode_sparse(struct tsm_bytes *in, size_t n, size_t want, uint64_t *out)
{
    static const struct tsm_bins_map to_position = {false, true, 1, 1, UINT64_MAX},
                                     to_value = {false, false, 1, 1, 0};
    uint64_t others = tsm_bytes_uvarint(in);
    if (others > n)
        return false;
    struct tsm_scratch room;
    uint64_t *at = tsm_scratch_take(&room, 2 * others * sizeof *at), *values = at + others;
    bool sound = decode_all(in, tsm_bytes_one(in), others, others, &to_position, at) &&
                 decode_all(in, tsm_bytes_one(in), others, others, &to_value, values);
    memset(out, 0, want * sizeof *out);
    for (size_t i = 0; sound && i < others; i++) {
        sound = at[i] < n;
        if (at[i] < want)
            out[at[i]] = values[i];
    }
    tsm_scratch_release(&room);
    return sound;
}

bool tsm_bins_decode(struct tsm_bytes *in, size_t n, size_t want, const struct tsm_bins_map *map,
                     uint64_t *out)
{
    unsigned first = tsm_bytes_one(in);
    if (first != SPARSE)
        return decode_all(in, first, n, want, map, out);
    if (!decode_sparse(in, n, want, out))
        return false;
    tsm_bins_apply(map, out, want);
    return true;
}
