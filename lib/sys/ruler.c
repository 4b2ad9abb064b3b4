/* sys/ruler.c: wcwidth() in a locale of our own. */
#include "sys/ruler.h"

#include <wchar.h>

#include "base/utf8.h"
#include "base/banned.h"

/* Of the character that the text begins with; *n: its bytes. */
static size_t first_width(struct tsm_ruler *r, struct tsm_str text, size_t *n)
{
    const uint8_t *p = (const uint8_t *)text.p;
    *n = p[0] < 0x80 ? 1 : tsm_utf8_length(p, text.n);
    if (*n < 2) {
        *n = 1;
        return 1;
    }
    if (!r->loaded)
        r->locale = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
    r->loaded = true;
    if (!r->locale)
        return 1;
    uint32_t c = p[0] & (0x7fu >> *n);
    for (size_t i = 1; i < *n; i++)
        c = c << 6 | (p[i] & 0x3fu);
    locale_t before = uselocale(r->locale);
    int width = wcwidth((wchar_t)c);
    uselocale(before);
    return width < 0 ? 1 : (size_t)width; /* newer than the tables */
}

size_t tsm_ruler_width(struct tsm_ruler *r, struct tsm_str text)
{
    size_t width = 0;
    for (size_t i = 0, n; i < text.n; i += n)
        width += first_width(r, tsm_str(text.p + i, text.n - i), &n);
    return width;
}

size_t tsm_ruler_fit(struct tsm_ruler *r, struct tsm_str text, size_t cells)
{
    for (size_t i = 0, n, width = 0; i < text.n; i += n) {
        width += first_width(r, tsm_str(text.p + i, text.n - i), &n);
        if (width > cells)
            return i;
    }
    return text.n;
}

void tsm_ruler_release(struct tsm_ruler *r)
{
    if (r->locale)
        freelocale(r->locale);
    *r = (struct tsm_ruler){0};
}
