/*
 * format/line.c: the fast parser of line protocol, in one pass over the text.
 *
 * It takes the lines that people write and gives up on any other before it has changed anything;
 * the exact parser (line_exact.c) then reads the line again and decides. So the invariant is: what
 * is accepted here is accepted there, with the same point.
 */
#include "format/line.h"

#include <inttypes.h>
#include <stdckdint.h>

#include "base/account.h"
#include "base/alloc.h"
#include "base/bytes.h"
#include "base/map.h"
#include "base/num.h"
#include "base/power10.h"
#include "base/time.h"
#include "format/line_exact.h"
#include "format/line_fit.h"
#include "format/scan_bytes.h"
#include "base/banned.h"

/* Where the separator, in front of the field name, stands in a TSM key: see the check of the key's
 * length. */
enum { SEPARATOR_SIZE = 4 };

struct parser {
    const char *end;
    const struct tsm_line_options *opt;
    struct tsm_points *out;
    uint32_t line;          /* number of the line that is being read */
    bool one_line_strings;  /* see slow_line() */
    size_t before, nbefore; /* the fields of the line before, if their names have no escapes */
    bool escaped;           /* a name of this line has one */
    bool accepted;          /* see tsm_line_parse_accepted() */
};

void tsm_points_reset(struct tsm_points *b)
{
    b->n = 0;
    b->nfields = 0;
    b->open_unit = 0;
    b->fit = TSM_FIT_NONE;
    if (b->arena.head)
        tsm_arena_release(&b->arena);
}

void tsm_points_release(struct tsm_points *b)
{
    tsm_free(b->points);
    tsm_free(b->fields);
    tsm_arena_release(&b->arena);
    *b = (struct tsm_points){0};
}

void tsm_points_settle(struct tsm_points *b, int64_t now)
{
    for (size_t i = 0; b->open_unit && i < b->n; i++)
        if (b->points[i].time == TSM_TIME_OPEN)
            b->points[i].time = now - now % b->open_unit;
    b->open_unit = 0;
}

/* The space that ends the key at p; NULL to give up. */
static inline const char *fast_key(const char *p, const char *end)
{
    for (;;) {
        p = tsm_find_any(p, end, ' ', '\\', '\n', '!', '!');
        if (end - p < 2 || *p == '\n')
            return NULL;
        if (*p == ' ')
            return p;
        if (*p == '!') {
            if (*++p == '~')
                return NULL; /* perhaps the field separator */
            continue;
        }
        if (p[1] == '\\' || p[1] == '\n')
            return NULL; /* the passes of the exact parser differ on these */
        p += 2;
    }
}

/* Removes the backslash before each comma, quote, space and equals sign. */
static struct tsm_str unescape_name(struct tsm_arena *a, const char *p, const char *end)
{
    char *s = tsm_arena_bytes(a, (size_t)(end - p)), *w = s;
    while (p < end) {
        if (*p == '\\')
            p++; /* fast_name() has seen that it stands before one of these */
        *w++ = *p++;
    }
    return tsm_str(s, (size_t)(w - s));
}

/* The equals sign after the field name at p; NULL to give up. */
static inline const char *fast_name(struct parser *ps, const char *p, struct tsm_field *f)
{
    const char *start = p, *end = ps->end;
    bool escaped = false;
    for (;;) {
        p = tsm_find_any(p, end, '=', ',', ' ', '\\', '\n');
        if (end - p < 2)
            return NULL;
        if (__builtin_expect(*p == '=', 1))
            break;
        if (*p != '\\' || !(p[1] == ' ' || p[1] == ',' || p[1] == '=' || p[1] == '"'))
            return NULL;
        escaped = true;
        p += 2;
    }
    if (p == start)
        return NULL;
    ps->escaped |= escaped;
    f->name = escaped ? unescape_name(&ps->out->arena, start, p)
                      : tsm_str(start, (size_t)(p - start));
    return p;
}

/* The same for a name that is expected. It gets that one's address, which spares later steps the
 * comparison. NULL: there is another one. */
static inline const char *same_name(struct tsm_str name, const char *p, const char *end,
                                    struct tsm_field *f)
{
    enum { WORD = 8 };
    if ((size_t)(end - p) < name.n + 2 + WORD || p[name.n] != '=')
        return NULL;
    size_t i = 0;
    for (; i + WORD <= name.n; i += WORD)
        if (memcmp(p + i, name.p + i, WORD) != 0)
            return NULL;
    /* Both are in the text, and the name comes first: a whole word can be read. */
    if (i < name.n &&
        (tsm_get_be64((const uint8_t *)p + i) ^ tsm_get_be64((const uint8_t *)name.p + i)) >>
            8 * (WORD - (name.n - i)))
        return NULL;
    f->name = name;
    return p + name.n;
}

