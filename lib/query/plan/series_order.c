/*
 * query/plan/series_order.c: a radix sort of series. They are sorted by a word made from the first
 * bytes of their values, then those with equal words by the next bytes, and so on. So no byte is
 * read twice, and neither hashes nor comparisons of strings are needed.
 */
#include "query/plan/series_order.h"

#include "base/alloc.h"
#include "base/bytes.h"
#include "base/banned.h"

enum { WORD_BYTES = 7, AHEAD = 16 };

struct tie { /* series that are equal before this offset in the value of this dimension */
    uint32_t from, n, dimension, offset;
};

/* The lowest byte is the number of the bytes above it, or WORD_BYTES + 1 if the value goes on. */
static uint64_t word_at(struct tsm_str value, size_t offset)
{
    const uint8_t *p = (const uint8_t *)value.p + offset;
    uint64_t n = value.n - offset, word = n;
    if (n > WORD_BYTES)
        return (tsm_get_be64(p) >> 8 << 8) | (WORD_BYTES + 1);
    for (size_t i = 0; i < n; i++)
        word |= (uint64_t)p[i] << 8 * (WORD_BYTES - i);
    return word;
}

struct tsm_abbreviated *tsm_order_series(const struct tsm_plan *p, const struct tsm_unit *u,
                                         const size_t *tags)
{
    struct tsm_abbreviated *all = tsm_realloc_array(NULL, u->nseries, sizeof *all);
    struct tie *ties = NULL;
    size_t nties = 0, cap = 0;
    for (uint32_t i = 0; i < u->nseries; i++)
        all[i] = (struct tsm_abbreviated){.number = i};
    for (struct tie t = {.n = (uint32_t)u->nseries};; t = ties[--nties]) {
        struct tsm_abbreviated *x = all + t.from;
        const struct tsm_str *values = u->values + tags[t.dimension];
        for (size_t i = 0; i < t.n; i++) {
            if (i + AHEAD < t.n)
                __builtin_prefetch(&values[x[i + AHEAD].number * p->ntags]);
            x[i].word = word_at(values[x[i].number * p->ntags], t.offset);
        }
        tsm_abbreviated_presort(x, t.n);
        for (uint32_t i = 0, end = 0; i < t.n; i = end) {
            while (end < t.n && x[end].word == x[i].word)
                end++;
            bool goes_on = (uint8_t)x[i].word > WORD_BYTES;
            x[i].first = end - i == 1 || (!goes_on && t.dimension + 1 == p->ndimensions);
            if (x[i].first)
                continue;
            TSM_GROW(ties, nties + 1, cap);
            ties[nties++] = (struct tie){t.from + i, end - i, t.dimension + !goes_on,
                                         goes_on ? t.offset + WORD_BYTES : 0};
        }
        if (!nties)
            break;
    }
    tsm_free(ties);
    return all;
}
