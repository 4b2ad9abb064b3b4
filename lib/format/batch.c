/*
 * format/batch.c: points as bytes.
 *
 * An encoder numbers keys and names by their first use. Their tables are kept from batch to batch,
 * but not their content: an entry counts only when it has the stamp of the batch, so a small batch
 * costs nothing for the large one before it. Points mostly have the fields of the point before, so
 * for each name the one that followed it last is tried first.
 */
#include "format/batch.h"

#include <math.h>
#include <zstd.h>

#include "base/alloc.h"
#include "base/bytes.h"
#include "base/map.h"
#include "base/pack.h"
#include "base/time.h"
#include "codec/decimals.h"
#include "format/key_parts.h"
#include "base/banned.h"

enum {
    AHEAD = 4,     /* points whose keys are fetched early */
    TYPE_BITS = 3, /* of a field's tag */
    /* Bytes of the smallest point (series, time, fields, one field) and field, which bound how many
     * there can be. */
    POINT_MIN = 5,
    FIELD_MIN = 2,
    /* Of a point before its fields, and of a field without the bytes of a string. */
    POINT_HEAD_MAX = 3 * TSM_VARINT_MAX,
    FIELD_HEAD_MAX = 2 * TSM_VARINT_MAX,
};

/* Of packed points. */
enum stream { NAMES, HEADS, STEPS, TEXT, VALUES, STREAMS };
enum {
    NEW_FIELDS = 1,                   /* the lowest bit of a point's head */
    SCALE_BITS = 4,                   /* of a scaled number */
    UNSCALED = (1 << SCALE_BITS) - 1, /* in place of an exponent: eight bytes follow */
    DIGITS_BITS = 64 - SCALE_BITS,    /* with the sign */
    RECENT_MOST = 1 << 15,
    ZSTD_RATIO = 1 << 15, /* its best */
};

/* ---- encoding ---- */

struct entry {
    struct tsm_str text; /* borrows from the points */
    uint64_t hash;
    uint32_t number;
    uint32_t stamp; /* 0: never used */
};

/* Texts and their numbers. */
struct table {
    struct entry *entries;
    uint32_t mask; /* number of entries - 1, a power of two */
    uint32_t n;
    struct tsm_buf bytes; /* what is written of them */
};

struct name {
    struct tsm_str text;
    uint32_t next; /* the number of the name that followed it last, plus 1; 0: none has */
};

struct tsm_batch_encoder {
    uint32_t stamp;
    struct table keys, names;
    /* the names by their number plus 1; [0] stands for the beginning of a point */
    struct name *known;
    size_t capknown;
    uint32_t *numbers; /* of the names of one point */
    size_t capnumbers;
    struct tsm_buf points;
    /* Only for packing, which keeps the heads in `points`: */
    struct tsm_buf values, frame;
    struct tsm_key_packer parts;
    struct recent {
        uint32_t hash, point; /* the upper half of a key's hash; its last point plus 1, or 0 */
    } * recent;
    size_t caprecent;
    ZSTD_CCtx *zstd;
};

struct tsm_batch_encoder *tsm_batch_encoder_new(void)
{
    return tsm_calloc(1, sizeof(struct tsm_batch_encoder));
}

static void table_release(struct table *t)
{
    tsm_free(t->entries);
    tsm_buf_release(&t->bytes);
}

void tsm_batch_encoder_free(struct tsm_batch_encoder *e)
{
    if (!e)
        return;
    table_release(&e->keys);
    table_release(&e->names);
    tsm_buf_release(&e->points);
    tsm_buf_release(&e->values);
    tsm_buf_release(&e->frame);
    tsm_key_packer_release(&e->parts);
    tsm_free(e->recent);
    ZSTD_freeCCtx(e->zstd);
    tsm_free(e->known);
    tsm_free(e->numbers);
    tsm_free(e);
}

static void table_grow(struct table *t, uint32_t stamp)
{
    struct entry *old = t->entries;
    uint32_t count = old ? t->mask + 1 : 0;
    t->mask = count ? 2 * count - 1 : 63;
    t->entries = tsm_calloc((size_t)t->mask + 1, sizeof *t->entries);
    for (uint32_t i = 0; i < count; i++) {
        if (old[i].stamp != stamp)
            continue;
        uint32_t to = (uint32_t)old[i].hash & t->mask;
        while (t->entries[to].stamp)
            to = (to + 1) & t->mask;
        t->entries[to] = old[i];
    }
    tsm_free(old);
}