static struct tsm_str unescape_string(struct tsm_arena *a, const char *p, const char *end)
{
    char *s = tsm_arena_bytes(a, (size_t)(end - p)), *w = s;
    while (p < end) {
        if (*p == '\\' && end - p > 1 && (p[1] == '"' || p[1] == '\\'))
            p++;
        *w++ = *p++;
    }
    return tsm_str(s, (size_t)(w - s));
}

/* p is after the opening quote; returns what is after the closing one. */
static const char *fast_string(struct parser *ps, const char *p, struct tsm_field *f,
                               uint32_t *newlines)
{
    const char *start = p, *end = ps->end;
    bool escaped = false;
    for (;;) {
        p = tsm_find_any(p, end, '"', '\\', '\n', '\n', '\n');
        if (p == end)
            return NULL;
        if (*p == '"')
            break;
        if (*p == '\n') {
            ++*newlines;
            p++;
            continue;
        }
        if (end - p < 2)
            return NULL;
        escaped = true;
        *newlines += p[1] == '\n';
        p += 2;
    }
    f->type = TSM_STRING;
    f->value.s = escaped ? unescape_string(&ps->out->arena, start, p)
                         : tsm_str(start, (size_t)(p - start));
    return p + 1;
}

/* A number that needs care: an exponent, many digits. start is its first byte. */
static const char *long_number(const char *start, const char *end, struct tsm_field *f)
{
    const char *p = start;
    while (p < end && ((unsigned)(*p - '0') < 10 || *p == '.' || *p == '-' || *p == '+' ||
                       *p == 'e' || *p == 'E'))
        p++;
    struct tsm_str s = tsm_str(start, (size_t)(p - start));
    if (p < end && *p == 'i') {
        f->type = TSM_INTEGER;
        return tsm_parse_int(s, &f->value.i) ? p + 1 : NULL;
    }
    if (p < end && *p == 'u') {
        f->type = TSM_UNSIGNED;
        return tsm_parse_uint(s, &f->value.u) ? p + 1 : NULL;
    }
    f->type = TSM_FLOAT;
    return tsm_parse_float(s, &f->value.f) ? p : NULL;
}

/* Adds the digits at p to *m, and returns their end. Eight bytes are read at a time, since the
 * length of a number is hard to predict. */
static inline const char *add_digits(const char *p, const char *end, uint64_t *m)
{
#if __BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__
    static const uint32_t scale[] = {1, 10, 100, 1000, 10000, 100000, 1000000, 10000000, 100000000};
    while (end - p >= 8) {
        uint64_t x;
        memcpy(&x, p, 8);
        /* A carry spoils only bytes behind the first that is no digit. */
        uint64_t other = ((x + 0x4646464646464646) | (x - 0x3030303030303030)) & 0x8080808080808080;
        unsigned n = other ? (unsigned)__builtin_ctzll(other) / 8 : 8;
        if (n == 0)
            return p;
        x = (x - 0x3030303030303030) << 8 * (8 - n);
        x = x * 10 + (x >> 8); /* pairs, then fours, then all, each lane by one multiplication */
        x = ((x & 0x000000ff000000ff) * 0x000f424000000064 +
             ((x >> 16) & 0x000000ff000000ff) * 0x0000271000000001) >>
            32;
        *m = *m * scale[n] + x;
        p += n;
        if (n < 8)
            return p;
    }
#endif
    while (p < end && (unsigned)(*p - '0') < 10)
        *m = *m * 10 + (unsigned)(*p++ - '0');
    return p;
}

