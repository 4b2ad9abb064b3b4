/*
 * influxql/re2.h: the C++ library RE2, for C. Only regex.c uses it. RE2 allocates by the operator
 * new of base/alloc.c, which throws no exception, and charges the thread's account.
 */
#ifndef TSM_INFLUXQL_RE2_H
#define TSM_INFLUXQL_RE2_H

#include <stddef.h>

struct tsm_re2;

/* Never NULL: ask tsm_re2_fault(). memory: the most bytes for the compiled program and the caches
 * of searches. It does not limit what parsing takes. */
struct tsm_re2 *tsm_re2_new(const char *pattern, size_t n, size_t memory);
void tsm_re2_free(struct tsm_re2 *re); /* NULL is allowed */

/* NULL if the pattern was compiled. Otherwise the name that Go has for the fault; *part is then the
 * piece of the pattern that Go quotes, and lives as long as re. */
const char *tsm_re2_fault(const struct tsm_re2 *re, const char **part);

/* The number of instructions. A search runs each of them at most once for a byte of the text. */
size_t tsm_re2_size(const struct tsm_re2 *re);
/* Whether the pattern matches anywhere in the text, which is valid UTF-8. Any thread. */
bool tsm_re2_search(const struct tsm_re2 *re, const char *text, size_t n);

#endif