/* The number of a text, which is a new one when it equals the count before. */
static inline uint32_t table_number(struct table *t, struct tsm_str text, uint64_t hash,
                                    uint32_t stamp)
{
    if (!t->entries || t->n > t->mask / 2)
        table_grow(t, stamp);
    uint32_t i = (uint32_t)hash & t->mask;
    for (; t->entries[i].stamp == stamp; i = (i + 1) & t->mask)
        if (t->entries[i].hash == hash && tsm_str_eq(t->entries[i].text, text))
            return t->entries[i].number;
    t->entries[i] = (struct entry){text, hash, t->n, stamp};
    tsm_pack_text(&t->bytes, text);
    return t->n++;
}

/* The number of the name of a field that stands behind the one with the number prev - 1 (0: it is
 * the first). */
static inline uint32_t name_number(struct tsm_batch_encoder *e, struct tsm_str text, uint32_t prev)
{
    uint32_t next = e->known[prev].next;
    if (next && tsm_str_eq(e->known[next].text, text))
        return next - 1;
    uint32_t before = e->names.n;
    uint32_t number = table_number(&e->names, text, tsm_hash(text), e->stamp);
    if (number == before) {
        TSM_GROW(e->known, (size_t)number + 2, e->capknown);
        e->known[number + 1] = (struct name){text, 0};
    }
    e->known[prev].next = number + 1;
    return number;
}

/* Writes a value at to, which has room for it; returns what is behind it. */
static inline uint8_t *put_value(uint8_t *to, const struct tsm_field *f)
{
    switch (f->type) {
    case TSM_FLOAT: {
        uint64_t bits;
        memcpy(&bits, &f->value.f, sizeof bits);
        tsm_put_be64(to, bits);
        return to + sizeof bits;
    }
    case TSM_INTEGER:
        return tsm_put_short_uvarint(to, tsm_zigzag(f->value.i));
    case TSM_UNSIGNED:
        return tsm_put_short_uvarint(to, f->value.u);
    case TSM_BOOLEAN:
        *to = f->value.b;
        return to + 1;
    case TSM_STRING:
        to += tsm_put_uvarint(to, f->value.s.n);
        if (f->value.s.n)
            memcpy(to, f->value.s.p, f->value.s.n);
        return to + f->value.s.n;
    case TSM_TYPES:
    case TSM_NONE:
        break;
    }
    return to;
}

/* The parsers give a name the address that it had in the point before. */
static bool has_same_names(const struct tsm_field *a, const struct tsm_field *b, size_t n)
{
    bool same = true;
    for (size_t i = 0; i < n; i++)
        same &= (a[i].name.p == b[i].name.p) & (a[i].name.n == b[i].name.n);
    return same;
}

/* GCC drops the calls of a function that only prefetches. */
static inline __attribute__((always_inline)) void prefetch_key(struct tsm_str key)
{
    for (size_t at = 0; at < key.n && at < 256; at += 64)
        __builtin_prefetch(key.p + at);
}

static void add_points(struct tsm_batch_encoder *e, const struct tsm_points *points,
                       const uint32_t *which, size_t n)
{
    struct tsm_buf *out = &e->points;
    const struct tsm_field *named = NULL; /* whose names are in e->numbers */
    uint64_t before = 0;
    for (size_t i = 0, nnamed = 0; i < n; i++) {
        const struct tsm_point *p = &points->points[which[i]];
        const struct tsm_field *f = &points->fields[p->first_field];
        size_t nfields = p->nfields, room = POINT_HEAD_MAX + nfields * FIELD_HEAD_MAX;
        if (i + AHEAD < n)
            prefetch_key(points->points[which[i + AHEAD]].raw_key);
        if (nfields != nnamed || !has_same_names(f, named, nfields)) {
            TSM_GROW(e->numbers, nfields, e->capnumbers);
            for (size_t k = 0; k < nfields; k++)
                e->numbers[k] = name_number(e, f[k].name, k ? e->numbers[k - 1] + 1 : 0);
            named = f;
            nnamed = nfields;
        }
        for (size_t k = 0; k < nfields; k++)
            room += f[k].type == TSM_STRING ? f[k].value.s.n : 0;
        const uint32_t *numbers = e->numbers;
        uint8_t *to = tsm_buf_room(out, room);
        to = tsm_put_short_uvarint(to, table_number(&e->keys, p->raw_key, p->hash, e->stamp));
        to += tsm_put_uvarint(to, tsm_zigzag((int64_t)((uint64_t)p->time - before)));
        to += tsm_put_uvarint(to, nfields);
        before = (uint64_t)p->time;
        for (size_t k = 0; k < nfields; k++) {
            to += tsm_put_uvarint(to, (uint64_t)numbers[k] << TYPE_BITS | f[k].type);
            to = put_value(to, &f[k]);
        }
        out->len = (size_t)(to - out->data);
    }
}

