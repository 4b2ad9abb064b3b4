/*
 * format/line_exact.h: the exact parser for a single line. The fast one in line.c leaves to it what
 * is rare: unusual escapes, unusual blanks, and every line that is wrong. For line*.c and csv.c
 * only.
 *
 * InfluxDB reads a line in several passes: one finds the end of the line, one checks the fields,
 * one splits them. They do not agree on what an escape is. Which lines are accepted, and with which
 * error others are refused, depends on that. So there are the same passes here.
 */
#ifndef TSM_FORMAT_LINE_EXACT_H
#define TSM_FORMAT_LINE_EXACT_H

#include "format/line.h"

/* Windows marks a text as UTF-8 by these bytes. */
#define TSM_UTF8_MARK TSM_STR("\xef\xbb\xbf")

/* The end of the line that starts at p: a newline, or end. *open: end was reached inside a quoted
 * string. A comment ends at its newline, even with an open quote. */
const char *tsm_line_find_end(const char *p, const char *end, bool *open);

/* Whether a text is one whole line and no comment, whatever lines stand around it. */
bool tsm_line_stands_alone(struct tsm_str line);

/* out has an escaped measurement from `from` on: adds the backslashes that tsm_line_key() takes
 * away. */
void tsm_line_guard_measurement(struct tsm_buf *out, size_t from);

/* Parses a line without its end and without blanks before it. True: the point and its fields were
 * appended to out. False: the cause was appended to cause. */
bool tsm_line_exact(struct tsm_str line, uint32_t number, const struct tsm_line_options *opt,
                    struct tsm_points *out, struct tsm_buf *cause);

/* The end of the key that starts at p: the first space with no backslash before it, or end. */
const char *tsm_line_key_end(const char *p, const char *end);

/* The first fault of a part of a key; NULL when there is none. Faults of the whole key are not
 * looked for: a tag that is there twice, the length. */
const char *tsm_line_key_fault(struct tsm_str key);

/* The value of a boolean: t, T, true, True, TRUE and their opposites; false when s is none of these
 * words. */
bool tsm_line_boolean(struct tsm_str s, bool *v);

/* Skips spaces, tabs and zero bytes. */
static inline const char *tsm_line_skip_blanks(const char *p, const char *end)
{
    while (p < end && (*p == ' ' || *p == '\t' || *p == '\0'))
        p++;
    return p;
}

#endif
