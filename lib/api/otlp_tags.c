/* api/otlp_tags.c: values get the text that OpenTelemetry's collector gives them. */
#include "api/otlp_tags.h"

#include "base/alloc.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/sort.h"
#include "result/cell_text.h"
#include "base/banned.h"

enum {
    PAIR_KEY = TSM_OTLP_BYTES(1),
    PAIR_VALUE = TSM_OTLP_BYTES(2),
    LIST_ITEM = TSM_OTLP_BYTES(1),
    AS_STRING = TSM_OTLP_BYTES(1),
    AS_BOOL = TSM_OTLP_VARINT(2),
    AS_INT = TSM_OTLP_VARINT(3),
    AS_DOUBLE = TSM_OTLP_FIXED(4),
    AS_ARRAY = TSM_OTLP_BYTES(5),
    AS_MAP = TSM_OTLP_BYTES(6),
    AS_BYTES = TSM_OTLP_BYTES(7),
};
enum { DEPTH_MOST = 32 }; /* of arrays and maps */

/* The value is still a message. */
static inline struct tsm_tag read_pair(struct tsm_otlp_reading *r, struct tsm_str pair)
{
    struct tsm_tag t = {{pair.p, 0}, {pair.p, 0}};
    struct tsm_pb_field f;
    for (uint32_t id; (id = tsm_otlp_next(r, &pair, &f));)
        if (id == PAIR_KEY)
            t.key = f.bytes;
        else if (id == PAIR_VALUE)
            t.value = f.bytes;
    return t;
}

/* Returns which kind an AnyValue has; 0: none. */
static inline uint32_t read_value(struct tsm_otlp_reading *r, struct tsm_str any,
                                  struct tsm_pb_field *value)
{
    struct tsm_pb_field f;
    uint32_t kind = 0;
    for (uint32_t id; (id = tsm_otlp_next(r, &any, &f));)
        if (id <= AS_BYTES) {
            kind = id;
            *value = f;
        }
    return kind;
}

/* Equal keys stay in the order of the message, into which they point. */
static int compare(const void *x, const void *y)
{
    const struct tsm_tag *a = x, *b = y;
    int order = tsm_str_cmp(a->key, b->key);
    return order ? order : (a->key.p > b->key.p) - (a->key.p < b->key.p);
}

static void sort(struct tsm_otlp_tags *t)
{
    size_t i = 1, n = 0;
    while (i < t->n && tsm_str_cmp(t->list[i - 1].key, t->list[i].key) < 0)
        i++;
    if (i >= t->n)
        return;
    tsm_sort(t->list, t->n, sizeof *t->list, compare);
    for (i = 0; i < t->n; i++)
        if (i + 1 == t->n || !tsm_str_eq(t->list[i].key, t->list[i + 1].key))
            t->list[n++] = t->list[i];
    t->n = n;
}

static void append(struct tsm_otlp_tags *t, struct tsm_tag tag)
{
    TSM_GROW(t->list, t->n + 1, t->cap);
    t->list[t->n++] = tag;
}

static void print(struct tsm_otlp_reading *r, struct tsm_str any, unsigned depth);

static void print_list(struct tsm_otlp_reading *r, struct tsm_str list, bool map, unsigned depth)
{
    struct tsm_otlp_tags items = {0};
    struct tsm_pb_field f;
    r->ended |= depth == DEPTH_MOST;
    /* With more items than that, the text is too long in any case. */
    for (uint32_t id; items.n <= TSM_KEY_MAX && (id = tsm_otlp_next(r, &list, &f));)
        if (id == LIST_ITEM)
            append(&items, map ? read_pair(r, f.bytes) : (struct tsm_tag){.value = f.bytes});
    if (map && items.n <= TSM_KEY_MAX)
        sort(&items);
    tsm_buf_byte(&r->text, map ? '{' : '[');
    for (size_t i = 0; i < items.n && r->text.len <= TSM_KEY_MAX; i++) {
        tsm_buf_puts(&r->text, i ? "," : "");
        if (map) {
            tsm_json_string(&r->text, items.list[i].key);
            tsm_buf_byte(&r->text, ':');
        }
        print(r, items.list[i].value, depth + 1);
    }
    tsm_buf_byte(&r->text, map ? '}' : ']');
    tsm_free(items.list);
}

static void print_double(struct tsm_buf *out, struct tsm_str bytes)
{
    union {
        uint64_t bits;
        double f;
    } v = {tsm_get_le64((const uint8_t *)bytes.p)};
    if (isfinite(v.f))
        out->len += tsm_format_float_json((char *)tsm_buf_room(out, TSM_NUM_MAX), v.f);
    else
        tsm_buf_puts(out, isnan(v.f) ? "NaN" : v.f > 0 ? "Infinity" : "-Infinity");
}

static void print(struct tsm_otlp_reading *r, struct tsm_str any, unsigned depth)
{
    struct tsm_buf *out = &r->text;
    struct tsm_pb_field f = {0};
    uint32_t kind = read_value(r, any, &f);
    if (kind == AS_STRING) {
        tsm_json_string(out, f.bytes);
    } else if (kind == AS_BOOL) {
        tsm_buf_puts(out, f.value ? "true" : "false");
    } else if (kind == AS_INT) {
        out->len += tsm_format_int((char *)tsm_buf_room(out, TSM_NUM_MAX), (int64_t)f.value);
    } else if (kind == AS_DOUBLE) {
        print_double(out, f.bytes);
    } else if (kind == AS_ARRAY || kind == AS_MAP) {
        print_list(r, f.bytes, kind == AS_MAP, depth);
    } else if (kind == AS_BYTES) {
        tsm_buf_puts(out, depth ? "\"" : "");
        tsm_base64_encode(out, f.bytes);
        tsm_buf_puts(out, depth ? "\"" : "");
    } else if (depth) {
        tsm_buf_puts(out, "null");
    }
}

void tsm_otlp_tags_add(struct tsm_otlp_tags *t, struct tsm_str key, struct tsm_str value)
{
    t->length += key.n + value.n + strlen(",=");
    if (t->length <= TSM_KEY_MAX)
        append(t, (struct tsm_tag){key, value});
}

void tsm_otlp_tags_read(struct tsm_otlp_tags *t, struct tsm_otlp_reading *r, struct tsm_str pair)
{
    struct tsm_tag tag = read_pair(r, pair);
    struct tsm_pb_field f = {0};
    if (!tag.key.n)
        return;
    if (read_value(r, tag.value, &f) != AS_STRING) {
        tsm_buf_reset(&r->text);
        print(r, tag.value, 0);
        f.bytes = tsm_arena_str(&r->texts, tsm_buf_view(&r->text));
    }
    tsm_otlp_tags_add(t, tag.key, f.bytes);
}

void tsm_otlp_tags_join(struct tsm_otlp_tags *out, const struct tsm_otlp_tags *base,
                        struct tsm_otlp_tags *own)
{
    size_t b = 0;
    out->n = 0;
    out->length = base->length + own->length;
    if (out->length <= TSM_KEY_MAX) {
        sort(own);
        for (size_t i = 0; i < own->n; i++) {
            for (int order; b < base->n; b++) {
                if ((order = tsm_str_cmp(base->list[b].key, own->list[i].key)) > 0)
                    break;
                if (order < 0)
                    append(out, base->list[b]);
            }
            if (own->list[i].value.n)
                append(out, own->list[i]);
        }
        while (b < base->n)
            append(out, base->list[b++]);
    }
    own->n = own->length = 0;
}