static void add_table(struct tsm_buf *out, const struct table *t)
{
    tsm_pack_number(out, t->n);
    tsm_buf_str(out, tsm_buf_view(&t->bytes));
}

static void table_begin(struct table *t, bool forget)
{
    if (forget) {
        tsm_free(t->entries);
        t->entries = NULL;
    }
    t->n = 0;
    tsm_buf_reset(&t->bytes);
}

static void begin_batch(struct tsm_batch_encoder *e)
{
    bool forget = ++e->stamp == 0; /* after four billion batches an old stamp would count again */
    e->stamp += forget;
    table_begin(&e->keys, forget);
    table_begin(&e->names, forget);
    tsm_buf_reset(&e->points);
    TSM_GROW(e->known, 1, e->capknown);
    e->known[0] = (struct name){{NULL, 0}, 0};
}

void tsm_batch_encode(struct tsm_batch_encoder *e, const struct tsm_points *points,
                      const uint32_t *which, size_t n, struct tsm_buf *out)
{
    begin_batch(e);
    add_points(e, points, which, n);
    tsm_buf_room(out, e->keys.bytes.len + e->names.bytes.len + e->points.len + 3 * TSM_VARINT_MAX);
    add_table(out, &e->keys);
    add_table(out, &e->names);
    tsm_pack_number(out, n);
    tsm_buf_str(out, tsm_buf_view(&e->points));
}

/* ---- packing ---- */

/* Removes up to `most` zeros from the end of the digits, and returns how many. */
static inline unsigned strip_zeros(uint64_t *digits, unsigned most)
{
    static const uint64_t powers[] = {100000000, 10000, 100, 10};
    unsigned zeros = 0;
#pragma GCC unroll 4
    for (unsigned i = 0; i < 4; i++) {
        uint64_t quotient = *digits / powers[i];
        bool fits = (quotient * powers[i] == *digits) & (zeros + (8u >> i) <= most);
        *digits = fits ? quotient : *digits;
        zeros += fits ? 8u >> i : 0;
    }
    return zeros;
}

static inline uint8_t *put_scaled(uint8_t *to, bool negative, uint64_t digits, unsigned exponent)
{
    uint64_t number = tsm_zigzag(negative ? -(int64_t)digits : (int64_t)digits);
    return tsm_put_short_uvarint(to, number << SCALE_BITS | exponent);
}

static inline uint8_t *put_unscaled(uint8_t *to, uint64_t bits)
{
    *to = UNSCALED;
    tsm_put_be64(to + 1, bits);
    return to + 1 + sizeof bits;
}

static inline uint8_t *put_time_step(uint8_t *to, uint64_t step)
{
    bool negative = (int64_t)step < 0;
    uint64_t digits = negative ? -step : step;
    unsigned zeros = digits ? strip_zeros(&digits, UNSCALED - 1) : 0;
    return digits >> (DIGITS_BITS - 1) ? put_unscaled(to, step)
                                       : put_scaled(to, negative, digits, zeros);
}

/* Tries as many decimals as leave the digits below 2^45; more take as many bytes as the float. Both
 * numbers of the quotient are exact, so it stays the same when they lose zeros. */
