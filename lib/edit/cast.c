/* edit/cast.c: converts values between types. A string is first parsed as the type that it looks
 * like. Integers and booleans are converted through a 128-bit integer. */
#include "edit/cast.h"

#include <float.h>
#include <math.h>
#include <strings.h>

#include "base/banned.h"

enum tsm_type tsm_edit_type_named(struct tsm_str name)
{
    for (enum tsm_type type = TSM_FLOAT; type < TSM_TYPES; type++)
        if (tsm_str_eq(name, tsm_str_of(tsm_type_name(type))))
            return type;
    return TSM_NONE;
}

static bool is_word(struct tsm_str s, const char *word)
{
    return (s.n == 1 || s.n == strlen(word)) && strncasecmp(s.p, word, s.n) == 0;
}

/* From the first to the last digit that is not 0, without the exponent. */
static size_t count_digits(struct tsm_str s)
{
    size_t all = 0, needed = 0;
    for (size_t i = 0; i < s.n && s.p[i] != 'e' && s.p[i] != 'E'; i++) {
        if (s.p[i] >= '1' && s.p[i] <= '9')
            needed = ++all;
        else if (s.p[i] == '0' && all)
            all++;
    }
    return needed;
}

static enum tsm_type read_text(struct tsm_str s, enum tsm_type to, union tsm_value *v)
{
    s = tsm_str_trim(s);
    if (tsm_parse_int(s, &v->i))
        return TSM_INTEGER;
    if (tsm_parse_uint(s, &v->u))
        return TSM_UNSIGNED;
    if (to == TSM_BOOLEAN && (is_word(s, "true") || is_word(s, "false"))) {
        v->b = is_word(s, "true");
        return TSM_BOOLEAN;
    }
    size_t digits = count_digits(s);
    if (!tsm_parse_float(s, &v->f) || !isfinite(v->f) || (v->f == 0 && digits))
        return TSM_NONE;
    bool small = fabs(v->f) < 0x1p53;
    if (to == TSM_FLOAT) /* a fraction may be rounded, but not a long serial number */
        return small || digits <= DBL_DECIMAL_DIG ? TSM_FLOAT : TSM_NONE;
    return small && digits <= DBL_DIG ? TSM_FLOAT : TSM_NONE;
}

static struct tsm_str write_text(enum tsm_type from, union tsm_value v, char *text)
{
    if (from == TSM_BOOLEAN)
        return tsm_str_of(v.b ? "true" : "false");
    return tsm_str(text, from == TSM_FLOAT     ? tsm_format_float_json(text, v.f)
                         : from == TSM_INTEGER ? tsm_format_int(text, v.i)
                                               : tsm_format_uint(text, v.u));
}

static bool cast_whole(__int128 whole, enum tsm_type to, union tsm_value *v)
{
    switch (to) {
    case TSM_FLOAT:
        v->f = (double)whole;
        return (__int128)v->f == whole;
    case TSM_INTEGER:
        v->i = (int64_t)whole;
        return v->i == whole;
    case TSM_UNSIGNED:
        v->u = (uint64_t)whole;
        return v->u == whole;
    default:
        v->b = whole != 0;
        return whole == 0 || whole == 1;
    }
}

bool tsm_edit_cast(enum tsm_type from, enum tsm_type to, union tsm_value *v, char text[TSM_NUM_MAX])
{
    if (from == TSM_STRING && to != TSM_STRING)
        from = read_text(v->s, to, v);
    if (from == TSM_NONE || (from == TSM_FLOAT && !isfinite(v->f)))
        return false;
    if (from == to)
        return true;
    if (to == TSM_STRING) {
        v->s = write_text(from, *v, text);
        return true;
    }
    if (from == TSM_FLOAT)
        return v->f == floor(v->f) && fabs(v->f) < 0x1p64 && cast_whole((__int128)v->f, to, v);
    if (from == TSM_INTEGER)
        return cast_whole(v->i, to, v);
    return cast_whole(from == TSM_BOOLEAN ? v->b : v->u, to, v);
}
