/*
 * influxql/regex_words.h: regular expressions that are only a list of words, like /^(a|b|c)$/.
 * Dashboards ask for thousands of hosts in this way. The words are in a hash table, which is faster
 * than a regular expression and has no limit to their number.
 */
#ifndef TSM_INFLUXQL_REGEX_WORDS_H
#define TSM_INFLUXQL_REGEX_WORDS_H

#include "base/err.h"
#include "base/str.h"

struct tsm_regex_words;

/* From a pattern in valid UTF-8. NULL: it is more than a list of words, or has a mistake. Any
 * number of threads may match with the result. */
struct tsm_regex_words *tsm_regex_words_new(struct tsm_str pattern);
void tsm_regex_words_free(struct tsm_regex_words *w); /* NULL is allowed */
/* 1, 0, or an error of tsm_account_check(). */
int tsm_regex_words_match(const struct tsm_regex_words *w, struct tsm_str s, struct tsm_err *err);
/* As tsm_regex_whole_words(). */
const struct tsm_str *tsm_regex_words_whole(const struct tsm_regex_words *w, size_t *n);

#endif