static inline uint8_t *put_float(uint8_t *to, double x)
{
    enum { BIAS = 1023, MOST_BITS = 44 };
    uint64_t bits;
    memcpy(&bits, &x, sizeof bits);
    int spare = BIAS + MOST_BITS - (int)(bits >> 52 & 0x7ff);
    if (spare < 0)
        return put_unscaled(to, bits);
    unsigned exponent = (unsigned)spare * 3 / 10; /* 2^10 is above 10^3 */
    exponent = exponent < UNSCALED ? exponent : UNSCALED - 1;
    int64_t rounded = (int64_t)(x * tsm_power10_double[exponent] + copysign(0.5, x));
    if (tsm_decimal_value((uint64_t)rounded, exponent) != bits)
        return put_unscaled(to, bits);
    uint64_t digits = (uint64_t)(rounded < 0 ? -rounded : rounded);
    exponent -= strip_zeros(&digits, exponent);
    return put_scaled(to, rounded < 0, digits, exponent);
}

static void pack_values(struct tsm_buf *out, const struct tsm_field *f, size_t n)
{
    uint8_t *to = tsm_buf_room(out, n * TSM_VARINT_MAX);
    for (size_t i = 0; i < n; i++) {
        if (f[i].type == TSM_STRING) {
            out->len = (size_t)(to - out->data);
            to = tsm_buf_room(out, f[i].value.s.n + (n - i) * TSM_VARINT_MAX);
        }
        to = f[i].type == TSM_FLOAT ? put_float(to, f[i].value.f) : put_value(to, &f[i]);
    }
    out->len = (size_t)(to - out->data);
}

static inline bool has_same_fields(const struct tsm_field *a, const struct tsm_field *b, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (a[i].type != b[i].type || a[i].name.n != b[i].name.n ||
            (a[i].name.p != b[i].name.p && !tsm_str_eq(a[i].name, b[i].name)))
            return false;
    return true;
}

/* How many points before point i one has its key. 0: none is remembered. */
static inline size_t find_recent(struct recent *slot, const struct tsm_point *points, size_t i)
{
    struct recent old = *slot;
    *slot = (struct recent){(uint32_t)(points[i].hash >> 32), (uint32_t)i + 1};
    return old.hash == slot->hash && old.point &&
                   tsm_str_eq(points[old.point - 1].raw_key, points[i].raw_key)
               ? i + 1 - old.point
               : 0;
}

/* Fills the streams. Returns the bytes of the new keys, and counts the values. */
static size_t pack_points(struct tsm_batch_encoder *e, const struct tsm_point *points, size_t n,
                          const struct tsm_field *fields, size_t *values)
{
    size_t slots = 1, key_bytes = 0;
    while (slots < RECENT_MOST && slots < 4 * n)
        slots *= 2;
    TSM_GROW(e->recent, slots, e->caprecent);
    memset(e->recent, 0, slots * sizeof *e->recent);
    for (size_t i = 0; i < n; i++) {
        const struct tsm_point *p = &points[i], *before = i ? p - 1 : NULL;
        const struct tsm_field *f = &fields[p->first_field];
        if (i + AHEAD < n) {
            prefetch_key(p[AHEAD].raw_key);
            __builtin_prefetch(&e->recent[p[AHEAD].hash & (slots - 1)]);
        }
        size_t back = find_recent(&e->recent[p->hash & (slots - 1)], points, i);
        if (!back) {
            tsm_key_packer_add(&e->parts, p->raw_key);
            key_bytes += p->raw_key.n;
        }
        bool same = before && before->nfields == p->nfields &&
                    has_same_fields(f, &fields[before->first_field], p->nfields);
        uint8_t *to = tsm_buf_room(&e->points, POINT_HEAD_MAX + p->nfields * TSM_VARINT_MAX);
        to = tsm_put_short_uvarint(to, back << 1 | (same ? 0 : NEW_FIELDS));
        to = put_time_step(to, (uint64_t)p->time - (before ? (uint64_t)before->time : 0));
        if (!same)
            to = tsm_put_short_uvarint(to, p->nfields);
        for (uint32_t k = 0, name = 0; !same && k < p->nfields; k++) {
            name = name_number(e, f[k].name, k ? name + 1 : 0);
            to = tsm_put_short_uvarint(to, (uint64_t)name << TYPE_BITS | f[k].type);
        }
        e->points.len = (size_t)(to - e->points.data);
        pack_values(&e->values, f, p->nfields);
        *values += p->nfields;
    }
    return key_bytes;
}

