/* format/toml.c: a recursive-descent TOML parser that works on a NUL-terminated copy of the text. A
 * function that fails returns false or NULL, and stores the cause in the parser. */
#include "format/toml.h"

#include <errno.h>
#include <stdlib.h>

#include "base/map.h"
#include "base/time.h"
#include "base/utf8.h"
#include "base/alloc.h"
#include "base/banned.h"

#define DIGITS "0123456789"
#define HEX DIGITS "abcdefABCDEF"
#define BARE DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ_-"
#define TWICE "this key or table is already defined"

/* What made a node decides what may add to it. */
enum origin { NEW, HEADER_PATH, HEADER, DOTTED_KEY, VALUE };

struct node {
    struct tsm_toml value;
    struct node *last;
    enum origin origin;
    unsigned depth;
};

struct parser {
    const char *p, *end, *fault;
    size_t line;
    struct tsm_arena *a;
    struct tsm_buf word;  /* the last string or key */
    struct tsm_map names; /* a table's address and a key, to a place in members */
    void **members;
    size_t n, cap;
};

static bool fail(struct parser *r, const char *cause)
{
    r->fault = cause;
    return false;
}

static bool skip(const char **p, const char *text)
{
    bool found = strncmp(*p, text, strlen(text)) == 0;
    *p += found ? strlen(text) : 0;
    return found;
}

static bool is_among(char c, const char *set)
{
    return c && strchr(set, c);
}

static bool is_control(char c)
{
    return ((uint8_t)c < ' ' && c != '\t') || c == 0x7f;
}

static void skip_blanks(struct parser *r)
{
    r->p += strspn(r->p, " \t");
}

static bool skip_newline(struct parser *r)
{
    bool found = skip(&r->p, "\n") || skip(&r->p, "\r\n");
    r->line += found;
    return found;
}

static void skip_comment(struct parser *r)
{
    skip_blanks(r);
    if (*r->p == '#')
        while (!is_control(*r->p))
            r->p++;
}

static void skip_empty_lines(struct parser *r)
{
    do
        skip_comment(r);
    while (skip_newline(r));
}

/* ---- strings ---- */

static bool read_code_point(struct parser *r, size_t digits)
{
    char hex[9] = {0}, bytes[4];
    if (strspn(r->p, HEX) < digits)
        return fail(r, "\\u needs 4 hexadecimal digits, and \\U needs 8");
    memcpy(hex, r->p, digits);
    r->p += digits;
    unsigned long c = strtoul(hex, NULL, 16);
    if (c > 0x10ffff || (c >= 0xd800 && c < 0xe000))
        return fail(r, "the escape is not a Unicode character");
    tsm_buf_add(&r->word, bytes, tsm_utf8_encode((uint32_t)c, bytes));
    return true;
}

static bool read_escape(struct parser *r, bool multiline)
{
    static const char from[] = "btnfr\"\\", to[] = "\b\t\n\f\r\"\\";
    if (is_among(*r->p, from)) {
        tsm_buf_byte(&r->word, (uint8_t)to[strchr(from, *r->p++) - from]);
        return true;
    }
    if (is_among(*r->p, "uU"))
        return read_code_point(r, *r->p++ == 'u' ? 4 : 8);
    skip_blanks(r);
    if (!multiline || !skip_newline(r))
        return fail(r, "unknown escape; write a backslash as \\\\");
    do
        skip_blanks(r);
    while (skip_newline(r));
    return true;
}

static bool read_character(struct parser *r, bool multiline)
{
    if (multiline && skip_newline(r)) {
        tsm_buf_byte(&r->word, '\n');
        return true;
    }
    if (r->p == r->end || is_among(*r->p, "\r\n"))
        return fail(r, "the string has no closing quote");
    size_t n = tsm_utf8_length((const uint8_t *)r->p, (size_t)(r->end - r->p));
    if (!n || is_control(*r->p))
        return fail(r, n ? "the string has a control character" : "the string is not UTF-8");
    tsm_buf_add(&r->word, r->p, n);
    r->p += n;
    return true;
}

static bool read_string(struct parser *r, bool is_key)
{
    char quote = *r->p;
    const char *three = quote == '"' ? "\"\"\"" : "'''";
    bool multiline = !is_key && skip(&r->p, three);
    tsm_buf_reset(&r->word);
    if (multiline)
        skip_newline(r);
    else
        r->p++;
    while (!skip(&r->p, multiline ? three : three + 2)) {
        bool escape = quote == '"' && skip(&r->p, "\\");
        if (!(escape ? read_escape(r, multiline) : read_character(r, multiline)))
            return false;
    }
    for (int i = 0; multiline && i < 2 && *r->p == quote; i++) /* the last three quotes close */
        tsm_buf_byte(&r->word, (uint8_t)*r->p++);
    return true;
}

/* ---- numbers and times ---- */

/* An underscore may stand between two digits. */
static bool skip_digits(const char **p, const char *digits)
{
    do {
        if (!is_among(**p, digits))
            return false;
        *p += strspn(*p, digits);
    } while (skip(p, "_"));
    return true;
}

