/* api/otlp_tags.h: OpenTelemetry's attributes as tags, and the reading of its messages. */
#ifndef TSM_NET_API_OTLP_TAGS_H
#define TSM_NET_API_OTLP_TAGS_H

#include "base/account.h"
#include "base/protobuf.h"
#include "format/series_key.h"

/* A field with another wire type than its number should have is an unknown one. */
#define TSM_OTLP_BYTES(number) ((number) << 3 | TSM_PB_BYTES)
#define TSM_OTLP_VARINT(number) ((number) << 3 | TSM_PB_VARINT)
#define TSM_OTLP_FIXED(number) ((number) << 3 | TSM_PB_FIXED64)

struct tsm_otlp_reading {
    bool ended;             /* a message was malformed, or memory is lacking */
    struct tsm_arena texts; /* of attributes that are no strings */
    struct tsm_buf text;
};

/* Takes the next field off a message. Returns its number and wire type as above; 0: there is
 * none. */
static inline uint32_t tsm_otlp_next(struct tsm_otlp_reading *r, struct tsm_str *message,
                                     struct tsm_pb_field *f)
{
    if (!message->n || r->ended)
        return 0;
    const uint8_t *p = (const uint8_t *)message->p;
    r->ended = tsm_pb_next(&(struct tsm_pb_reader){p, p + message->n}, f) < 0 ||
               tsm_account_step(NULL) != TSM_OK;
    if (r->ended)
        return 0;
    *message = tsm_str(message->p + f->raw.n, message->n - f->raw.n);
    return f->number << 3 | f->wire;
}

struct tsm_otlp_tags {
    struct tsm_tag *list;
    size_t n, cap;
    /* Of all that were added, with delimiters. Above TSM_KEY_MAX the list is not complete. */
    size_t length;
};

void tsm_otlp_tags_add(struct tsm_otlp_tags *t, struct tsm_str key, struct tsm_str value);
/* Adds a KeyValue message. Arrays and maps become JSON, and bytes base64. */
void tsm_otlp_tags_read(struct tsm_otlp_tags *t, struct tsm_otlp_reading *r, struct tsm_str pair);
/* Sets out to the tags of base, which is the result of such a call or empty, and those of own,
 * which it empties. They ascend. The last value of a key counts, and an empty one removes it. */
void tsm_otlp_tags_join(struct tsm_otlp_tags *out, const struct tsm_otlp_tags *base,
                        struct tsm_otlp_tags *own);

#endif
