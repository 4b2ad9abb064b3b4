/*
 * influxql/regex.h: regular expressions that mean what they mean to Go's package regexp, and so to
 * influxd. What Go does not have (look-around, back references …) is an error with Go's text.
 *
 * A search finds a match anywhere in the text. The text is read as UTF-8, and an invalid byte as
 * U+FFFD. The time and the memory of a search are limited.
 */
#ifndef TSM_INFLUXQL_REGEX_H
#define TSM_INFLUXQL_REGEX_H

#include "base/err.h"
#include "base/str.h"

struct tsm_regex;

/* The pattern is copied. TSM_EPARSE: "error parsing regexp: missing closing ): `(`". Other errors
 * are those of tsm_account_check() and tsm_account_fits(). */
int tsm_regex_compile(struct tsm_str pattern, struct tsm_regex **re, struct tsm_err *err);
/* 1: found in s; 0: not found; TSM_ELIMIT: s is too long for so large a pattern; or an error of
 * tsm_account_check(). Any number of threads may match with one regex. */
int tsm_regex_match(const struct tsm_regex *re, struct tsm_str s, struct tsm_err *err);
void tsm_regex_free(struct tsm_regex *re); /* NULL is allowed */

/* For a pattern like /^(a|b)$/: the n texts that it matches, which live as long as re. NULL for
 * other patterns. */
const struct tsm_str *tsm_regex_whole_words(const struct tsm_regex *re, size_t *n);

#endif