/* p is at a digit, a point or a minus; returns what is after the number. */
static inline const char *fast_number(const char *p, const char *end, struct tsm_field *f)
{
    const char *start = p;
    bool negative = *p == '-';
    p += negative;
    const char *digits = p;
    uint64_t m = 0;
    p = add_digits(p, end, &m);
    size_t n = (size_t)(p - digits), decimals = 0;
    bool point = p < end && *p == '.';
    if (point) {
        const char *fraction = ++p;
        p = add_digits(p, end, &m);
        decimals = (size_t)(p - fraction);
        n += decimals;
    }
    if (n == 0)
        return NULL;
    char c = p < end ? *p : '\n';
    if (n > 18 || c == 'e' || c == 'E') /* 18 digits cannot have overflowed m */
        return long_number(start, end, f);
    if (c == 'i' && !point) {
        f->type = TSM_INTEGER;
        f->value.i = negative ? -(int64_t)m : (int64_t)m;
        return p + 1;
    }
    if (c == 'u' && !point && !negative) {
        f->type = TSM_UNSIGNED;
        f->value.u = m;
        return p + 1;
    }
    if (m > 1ull << 53)
        return long_number(start, end, f);
    double v = (double)m;
    if (decimals)
        v /= tsm_power10_double[decimals]; /* both are exact, so one division rounds correctly */
    f->type = TSM_FLOAT;
    f->value.f = negative ? -v : v;
    return p;
}

static inline const char *fast_boolean(const char *p, const char *end, struct tsm_field *f)
{
    static const struct {
        char text[8];
        uint8_t n;
    } words[] = {{"true", 4},  {"false", 5}, {"TRUE", 4}, {"FALSE", 5}, {"True", 4},
                 {"False", 5}, {"t", 1},     {"f", 1},    {"T", 1},     {"F", 1}};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        if ((size_t)(end - p) >= words[i].n && memcmp(p, words[i].text, words[i].n) == 0) {
            f->type = TSM_BOOLEAN;
            f->value.b = words[i].text[0] == 't' || words[i].text[0] == 'T';
            return p + words[i].n;
        }
    }
    return NULL;
}

/* p is after the space; returns the end of the line. */
static inline const char *fast_time(const char *p, const char *end, int64_t unit, int64_t *t)
{
    bool negative = p < end && *p == '-';
    p += negative;
    const char *digits = p;
    uint64_t m = 0;
    p = add_digits(p, end, &m);
    size_t n = (size_t)(p - digits);
    if (n == 0 || n > 19 || m > INT64_MAX)
        return NULL;
    int64_t v = negative ? -(int64_t)m : (int64_t)m;
    if (unit != 1 && ckd_mul(&v, v, unit))
        return NULL;
    if (v < TSM_TIME_MIN || v > TSM_TIME_MAX)
        return NULL;
    *t = v;
    return p;
}

/* Parses the line at p; returns the start of the next, or NULL to give up. */
static const char *fast_line(struct parser *ps, const char *p)
{
    struct tsm_points *out = ps->out;
    const char *end = ps->end, *start = p;
    if ((unsigned char)*p <= ' ' || *p == '#')
        return NULL;
    p = fast_key(p, end);
    if (!p)
        return NULL;
    struct tsm_str key = tsm_str(start, (size_t)(p - start));
    size_t first = out->nfields, nfields = first, expected = ps->nbefore;
    ps->nbefore = 0;
    ps->escaped = false;
    uint32_t newlines = 0;
    p++;
    if (p < end && (unsigned char)*p <= ' ')
        return NULL;
    for (;;) {
        TSM_GROW(out->fields, nfields + 1, out->capfields);
        size_t i = nfields - first;
        struct tsm_field *f = &out->fields[nfields++];
        const char *name = p;
        p = i < expected ? same_name(out->fields[ps->before + i].name, name, end, f) : NULL;
        if (!p) {
            expected = 0;
            p = fast_name(ps, name, f);
        }
        if (!p || key.n + SEPARATOR_SIZE + (size_t)(p - name) > TSM_KEY_MAX)
            return NULL;
        p++; /* fast_name() has left a byte after the equals sign */
        char c = *p;
        if ((unsigned)(c - '0') < 10 || c == '-' || c == '.')
            p = fast_number(p, end, f);
        else if (c == '"')
            p = fast_string(ps, p + 1, f, &newlines);
        else
            p = fast_boolean(p, end, f);
        if (!p)
            return NULL;
        if (p == end || *p != ',')
            break;
        p++;
    }
    int64_t t = ps->opt->now;
    if (p < end && *p == ' ') {
        p = fast_time(p + 1, end, ps->opt->unit, &t);
        if (!p)
            return NULL;
    }
    const char *line_end = p;
    if (p < end && *p == '\r')
        p++;
    if (p < end && *p != '\n')
        return NULL;

    TSM_GROW(out->points, out->n + 1, out->cap);
    out->points[out->n++] = (struct tsm_point){
        .raw_key = key,
        .hash = tsm_hash(key),
        .time = t,
        .first_field = (uint32_t)first,
        .nfields = (uint32_t)(nfields - first),
        .line = ps->line,
        .text = tsm_str(start, (size_t)(line_end - start)),
    };
    out->nfields = nfields;
    ps->before = first;
    ps->nbefore = ps->escaped ? 0 : nfields - first;
    ps->line += newlines + 1;
    return p < end ? p + 1 : end;
}

