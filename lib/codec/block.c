/* codec/block.c: a block is put together from, and taken apart into, its timestamps and values. */
#include "codec/block.h"

#include "base/bytes.h"
#include "codec/boolean.h"
#include "codec/dense.h"
#include "codec/float.h"
#include "codec/integer.h"
#include "codec/string.h"
#include "codec/time.h"
#include "base/banned.h"

static int encode_values(struct tsm_buf *out, const struct tsm_values *c, size_t from, size_t n,
                         struct tsm_err *err)
{
    switch (c->type) {
    case TSM_FLOAT:
        return tsm_float_encode(out, c->v.f + from, n, err);
    case TSM_BOOLEAN:
        tsm_boolean_encode(out, c->v.b + from, n);
        return TSM_OK;
    case TSM_STRING:
        return tsm_string_encode(out, c->v.s + from, n, err);
    default:
        tsm_integer_encode(out, c->v.i + from, n);
        return TSM_OK;
    }
}

int tsm_block_encode(struct tsm_buf *out, const struct tsm_values *c, size_t from, size_t to,
                     struct tsm_err *err)
{
    if (from >= to || to > c->n || to - from > TSM_BLOCK_MAX_POINTS)
        return tsm_err_set(err, TSM_ELIMIT, "block of %zu points", from < to ? to - from : 0);
    size_t start = out->len;
    tsm_buf_byte(out, (uint8_t)c->type);
    /* The length of the timestamps comes before them and nearly always takes one or two bytes: make
     * room for one, and move the timestamps when that is not enough. */
    tsm_buf_byte(out, 0);
    size_t times = out->len;
    tsm_time_encode(out, c->t + from, to - from);
    uint8_t length[TSM_VARINT_MAX];
    size_t time_bytes = out->len - times;
    size_t used = tsm_put_uvarint(length, time_bytes);
    if (used > 1) {
        tsm_buf_room(out, used - 1);
        memmove(out->data + times + used - 1, out->data + times, time_bytes);
        out->len += used - 1;
    }
    memcpy(out->data + times - 1, length, used);
    int rc = encode_values(out, c, from, to - from, err);
    if (rc)
        out->len = start;
    return rc;
}

int tsm_block_encode_as(bool dense, struct tsm_buf *out, const struct tsm_values *c, size_t from,
                        size_t to, struct tsm_err *err)
{
    return (dense ? tsm_dense_encode : tsm_block_encode)(out, c, from, to, err);
}

static int split(const uint8_t *p, size_t len, struct tsm_block_parts *b, struct tsm_err *err)
{
    if (tsm_block_is_dense(p, len))
        return tsm_dense_split(p, len, b, err);
    if (len < 2)
        return tsm_err_set(err, TSM_ECORRUPT, "block of %zu bytes is too short", len);
    if (p[0] >= TSM_TYPES)
        return tsm_err_set(err, TSM_ECORRUPT, "unknown block type %d", p[0]);
    uint64_t time_bytes;
    size_t used = tsm_get_uvarint(p + 1, len - 1, &time_bytes);
    if (!used)
        return tsm_err_set(err, TSM_ECORRUPT, "bad length of the timestamps");
    size_t rest = len - 1 - used;
    if (time_bytes > rest)
        return tsm_err_set(err, TSM_ECORRUPT, "timestamps of %llu bytes exceed the block",
                           (unsigned long long)time_bytes);
    b->dense = false;
    b->type = (enum tsm_type)p[0];
    b->times = p + 1 + used;
    b->time_bytes = (size_t)time_bytes;
    b->values = b->times + b->time_bytes;
    b->value_bytes = rest - b->time_bytes;
    return tsm_time_count(b->times, b->time_bytes, &b->n, err);
}

static int decode_values(const struct tsm_block_parts *b, struct tsm_values *c, struct tsm_err *err)
{
    if (b->dense)
        return tsm_dense_values(b, b->n, c, err);
    switch (b->type) {
    case TSM_FLOAT:
        return tsm_float_decode(b->values, b->value_bytes, c->v.f, b->n, err);
    case TSM_BOOLEAN:
        return tsm_boolean_decode(b->values, b->value_bytes, c->v.b, b->n, err);
    case TSM_STRING:
        return tsm_string_decode(b->values, b->value_bytes, tsm_values_text(c), c->v.s, b->n, err);
    default:
        return tsm_integer_decode(b->values, b->value_bytes, c->v.i, b->n, err);
    }
}

/* At least the first n values. */
static int decode_first(const struct tsm_block_parts *b, size_t n, struct tsm_values *c,
                        struct tsm_err *err)
{
    if (b->dense)
        return tsm_dense_values(b, n, c, err);
    if (b->type == TSM_FLOAT)
        return tsm_float_decode_first(b->values, b->value_bytes, c->v.f, n, b->n, err);
    if (b->type == TSM_INTEGER || b->type == TSM_UNSIGNED)
        return tsm_integer_decode_first(b->values, b->value_bytes, c->v.i, n, b->n, err);
    return decode_values(b, c, err);
}

/* The first n times. */
static int decode_times(const struct tsm_block_parts *b, size_t n, int64_t *t, struct tsm_err *err)
{
    return b->dense ? tsm_dense_times(b, n, t, err)
                    : tsm_time_decode(b->times, b->time_bytes, t, n, err);
}

