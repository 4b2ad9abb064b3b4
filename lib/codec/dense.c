/* codec/dense.c: the times and values of a dense block, and the choice of a dictionary. */
#include "codec/dense.h"

#include <math.h>
#include <stdio.h>
#include <unistd.h>
#include <zstd.h>
#include <zstd_errors.h>

#include "base/map.h"
#include "base/sort.h"
#include "codec/bins.h"
#include "codec/block.h"
#include "codec/decimals.h"
#include "codec/numbers.h"
#include "codec/scratch.h"
#include "codec/time.h"
#include "codec/vector.h"
#include "base/banned.h"

enum { DICTIONARY = TSM_DECIMALS_HEADS, TEXT, ZSTD }; /* first bytes of the values */
enum {
    WORDS = 512,      /* numbers in a dictionary, at the most */
    SLOTS = 2048,     /* of their hash table */
    SHORT_TEXT = 128, /* bytes that are not compressed */
    ZSTD_LEVEL = 3,
    ZSTD_RATIO = 1 << 15, /* its best: 128 KiB from 4 bytes */
};

/* ---- writing numbers ------------------------------------------------------------------------- */

static void put_list(struct tsm_buf *out, enum tsm_type type, const uint64_t *v, size_t n)
{
    if (type == TSM_FLOAT)
        tsm_decimals_encode(out, v, n);
    else
        tsm_numbers_encode(out, v, n, 0);
}

struct word {
    uint64_t value;
    int64_t rank; /* what they are sorted by */
    uint32_t count, number;
};

struct dictionary {
    struct word words[WORDS];
    size_t n;
    uint16_t *of; /* the number of each value's word */
};

/* False: there are too many. */
static bool find_words(struct dictionary *d, const uint64_t *v, size_t n)
{
    uint16_t slots[SLOTS] = {0}; /* number + 1 */
    size_t most = n / 2 < WORDS ? n / 2 : WORDS;
    d->n = 0;
    for (size_t i = 0; i < n; i++) {
        size_t at = (v[i] ^ v[i] >> 32) * UINT64_C(0x9e3779b97f4a7c15) >> 53;
        while (slots[at] && d->words[slots[at] - 1].value != v[i])
            at = (at + 1) % SLOTS;
        if (!slots[at]) {
            if (d->n == most || (d->n == i && i == WORDS / 4))
                return false;
            d->words[d->n] = (struct word){.value = v[i], .number = (uint32_t)d->n};
            slots[at] = (uint16_t)++d->n;
        }
        d->of[i] = (uint16_t)(slots[at] - 1);
        d->words[d->of[i]].count++;
    }
    return true;
}

/* In sixteenths, about. */
static uint64_t log2_of(uint64_t x)
{
    unsigned whole = tsm_bit_length(x | 1) - 1;
    return 16 * (uint64_t)whole + ((x << 4 >> whole) & 15);
}

/* What the numbers of the words take at the least, in bytes, if their order tells nothing. */
static size_t entropy_of(const struct dictionary *d, size_t n)
{
    uint64_t sum = n * log2_of(n);
    for (size_t i = 0; i < d->n; i++)
        sum -= d->words[i].count * log2_of(d->words[i].count);
    return sum / 16 / 8;
}

static int by_rank(const void *x, const void *y)
{
    const struct word *a = x, *b = y;
    return a->rank != b->rank ? (a->rank > b->rank) - (a->rank < b->rank)
                              : (a->value > b->value) - (a->value < b->value);
}

