/* proxy/write_order.c: hashes of series, and the set of those in flight. */
#include "proxy/write_order.h"

#include "base/alloc.h"
#include "base/map.h"
#include "base/names.h"
#include "base/banned.h"

enum { UNUSED_MOST = 1 << 14 }; /* entries, beyond one for each that is used */

/* Adds up the hashes of the measurement and the tags, as a sum does not depend on their order. */
static uint64_t hash_series(struct tsm_str key, struct tsm_buf *scratch)
{
    uint64_t sum = 0;
    if (memchr(key.p, '\\', key.n)) {
        tsm_buf_reset(scratch);
        for (size_t i = 0; i < key.n; i++)
            tsm_buf_add(scratch, key.p + i, key.p[i] != '\\');
        key = tsm_buf_view(scratch);
    }
    for (size_t at = 0, n; at < key.n; at += n + 1) {
        const char *comma = memchr(key.p + at, ',', key.n - at);
        n = (comma ? (size_t)(comma - key.p) : key.n) - at;
        sum += tsm_hash(tsm_str(key.p + at, n));
    }
    return sum;
}

uint64_t *tsm_order_hashes(const struct tsm_points *points)
{
    uint64_t *hashes = tsm_calloc(points->n + 1, sizeof *hashes);
    struct tsm_buf scratch = {0};
    for (size_t i = 0; i < points->n; i++)
        hashes[i] = hash_series(points->points[i].raw_key, &scratch);
    tsm_buf_release(&scratch);
    return hashes;
}

bool tsm_order_mixes_types(const struct tsm_points *points)
{
    struct tsm_name_set fields = {0};
    struct tsm_buf types = {0}, scratch = {0}; /* types has a byte for each of the fields */
    bool several = false, mixes = false;
    for (size_t i = 1; i < points->nfields && !several; i++)
        several = points->fields[i].type != points->fields[0].type;
    for (size_t i = 0; i < points->n && several && !mixes; i++) {
        const struct tsm_point *p = &points->points[i];
        unsigned measurement = (unsigned)hash_series(tsm_series_measurement(p->raw_key), &scratch);
        for (uint32_t k = 0; k < p->nfields; k++) {
            const struct tsm_field *f = &points->fields[p->first_field + k];
            size_t at = tsm_name_set_add(&fields, f->name, measurement);
            if (at < types.len)
                mixes |= types.data[at] != f->type;
            else
                tsm_buf_byte(&types, (uint8_t)f->type);
        }
    }
    tsm_name_set_release(&fields);
    tsm_buf_release(&types);
    tsm_buf_release(&scratch);
    return mixes;
}

/* ---- the series in flight -------------------------------------------------------------------- */

struct tsm_in_flight_entry {
    uint64_t hash, count;
};

static struct tsm_in_flight_entry *find(const struct tsm_in_flight *f, uint64_t hash)
{
    for (uint32_t at = 0, i; (i = tsm_finder_next(&f->finder, hash, &at)) != TSM_FINDER_NONE;)
        if (f->entries[i].hash == hash)
            return &f->entries[i];
    return NULL;
}

static void append(struct tsm_in_flight *f, struct tsm_in_flight_entry e)
{
    TSM_GROW(f->entries, f->finder.n + 1, f->cap);
    f->entries[f->finder.n] = e;
    tsm_finder_add(&f->finder, e.hash, f->finder.n);
}

bool tsm_in_flight_has(const struct tsm_in_flight *f, uint64_t hash)
{
    const struct tsm_in_flight_entry *e = find(f, hash);
    return e && e->count;
}

void tsm_in_flight_add(struct tsm_in_flight *f, uint64_t hash)
{
    struct tsm_in_flight_entry *e = find(f, hash);
    if (!e)
        append(f, (struct tsm_in_flight_entry){hash, 1});
    f->used += !e || e->count++ == 0;
}

/* A finder cannot remove an item, so it is rebuilt when most entries are unused. */
void tsm_in_flight_remove(struct tsm_in_flight *f, uint64_t hash)
{
    size_t n = f->finder.n;
    f->used -= --find(f, hash)->count == 0;
    if (n <= 2 * f->used + UNUSED_MOST)
        return;
    tsm_finder_release(&f->finder);
    for (size_t i = 0; i < n; i++)
        if (f->entries[i].count)
            append(f, f->entries[i]);
}

void tsm_in_flight_release(struct tsm_in_flight *f)
{
    tsm_free(f->entries);
    tsm_finder_release(&f->finder);
}
