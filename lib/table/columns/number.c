/* table/columns/number.c: rewrites a number, and leaves its value to base/num.c. */
#include "table/columns/number.h"

#include <math.h>

#include "table/text.h"

#include "base/banned.h"

static size_t count_digits(const char *p, const char *end)
{
    const char *start = p;
    while (p < end && tsm_csv_is_digit(*p))
        p++;
    return (size_t)(p - start);
}

/* The mark of thousands at p; empty: none. */
static struct tsm_str group_mark(const char *p, const char *end, char decimal)
{
    /* no-break space, narrow no-break space, thin space, typographic apostrophe */
    static const char *const wide[] = {"\xc2\xa0", "\xe2\x80\xaf", "\xe2\x80\x89", "\xe2\x80\x99"};
    struct tsm_str rest = tsm_str(p, (size_t)(end - p));
    if (p == end || *p == decimal)
        return tsm_str(p, 0);
    if (*p == '.' || *p == ',' || *p == ' ' || *p == '\'')
        return tsm_str(p, 1);
    for (size_t i = 0; i < sizeof wide / sizeof *wide; i++)
        if (tsm_str_starts(rest, tsm_str_of(wide[i])))
            return tsm_str_of(wide[i]);
    return tsm_str(p, 0);
}

static size_t copy_digits(const char **p, const char *end, struct tsm_csv_plain *out)
{
    size_t n = 0;
    for (; *p < end && tsm_csv_is_digit(**p); n++)
        out->text[out->n++] = *(*p)++;
    return n;
}

static bool copy_exponent(const char *p, const char *end, struct tsm_csv_plain *out)
{
    if (p == end)
        return true;
    if (*p != 'e' && *p != 'E')
        return false;
    out->text[out->n++] = *p++;
    if (p < end && (*p == '-' || *p == '+'))
        out->text[out->n++] = *p++;
    return copy_digits(&p, end, out) && p == end;
}

bool tsm_csv_plain(struct tsm_str s, char mark, struct tsm_csv_plain *out)
{
    out->n = out->groups = 0;
    if (s.n == 0 || s.n > sizeof out->text)
        return false;
    const char *p = s.p, *end = p + s.n;
    if (tsm_str_starts(s, TSM_STR("\xe2\x88\x92"))) { /* the minus sign of typography */
        out->text[out->n++] = '-';
        p += 3;
    } else if (*p == '-' || *p == '+') {
        out->text[out->n++] = *p++;
    }
    bool zero = p < end && *p == '0';
    size_t digits = copy_digits(&p, end, out);
    const struct tsm_str first = group_mark(p, end, mark);
    if (first.n && (zero || digits == 0 || digits > 3))
        return false;
    while (first.n && tsm_str_starts(tsm_str(p, (size_t)(end - p)), first)) {
        p += first.n;
        out->groups++;
        if (copy_digits(&p, end, out) != 3)
            return false;
    }
    if (p < end && *p == mark) {
        out->text[out->n++] = '.';
        p++;
        digits += copy_digits(&p, end, out);
    }
    return digits && (p == end || !out->groups) && copy_exponent(p, end, out);
}

enum tsm_csv_number_form tsm_csv_number_form(struct tsm_str s)
{
    struct tsm_csv_plain plain;
    bool point = tsm_csv_plain(s, '.', &plain), comma = tsm_csv_plain(s, ',', &plain);
    if (!point || !comma)
        return point ? TSM_CSV_POINT : comma ? TSM_CSV_COMMA : TSM_CSV_NO_NUMBER;
    return memchr(s.p, '.', s.n)   ? TSM_CSV_EITHER_POINT
           : memchr(s.p, ',', s.n) ? TSM_CSV_EITHER_COMMA
                                   : TSM_CSV_UNMARKED;
}

/* Every number of 15 digits has a float of its own. */
enum { SAFE_DIGITS = 15 };

bool tsm_csv_loses_digits(struct tsm_str plain, double v)
{
    char text[TSM_NUM_MAX];
    if (plain.n <= SAFE_DIGITS || fabs(v) < 0x1p53)
        return false;
    const char *p = plain.p, *end = p + plain.n;
    while (*p == '-' || *p == '+' || *p == '0')
        p++;
    struct tsm_str digits = tsm_str(p, (size_t)(end - p));
    return count_digits(p, end) == digits.n &&
           !tsm_str_eq(digits, tsm_str(text, tsm_format_float_plain(text, fabs(v))));
}

struct tsm_str tsm_csv_whole_part(struct tsm_str plain)
{
    size_t n = plain.n;
    while (n && plain.p[n - 1] == '0')
        n--;
    return n > 1 && plain.p[n - 1] == '.' ? tsm_str(plain.p, n - 1) : plain;
}
