/* base/utf8.h: UTF-8 as Go reads it: a byte that is not part of a well-formed sequence counts as
 * U+FFFD. */
#ifndef TSM_BASE_UTF8_H
#define TSM_BASE_UTF8_H

#include <stdint.h>

#include "base/buf.h"

#define TSM_UTF8_REPLACEMENT "\xef\xbf\xbd"

/* Length of the well-formed sequence at p (n > 0 bytes are there), or 0. */
size_t tsm_utf8_length(const uint8_t *p, size_t n);
/* Writes a code point; the length of its sequence. */
size_t tsm_utf8_encode(uint32_t c, char out[4]);
bool tsm_utf8_valid(struct tsm_str s);
/* The length of the longest beginning of s that is well-formed and has no NUL. */
size_t tsm_utf8_text_length(struct tsm_str s);
/* Appends s with U+FFFD for every wrong byte. */
void tsm_utf8_clean(struct tsm_buf *out, struct tsm_str s);
/* Appends s as one line that cannot harm a terminal, for logs and messages that repeat text of
 * others. Bytes that end a line, control a terminal or change the direction of text are written as
 * in Go ("\n", "\x1b", "\u202e"). So are bytes that are not UTF-8. Tabs stay. */
void tsm_utf8_line(struct tsm_buf *out, struct tsm_str s);
/* Appends s in double quotes, as Go's %q writes it. */
void tsm_utf8_quote(struct tsm_buf *out, struct tsm_str s);

#endif