/* Returns the shorter of the stream and its frame; the stream, whatever fails in zstd. Thorough is
 * entropy coding with little search: the steps have found the repeats already. */
static struct tsm_str compress(struct tsm_batch_encoder *e, struct tsm_str s, bool thorough)
{
    enum { WORTH = 128, QUICK = -24, MATCH = 7, HASH_BITS = 9 };
    if (s.n < WORTH || (!e->zstd && !(e->zstd = ZSTD_createCCtx())))
        return s;
    ZSTD_CCtx_reset(e->zstd, ZSTD_reset_session_and_parameters);
    ZSTD_CCtx_setParameter(e->zstd, ZSTD_c_compressionLevel, thorough ? 1 : QUICK);
    if (thorough) {
        ZSTD_CCtx_setParameter(e->zstd, ZSTD_c_minMatch, MATCH);
        ZSTD_CCtx_setParameter(e->zstd, ZSTD_c_hashLog, HASH_BITS);
    }
    size_t size = ZSTD_compress2(e->zstd, tsm_buf_room(&e->frame, s.n), s.n - 1, s.p, s.n);
    return ZSTD_isError(size) ? s : tsm_str((const char *)e->frame.data, size);
}

bool tsm_batch_pack(struct tsm_batch_encoder *e, const struct tsm_points *points, size_t from,
                    size_t to, struct tsm_buf *out)
{
    size_t values = 0;
    begin_batch(e);
    tsm_buf_reset(&e->values);
    tsm_key_packer_begin(&e->parts, to - from);
    size_t key_bytes = pack_points(e, points->points + from, to - from, points->fields, &values);
    struct tsm_buf *names = &e->keys.bytes; /* which is free */
    add_table(names, &e->names);
    const struct tsm_buf *streams[STREAMS] = {names, &e->points, &e->parts.steps, &e->parts.text,
                                              &e->values};
    size_t size = key_bytes;
    for (size_t i = 0; i < STREAMS; i++)
        size += streams[i]->len;
    if (size > TSM_BATCH_MOST)
        return false;
    tsm_pack_number(out, to - from);
    tsm_pack_number(out, values);
    tsm_pack_number(out, key_bytes);
    for (size_t i = 0; i < STREAMS; i++) {
        /* Entropy coding pays for keys and times, unless many values share their cost. */
        bool thorough = i != VALUES && 2 * streams[i]->len > 3 * values;
        tsm_pack_number(out, streams[i]->len);
        tsm_pack_text(out, compress(e, tsm_buf_view(streams[i]), thorough));
    }
    return true;
}

/* ---- decoding ---- */

struct text {
    struct tsm_str s;
    uint64_t hash; /* of keys */
};

struct decoder {
    const uint8_t *start, *p, *end;
    struct text *keys, *names;
    size_t nkeys, nnames;
    struct tsm_points *out;
    struct tsm_err *err;
};

static int corrupt(const struct decoder *d, const char *cause)
{
    return tsm_err_set(d->err, TSM_ECORRUPT, "offset %zu of the points: %s",
                       (size_t)(d->p - d->start), cause);
}

static inline bool get_varint(struct decoder *d, uint64_t *v)
{
    if (d->p < d->end && *d->p < 0x80) {
        *v = *d->p++;
        return true;
    }
    size_t n = tsm_get_uvarint(d->p, (size_t)(d->end - d->p), v);
    d->p += n;
    return n > 0;
}

static inline size_t left(const struct decoder *d)
{
    return (size_t)(d->end - d->p);
}

static int read_texts(struct decoder *d, struct text **texts, size_t *count, bool hash)
{
    uint64_t n, size;
    if (!get_varint(d, &n) || n > left(d) || n > UINT32_MAX)
        return corrupt(d, "more keys or names than there are bytes");
    *texts = tsm_realloc_array(NULL, n, sizeof **texts);
    for (size_t i = 0; i < n; i++) {
        if (!get_varint(d, &size) || size > left(d))
            return corrupt(d, "a key or name that is cut");
        if (size == 0 || size > TSM_KEY_MAX)
            return corrupt(d, "a key or name of no possible length");
        struct tsm_str s = tsm_str((const char *)d->p, size);
        (*texts)[i] = (struct text){s, hash ? tsm_hash(s) : 0};
        d->p += size;
    }
    *count = n;
    return TSM_OK;
}

