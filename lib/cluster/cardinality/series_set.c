/* cluster/cardinality/series_set.c: open addressing. The table grows by half when 4/5 of it are
 * full. */
#include "cluster/cardinality/series_set.h"

#include "base/alloc.h"
#include "base/map.h"
#include "base/banned.h"

enum { AHEAD = 8 }; /* points whose slots are fetched early */

static size_t home_of(const struct tsm_series_set *s, uint64_t hash)
{
    return (size_t)((hash >> 32) * s->cap >> 32);
}

/* The slot that has the hash, or the free one for it. */
static uint64_t *find(const struct tsm_series_set *s, uint64_t hash)
{
    size_t at = home_of(s, hash);
    while (s->slots[at] && s->slots[at] != hash)
        at = at + 1 < s->cap ? at + 1 : 0;
    return &s->slots[at];
}

bool tsm_series_set_has(const struct tsm_series_set *s, uint64_t hash)
{
    return s->n && *find(s, hash ? hash : 1);
}

static void grow(struct tsm_series_set *s)
{
    struct tsm_series_set old = *s;
    s->cap = old.cap ? old.cap + old.cap / 2 : 16;
    s->slots = tsm_calloc(s->cap, sizeof *s->slots);
    for (size_t i = 0; i < old.cap; i++)
        if (old.slots[i])
            *find(s, old.slots[i]) = old.slots[i];
    tsm_free(old.slots);
}

void tsm_series_set_add(struct tsm_series_set *s, uint64_t hash)
{
    if (s->n >= s->cap / 5 * 4)
        grow(s);
    hash = hash ? hash : 1;
    uint64_t *slot = find(s, hash);
    s->n += !*slot;
    *slot = hash;
}

/* Most clients write keys as they are stored, so the hash that a point has is tried first. */
bool tsm_series_set_next_new(const struct tsm_series_set *s, const struct tsm_points *points,
                             size_t *at, struct tsm_buf *key, uint64_t *hash)
{
    for (size_t i = *at; i < points->n; i++) {
        const struct tsm_point *p = &points->points[i];
        struct tsm_err err;
        if (s->n && i + AHEAD < points->n)
            __builtin_prefetch(&s->slots[home_of(s, p[AHEAD].hash)]);
        if (tsm_series_set_has(s, p->hash))
            continue;
        tsm_buf_reset(key);
        if (tsm_line_key(p->raw_key, key, &err) != TSM_OK)
            continue;
        *hash = tsm_hash(tsm_buf_view(key));
        if (!tsm_series_set_has(s, *hash)) {
            *at = i;
            return true;
        }
    }
    return false;
}

void tsm_series_set_release(struct tsm_series_set *s)
{
    tsm_free(s->slots);
    *s = (struct tsm_series_set){0};
}
