/*
 * store/read/tag_order.h: an index of one tag, in memory: its values, and the series that have
 * each. It takes 4 bytes for each series and 20 for each value.
 */
#ifndef TSM_STORE_TAG_ORDER_H
#define TSM_STORE_TAG_ORDER_H

#include "base/arena.h"
#include "store/read/tag_select.h"

struct tsm_tag_order {
    struct tsm_str *values; /* ascending; they point into the keys, or into `texts` */
    uint32_t nvalues;
    uint32_t *starts; /* in `series`: of each value, and the end of the last one */
    uint8_t *series;  /* as in struct tsm_series_numbers */
    struct tsm_arena texts;
};

/* Makes the order of n series. key() gives their keys, which must exist as long as the order. */
struct tsm_tag_order *tsm_tag_order_new(struct tsm_str tag, size_t n,
                                        struct tsm_str (*key)(const void *ctx, size_t series),
                                        const void *ctx);
void tsm_tag_order_free(struct tsm_tag_order *o); /* NULL is allowed */
size_t tsm_tag_order_bytes(const struct tsm_tag_order *o);

/* The series with value number v. */
static inline struct tsm_series_numbers tsm_tag_order_series(const struct tsm_tag_order *o,
                                                             uint32_t v)
{
    return (struct tsm_series_numbers){.p = o->series + sizeof(uint32_t) * o->starts[v],
                                       .n = o->starts[v + 1] - o->starts[v]};
}

#endif
