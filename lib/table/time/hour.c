/* table/time/hour.c: remembers the last row of each series in that hour. */
#include "table/time/hour.h"

#include "base/alloc.h"
#include "base/banned.h"

void tsm_csv_hour_settle(struct tsm_csv_hour *h, struct tsm_point *p, int64_t later)
{
    uint32_t at = tsm_map_get(&h->series, p->raw_key, p->hash);
    if (at == TSM_MAP_NONE) {
        at = (uint32_t)h->n++;
        TSM_GROW(h->last, h->n, h->cap);
        tsm_map_put(&h->series, tsm_arena_str(&h->keys, p->raw_key), p->hash, at);
        p->time += h->descending ? later : 0;
    } else if (h->descending) {
        p->time += h->last[at] >= p->time && h->last[at] <= p->time + later ? 0 : later;
    } else if (h->last[at] >= p->time && h->last[at] <= p->time + later) {
        p->time += later;
    }
    h->last[at] = p->time;
}

void tsm_csv_hour_release(struct tsm_csv_hour *h)
{
    tsm_map_release(&h->series);
    tsm_free(h->last);
    tsm_arena_release(&h->keys);
    *h = (struct tsm_csv_hour){0};
}