static bool skip_decimal(const char **p)
{
    *p += is_among(**p, "+-");
    return skip(p, "0") || skip_digits(p, DIGITS);
}

static bool parse_integer(const char *p, struct tsm_buf *bare, int64_t *v)
{
    int base = skip(&p, "0x") ? 16 : skip(&p, "0o") ? 8 : skip(&p, "0b") ? 2 : 10;
    const char *end = p;
    if (!(base == 10 ? skip_decimal(&end) : skip_digits(&end, base == 16 ? HEX : DIGITS)) || *end)
        return false;
    for (tsm_buf_reset(bare); *p; p++)
        if (*p != '_')
            tsm_buf_byte(bare, (uint8_t)*p);
    char *rest = tsm_buf_cstr(bare);
    errno = 0;
    *v = strtoll(rest, &rest, base);
    return !errno && !*rest;
}

static bool is_float(const char *p)
{
    const char *word = p + is_among(*p, "+-");
    if (strcmp(word, "inf") == 0 || strcmp(word, "nan") == 0)
        return true;
    if (!skip_decimal(&p) || !*p || (skip(&p, ".") && !skip_digits(&p, DIGITS)))
        return false;
    if (!is_among(*p, "eE"))
        return !*p;
    p += 1 + is_among(p[1], "+-");
    return skip_digits(&p, DIGITS) && !*p;
}

/* A number of exactly so many digits, then the separator. -1: there is none. */
static int read_part(const char **p, size_t digits, int most, const char *separator)
{
    if (strspn(*p, DIGITS) != digits)
        return -1;
    int v = (int)strtol(*p, NULL, 10);
    *p += digits;
    return v <= most && skip(p, separator) ? v : -1;
}

static bool skip_date(const char **p)
{
    int64_t days;
    int year = read_part(p, 4, 9999, "-");
    int month = read_part(p, 2, 12, "-");
    int day = read_part(p, 2, 31, "");
    return year > 0 && month > 0 && day > 0 && tsm_date_days(year, month, day, &days);
}

static bool skip_minute(const char **p)
{
    return read_part(p, 2, 23, ":") >= 0 && read_part(p, 2, 59, "") >= 0;
}

static bool skip_clock(const char **p)
{
    if (!skip_minute(p) || !skip(p, ":") || read_part(p, 2, 59, "") < 0)
        return false;
    if (**p == '.' && is_among((*p)[1], DIGITS))
        *p += 1 + strspn(*p + 1, DIGITS);
    return true;
}

static bool is_time(const char *text)
{
    const char *p = text;
    if (!skip_date(&p))
        return skip_clock(&text) && !*text;
    if (*p && !(is_among(*p++, "Tt ") && skip_clock(&p)))
        return false;
    if (skip(&p, "+") || skip(&p, "-"))
        return skip_minute(&p) && !*p;
    return !p[is_among(*p, "Zz")];
}

static bool read_scalar(struct parser *r, struct tsm_toml *v)
{
    const char *end = r->p;
    end = skip_date(&end) && *end == ' ' && is_among(end[1], DIGITS) ? end + 1 : r->p;
    end += strspn(end, BARE "+.:");
    v->text = tsm_arena_str(r->a, tsm_str(r->p, (size_t)(end - r->p)));
    r->p = end;
    if (strcmp(v->text.p, "true") == 0 || strcmp(v->text.p, "false") == 0)
        v->type = TSM_TOML_BOOLEAN;
    else if (parse_integer(v->text.p, &r->word, &v->integer))
        v->type = TSM_TOML_INTEGER;
    else if (is_float(v->text.p))
        v->type = TSM_TOML_FLOAT;
    else if (is_time(v->text.p))
        v->type = TSM_TOML_TIME;
    else
        return fail(r, "expected a value: a string in quotes, a 64-bit number, true or false");
    return true;
}

/* ---- the tree ---- */

static struct node *new_table(struct parser *r)
{
    struct node *n = tsm_arena_calloc(r->a, sizeof *n);
    n->value = (struct tsm_toml){.line = r->line, .key = TSM_STR(""), .text = TSM_STR("")};
    return n;
}

static struct node *append(struct parser *r, struct node *parent)
{
    if (parent->depth == TSM_TOML_DEPTH) {
        fail(r, "tables and arrays are nested too deeply");
        return NULL;
    }
    struct node *n = new_table(r);
    n->depth = parent->depth + 1;
    *(parent->last ? &parent->last->value.next : &parent->value.first) = &n->value;
    parent->last = n;
    return n;
}

/* Finds or adds the member that r->word names. */
static struct node *member(struct parser *r, struct node *table)
{
    size_t length = r->word.len;
    uintptr_t address = (uintptr_t)table;
    tsm_buf_byte(&r->word, 0);
    tsm_buf_add(&r->word, &address, sizeof address);
    struct tsm_str name = tsm_buf_view(&r->word);
    uint32_t place = tsm_map_get(&r->names, name, tsm_hash(name));
    if (place < r->n)
        return r->members[place];
    struct node *n = append(r, table);
    if (!n)
        return NULL;
    name = tsm_arena_str(r->a, name);
    n->value.key = tsm_str(name.p, length);
    TSM_GROW(r->members, r->n + 1, r->cap);
    tsm_map_put(&r->names, name, tsm_hash(name), (uint32_t)r->n);
    r->members[r->n++] = n;
    return n;
}

