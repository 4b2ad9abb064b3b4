/* table/json/template.c: looks at 16 bytes at a time. Whatever is unusual fits no template. */
#include "table/json/template.h"

#include "base/alloc.h"
#include "base/utf8.h"
#include "format/scan_bytes.h"
#include "table/text.h"
#include "base/banned.h"

enum kind { STRING, NUMBER, BOOLEAN, END };

/* The bytes before a value, or before the end of the line. They include the quotes of strings. */
struct tsm_jsonl_node {
    const char *bytes; /* 16 more can be read behind them */
    uint32_t n;
    enum kind kind;
    uint32_t other; /* the next node that may stand here instead; 0: none */
    uint32_t next;  /* the first node behind the value; at the end, the number of the template */
};

/* ---- values; each function returns the end of one, or NULL ----------------------------------- */

static const char *skip_escape(const char *p, const char *end)
{
    if (end - p >= 2 && p[1] != 'u')
        return p[1] && strchr("\"\\/bfnrt", p[1]) ? p + 2 : NULL;
    for (int i = 2; i < 6; i++)
        if (end - p < 6 || !(tsm_csv_is_digit(p[i]) || (unsigned)(p[i] | 0x20) - 'a' < 6))
            return NULL;
    return (p[2] | 0x20) == 'd' && p[3] > '7' ? NULL : p + 6; /* The parser checks surrogates. */
}

static inline const char *skip_string(const char *p, const char *end, bool *escaped)
{
    while (p && end - p >= 16) {
        const unsigned stops = tsm_bits_of_byte(p, '"') | tsm_bits_of_byte(p, '\\') |
                               tsm_bits_below(p, ' ');
        if (!stops) {
            p += 16;
            continue;
        }
        p += __builtin_ctz(stops);
        if (*p == '"')
            return p;
        const size_t n = *p & 0x80 ? tsm_utf8_length((const uint8_t *)p, (size_t)(end - p)) : 0;
        *escaped |= *p == '\\';
        p = *p == '\\' ? skip_escape(p, end) : n ? p + n : NULL;
    }
    return NULL;
}

static const char *skip_digits(const char *p, const char *end)
{
    const char *const first = p;
    while (p < end && tsm_csv_is_digit(*p))
        p++;
    return p > first ? p : NULL;
}

static const char *skip_any_number(const char *p, const char *end)
{
    p += p < end && *p == '-';
    p = p < end && *p == '0' ? p + 1 : skip_digits(p, end);
    if (p && p < end && *p == '.')
        p = skip_digits(p + 1, end);
    if (p && end - p >= 2 && (*p | 0x20) == 'e')
        p = skip_digits(p + 1 + (p[1] == '+' || p[1] == '-'), end);
    return p;
}

static inline const char *skip_number(const char *p, const char *end)
{
    if (end - p <= 16)
        return skip_any_number(p, end);
    const unsigned others = tsm_bits_below(p, '0') | ~tsm_bits_below(p, '9' + 1);
    const unsigned whole = (unsigned)__builtin_ctz(others);
    const unsigned n = p[whole] == '.' ? (unsigned)__builtin_ctz(others & (others - 1)) : whole;
    if (!whole || n == whole + 1 || n >= 16 || (*p == '0' && whole > 1) || (p[n] | 0x20) == 'e')
        return skip_any_number(p, end);
    return p + n;
}

static const char *skip_boolean(const char *p, const char *end)
{
    const struct tsm_str rest = tsm_str(p, (size_t)(end - p));
    return tsm_str_starts(rest, TSM_STR("true"))    ? p + 4
           : tsm_str_starts(rest, TSM_STR("false")) ? p + 5
                                                    : NULL;
}

bool tsm_jsonl_unescape(struct tsm_str *text, struct tsm_arena *arena)
{
    static const char letters[] = "\"\\/bfnrt", bytes[] = "\"\\/\b\f\n\r\t";
    char *const plain = tsm_arena_bytes(arena, text->n), *to = plain;
    for (const char *p = text->p, *end = p + text->n; p < end; p++) {
        if (*p != '\\')
            *to++ = *p;
        else if (*++p == 'u')
            return false;
        else
            *to++ = bytes[strchr(letters, *p) - letters];
    }
    *to = '\0';
    *text = tsm_str(plain, (size_t)(to - plain));
    return true;
}

