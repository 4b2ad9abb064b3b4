/* result/cell_text.c: values to text. */
#include "result/cell_text.h"

#include "base/utf8.h"

#include "base/banned.h"

#define DAY_SECONDS 86400

/* ---- times ----------------------------------------------------------------------------------- */

static char *two_digits(char *p, unsigned v)
{
    static const char pairs[] =
        "00010203040506070809101112131415161718192021222324252627282930313233343536373839"
        "40414243444546474849505152535455565758596061626364656667686970717273747576777879"
        "8081828384858687888990919293949596979899";
    memcpy(p, pairs + 2 * (size_t)v, 2);
    return p + 2;
}

/* The fraction of a second without trailing zeros; nothing for 0. */
static char *fraction(char *p, unsigned ns)
{
    if (ns == 0)
        return p;
    *p = '.';
    p = two_digits(p + 1, ns / 10000000);
    p = two_digits(p, ns / 100000 % 100);
    p = two_digits(p, ns / 1000 % 100);
    p = two_digits(p, ns / 10 % 100);
    *p++ = (char)('0' + ns % 10);
    while (p[-1] == '0')
        p--;
    return p;
}

static size_t offset_text(const struct tsm_time_text *t, char *p)
{
    static const char zero[6] = {'+', '0', '0', ':', '0', '0'};
    if (t->readable && !t->zone)
        return 0;
    if (t->readable && t->offset / 60 == 0) {
        memcpy(p, zero, sizeof zero);
        return sizeof zero;
    }
    return tsm_format_offset(p, t->zone ? t->offset : 0);
}

static size_t time_text(struct tsm_time_text *t, char *p, int64_t ns)
{
    if (t->unit)
        return tsm_format_int(p, ns / t->unit);
    int64_t seconds = ns / TSM_SEC - (ns % TSM_SEC < 0);
    unsigned nanos = (unsigned)((uint64_t)ns - (uint64_t)seconds * (uint64_t)TSM_SEC);
    if (t->zone) {
        if (seconds < t->from || seconds >= t->to)
            t->offset = tsm_zone_lookup(t->zone, seconds, &t->from, &t->to);
        /* An offset is printed without its seconds, as of Monrovia until 1972. */
        seconds += t->readable ? t->offset - t->offset % 60 : t->offset;
    }
    int64_t day = seconds / DAY_SECONDS - (seconds % DAY_SECONDS < 0);
    unsigned second = (unsigned)(seconds - day * DAY_SECONDS);
    if (day != t->day) {
        char text[TSM_TIME_TEXT_MAX];
        tsm_format_rfc3339_seconds(text, seconds);
        memcpy(t->date, text, sizeof t->date);
        t->day = day;
    }
    char *w = p;
    memcpy(w, t->date, sizeof t->date);
    w = two_digits(w + sizeof t->date, second / 3600);
    *w++ = ':';
    w = two_digits(w, second / 60 % 60);
    *w++ = ':';
    w = two_digits(w, second % 60);
    w = fraction(w, nanos);
    if (t->readable)
        p[sizeof t->date - 1] = ' ';
    return (size_t)(w - p) + offset_text(t, w);
}

size_t tsm_plain_text(struct tsm_time_text *t, char *p, const struct tsm_cells *c, size_t row)
{
    switch (c->type) {
    case TSM_FLOAT:
        return tsm_format_float_json(p, c->v.f[row]);
    case TSM_INTEGER:
        return tsm_format_int(p, c->v.i[row]);
    case TSM_UNSIGNED:
        return tsm_format_uint(p, c->v.u[row]);
    case TSM_TIME:
        return time_text(t, p, c->v.i[row]);
    case TSM_BOOLEAN:
        memcpy(p, c->v.b[row] ? "true" : "false", 5);
        return c->v.b[row] ? 4 : 5;
    default:
        return 0;
    }
}

void tsm_printable(struct tsm_buf *out, struct tsm_str s)
{
    size_t from = 0;
    for (size_t i = 0; i < s.n; i++)
        if (s.p[i] == '\t' || s.p[i] == '\r') {
            tsm_utf8_line(out, tsm_str(s.p + from, i - from));
            tsm_buf_printf(out, "\\x%02x", s.p[i]);
            from = i + 1;
        }
    if (from < s.n)
        tsm_utf8_line(out, tsm_str(s.p + from, s.n - from));
}

/* ---- JSON ------------------------------------------------------------------------------------ */

static bool is_plain(uint8_t c)
{
    return c >= 0x20 && c < 0x80 && c != '"' && c != '\\' && c != '<' && c != '>' && c != '&';
}

/* One character that cannot stand as it is, or a longer UTF-8 sequence; returns its length in p. */
static size_t json_special(struct tsm_buf *out, const uint8_t *p, size_t n)
{
    static const char hex[] = "0123456789abcdef";
    uint8_t c = p[0];
    if (c == '"' || c == '\\') {
        tsm_buf_byte(out, '\\');
        tsm_buf_byte(out, c);
    } else if (c == '\n' || c == '\r' || c == '\t') {
        tsm_buf_puts(out, c == '\n' ? "\\n" : c == '\r' ? "\\r" : "\\t");
    } else if (c < 0x80) {
        char text[6] = {'\\', 'u', '0', '0', hex[c >> 4], hex[c & 15]};
        tsm_buf_add(out, text, sizeof text);
    } else {
        size_t len = tsm_utf8_length(p, n);
        if (len == 0) {
            tsm_buf_puts(out, "\\ufffd");
            return 1;
        }
        if (len == 3 && p[0] == 0xe2 && p[1] == 0x80 && (p[2] == 0xa8 || p[2] == 0xa9))
            tsm_buf_puts(out, p[2] == 0xa8 ? "\\u2028" : "\\u2029");
        else
            tsm_buf_add(out, p, len);
        return len;
    }
    return 1;
}

