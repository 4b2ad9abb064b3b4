/*
 * influxql/regex_survey.h: reads a pattern before RE2 does. RE2 cannot be interrupted, and a
 * pattern of 1 KB can keep it busy for minutes, so its cost must be known first. The survey also
 * finds the few places where RE2 differs from Go. Whether the syntax is right is left to RE2.
 */
#ifndef TSM_INFLUXQL_REGEX_SURVEY_H
#define TSM_INFLUXQL_REGEX_SURVEY_H

#include "base/buf.h"

struct tsm_regex_survey {
    double instructions; /* an estimate of the compiled size, with repetitions written out */
    double steps;        /* how many of those a search may run for each byte */
    double reach;        /* how many bytes of a text it may read; INFINITY: all */
    double work;         /* the steps of the part of compiling that takes quadratic time */
    /* A pattern with which RE2 gives Go's answers, if the surveyed one is valid. It is empty if
     * that one does so itself. The caller releases it. */
    struct tsm_buf corrected;
};

/* A NUL follows the pattern. Returns NULL, or Go's name for a fault that RE2 may let pass; *part is
 * then the piece of the pattern that Go quotes. It ends early if the thread's account says so: call
 * tsm_account_check() afterwards. */
const char *tsm_regex_survey(struct tsm_str pattern, struct tsm_regex_survey *out,
                             struct tsm_str *part);

#endif
