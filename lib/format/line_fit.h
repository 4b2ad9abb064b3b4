/*
 * format/line_fit.h: which points line protocol can express.
 *
 * Proxies, spools, subscriptions and exports carry points as lines. Line protocol has no escape for
 * a newline in a name, a backslash at its end, or a '#', tab or zero byte at the start of a line.
 * The rule: a point fits if its line is read back as the same point, wherever that line stands.
 *
 * Whoever makes points (the parser, CSV, Prometheus, SELECT INTO) rejects those that do not fit. So
 * tsm_line_point() is safe for every point that is on its way. Files may hold any names: what is
 * read from them becomes text by tsm_line_stored().
 */
#ifndef TSM_FORMAT_LINE_FIT_H
#define TSM_FORMAT_LINE_FIT_H

#include "format/line.h"

#define TSM_LINE_MISFIT "line protocol cannot express a name"
#define TSM_LINE_SEPARATOR "a series key must not contain #!~# or end in #!~"

/* Whether the key of a TSM file, which is split at its first field separator, would be split inside
 * this series. Whoever makes points rejects these, too. Logs are replayed without this check. */
bool tsm_line_has_separator(struct tsm_str raw_key);

/* tsm_line_parse() without that check, for spools: releases up to 0.4.0 acknowledged such lines. */
bool tsm_line_parse_accepted(struct tsm_str text, const struct tsm_line_options *opt,
                             struct tsm_points *out, tsm_reject_fn *reject, void *ctx);

/* fields is the array of the point's batch. Faults that tsm_line_key() finds may pass. */
bool tsm_line_fits(const struct tsm_point *p, const struct tsm_field *fields);

/* True: a point fits, whatever its values, if this holds for each of its fields. False: only
 * tsm_line_fits() can tell. For those who write many lines of a series. */
bool tsm_line_is_plain(struct tsm_str key, struct tsm_str field);

/* Appends the key that a line must have for a series, with its tags in the given order and without
 * empty ones. False: no key has these names; the text is then only good for a message. */
bool tsm_line_make_key(struct tsm_buf *out, const struct tsm_series *s);

/* The same with little work, for the usual series: its tags ascend, and its names have no byte that
 * needs more than an escape. Up to its length, such a key is valid, is stored as it is, and is
 * plain for tsm_line_is_plain(). False: it is another series, and nothing was appended. */
bool tsm_line_make_usual_key(struct tsm_buf *out, const struct tsm_series *s);

/* Appends a key as the start of a line. */
void tsm_line_begin(struct tsm_buf *out, struct tsm_str key);

/* Appends the line of stored values, with its end. series is a key as it is stored. False: they do
 * not fit, and nothing was appended. */
bool tsm_line_stored(struct tsm_buf *out, struct tsm_str series, const struct tsm_field *fields,
                     size_t n, int64_t time);

/* Puts the cause of a rejection in err, and returns it. */
const char *tsm_line_misfit(struct tsm_str key, struct tsm_err *err);

#endif
