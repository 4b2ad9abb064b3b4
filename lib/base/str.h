/* base/str.h: a string that borrows its bytes. It has no terminator. Whoever makes one says how
 * long its bytes live. */
#ifndef TSM_BASE_STR_H
#define TSM_BASE_STR_H

#include <stddef.h>
#include <string.h>

struct tsm_str {
    const char *p;
    size_t n;
};

#define TSM_STR(literal) ((struct tsm_str){(literal), sizeof(literal) - 1})

static inline struct tsm_str tsm_str(const char *p, size_t n)
{
    return (struct tsm_str){p, n};
}

static inline struct tsm_str tsm_str_of(const char *s)
{
    return (struct tsm_str){s, s ? strlen(s) : 0};
}

static inline bool tsm_str_eq(struct tsm_str a, struct tsm_str b)
{
    return a.n == b.n && (a.n == 0 || memcmp(a.p, b.p, a.n) == 0);
}

/* Compares bytes; a prefix comes before the longer string. Keys in a TSM index have this order. */
static inline int tsm_str_cmp(struct tsm_str a, struct tsm_str b)
{
    size_t n = a.n < b.n ? a.n : b.n;
    int c = n ? memcmp(a.p, b.p, n) : 0;
    return c ? c : (a.n > b.n) - (a.n < b.n);
}

static inline bool tsm_str_starts(struct tsm_str s, struct tsm_str prefix)
{
    return s.n >= prefix.n && (prefix.n == 0 || memcmp(s.p, prefix.p, prefix.n) == 0);
}

/* Whether name ends in suffix and has at least one byte before it. */
static inline bool tsm_has_suffix(const char *name, const char *suffix)
{
    size_t n = strlen(name), m = strlen(suffix);
    return n > m && strcmp(name + n - m, suffix) == 0;
}

/* Returns s without the ASCII white space at its ends. */
static inline struct tsm_str tsm_str_trim(struct tsm_str s)
{
    static const char space[] = " \t\n\v\f\r";
    while (s.n && memchr(space, s.p[s.n - 1], sizeof space - 1))
        s.n--;
    for (; s.n && memchr(space, s.p[0], sizeof space - 1); s.n--)
        s.p++;
    return s;
}

#endif