static bool read_name(struct parser *r)
{
    skip_blanks(r);
    if (is_among(*r->p, "\"'"))
        return read_string(r, true);
    size_t n = strspn(r->p, BARE);
    tsm_buf_reset(&r->word);
    tsm_buf_add(&r->word, r->p, n);
    r->p += n;
    return n || fail(r, "expected a key");
}

/* Follows a.b.c from the table n. `path` is the origin of the tables that it makes on the way. */
static struct node *read_key(struct parser *r, struct node *n, enum origin path)
{
    while (read_name(r)) {
        n = member(r, n);
        skip_blanks(r);
        if (!n || !skip(&r->p, "."))
            return n;
        if (n->origin == VALUE || (n->origin == HEADER && path == DOTTED_KEY)) {
            fail(r, TWICE);
            break;
        }
        if (n->origin == NEW || n->origin == HEADER_PATH)
            n->origin = path;
        if (n->value.type == TSM_TOML_ARRAY)
            n = n->last;
    }
    return NULL;
}

static bool read_value(struct parser *r, struct node *n);

static bool read_pair(struct parser *r, struct node *table)
{
    struct node *n = read_key(r, table, DOTTED_KEY);
    if (!n)
        return false;
    if (!skip(&r->p, "="))
        return fail(r, "expected '=' after the key");
    skip_blanks(r);
    return n->origin == NEW ? read_value(r, n) : fail(r, TWICE);
}

static bool read_array(struct parser *r, struct node *array)
{
    array->value.type = TSM_TOML_ARRAY;
    for (skip_empty_lines(r); !skip(&r->p, "]"); skip_empty_lines(r)) {
        struct node *item = append(r, array);
        if (!item || !read_value(r, item))
            return false;
        skip_empty_lines(r);
        if (!skip(&r->p, ",") && *r->p != ']')
            return fail(r, "expected ',' or ']'");
    }
    return true;
}

static bool read_inline_table(struct parser *r, struct node *table)
{
    skip_blanks(r);
    if (skip(&r->p, "}"))
        return true;
    do {
        if (!read_pair(r, table))
            return false;
        skip_blanks(r);
    } while (skip(&r->p, ","));
    return skip(&r->p, "}") || fail(r, "expected ',' or '}'");
}

static bool read_value(struct parser *r, struct node *n)
{
    n->origin = VALUE;
    if (skip(&r->p, "["))
        return read_array(r, n);
    if (skip(&r->p, "{"))
        return read_inline_table(r, n);
    if (!is_among(*r->p, "\"'"))
        return read_scalar(r, &n->value);
    if (!read_string(r, false))
        return false;
    n->value.type = TSM_TOML_STRING;
    n->value.text = tsm_arena_str(r->a, tsm_buf_view(&r->word));
    return true;
}

/* After the first bracket. *table becomes the table for the next pairs. */
static bool read_header(struct parser *r, struct node *root, struct node **table)
{
    bool array = skip(&r->p, "[");
    struct node *n = read_key(r, root, HEADER_PATH);
    if (!n)
        return false;
    if (!skip(&r->p, array ? "]]" : "]"))
        return fail(r, array ? "expected ']]'" : "expected ']'");
    bool open = array ? n->origin == HEADER && n->value.type == TSM_TOML_ARRAY
                      : n->origin == HEADER_PATH;
    if (n->origin != NEW && !open)
        return fail(r, TWICE);
    n->origin = HEADER;
    n->value.type = array ? TSM_TOML_ARRAY : TSM_TOML_TABLE;
    *table = array ? append(r, n) : n;
    return *table != NULL;
}

static bool read_document(struct parser *r, struct node *root)
{
    struct node *table = root;
    for (skip_empty_lines(r); r->p < r->end; skip_empty_lines(r)) {
        if (!(skip(&r->p, "[") ? read_header(r, root, &table) : read_pair(r, table)))
            return false;
        skip_comment(r);
        if (r->p < r->end && !skip_newline(r))
            return fail(r, "expected the end of the line");
    }
    return true;
}

int tsm_toml_parse(struct tsm_str text, const char *name, struct tsm_arena *a,
                   const struct tsm_toml **root, struct tsm_err *err)
{
    char *copy = tsm_calloc(text.n + 1, 1);
    if (text.n)
        memcpy(copy, text.p, text.n);
    struct parser r = {.p = copy, .end = copy + text.n, .line = 1, .a = a};
    struct node *top = new_table(&r);
    bool ok = read_document(&r, top);
    if (!ok && *r.p == '\r' && r.p[1] != '\n')
        r.fault = "a line must end with LF or CR LF";
    *root = &top->value;
    tsm_buf_release(&r.word);
    tsm_map_release(&r.names);
    tsm_free(r.members);
    tsm_free(copy);
    return ok ? TSM_OK : tsm_err_set(err, TSM_EPARSE, "%s:%zu: %s", name, r.line, r.fault);
}
