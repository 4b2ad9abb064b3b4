/*
 * query/exec/ties.h: the order of rows with the same time. influxd compares the strings in these
 * rows: fields and tags, in the order of their names. It stops at the first one that is not a
 * string, or is missing in a row. Then the rows count as equal.
 */
#ifndef TSM_QUERY_TIES_H
#define TSM_QUERY_TIES_H

#include "query/plan/shape.h"

/* How many aux of the shape are compared. */
static inline size_t tsm_tie_strings(const struct tsm_shape *s)
{
    size_t n = 0;
    while (n < s->naux && s->aux[n].vec == TSM_STRING && s->aux[n].index != SIZE_MAX)
        n++;
    return n;
}

/* Gets the string of aux i in a row. False: it is missing. side: 0 for the first of the two rows, 1
 * for the second. */
typedef bool tsm_tie_string(void *ctx, size_t i, const void *row, unsigned side, struct tsm_str *s);

/* Compares the first n aux of two rows. Less than 0: x comes before y. 0: they are equal. More than
 * 0: x comes after y. */
static inline int tsm_tie_compare(size_t n, tsm_tie_string *string, void *ctx, const void *x,
                                  const void *y)
{
    for (size_t i = 0; i < n; i++) {
        struct tsm_str a, b;
        if (!string(ctx, i, x, 0, &a) || !string(ctx, i, y, 1, &b))
            return 0;
        int c = a.p == b.p && a.n == b.n ? 0 : tsm_str_cmp(a, b);
        if (c)
            return c;
    }
    return 0;
}

#endif