/* Reads the value of f, whose type is set. */
static inline int read_value(struct decoder *d, struct tsm_field *f)
{
    uint64_t v;
    switch (f->type) {
    case TSM_FLOAT:
        if (left(d) < sizeof v)
            return corrupt(d, "a float that is cut");
        v = tsm_get_be64(d->p);
        memcpy(&f->value.f, &v, sizeof v);
        if (!isfinite(f->value.f))
            return corrupt(d, "a float that is no number");
        d->p += sizeof v;
        return TSM_OK;
    case TSM_INTEGER:
        if (!get_varint(d, &v))
            return corrupt(d, "a bad integer");
        f->value.i = tsm_unzigzag(v);
        return TSM_OK;
    case TSM_UNSIGNED:
        return get_varint(d, &f->value.u) ? TSM_OK : corrupt(d, "a bad unsigned integer");
    case TSM_BOOLEAN:
        if (left(d) == 0 || *d->p > 1)
            return corrupt(d, "a bad boolean");
        f->value.b = *d->p++;
        return TSM_OK;
    case TSM_STRING:
        if (!get_varint(d, &v) || v > left(d))
            return corrupt(d, "a string that is cut");
        f->value.s = tsm_str((const char *)d->p, v);
        d->p += v;
        return TSM_OK;
    case TSM_TYPES:
    case TSM_NONE:
        break;
    }
    return corrupt(d, "an unknown field type");
}

static inline bool read_tag(struct decoder *d, struct tsm_field *f)
{
    uint64_t tag;
    if (!get_varint(d, &tag) || tag >> TYPE_BITS >= d->nnames)
        return false;
    f->name = d->names[tag >> TYPE_BITS].s;
    f->type = (enum tsm_type)(tag & ((1 << TYPE_BITS) - 1));
    return true;
}

static inline bool is_time(const struct tsm_points *points, int64_t time)
{
    return (time >= TSM_TIME_MIN && time <= TSM_TIME_MAX) ||
           (points->open_unit && time == TSM_TIME_OPEN);
}

/* Appends a point whose fields have been read. */
static inline void add_point(struct tsm_points *out, struct text key, int64_t time, size_t nfields,
                             size_t line)
{
    out->points[out->n++] = (struct tsm_point){
        .raw_key = key.s,
        .hash = key.hash,
        .time = time,
        .first_field = (uint32_t)out->nfields,
        .nfields = (uint32_t)nfields,
        .line = (uint32_t)line,
        .text = key.s,
    };
    out->nfields += nfields;
}

static int read_fields(struct decoder *d, size_t n, size_t key_size)
{
    struct tsm_field *f = &d->out->fields[d->out->nfields];
    for (struct tsm_field *end = f + n; f < end; f++) {
        if (!read_tag(d, f))
            return corrupt(d, "a field without a name");
        if (f->name.n + TSM_FIELD_SEPARATOR.n + key_size > TSM_KEY_MAX)
            return corrupt(d, "a key and a name that are too long together");
        if (read_value(d, f) != TSM_OK)
            return TSM_ECORRUPT;
    }
    return TSM_OK;
}

static int read_points(struct decoder *d)
{
    struct tsm_points *out = d->out;
    uint64_t n, key, delta, nfields = 0, time = 0;
    if (!get_varint(d, &n) || n > left(d) / POINT_MIN || n > UINT32_MAX - out->n)
        return corrupt(d, "more points than there are bytes");
    TSM_GROW(out->points, out->n + n, out->cap);
    for (size_t i = 0; i < n; i++) {
        if (!get_varint(d, &key) || key >= d->nkeys)
            return corrupt(d, "a point without a key");
        if (!get_varint(d, &delta))
            return corrupt(d, "a bad time");
        time += (uint64_t)tsm_unzigzag(delta);
        if (!is_time(out, (int64_t)time))
            return corrupt(d, "a time out of range");
        if (!get_varint(d, &nfields) || nfields == 0 || nfields > left(d) / FIELD_MIN ||
            nfields > UINT32_MAX - out->nfields)
            return corrupt(d, "a point with a bad number of fields");
        TSM_GROW(out->fields, out->nfields + nfields, out->capfields);
        const struct text *t = &d->keys[key];
        if (read_fields(d, nfields, t->s.n) != TSM_OK)
            return TSM_ECORRUPT;
        add_point(out, *t, (int64_t)time, nfields, i + 1);
    }
    return d->p == d->end ? TSM_OK : corrupt(d, "bytes behind the last point");
}

