/* codec/string.c: string values of a block. */
#include "codec/string.h"

#include <snappy-c.h>

#include "base/bytes.h"
#include "base/banned.h"

enum { SNAPPY = 1 };
enum { SHORT_RUN = 4, REST = 64 }; /* values */

static int compress(struct tsm_buf *out, const struct tsm_buf *plain, struct tsm_err *err)
{
    if (plain->len > UINT32_MAX)
        return tsm_err_set(err, TSM_ELIMIT, "strings of one block exceed 4 GiB");
    size_t len = snappy_max_compressed_length(plain->len);
    uint8_t *p = tsm_buf_room(out, 1 + len);
    p[0] = SNAPPY << 4;
    if (snappy_compress((const char *)plain->data, plain->len, (char *)p + 1, &len) != SNAPPY_OK)
        return tsm_err_set(err, TSM_ELIMIT, "strings cannot be compressed");
    out->len += 1 + len;
    return TSM_OK;
}

int tsm_string_encode(struct tsm_buf *out, const struct tsm_str *v, size_t n, struct tsm_err *err)
{
    struct tsm_buf plain = {0};
    size_t bytes = 0;
    for (size_t i = 0; i < n; i++)
        bytes += v[i].n + TSM_VARINT_MAX;
    tsm_buf_room(&plain, bytes);
    for (size_t i = 0; i < n; i++) {
        plain.len += tsm_put_uvarint(plain.data + plain.len, v[i].n);
        tsm_buf_str(&plain, v[i]);
    }
    int rc = compress(out, &plain, err);
    tsm_buf_release(&plain);
    return rc;
}

static int uncompress(const uint8_t *p, size_t len, struct tsm_buf *text, struct tsm_err *err)
{
    size_t plain;
    if (snappy_uncompressed_length((const char *)p, len, &plain) != SNAPPY_OK)
        return tsm_err_set(err, TSM_ECORRUPT, "strings: bad snappy header");
    /* An element of three bytes gives at most 64, so a larger size is a lie that must not be
     * allocated. */
    if (plain > 22 * len)
        return tsm_err_set(err, TSM_ECORRUPT, "strings: %zu bytes cannot hold %zu", len, plain);
    tsm_buf_reset(text);
    uint8_t *room = tsm_buf_room(text, plain + 1);
    if (snappy_uncompress((const char *)p, len, (char *)room, &plain) != SNAPPY_OK)
        return tsm_err_set(err, TSM_ECORRUPT, "strings: damaged snappy block");
    text->len = plain;
    return TSM_OK;
}

/* Returns how often the `size` bytes before p follow again, at most `most` times. */
static size_t count_copies(const uint8_t *p, const uint8_t *end, size_t size, size_t most)
{
    const uint8_t *at = p;
    for (uint64_t x, y; end - at >= (ptrdiff_t)sizeof x; at += sizeof x) {
        memcpy(&x, at, sizeof x);
        memcpy(&y, at - size, sizeof y);
        if (x != y)
            break;
    }
    while (at < end && *at == *(at - size))
        at++;
    size_t copies = (size_t)(at - p) / size;
    return copies < most ? copies : most;
}

int tsm_string_decode(const uint8_t *p, size_t len, struct tsm_buf *text, struct tsm_str *v,
                      size_t n, struct tsm_err *err)
{
    if (len == 0)
        return tsm_err_set(err, TSM_ECORRUPT, "strings: none");
    if (p[0] >> 4 != SNAPPY)
        return tsm_err_set(err, TSM_ECORRUPT, "strings: unknown encoding %d", p[0] >> 4);
    int rc = uncompress(p + 1, len - 1, text, err);
    if (rc)
        return rc;
    const uint8_t *at = text->data, *end = at + text->len;
    /* Each length waits for the one before it, so runs of equal strings are skipped as a whole.
     * The search for runs rests for a while after it has failed twice in a row. */
    for (size_t i = 0, search = 0, failures = 0; i < n;) {
        uint64_t size = at < end ? *at : 0x80;
        size_t left = (size_t)(end - at), used = size < 0x80 ? 1 : tsm_get_uvarint(at, left, &size);
        if (!used || size > left - used)
            return tsm_err_set(err, TSM_ECORRUPT, "strings: value %zu of %zu is cut short", i + 1,
                               n);
        struct tsm_str s = v[i++] = tsm_str((const char *)at + used, (size_t)size);
        at += used + size;
        if (i < search)
            continue;
        size_t copies = count_copies(at, end, used + size, n - i);
        at += copies * (used + size);
        failures = copies < SHORT_RUN ? failures + 1 : 0;
        while (copies--)
            v[i++] = s;
        search = failures > 1 ? i + REST : 0;
    }
    if (at != end)
        return tsm_err_set(err, TSM_ECORRUPT, "strings: %zu bytes after the last of %zu values",
                           (size_t)(end - at), n);
    return TSM_OK;
}

const char *tsm_string_encoding_name(uint8_t first_byte)
{
    return first_byte >> 4 == SNAPPY ? "snappy" : "unknown";
}
