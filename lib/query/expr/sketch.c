/* query/expr/sketch.c: makes sketches, and counts them. */
#include "query/expr/sketch.h"

#include <math.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/alloc.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/sort.h"

#include "base/banned.h"

#define PREFIX TSM_STR("HLL_")

enum { VERSION = 2, PRECISION = 16, REGISTERS = 1 << PRECISION, KEY_BITS = 25 };
/* Offsets in a sketch. */
enum { AT_SIZE = 3, AT_REGISTERS = 7, AT_COUNT = 7, AT_LAST = 11, AT_LENGTH = 15, AT_KEYS = 19 };

static uint64_t hash_of(enum tsm_type type, union tsm_num v)
{
    uint8_t bytes[8];
    if (type == TSM_STRING)
        return XXH64(v.s->p, v.s->n, 0);
    tsm_put_be64(bytes, v.u);
    return type == TSM_BOOLEAN ? XXH64(bytes + 7, 1, 0) : XXH64(bytes, sizeof bytes, 0);
}

/* The position, from 1, of the first 1 behind so many bits. */
static uint8_t rank_behind(uint64_t hash, int bits)
{
    uint64_t rest = hash << bits;
    return (uint8_t)(1 + (rest ? __builtin_clzll(rest) : 64 - bits));
}

static uint32_t key_of(uint64_t hash)
{
    uint32_t head = (uint32_t)(hash >> (64 - KEY_BITS));
    if (head % (1u << (KEY_BITS - PRECISION)))
        return head << 1;
    return head << 7 | (uint32_t)rank_behind(hash, KEY_BITS) << 1 | 1;
}

static int compare_keys(const void *x, const void *y)
{
    uint32_t a = *(const uint32_t *)x, b = *(const uint32_t *)y;
    return (a > b) - (a < b);
}

static void begin(struct tsm_buf *out, bool sparse, size_t size)
{
    tsm_buf_reset(out);
    uint8_t *p = memset(tsm_buf_room(out, size), 0, size);
    p[0] = VERSION;
    p[1] = PRECISION;
    p[2] = sparse;
    out->len = size;
}

/* False: the dense form is smaller. */
static bool put_sparse(struct tsm_buf *out, enum tsm_type type, const union tsm_num *v, size_t n)
{
    uint32_t *keys = tsm_realloc_array(NULL, n + 1, sizeof *keys), last = 0, count = 0;
    for (size_t i = 0; i < n; i++)
        keys[i] = key_of(hash_of(type, v[i]));
    tsm_sort(keys, n, sizeof *keys, compare_keys);
    begin(out, true, AT_KEYS);
    for (size_t i = 0; i < n; i++) {
        uint8_t step[10];
        if (keys[i] == last) /* no key is 0 */
            continue;
        tsm_buf_add(out, step, tsm_put_uvarint(step, keys[i] - last));
        last = keys[i];
        count++;
    }
    tsm_free(keys);
    tsm_put_be32(out->data + AT_COUNT, count);
    tsm_put_be32(out->data + AT_LAST, last);
    tsm_put_be32(out->data + AT_LENGTH, (uint32_t)(out->len - AT_KEYS));
    return out->len - AT_KEYS <= REGISTERS;
}

static void put_sketch(struct tsm_buf *out, enum tsm_type type, const union tsm_num *v, size_t n)
{
    if (n <= REGISTERS && put_sparse(out, type, v, n))
        return;
    begin(out, false, AT_REGISTERS + REGISTERS);
    tsm_put_be32(out->data + AT_SIZE, REGISTERS);
    for (size_t i = 0; i < n; i++) {
        uint64_t hash = hash_of(type, v[i]);
        uint8_t rank = rank_behind(hash, PRECISION);
        uint8_t *highest = out->data + AT_REGISTERS + (hash >> (64 - PRECISION));
        if (*highest < rank)
            *highest = rank;
    }
}

/* The LogLog-Beta estimate. InfluxDB has the same coefficients, so both count a sketch alike. */
static double count_dense(const uint8_t *registers)
{
    static const double beta[] = {-0.37331876643753059, -1.41704077448122989, 0.40729184796612533,
                                  1.56152033906584164,  -0.99242233534286128, 0.26064681399483092,
                                  -0.03053811369682807, 0.00155770210179105};
    double m = REGISTERS, sum = 0, empty = 0, bias = 0;
    for (size_t i = 0; i < REGISTERS; i++) {
        sum += ldexp(1, -registers[i]);
        empty += registers[i] == 0;
    }
    for (size_t i = sizeof beta / sizeof *beta - 1; i > 0; i--)
        bias = (bias + beta[i]) * log1p(empty);
    return round(0.7213 / (1 + 1.079 / m) * m * (m - empty) / (beta[0] * empty + bias + sum));
}

static bool count_bytes(struct tsm_str bytes, uint64_t *count)
{
    const uint8_t *p = (const uint8_t *)bytes.p;
    double slots = 1 << KEY_BITS, estimate = -1;
    if (bytes.n < AT_KEYS || p[0] != VERSION || p[1] != PRECISION)
        return false;
    uint32_t size = tsm_get_be32(p + AT_SIZE), keys = tsm_get_be32(p + AT_COUNT);
    if (p[2] == 0 && size == REGISTERS && bytes.n == AT_REGISTERS + REGISTERS)
        estimate = count_dense(p + AT_REGISTERS);
    else if (p[2] == 1 && size == 0 && keys < slots &&
             tsm_get_be32(p + AT_LENGTH) == bytes.n - AT_KEYS)
        estimate = slots * log(slots / (slots - keys)); /* linear counting */
    if (!(estimate >= 0 && estimate < 0x1p64))
        return false;
    *count = (uint64_t)estimate;
    return true;
}

const struct tsm_str *tsm_sketch_make(enum tsm_type type, const union tsm_num *v, size_t n,
                                      struct tsm_arena *a)
{
    struct tsm_buf bytes = {0}, text = {0};
    struct tsm_str *sketch = tsm_arena_alloc(a, sizeof *sketch);
    put_sketch(&bytes, type, v, n);
    tsm_buf_str(&text, PREFIX);
    tsm_base64_encode(&text, tsm_buf_view(&bytes));
    *sketch = tsm_arena_str(a, tsm_buf_view(&text));
    tsm_buf_release(&text);
    tsm_buf_release(&bytes);
    return sketch;
}

bool tsm_sketch_count(struct tsm_str text, uint64_t *count)
{
    struct tsm_arena a = {0};
    struct tsm_str bytes;
    *count = 0;
    if (!text.n) /* what fill(0) puts among strings */
        return true;
    bool is = tsm_str_starts(text, PREFIX) &&
              tsm_base64_decode(tsm_str(text.p + PREFIX.n, text.n - PREFIX.n), &a, &bytes) &&
              (bytes.n == 0 || count_bytes(bytes, count));
    tsm_arena_release(&a);
    return is;
}

uint64_t tsm_sketch_estimate(enum tsm_type type, const union tsm_num *v, size_t n)
{
    struct tsm_buf bytes = {0};
    uint64_t count;
    put_sketch(&bytes, type, v, n);
    if (!count_bytes(tsm_buf_view(&bytes), &count)) /* the registers are saturated */
        count = n;
    tsm_buf_release(&bytes);
    return count;
}
