/* sys/ruler.h: how many cells of a terminal a text takes: two for a wide character, none for a
 * combining one. The C library's tables for UTF-8 decide, whatever the user's locale is. */
#ifndef TSM_SYS_RULER_H
#define TSM_SYS_RULER_H

#include <locale.h>

#include "base/str.h"

/* A zeroed struct is ready. The tables are loaded for the first text that is not ASCII. */
struct tsm_ruler {
    bool loaded;
    locale_t locale; /* 0: there are none, and each character counts as one cell */
};

/* The text has no control characters: see tsm_utf8_line(). */
size_t tsm_ruler_width(struct tsm_ruler *r, struct tsm_str text);
/* The length in bytes of the longest beginning that has at most so many cells. */
size_t tsm_ruler_fit(struct tsm_ruler *r, struct tsm_str text, size_t cells);
void tsm_ruler_release(struct tsm_ruler *r);

#endif
