/* base/utf8.c: telling well-formed UTF-8 from other bytes. */
#include "base/utf8.h"

#include "base/banned.h"

size_t tsm_utf8_length(const uint8_t *p, size_t n)
{
    size_t len = p[0] < 0x80   ? 1
                 : p[0] < 0xc2 ? 0
                 : p[0] < 0xe0 ? 2
                 : p[0] < 0xf0 ? 3
                 : p[0] < 0xf5 ? 4
                               : 0;
    if (len == 0 || len > n)
        return 0;
    for (size_t i = 1; i < len; i++)
        if ((p[i] & 0xc0) != 0x80)
            return 0;
    /* Overlong forms, surrogates, beyond U+10FFFF. */
    if ((p[0] == 0xe0 && p[1] < 0xa0) || (p[0] == 0xed && p[1] > 0x9f) ||
        (p[0] == 0xf0 && p[1] < 0x90) || (p[0] == 0xf4 && p[1] > 0x8f))
        return 0;
    return len;
}

size_t tsm_utf8_encode(uint32_t c, char out[4])
{
    if (c < 0x80) {
        out[0] = (char)c;
        return 1;
    }
    size_t n = c < 0x800 ? 2 : c < 0x10000 ? 3 : 4;
    for (size_t i = n - 1; i; i--, c >>= 6)
        out[i] = (char)(0x80 | (c & 0x3f));
    out[0] = (char)((n == 2 ? 0xc0 : n == 3 ? 0xe0 : 0xf0) | c);
    return n;
}

bool tsm_utf8_valid(struct tsm_str s)
{
    const uint8_t *p = (const uint8_t *)s.p, *end = s.n ? p + s.n : p;
    while (p < end) {
        uint64_t word;
        if (end - p >= 8 && (memcpy(&word, p, 8), (word & 0x8080808080808080) == 0)) {
            p += 8;
            continue;
        }
        size_t len = tsm_utf8_length(p, (size_t)(end - p));
        if (len == 0)
            return false;
        p += len;
    }
    return true;
}

/* Whether n bytes are all from 1 to 127. Taking 1 from a NUL sets its high bit. */
static inline bool is_plain(const uint8_t *p, size_t n)
{
    uint8_t all = 0;
    for (size_t i = 0; i < n; i++)
        all |= p[i] | (uint8_t)(p[i] - 1);
    return all < 0x80;
}

size_t tsm_utf8_text_length(struct tsm_str s)
{
    const uint8_t *p = (const uint8_t *)s.p;
    for (size_t at = 0, n;; at += n) {
        while (s.n - at >= 32 && is_plain(p + at, 32))
            at += 32;
        while (s.n - at >= 8 && is_plain(p + at, 8))
            at += 8;
        while (at < s.n && is_plain(p + at, 1))
            at++;
        n = at < s.n && p[at] ? tsm_utf8_length(p + at, s.n - at) : 0;
        if (n == 0)
            return at;
    }
}

void tsm_utf8_clean(struct tsm_buf *out, struct tsm_str s)
{
    const uint8_t *p = (const uint8_t *)s.p, *end = s.n ? p + s.n : p;
    while (p < end) {
        size_t len = tsm_utf8_length(p, (size_t)(end - p));
        if (len)
            tsm_buf_add(out, p, len);
        else
            tsm_buf_puts(out, TSM_UTF8_REPLACEMENT);
        p += len ? len : 1;
    }
}

/* Of three bytes: U+2028 and U+2029 end a line for some programs; the others turn the direction of
 * what follows. */
static unsigned harmful_mark(const uint8_t *p)
{
    if (p[0] != 0xe2 || (p[1] != 0x80 && p[1] != 0x81))
        return 0;
    unsigned c = 0x2000u | (p[1] & 0x3fu) << 6 | (p[2] & 0x3fu);
    return c == 0x200e || c == 0x200f || (c >= 0x2028 && c <= 0x202e) ||
                   (c >= 0x2066 && c <= 0x2069)
               ? c
               : 0;
}

void tsm_utf8_line(struct tsm_buf *out, struct tsm_str s)
{
    const uint8_t *p = (const uint8_t *)s.p, *end = p + s.n;
    for (size_t len; p < end; p += len ? len : 1) {
        for (len = 0; p + len < end && p[len] >= ' ' && p[len] < 0x7f;)
            len++;
        if (len) {
            tsm_buf_add(out, p, len);
            continue;
        }
        len = tsm_utf8_length(p, (size_t)(end - p));
        unsigned mark = len == 3 ? harmful_mark(p) : 0;
        if (*p == '\n' || *p == '\r')
            tsm_buf_puts(out, *p == '\n' ? "\\n" : "\\r");
        else if (!len || (*p < ' ' && *p != '\t') || *p == 0x7f)
            tsm_buf_printf(out, "\\x%02x", *p);
        else if (len == 2 && p[0] == 0xc2 && p[1] < 0xa0) /* U+0080 to U+009F */
            tsm_buf_printf(out, "\\u%04x", p[1]);
        else if (mark)
            tsm_buf_printf(out, "\\u%04x", mark);
        else
            tsm_buf_add(out, p, len);
    }
}

void tsm_utf8_quote(struct tsm_buf *out, struct tsm_str text)
{
    static const char from[] = "\a\b\f\n\r\t\v\"\\", to[] = "abfnrtv\"\\";
    tsm_buf_byte(out, '"');
    for (size_t i = 0, n; i < text.n; i += n) {
        uint8_t c = (uint8_t)text.p[i];
        const char *special = c ? memchr(from, c, sizeof from - 1) : NULL;
        n = tsm_utf8_length((const uint8_t *)text.p + i, text.n - i);
        if (special)
            tsm_buf_printf(out, "\\%c", to[special - from]);
        else if (n == 0 || c < 0x20 || c == 0x7f)
            tsm_buf_printf(out, "\\x%02x", c);
        else
            tsm_buf_add(out, text.p + i, n);
        n = n ? n : 1;
    }
    tsm_buf_byte(out, '"');
}
