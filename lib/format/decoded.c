/* format/decoded.c: writes the points of decoders as lines, and splits their text. */
#include "format/decoded.h"

#include <strings.h>

#include "base/num.h"
#include "base/utf8.h"
#include "format/line_fit.h"
#include "format/line_exact.h"
#include "base/banned.h"

enum { SHOWN_MOST = 80 }; /* bytes of input in a message */

/* ---- results --------------------------------------------------------------------------------- */

const char *tsm_decoded_add(struct tsm_decoded *d, struct tsm_series series,
                            const struct tsm_field *fields, size_t n, int64_t time)
{
    struct tsm_buf *out = &d->lines;
    struct tsm_arena a = {0};
    size_t from = out->len;
    series.measurement = tsm_unescape(series.measurement, TSM_FIELD_SPECIALS, &a);
    bool fits = tsm_line_make_usual_key(out, &series) || tsm_line_make_key(out, &series);
    tsm_arena_release(&a);
    struct tsm_point p = {.time = time, .nfields = (uint32_t)n};
    if (fits)
        p.raw_key = tsm_str((const char *)out->data + from, out->len - from);
    if (!fits || !tsm_line_fits(&p, fields)) {
        out->len = from;
        return TSM_LINE_MISFIT;
    }
    if (tsm_str_starts(p.raw_key, TSM_UTF8_MARK)) {
        struct tsm_str key = tsm_arena_str(&a, p.raw_key);
        out->len = from;
        tsm_line_begin(out, key);
        tsm_arena_release(&a);
    }
    for (size_t i = 0; i < n; i++) {
        tsm_buf_byte(out, i ? ',' : ' ');
        tsm_escape_field(out, fields[i].name);
        tsm_buf_byte(out, '=');
        out->len += tsm_format_float_json((char *)tsm_buf_room(out, TSM_NUM_MAX),
                                          fields[i].value.f);
    }
    tsm_buf_byte(out, ' ');
    out->len += tsm_format_int((char *)tsm_buf_room(out, TSM_NUM_MAX), time);
    tsm_buf_byte(out, '\n');
    return NULL;
}

int tsm_decoded_refuse(struct tsm_str input, const char *cause, int code, struct tsm_err *err)
{
    struct tsm_buf shown = {0};
    tsm_utf8_quote(&shown, tsm_str(input.p, input.n < SHOWN_MOST ? input.n : SHOWN_MOST));
    tsm_err_set(err, code, "%s%s: %s", tsm_buf_cstr(&shown), input.n > SHOWN_MOST ? "..." : "",
                cause);
    tsm_buf_release(&shown);
    return code;
}

void tsm_decoded_reject(struct tsm_decoded *d, struct tsm_str input, const char *cause)
{
    if (!d->rejected++)
        tsm_decoded_refuse(input, cause, TSM_EPARSE, &d->why);
}

/* ---- words and parts ------------------------------------------------------------------------- */

/* The length of the white space of Unicode that s begins with, or 0. */
static size_t blank_length(struct tsm_str s)
{
    static const char *const wide[] = {"\xc2\x85", "\u00a0", "\u1680", "\u2000", "\u2001",
                                       "\u2002",   "\u2003", "\u2004", "\u2005", "\u2006",
                                       "\u2007",   "\u2008", "\u2009", "\u200a", "\u2028",
                                       "\u2029",   "\u202f", "\u205f", "\u3000"};
    if ((uint8_t)*s.p < (uint8_t)*wide[0])
        return *s.p == ' ' || (*s.p >= '\t' && *s.p <= '\r');
    for (size_t i = 0; i < sizeof wide / sizeof *wide; i++)
        if (tsm_str_starts(s, tsm_str_of(wide[i])))
            return strlen(wide[i]);
    return 0;
}

bool tsm_next_word(struct tsm_str *rest, struct tsm_str *word)
{
    struct tsm_str s = *rest;
    size_t n = 0;
    while (s.n && (n = blank_length(s)))
        s = tsm_str(s.p + n, s.n - n);
    if (!s.n)
        return false;
    while (n < s.n && !blank_length(tsm_str(s.p + n, s.n - n)))
        n++;
    *word = tsm_str(s.p, n);
    *rest = tsm_str(s.p + n, s.n - n);
    return true;
}

bool tsm_next_part(struct tsm_str *rest, char mark, struct tsm_str *part)
{
    if (!rest->p)
        return false;
    const char *end = memchr(rest->p, mark, rest->n);
    *part = end ? tsm_str(rest->p, (size_t)(end - rest->p)) : *rest;
    *rest = end ? tsm_str(end + 1, rest->n - part->n - 1) : tsm_str(NULL, 0);
    return true;
}

bool tsm_is_nan_word(struct tsm_str word)
{
    return word.n == strlen("nan") && strncasecmp(word.p, "nan", word.n) == 0;
}