/* Frequent words first suits values that jump. Ascending words suit values that drift. */
static void put_dictionary(struct tsm_buf *out, enum tsm_type type, struct dictionary *d, size_t n,
                           bool ascending)
{
    for (struct word *w = d->words; w < d->words + d->n; w++) {
        bool negative = type == TSM_FLOAT && w->value >> 63;
        w->rank = ascending ? (int64_t)w->value ^ (negative ? INT64_MAX : 0) : -(int64_t)w->count;
    }
    tsm_sort(d->words, d->n, sizeof *d->words, by_rank);
    uint16_t place[WORDS] = {0};
    struct tsm_scratch room;
    uint64_t *v = tsm_scratch_take(&room, n * sizeof *v);
    for (size_t i = 0; i < d->n; i++) {
        v[i] = d->words[i].value;
        place[d->words[i].number] = (uint16_t)i;
    }
    tsm_buf_byte(out, DICTIONARY);
    tsm_buf_uvarint(out, d->n);
    put_list(out, type, v, d->n);
    for (size_t i = 0; i < n; i++)
        v[i] = place[d->of[i]];
    tsm_numbers_encode(out, v, n, 0);
    tsm_scratch_release(&room);
}

static void put_numbers(struct tsm_buf *out, enum tsm_type type, const uint64_t *v, size_t n)
{
    size_t start = out->len;
    put_list(out, type, v, n);
    size_t size = out->len - start;
    if (n < 16 || size < n * 3 / 8)
        return;
    struct dictionary *d = tsm_alloc(sizeof *d + n * sizeof *d->of);
    d->of = (uint16_t *)(d + 1);
    if (find_words(d, v, n) && entropy_of(d, n) + d->n + d->n * size / n / 2 < size - size / 16) {
        for (int ascending = 0; ascending < 2; ascending++) {
            size_t second = out->len;
            put_dictionary(out, type, d, n, ascending);
            tsm_buf_keep_shorter(out, start, second);
        }
    }
    tsm_free(d);
}

/* ---- writing strings ------------------------------------------------------------------------- */

/* Repeated strings count each time: they are copied, and a TSM block has them all. */
static bool fit_a_block(const struct tsm_str *v, size_t n)
{
    uint64_t size = 0;
    for (size_t i = 0; i < n; i++)
        size += v[i].n;
    return size <= UINT32_MAX;
}

static int put_text(struct tsm_buf *out, const struct tsm_str *v, size_t n, struct tsm_err *err)
{
    struct tsm_scratch room;
    uint64_t *lengths = tsm_scratch_take(&room, n * sizeof *lengths), size = 0;
    for (size_t i = 0; i < n; i++)
        size += lengths[i] = v[i].n;
    size_t head = out->len;
    tsm_buf_byte(out, TEXT);
    tsm_numbers_encode(out, lengths, n, 0);
    tsm_scratch_release(&room);
    size_t text = out->len;
    for (size_t i = 0; i < n; i++)
        tsm_buf_str(out, v[i]);
    if (size <= SHORT_TEXT)
        return TSM_OK;
    size_t bound = ZSTD_compressBound(size);
    uint8_t *to = tsm_buf_room(out, bound);
    size_t packed = ZSTD_compress(to, bound, out->data + text, size, ZSTD_LEVEL);
    if (ZSTD_isError(packed))
        return tsm_err_set(err, TSM_EIO, "zstd: %s", ZSTD_getErrorName(packed));
    if (packed + TSM_VARINT_MAX < size) {
        out->data[head] = ZSTD;
        out->len = text + tsm_put_uvarint(out->data + text, packed);
        memmove(out->data + out->len, to, packed);
        out->len += packed;
    }
    return TSM_OK;
}

static int put_strings(struct tsm_buf *out, const struct tsm_str *v, size_t n, struct tsm_err *err)
{
    if (!fit_a_block(v, n))
        return tsm_err_set(err, TSM_ELIMIT, "strings of more than 4 GiB in one block");
    struct tsm_map known = {0};
    struct tsm_str *words = tsm_realloc_array(NULL, n, sizeof *words);
    uint64_t *of = tsm_realloc_array(NULL, n, sizeof *of);
    uint32_t nwords = 0;
    for (size_t i = 0; i < n; i++) {
        struct tsm_str s = v[i].n ? v[i] : TSM_STR("");
        uint64_t hash = tsm_hash(s);
        of[i] = tsm_map_get(&known, s, hash);
        if (of[i] == TSM_MAP_NONE) {
            tsm_map_put(&known, s, hash, nwords);
            of[i] = nwords;
            words[nwords++] = s;
        }
    }
    bool repeats = nwords <= n / 2;
    if (repeats) {
        tsm_buf_byte(out, DICTIONARY);
        tsm_buf_uvarint(out, nwords);
    }
    int rc = repeats ? put_text(out, words, nwords, err) : put_text(out, v, n, err);
    if (repeats)
        tsm_numbers_encode(out, of, n, 0);
    tsm_map_release(&known);
    tsm_free(words);
    tsm_free(of);
    return rc;
}