int tsm_batch_decode(const uint8_t *p, size_t len, struct tsm_points *out, struct tsm_err *err)
{
    struct decoder d = {.start = p, .p = p, .end = p + len, .out = out, .err = err};
    int rc = read_texts(&d, &d.keys, &d.nkeys, true);
    if (rc == TSM_OK)
        rc = read_texts(&d, &d.names, &d.nnames, false);
    if (rc == TSM_OK)
        rc = read_points(&d);
    tsm_free(d.keys);
    tsm_free(d.names);
    return rc;
}

/* ---- unpacking ---- */

struct layout {
    struct tsm_batch_size size;
    size_t key_bytes, sizes[STREAMS];
    struct tsm_str stored[STREAMS];
};

static bool read_layout(struct tsm_str packed, struct layout *l)
{
    struct tsm_unpacker in = {(const uint8_t *)packed.p, (const uint8_t *)packed.p + packed.n};
    uint64_t points, values, bytes, size;
    if (!tsm_unpack_number(&in, TSM_BATCH_MOST, &points) ||
        !tsm_unpack_number(&in, TSM_BATCH_MOST, &values) ||
        !tsm_unpack_number(&in, points * TSM_KEY_MAX, &bytes) || bytes > TSM_BATCH_MOST)
        return false;
    l->key_bytes = bytes;
    for (size_t i = 0; i < STREAMS; i++) {
        if (!tsm_unpack_number(&in, TSM_BATCH_MOST - bytes, &size) ||
            !tsm_unpack_text(&in, &l->stored[i]) || size < l->stored[i].n ||
            size > (uint64_t)l->stored[i].n * ZSTD_RATIO)
            return false;
        l->sizes[i] = size;
        bytes += size;
    }
    l->size = (struct tsm_batch_size){points, values, bytes};
    return in.p == in.end && points <= l->sizes[HEADS] / 2 && values <= l->sizes[VALUES];
}

bool tsm_batch_measure(struct tsm_str packed, struct tsm_batch_size *size)
{
    struct layout l;
    if (!read_layout(packed, &l))
        return false;
    *size = l.size;
    return true;
}

/* *exponent is UNSCALED if *v has the eight bytes of the number. */
static inline bool read_scaled(struct decoder *d, uint64_t *v, unsigned *exponent)
{
    if (!get_varint(d, v))
        return false;
    *exponent = *v & UNSCALED;
    if (*exponent != UNSCALED) {
        *v = (uint64_t)tsm_unzigzag(*v >> SCALE_BITS);
        return true;
    }
    if (*v != UNSCALED || left(d) < sizeof *v)
        return false;
    *v = tsm_get_be64(d->p);
    d->p += sizeof *v;
    return true;
}

static int unpack_values(struct decoder *d, struct tsm_field *f, size_t n, size_t key_size)
{
    for (const struct tsm_field *end = f + n; f < end; f++) {
        uint64_t bits;
        unsigned exponent;
        if (f->name.n + TSM_FIELD_SEPARATOR.n + key_size > TSM_KEY_MAX)
            return corrupt(d, "a key and a name that are too long together");
        if (f->type != TSM_FLOAT) {
            if (read_value(d, f) != TSM_OK)
                return TSM_ECORRUPT;
            continue;
        }
        if (!read_scaled(d, &bits, &exponent))
            return corrupt(d, "a float that is cut");
        bits = exponent == UNSCALED ? bits : tsm_decimal_value(bits, exponent);
        memcpy(&f->value.f, &bits, sizeof bits);
        if (!isfinite(f->value.f))
            return corrupt(d, "a float that is no number");
    }
    return TSM_OK;
}

