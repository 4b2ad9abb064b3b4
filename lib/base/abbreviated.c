/* base/abbreviated.c: a stable radix sort, then a comparison of what is still equal. */
#include "base/abbreviated.h"

#include <stdlib.h>

#include "base/alloc.h"
#include "base/banned.h"

enum { FEW = 32, BUCKETS = 256 };

static void sort_few(struct tsm_abbreviated *x, size_t n)
{
    for (size_t i = 1; i < n; i++) {
        struct tsm_abbreviated moved = x[i];
        size_t at = i;
        for (; at && x[at - 1].word > moved.word; at--)
            x[at] = x[at - 1];
        x[at] = moved;
    }
}

/* Makes a pass for each byte in which words differ. */
static void sort_many(struct tsm_abbreviated *x, size_t n)
{
    struct tsm_abbreviated *from = x;
    uint64_t differ = 0;
    bool sorted = true;
    for (size_t i = 1; i < n; i++) {
        differ |= x[i].word ^ x[0].word;
        sorted &= x[i - 1].word <= x[i].word;
    }
    if (sorted)
        return;
    struct tsm_abbreviated *room = tsm_realloc_array(NULL, n, sizeof *x);
    for (unsigned shift = 0; shift < 64; shift += 8) {
        if ((differ >> shift) % BUCKETS == 0)
            continue;
        struct tsm_abbreviated *to = from == x ? room : x;
        size_t next[BUCKETS + 1] = {0};
        for (size_t i = 0; i < n; i++)
            next[(from[i].word >> shift) % BUCKETS + 1]++;
        for (size_t b = 1; b < BUCKETS; b++)
            next[b] += next[b - 1];
        for (size_t i = 0; i < n; i++)
            to[next[(from[i].word >> shift) % BUCKETS]++] = from[i];
        from = to;
    }
    if (from != x)
        memcpy(x, from, n * sizeof *x);
    tsm_free(room);
}

void tsm_abbreviated_presort(struct tsm_abbreviated *all, size_t n)
{
    (n <= FEW ? sort_few : sort_many)(all, n);
}

struct order {
    tsm_compare_fn *compare;
    const void *ctx;
};

static int compare_items(const void *x, const void *y, void *order)
{
    const struct tsm_abbreviated *a = x, *b = y;
    const struct order *o = order;
    return o->compare(a->item, b->item, o->ctx);
}

void tsm_abbreviated_sort(struct tsm_abbreviated *all, size_t n, tsm_compare_fn *compare,
                          const void *ctx)
{
    tsm_abbreviated_presort(all, n);
    for (size_t i = 0, end; i < n; i = end) {
        bool ascends = true; /* usual, where equal things keep their order */
        for (end = i + 1; end < n && all[end].word == all[i].word; end++)
            ascends = ascends && compare(all[end - 1].item, all[end].item, ctx) <= 0;
        if (!ascends)
            qsort_r(all + i, end - i, sizeof *all, compare_items, &(struct order){compare, ctx});
    }
}