/* ---- writing blocks -------------------------------------------------------------------------- */

static int put_values(struct tsm_buf *out, const struct tsm_values *c, size_t from, size_t n,
                      struct tsm_err *err)
{
    if (c->type == TSM_STRING)
        return put_strings(out, c->v.s + from, n, err);
    if (c->type == TSM_BOOLEAN) {
        struct tsm_scratch room;
        uint64_t *v = tsm_scratch_take(&room, n * sizeof *v);
        for (size_t i = 0; i < n; i++)
            v[i] = c->v.b[from + i] != 0;
        tsm_numbers_encode(out, v, n, 0);
        tsm_scratch_release(&room);
        return TSM_OK;
    }
    for (size_t i = 0; c->type == TSM_FLOAT && i < n; i++)
        if (!isfinite(c->v.f[from + i]))
            return tsm_err_set(err, TSM_ELIMIT, "a float that is not finite cannot be stored");
    put_numbers(out, c->type, c->v.u + from, n);
    return TSM_OK;
}

static bool are_regular(const uint64_t *t, size_t n)
{
    if (n > 1 && (int64_t)t[1] <= (int64_t)t[0])
        return false;
    for (size_t i = 2; i < n; i++)
        if (t[i] - t[i - 1] != t[1] - t[0] || (int64_t)t[i] <= (int64_t)t[i - 1])
            return false;
    return true;
}

void tsm_dense_put_head(uint8_t head[TSM_DENSE_HEAD], const struct tsm_block_parts *b)
{
    head[0] = (uint8_t)(TSM_DENSE_BLOCK | b->type);
    tsm_put_be32(head + 1, (uint32_t)b->n);
    tsm_put_be64(head + 5, (uint64_t)b->tmin);
    tsm_put_be64(head + 13, (uint64_t)b->tmax);
    tsm_put_be32(head + 21, (uint32_t)b->time_bytes);
}

int tsm_dense_encode(struct tsm_buf *out, const struct tsm_values *c, size_t from, size_t to,
                     struct tsm_err *err)
{
    if (from >= to || to > c->n || to - from > TSM_BLOCK_MAX_POINTS)
        return tsm_err_set(err, TSM_ELIMIT, "block of %zu points", from < to ? to - from : 0);
    struct tsm_block_parts b = {
        .type = c->type, .n = to - from, .tmin = c->t[from], .tmax = c->t[to - 1]};
    const uint64_t *t = (const uint64_t *)c->t + from;
    size_t start = out->len;
    tsm_buf_room(out, TSM_DENSE_HEAD);
    out->len += TSM_DENSE_HEAD;
    if (!are_regular(t, b.n))
        tsm_numbers_encode(out, t, b.n, t[0]);
    b.time_bytes = out->len - start - TSM_DENSE_HEAD;
    tsm_dense_put_head(out->data + start, &b);
    int rc = put_values(out, c, from, b.n, err);
    if (rc != TSM_OK)
        out->len = start;
    return rc;
}

/* ---- reading --------------------------------------------------------------------------------- */

