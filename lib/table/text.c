/* table/text.c: small operations on cells and names. */
#include "table/text.h"

#include "format/series_key.h"
#include "base/banned.h"

struct tsm_str tsm_csv_trim(struct tsm_str s)
{
    const char *p = s.p, *end = s.n ? p + s.n : p;
    for (;;) {
        if (p < end && (*p == ' ' || *p == '\t'))
            p++;
        else if (p < end && (end[-1] == ' ' || end[-1] == '\t'))
            end--;
        else if (end - p >= 2 && p[0] == '\xc2' && p[1] == '\xa0')
            p += 2;
        else if (end - p >= 2 && end[-2] == '\xc2' && end[-1] == '\xa0')
            end -= 2;
        else
            return tsm_str(p, (size_t)(end - p));
    }
}

struct tsm_str tsm_csv_after_mark(struct tsm_str text)
{
    return tsm_str_starts(text, TSM_STR("\xef\xbb\xbf")) ? tsm_str(text.p + 3, text.n - 3) : text;
}

bool tsm_csv_take_name(struct tsm_str *list, struct tsm_arena *a, struct tsm_str *name)
{
    size_t n = 0;
    if (list->n == 0)
        return false;
    while (n < list->n && (list->p[n] != ',' || (n && list->p[n - 1] == '\\')))
        n++;
    *name = tsm_unescape(tsm_str(list->p, n), ",", a);
    n += n < list->n;
    *list = tsm_str(list->p + n, list->n - n);
    return true;
}

struct tsm_str tsm_csv_take_until(struct tsm_str *text, char c)
{
    const struct tsm_str all = *text;
    const char *at = all.n ? memchr(all.p, c, all.n) : NULL;
    *text = at ? tsm_str(at + 1, (size_t)(all.p + all.n - at - 1)) : TSM_STR("");
    return at ? tsm_str(all.p, (size_t)(at - all.p)) : all;
}

bool tsm_csv_is_among(struct tsm_str word, struct tsm_str list, char separator)
{
    while (list.n)
        if (tsm_str_eq(tsm_csv_take_until(&list, separator), word))
            return true;
    return false;
}

struct tsm_str tsm_csv_split_unit(struct tsm_str *name)
{
    const struct tsm_str all = *name;
    const char *colon = all.n ? memrchr(all.p, ':', all.n) : NULL;
    if (!colon)
        return TSM_STR("");
    name->n = (size_t)(colon - all.p);
    return tsm_str(colon + 1, all.n - name->n - 1);
}

enum tsm_type tsm_csv_split_type(struct tsm_str *name)
{
    struct tsm_str before = *name, word = tsm_csv_split_unit(&before);
    for (enum tsm_type t = TSM_FLOAT; t < TSM_TYPES; t++) {
        if (tsm_str_eq(word, tsm_str_of(tsm_type_name(t)))) {
            *name = before;
            return t;
        }
    }
    return TSM_NONE;
}

bool tsm_csv_is_word(struct tsm_str s, const char *word)
{
    size_t i = 0;
    for (; i < s.n && word[i]; i++)
        if ((s.p[i] >= 'A' && s.p[i] <= 'Z' ? s.p[i] + ('a' - 'A') : s.p[i]) != word[i])
            return false;
    return i == s.n && !word[i];
}

bool tsm_csv_is_listed(struct tsm_str list, struct tsm_str name)
{
    struct tsm_arena arena = {0};
    bool found = false;
    for (struct tsm_str item; !found && tsm_csv_take_name(&list, &arena, &item);) {
        found = tsm_str_eq(item, name);
        tsm_csv_split_type(&item);
        found |= tsm_str_eq(item, name);
    }
    tsm_arena_release(&arena);
    return found;
}

bool tsm_csv_fits_key(struct tsm_str s)
{
    /* a backslash at its end would escape what follows */
    return s.n > 0 && s.p[s.n - 1] != '\\' && !memchr(s.p, '\n', s.n);
}