/* False: the times are not regular. */
static bool find_step(const struct tsm_block_parts *b, int64_t *first, uint64_t *step)
{
    if (!b->dense)
        return tsm_time_step(b->times, b->time_bytes, first, step);
    *first = b->tmin;
    *step = tsm_dense_step(b);
    return *step != 0;
}

/* How many times have to be decoded to have all up to `until`. At least 1. */
static size_t count_until(const struct tsm_block_parts *b, int64_t until)
{
    if (!b->dense)
        return tsm_time_count_until(b->times, b->time_bytes, until, b->n);
    uint64_t step = tsm_dense_step(b);
    if (!step || until >= b->tmax)
        return b->n;
    return until < b->tmin ? 1 : ((uint64_t)until - (uint64_t)b->tmin) / step + 1;
}

static int decode(const uint8_t *p, size_t len, struct tsm_values *c, bool values,
                  struct tsm_err *err)
{
    struct tsm_block_parts b = {0};
    int rc = split(p, len, &b, err);
    tsm_values_reset(c, rc ? c->type : b.type, rc ? 0 : b.n);
    /* The values first: when a few bytes of timestamps claim a million points, that shows here
     * before it costs. */
    if (!rc && values)
        rc = decode_values(&b, c, err);
    if (!rc)
        rc = decode_times(&b, b.n, c->t, err);
    if (!rc)
        c->n = b.n;
    return rc;
}

int tsm_block_decode(const uint8_t *p, size_t len, struct tsm_values *c, struct tsm_err *err)
{
    return decode(p, len, c, true, err);
}

int tsm_block_convert(struct tsm_buf *out, const uint8_t *p, size_t len, struct tsm_values *scratch,
                      struct tsm_err *err)
{
    int rc = decode(p, len, scratch, true, err);
    return rc ? rc
              : tsm_block_encode_as(!tsm_block_is_dense(p, len), out, scratch, 0, scratch->n, err);
}

int tsm_block_decode_until(const uint8_t *p, size_t len, int64_t until, struct tsm_values *c,
                           struct tsm_err *err)
{
    struct tsm_block_parts b = {0};
    if (until == INT64_MAX)
        return decode(p, len, c, true, err);
    int rc = split(p, len, &b, err);
    if (rc)
        return rc;
    tsm_values_reset(c, b.type, b.n);
    size_t n = count_until(&b, until);
    rc = decode_times(&b, n, c->t, err);
    if (rc)
        return rc;
    c->n = n;
    n = tsm_values_lower_bound(c, until + 1);
    c->n = 0;
    rc = decode_first(&b, n, c, err);
    c->n = rc ? 0 : n;
    return rc;
}

bool tsm_block_decode_regular(struct tsm_str block, int64_t first, int64_t last, int64_t tmin,
                              int64_t tmax, struct tsm_values *scratch, struct tsm_regular *out)
{
    struct tsm_block_parts b = {0};
    uint64_t start = (uint64_t)first;
    if (tmin > tmax || tmin > last || tmax < first ||
        split((const uint8_t *)block.p, block.n, &b, NULL) != TSM_OK ||
        !find_step(&b, &out->first, &out->step) || out->first != first ||
        start + (b.n - 1) * out->step != (uint64_t)last)
        return false;
    size_t from = tmin <= first ? 0 : ((uint64_t)tmin - start - 1) / out->step + 1,
           to = tmax >= last ? b.n : ((uint64_t)tmax - start) / out->step + 1;
    tsm_values_reset(scratch, b.type, b.n);
    if (to == b.n ? decode_values(&b, scratch, NULL) : decode_first(&b, to, scratch, NULL))
        return false;
    out->type = b.type;
    out->first = (int64_t)(start + from * out->step);
    out->v = (const char *)scratch->v.p + from * tsm_value_size(b.type);
    out->n = to - from;
    return true;
}

int tsm_block_decode_times(const uint8_t *p, size_t len, struct tsm_values *c, struct tsm_err *err)
{
    return decode(p, len, c, false, err);
}

int tsm_block_count(const uint8_t *p, size_t len, size_t *n, struct tsm_err *err)
{
    struct tsm_block_parts b = {0};
    int rc = split(p, len, &b, err);
    if (!rc)
        *n = b.n;
    return rc;
}

static const char *value_encoding_name(enum tsm_type type, uint8_t first_byte)
{
    switch (type) {
    case TSM_FLOAT:
        return tsm_float_encoding_name(first_byte);
    case TSM_BOOLEAN:
        return tsm_boolean_encoding_name(first_byte);
    case TSM_STRING:
        return tsm_string_encoding_name(first_byte);
    default:
        return tsm_integer_encoding_name(first_byte);
    }
}

int tsm_block_info(const uint8_t *p, size_t len, struct tsm_block_info *info, struct tsm_err *err)
{
    struct tsm_block_parts b = {0};
    int rc = split(p, len, &b, err);
    if (rc)
        return rc;
    if (b.value_bytes == 0)
        return tsm_err_set(err, TSM_ECORRUPT, "block without values");
    *info = (struct tsm_block_info){
        .type = b.type,
        .n = b.n,
        .time_encoding = !b.dense       ? tsm_integer_encoding_name(b.times[0])
                         : b.time_bytes ? "numbers"
                                        : "regular",
        .value_encoding = b.dense ? tsm_dense_encoding_name(&b)
                                  : value_encoding_name(b.type, b.values[0]),
        .time_bytes = b.time_bytes,
        .value_bytes = b.value_bytes,
    };
    return TSM_OK;
}