int tsm_dense_split(const uint8_t *p, size_t len, struct tsm_block_parts *b, struct tsm_err *err)
{
    if (len <= TSM_DENSE_HEAD)
        return tsm_err_set(err, TSM_ECORRUPT, "block of %zu bytes is too short", len);
    if ((p[0] ^ TSM_DENSE_BLOCK) >= TSM_TYPES)
        return tsm_err_set(err, TSM_ECORRUPT, "unknown block type %d", p[0]);
    *b = (struct tsm_block_parts){
        .dense = true,
        .type = (enum tsm_type)(p[0] ^ TSM_DENSE_BLOCK),
        .n = tsm_get_be32(p + 1),
        .tmin = (int64_t)tsm_get_be64(p + 5),
        .tmax = (int64_t)tsm_get_be64(p + 13),
        .times = p + TSM_DENSE_HEAD,
        .time_bytes = tsm_get_be32(p + 21),
    };
    if (b->n == 0 || b->n > TSM_BLOCK_MAX_POINTS || b->time_bytes >= len - TSM_DENSE_HEAD)
        return tsm_err_set(err, TSM_ECORRUPT, "the head does not fit the block");
    b->values = b->times + b->time_bytes;
    b->value_bytes = len - TSM_DENSE_HEAD - b->time_bytes;
    return TSM_OK;
}

uint64_t tsm_dense_step(const struct tsm_block_parts *b)
{
    uint64_t span = (uint64_t)b->tmax - (uint64_t)b->tmin;
    if (b->time_bytes || b->tmin > b->tmax)
        return 0;
    return b->n == 1 ? span == 0 : span % (b->n - 1) ? 0 : span / (b->n - 1);
}

/* Returns how many times it has made. */
static TSM_VECTOR size_t count_up(int64_t *t, size_t n, uint64_t first, uint64_t step)
{
    tsm_words x = {0};
    for (size_t k = 0; k < TSM_LANES; k++)
        x[k] = first + k * step;
    size_t i = 0;
    for (; i + TSM_LANES <= n; i += TSM_LANES, x += TSM_LANES * step)
        memcpy(t + i, &x, sizeof x);
    return i;
}

int tsm_dense_times(const struct tsm_block_parts *b, size_t n, int64_t *t, struct tsm_err *err)
{
    /* The values behind the times spare the decoder a copy. */
    struct tsm_bytes in = {b->times, b->values + b->value_bytes, false};
    uint64_t step = tsm_dense_step(b), next = (uint64_t)b->tmin;
    if (step) {
        size_t i = tsm_vector_pays(n) ? count_up(t, n, next, step) : 0;
        for (; i < n; i++)
            t[i] = (int64_t)(next + i * step);
        return TSM_OK;
    }
    if (!b->time_bytes || !tsm_numbers_decode(&in, b->n, n, next, (uint64_t *)t) ||
        in.p != b->values)
        return tsm_err_set(err, TSM_ECORRUPT, "the times cannot be decoded");
    if (!tsm_times_ascend(t, n))
        return tsm_err_set(err, TSM_ECORRUPT, "the times do not ascend");
    if (n > 0 && (t[0] != b->tmin || (n == b->n && t[n - 1] != b->tmax)))
        return tsm_err_set(err, TSM_ECORRUPT, "first or last time differs from the index");
    return TSM_OK;
}

static bool get_text(struct tsm_bytes *in, size_t n, struct tsm_buf *text, struct tsm_str *out)
{
    unsigned head = tsm_bytes_one(in);
    struct tsm_scratch room;
    uint64_t *lengths = tsm_scratch_take(&room, n * sizeof *lengths), size = 0;
    bool sound = (head == TEXT || head == ZSTD) && tsm_numbers_decode(in, n, n, 0, lengths);
    for (size_t i = 0; sound && i < n; i++) {
        size += lengths[i];
        sound = lengths[i] <= UINT32_MAX && size <= UINT32_MAX;
    }
    uint64_t stored = head == ZSTD ? tsm_bytes_uvarint(in) : size;
    const uint8_t *p = sound ? tsm_bytes_take(in, stored) : NULL;
    sound = p && (head == TEXT ||
                  (size / ZSTD_RATIO <= stored && ZSTD_getFrameContentSize(p, stored) == size));
    char *to = sound ? (char *)tsm_buf_room(text, size + 1) : NULL;
    if (sound && head == TEXT)
        memcpy(to, p, size);
    size_t got = sound && head == ZSTD ? ZSTD_decompress(to, size, p, stored) : 0;
    if (ZSTD_getErrorCode(got) == ZSTD_error_memory_allocation) {
        fputs("tsmkit: zstd: out of memory\n", stderr);
        _exit(1); /* as in base/alloc.h: a repair would drop a block that does not decode */
    }
    sound = sound && (head == TEXT || got == size);
    for (size_t i = 0; sound && i < n; to += lengths[i++])
        out[i] = tsm_str(to, lengths[i]);
    text->len = sound ? size : 0;
    tsm_scratch_release(&room);
    return sound;
}