/* Has the high bit of some byte set, unless is_plain() holds for all eight. */
static inline uint64_t special_bytes(uint64_t w)
{
    const uint64_t ones = 0x0101010101010101;
    uint64_t quote = (w | 0x04 * ones) ^ '&' * ones, angle = (w | 0x02 * ones) ^ '>' * ones;
    return (w | (w - ' ' * ones) | (quote - ones) | (angle - ones) | ((w ^ '\\' * ones) - ones)) &
           0x80 * ones;
}

/* Copies a text, several bytes at a time. False: it needs escapes. */
__attribute__((always_inline)) static inline bool copy_plain(uint8_t *to, struct tsm_str s)
{
    if (s.n >= 8) {
        uint64_t w, special = 0;
        for (size_t i = 0; i + 8 < s.n && !special; i += 8) {
            memcpy(&w, s.p + i, 8);
            memcpy(to + i, &w, 8);
            special = special_bytes(w);
        }
        memcpy(&w, s.p + s.n - 8, 8);
        memcpy(to + s.n - 8, &w, 8);
        return !(special | special_bytes(w));
    }
    if (s.n >= 4) {
        uint32_t first, last;
        memcpy(&first, s.p, 4);
        memcpy(&last, s.p + s.n - 4, 4);
        memcpy(to, &first, 4);
        memcpy(to + s.n - 4, &last, 4);
        return !special_bytes((uint64_t)first << 32 | last);
    }
    if (s.n == 0)
        return true;
    uint64_t first = to[0] = (uint8_t)s.p[0], middle = to[s.n / 2] = (uint8_t)s.p[s.n / 2],
             last = to[s.n - 1] = (uint8_t)s.p[s.n - 1];
    return !special_bytes(0x6161616161000000 | first << 16 | middle << 8 | last);
}

static void put_escaped(struct tsm_buf *out, struct tsm_str s)
{
    const uint8_t *p = (const uint8_t *)(s.n ? s.p : ""), *end = p + s.n;
    tsm_buf_byte(out, '"');
    while (p < end) {
        const uint8_t *from = p;
        while (p < end && is_plain(*p))
            p++;
        tsm_buf_add(out, from, (size_t)(p - from));
        if (p < end)
            p += json_special(out, p, (size_t)(end - p));
    }
    tsm_buf_byte(out, '"');
}

void tsm_json_string(struct tsm_buf *out, struct tsm_str s)
{
    uint8_t *to = tsm_buf_room(out, s.n + 2);
    if (!copy_plain(to + 1, s)) {
        put_escaped(out, s);
        return;
    }
    to[0] = to[s.n + 1] = '"';
    out->len += s.n + 2;
}

/* v < 1000. Writes three bytes, without a branch; returns how many of them count. */
static inline size_t small_number(uint8_t *to, uint32_t v)
{
    uint32_t zeros = (v < 10) + (v < 100);
    uint32_t digits = (v / 100 | v / 10 % 10 << 8 | v % 10 << 16 | 0x303030) >> 8 * zeros;
    to[0] = (uint8_t)digits;
    to[1] = (uint8_t)(digits >> 8);
    to[2] = (uint8_t)(digits >> 16);
    return 3 - zeros;
}

void tsm_json_cell(struct tsm_time_text *t, struct tsm_buf *out, const struct tsm_cells *c,
                   size_t row)
{
    if (tsm_cell_is_null(c, row) || !tsm_cell_is_finite(c, row)) { /* JSON has no infinity */
        tsm_buf_puts(out, "null");
    } else if (c->type == TSM_STRING) {
        tsm_json_string(out, c->v.s[row]);
    } else {
        char *p = (char *)tsm_buf_room(out, TSM_NUM_MAX + 2);
        bool quoted = c->type == TSM_TIME && t->unit == 0;
        size_t n = tsm_plain_text(t, p + quoted, c, row);
        if (quoted)
            p[0] = p[n + 1] = '"';
        out->len += n + 2 * (size_t)quoted;
    }
}

enum { SHORT_TEXT = 61, SHORT_CELL = SHORT_TEXT + 3 }; /* with quotes and a comma */

/* Writes a small integer, or a short text without escapes. Returns its length; 0: it is neither. */
static inline size_t short_cell(uint8_t *to, const struct tsm_cells *c, size_t row)
{
    if (tsm_cell_is_null(c, row))
        return 0;
    if (c->type == TSM_INTEGER)
        return c->v.u[row] < 1000 ? small_number(to, (uint32_t)c->v.u[row]) : 0;
    if (c->type != TSM_STRING)
        return 0;
    struct tsm_str s = c->v.s[row];
    if (s.n > SHORT_TEXT || !copy_plain(to + 1, s))
        return 0;
    to[0] = to[s.n + 1] = '"';
    return s.n + 2;
}

/* Room is made once for all short cells. */
void tsm_json_cells(struct tsm_time_text *t, struct tsm_buf *out, const struct tsm_cells *columns,
                    size_t n, size_t row)
{
    uint8_t *p = tsm_buf_room(out, n * SHORT_CELL + 1);
    for (size_t i = 0; i < n; i++) {
        size_t len = short_cell(p, &columns[i], row);
        p += len;
        if (len == 0) {
            out->len = (size_t)(p - out->data);
            tsm_json_cell(t, out, &columns[i], row);
            p = tsm_buf_room(out, (n - i) * SHORT_CELL);
        }
        *p++ = ',';
    }
    out->len = (size_t)(p - out->data);
}