static int unpack_points(const struct tsm_batch_size *size, struct decoder *heads,
                         struct tsm_key_unpacker *keys, struct decoder *values)
{
    struct tsm_points *out = heads->out;
    size_t end = out->nfields + size->values;
    uint64_t head, step, nfields = 0, time = 0;
    unsigned exponent;
    if (size->points > UINT32_MAX - out->n || end > UINT32_MAX)
        return corrupt(heads, "too many points");
    TSM_GROW(out->points, out->n + size->points, out->cap);
    TSM_GROW(out->fields, end + 1, out->capfields);
    for (size_t i = 0; i < size->points; i++) {
        struct tsm_field *f = &out->fields[out->nfields];
        struct text key;
        if (!get_varint(heads, &head) || head >> 1 > i ||
            (!(head >> 1) && !tsm_key_unpack(keys, &key.s)))
            return corrupt(heads, "a point without a key");
        const struct tsm_point *same = &out->points[out->n - (head >> 1)];
        key = head >> 1 ? (struct text){same->raw_key, same->hash}
                        : (struct text){key.s, tsm_hash(key.s)};
        if (!read_scaled(heads, &step, &exponent))
            return corrupt(heads, "a bad time");
        time += exponent == UNSCALED ? step : step * tsm_power10[exponent];
        if (!is_time(out, (int64_t)time))
            return corrupt(heads, "a time out of range");
        if ((head & NEW_FIELDS && !get_varint(heads, &nfields)) || nfields == 0 ||
            nfields > end - out->nfields)
            return corrupt(heads, "a point with a bad number of fields");
        if (!(head & NEW_FIELDS))
            memcpy(f, f - nfields, nfields * sizeof *f);
        for (size_t k = 0; head & NEW_FIELDS && k < nfields; k++)
            if (!read_tag(heads, &f[k]))
                return corrupt(heads, "a field without a name");
        if (unpack_values(values, f, nfields, key.s.n) != TSM_OK)
            return TSM_ECORRUPT;
        add_point(out, key, (int64_t)time, nfields, i + 1);
    }
    bool whole = !left(heads) && !left(values) && out->nfields == end && keys->used == keys->size &&
                 keys->steps.p == keys->steps.end && keys->text.p == keys->text.end;
    return whole ? TSM_OK : corrupt(heads, "bytes behind the last point");
}

/* Puts the streams at `to`, one after the other. */
static int expand_streams(const struct layout *l, uint8_t *to, struct decoder *streams)
{
    ZSTD_DCtx *zstd = NULL;
    int rc = TSM_OK;
    for (size_t i = 0; i < STREAMS && rc == TSM_OK; to += l->sizes[i++]) {
        struct decoder *d = &streams[i];
        struct tsm_str stored = l->stored[i];
        d->p = to;
        d->end = to + l->sizes[i];
        if (stored.n == l->sizes[i])
            memcpy(to, stored.p, stored.n);
        else if (!zstd && !(zstd = ZSTD_createDCtx())) /* which is no damage */
            rc = tsm_err_set(d->err, TSM_EIO, "zstd: out of memory");
        else if (ZSTD_decompressDCtx(zstd, to, l->sizes[i], stored.p, stored.n) != l->sizes[i])
            rc = corrupt(d, "a stream that is not zstd");
    }
    ZSTD_freeDCtx(zstd);
    return rc;
}

int tsm_batch_unpack(struct tsm_str packed, uint8_t *room, struct tsm_points *out,
                     struct tsm_err *err)
{
    struct layout l;
    struct decoder s[STREAMS];
    if (!read_layout(packed, &l))
        return tsm_err_set(err, TSM_ECORRUPT, "packed points of sizes that cannot be");
    for (size_t i = 0; i < STREAMS; i++)
        s[i] = (struct decoder){.start = room, .out = out, .err = err};
    int rc = expand_streams(&l, room, s);
    if (rc == TSM_OK)
        rc = read_texts(&s[NAMES], &s[HEADS].names, &s[HEADS].nnames, false);
    if (rc == TSM_OK && left(&s[NAMES]))
        rc = corrupt(&s[NAMES], "bytes behind the last name");
    struct tsm_key_unpacker keys = {.steps = {s[STEPS].p, s[STEPS].end},
                                    .text = {s[TEXT].p, s[TEXT].end},
                                    .keys = (char *)room + l.size.bytes - l.key_bytes,
                                    .size = (uint32_t)l.key_bytes};
    if (rc == TSM_OK)
        rc = unpack_points(&l.size, &s[HEADS], &keys, &s[VALUES]);
    tsm_free(keys.done);
    tsm_free(s[HEADS].names);
    return rc;
}