/* A list of n values without a dictionary. Strings are given all. */
static bool get_list(struct tsm_bytes *in, struct tsm_values *c, size_t n, size_t want, void *out)
{
    if (c->type == TSM_STRING)
        return get_text(in, n, tsm_values_text(c), out);
    return c->type == TSM_FLOAT ? tsm_decimals_decode(in, n, want, out)
                                : tsm_numbers_decode(in, n, want, 0, out);
}

static bool get_dictionary(struct tsm_bytes *in, struct tsm_values *c, size_t n, size_t want)
{
    uint64_t nwords = tsm_bytes_uvarint(in);
    if (nwords == 0 || nwords > n)
        return false;
    struct tsm_scratch room;
    void *words = tsm_scratch_take(&room, nwords * tsm_value_size(c->type));
    uint64_t *of = c->type == TSM_STRING ? tsm_realloc_array(NULL, want + 1, sizeof *of) : c->v.u;
    bool sound = get_list(in, c, nwords, nwords, words) && tsm_numbers_decode(in, n, want, 0, of);
    size_t i = 0;
    if (c->type == TSM_STRING) {
        struct tsm_str *strings = c->v.s;
        for (; sound && i < want && of[i] < nwords; i++)
            strings[i] = ((struct tsm_str *)words)[of[i]];
        tsm_free(of);
        sound = sound &&
                ((uint64_t)c->text[c->ntext - 1].len * i <= UINT32_MAX || fit_a_block(c->v.s, i));
    } else {
        for (; sound && i < want && of[i] < nwords; i++)
            of[i] = ((uint64_t *)words)[of[i]];
    }
    tsm_scratch_release(&room);
    return sound && i == want;
}

static bool get_booleans(struct tsm_bytes *in, size_t n, size_t want, uint8_t *out)
{
    struct tsm_scratch room;
    uint64_t *v = tsm_scratch_take(&room, want * sizeof *v), any = 0;
    bool sound = tsm_numbers_decode(in, n, want, 0, v);
    for (size_t i = 0; sound && i < want; i++) {
        any |= v[i];
        out[i] = (uint8_t)v[i];
    }
    tsm_scratch_release(&room);
    return sound && any <= 1;
}

int tsm_dense_values(const struct tsm_block_parts *b, size_t n, struct tsm_values *c,
                     struct tsm_err *err)
{
    struct tsm_bytes in = {b->values, b->values + b->value_bytes, false};
    bool sound;
    if (b->type == TSM_BOOLEAN) {
        sound = get_booleans(&in, b->n, n, c->v.b);
    } else if (*in.p == DICTIONARY) {
        in.p++;
        sound = get_dictionary(&in, c, b->n, n);
    } else {
        sound = get_list(&in, c, b->n, n, c->v.p);
    }
    if (sound && !in.bad && in.p == in.end)
        return TSM_OK;
    return tsm_err_set(err, TSM_ECORRUPT, "the values cannot be decoded");
}

const char *tsm_dense_encoding_name(const struct tsm_block_parts *b)
{
    unsigned head = b->values[0];
    return head < TSM_NUMBERS_HEADS    ? "numbers"
           : head < TSM_DECIMALS_HEADS ? "decimal"
           : head == DICTIONARY        ? "dictionary"
           : head == TEXT              ? "text"
                                       : "zstd";
}