static uint32_t count_newlines(const char *p, const char *end)
{
    uint32_t n = 0;
    while (p < end && (p = memchr(p, '\n', (size_t)(end - p)))) {
        n++;
        p++;
    }
    return n;
}

/* The line [p, end) without what may stand before and behind it; empty for a blank line. */
static struct tsm_str trim_line(const char *p, const char *end)
{
    if (end > p && end[-1] == '\n') /* escaped, and so part of the line, but not at its end */
        end--;
    while (end > p && end[-1] == '\r')
        end--;
    p = tsm_line_skip_blanks(p, end);
    return tsm_str(p, p >= end ? 0 : (size_t)(end - p));
}

/* As tsm_line_exact(). A few lines are read so only where they stand, and are refused: a proxy
 * hands on a point's text, or writes it anew. indented: a blank stands before the line. */
static bool exact_line(struct parser *ps, struct tsm_str line, bool indented, struct tsm_buf *cause)
{
    struct tsm_points *out = ps->out;
    if (!tsm_line_exact(line, ps->line, ps->opt, out, cause))
        return false;
    struct tsm_point *p = &out->points[out->n - 1];
    if (indented && tsm_str_starts(line, TSM_UTF8_MARK)) /* the blank makes it part of the name */
        p->text = tsm_str(line.p - 1, line.n + 1);
    bool cut = !ps->accepted && tsm_line_has_separator(p->raw_key);
    if (!cut && tsm_line_stands_alone(p->text) && tsm_line_fits(p, out->fields))
        return true;
    out->nfields = p->first_field;
    out->n--;
    tsm_buf_puts(cause, cut ? TSM_LINE_SEPARATOR : TSM_LINE_MISFIT);
    return false;
}

/* Parses the line at p by the exact rules; returns the start of the next. */
static const char *slow_line(struct parser *ps, const char *p, tsm_reject_fn *reject, void *ctx)
{
    bool open = false;
    const char *newline = memchr(p, '\n', (size_t)(ps->end - p)),
               *first_end = newline ? newline : ps->end;
    const char *end = ps->one_line_strings ? first_end : tsm_line_find_end(p, ps->end, &open);
    struct tsm_str line = trim_line(p, end);
    struct tsm_buf cause = {0};
    if (line.n > 0 && line.p[0] == '#') {
        if (ps->opt->comment)
            ps->opt->comment(ctx, ps->line, line);
    } else if (line.n > 0 && !exact_line(ps, line, line.p > p, &cause)) {
        if (open) {
            /* A string that never ends would take all that follows with it: only its first line is
             * wrong. From here on a newline ends a line in any case, which also keeps the time
             * linear. */
            ps->one_line_strings = true;
            end = first_end;
            line = trim_line(p, end);
        }
        struct tsm_buf message = {0};
        tsm_line_error(&message, line, tsm_buf_cstr(&cause));
        reject(ctx, ps->line, line, tsm_buf_cstr(&message));
        tsm_buf_release(&message);
    }
    tsm_buf_release(&cause);
    ps->line += count_newlines(p, end) + 1;
    return end < ps->end ? end + 1 : end;
}

static inline bool has_utf8_mark(const char *p, const char *end)
{
    return __builtin_expect(*p == '\xef', 0) && end - p >= 3 && p[1] == '\xbb' && p[2] == '\xbf';
}

static bool parse(struct tsm_str text, const struct tsm_line_options *opt, bool accepted,
                  struct tsm_points *out, tsm_reject_fn *reject, void *ctx)
{
    const char *p = text.n ? text.p : "";
    struct parser ps = {.end = p + text.n, .opt = opt, .out = out, .line = 1, .accepted = accepted};
    while (p < ps.end) {
        if (has_utf8_mark(p, ps.end)) {
            p += TSM_UTF8_MARK.n;
            continue;
        }
        if (tsm_account_alarmed() && tsm_account_check(NULL) != TSM_OK)
            return false;
        const char *next = ps.one_line_strings ? NULL : fast_line(&ps, p);
        p = next ? next : slow_line(&ps, p, reject, ctx);
    }
    for (size_t i = 0; opt->now == TSM_TIME_OPEN && i < out->n && !out->open_unit; i++)
        if (out->points[i].time == TSM_TIME_OPEN)
            out->open_unit = opt->unit;
    return true;
}