/* ---- lines ----------------------------------------------------------------------------------- */

static inline bool has_bytes(const struct tsm_jsonl_node *node, const char *p, const char *end)
{
    if (end - p < (ptrdiff_t)node->n + 16)
        return end - p >= (ptrdiff_t)node->n && memcmp(p, node->bytes, node->n) == 0;
    for (uint32_t at = 0;; at += 16) {
        const unsigned same = (unsigned)__builtin_ctz(~tsm_bits_equal(p + at, node->bytes + at));
        if (at + same >= node->n || same < 16)
            return at + same >= node->n;
    }
}

static bool ends_line(const char *p, const char *end)
{
    while (p < end && *p == '\r')
        p++;
    return p == end || *p == '\n';
}

uint32_t tsm_jsonl_template_match(const struct tsm_jsonl_templates *t, struct tsm_str text,
                                  struct tsm_jsonl_value *values, size_t *length)
{
    const char *p = text.p, *const end = p + text.n;
    for (uint32_t at = t->n ? t->nodes[0].next : 0; at;) {
        const struct tsm_jsonl_node *node = &t->nodes[at];
        at = node->other;
        if (!has_bytes(node, p, end))
            continue;
        const char *const value = p + node->n;
        if (node->kind == END) {
            *length = (size_t)(value - text.p);
            if (ends_line(value, end))
                return node->next;
            continue;
        }
        bool escaped = false;
        const char *const stop = node->kind == NUMBER   ? skip_number(value, end)
                                 : node->kind == STRING ? skip_string(value, end, &escaped)
                                                        : skip_boolean(value, end);
        if (!stop)
            continue;
        *values++ = (struct tsm_jsonl_value){tsm_str(value, (size_t)(stop - value)), escaped};
        p = stop;
        at = node->next;
    }
    return TSM_MAP_NONE;
}

/* Finds the next value of a valid line from p on, which is outside of strings. */
static enum kind find_value(const char *p, const char *end, const char **value, const char **stop)
{
    for (; p < end; p++) {
        *value = p;
        if ((*stop = skip_any_number(p, end)))
            return NUMBER;
        if ((*stop = skip_boolean(p, end)))
            return BOOLEAN;
        if (*p != '"')
            continue;
        for (*value = ++p; *p != '"'; p++)
            p += *p == '\\';
        *stop = p;
        if (*tsm_str_trim(tsm_str(p + 1, (size_t)(end - p - 1))).p != ':')
            return STRING;
    }
    *value = *stop = end;
    return END;
}

void tsm_jsonl_template_add(struct tsm_jsonl_templates *t, struct tsm_str line, uint32_t number,
                            struct tsm_arena *arena)
{
    const char *p = line.p, *const end = p + line.n, *value, *stop;
    size_t nvalues = 0;
    TSM_GROW(t->nodes, t->n + 2, t->cap);
    if (!t->n)
        t->nodes[t->n++] = (struct tsm_jsonl_node){0};
    uint32_t before = 0;
    for (enum kind kind = NUMBER; kind != END; p = stop) {
        kind = find_value(p + (kind == STRING), end, &value, &stop);
        const struct tsm_str bytes = tsm_str(p, (size_t)(value - p));
        TSM_GROW(t->nodes, t->n + 1, t->cap);
        uint32_t *link = &t->nodes[before].next;
        while (*link && (t->nodes[*link].kind != kind ||
                         !tsm_str_eq(tsm_str(t->nodes[*link].bytes, t->nodes[*link].n), bytes)))
            link = &t->nodes[*link].other;
        if (!*link) {
            const char *copy = memcpy(tsm_arena_calloc(arena, bytes.n + 16), bytes.p, bytes.n);
            t->nodes[ *link = (uint32_t)t->n++] = (struct tsm_jsonl_node){
                copy, (uint32_t)bytes.n, kind, 0, kind == END ? number : 0};
        }
        before = *link;
        nvalues += kind != END;
    }
    t->most = nvalues > t->most ? nvalues : t->most;
}