bool tsm_line_parse(struct tsm_str text, const struct tsm_line_options *opt, struct tsm_points *out,
                    tsm_reject_fn *reject, void *ctx)
{
    return parse(text, opt, false, out, reject, ctx);
}

bool tsm_line_parse_accepted(struct tsm_str text, const struct tsm_line_options *opt,
                             struct tsm_points *out, tsm_reject_fn *reject, void *ctx)
{
    return parse(text, opt, true, out, reject, ctx);
}

size_t tsm_line_records(struct tsm_str text)
{
    if (text.n == 0)
        return 0;
    const char *start = text.p, *end = start + text.n;
    const char *last = end;
    do /* a newline after a backslash may not end a line */
        last = memrchr(start, '\n', (size_t)(last - start));
    while (last && last > start && last[-1] == '\\');
    if (!last)
        return 0;
    size_t all = (size_t)(last + 1 - start);
    if (!memchr(start, '"', all))
        return all;

    size_t whole = 0;
    for (const char *p = start; p <= last;) {
        bool open;
        while (has_utf8_mark(p, end)) /* a comment may follow; p stays at or before `last` */
            p += TSM_UTF8_MARK.n;
        const char *newline = tsm_line_find_end(p, end, &open);
        if (open && (size_t)(end - p) > TSM_LINE_MAX)
            return all;
        if (open || newline > last)
            break;
        p = newline + 1;
        whole = (size_t)(p - start);
    }
    return whole;
}

void tsm_line_error(struct tsm_buf *out, struct tsm_str line, const char *cause)
{
    tsm_buf_puts(out, "unable to parse '");
    for (const char *zero;
         (zero = line.n ? memchr(line.p, '\0', line.n) : NULL);) { /* a message is a C string */
        tsm_buf_add(out, line.p, (size_t)(zero - line.p));
        tsm_buf_puts(out, "\\0");
        line = tsm_str(zero + 1, line.n - (size_t)(zero + 1 - line.p));
    }
    tsm_buf_str(out, line);
    tsm_buf_puts(out, "': ");
    tsm_buf_puts(out, cause);
}

void tsm_line_begin(struct tsm_buf *out, struct tsm_str key)
{
    if (tsm_str_starts(key, TSM_UTF8_MARK))
        tsm_buf_byte(out, ' '); /* at the very start it would be skipped */
    tsm_buf_str(out, key);
}

void tsm_line_point(struct tsm_buf *out, const struct tsm_point *p, const struct tsm_field *fields)
{
    tsm_line_begin(out, p->raw_key);
    for (uint32_t i = 0; i < p->nfields; i++) {
        const struct tsm_field *f = &fields[p->first_field + i];
        tsm_buf_byte(out, i ? ',' : ' ');
        tsm_escape_field(out, f->name);
        tsm_buf_byte(out, '=');
        tsm_line_value(out, f->type, f->value);
    }
    tsm_buf_byte(out, ' ');
    out->len += tsm_format_int((char *)tsm_buf_room(out, TSM_NUM_MAX), p->time);
}

void tsm_line_value(struct tsm_buf *out, enum tsm_type type, union tsm_value v)
{
    char *p = (char *)tsm_buf_room(out, TSM_NUM_MAX);
    switch (type) {
    case TSM_FLOAT:
        out->len += tsm_format_float_plain(p, v.f);
        break;
    case TSM_INTEGER:
        out->len += tsm_format_int(p, v.i);
        tsm_buf_byte(out, 'i');
        break;
    case TSM_UNSIGNED:
        out->len += tsm_format_uint(p, v.u);
        tsm_buf_byte(out, 'u');
        break;
    case TSM_BOOLEAN:
        tsm_buf_puts(out, v.b ? "true" : "false");
        break;
    case TSM_STRING:
        tsm_buf_byte(out, '"');
        tsm_escape_string(out, v.s);
        tsm_buf_byte(out, '"');
        break;
    case TSM_TYPES:
    case TSM_NONE:
        break;
    }
}
