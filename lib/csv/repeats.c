/* csv/repeats.c: two tables with open addressing; their sizes are powers of two. */
#include "csv/repeats.h"

#include "base/alloc.h"
#include "base/banned.h"

enum { FIRST_SLOTS = 256, PROBES = 8 };

static uint64_t mix(uint64_t series, int64_t time)
{
    unsigned __int128 product = (unsigned __int128)((uint64_t)time ^ series) *
                                UINT64_C(0x9e3779b97f4a7c15);
    uint64_t row = ((uint64_t)product ^ (uint64_t)(product >> 64)) + series;
    row = (row ^ row >> 32) * UINT64_C(0xd6e8feb86659fd93);
    return (row ^ row >> 32) | UINT64_C(1) << 63;
}

/* A table needs its old and its new slots while it grows. */
static bool may_double(size_t slots, size_t size, size_t memory)
{
    return slots < FIRST_SLOTS || 3 * slots * size <= memory;
}

static struct tsm_csv_span *span_of(const struct tsm_csv_repeats *r, uint64_t series)
{
    size_t mask = r->span_slots - 1, at = series >> 1 & mask;
    while (r->spans[at].series && r->spans[at].series != series)
        at = (at + 1) & mask;
    return &r->spans[at];
}

static bool make_room_for_series(struct tsm_csv_repeats *r)
{
    struct tsm_csv_span *old = r->spans;
    size_t n = r->span_slots;
    if (2 * r->nspans < n)
        return true;
    if (!may_double(n, sizeof *old, r->memory / 4))
        return false;
    r->span_slots = n ? 2 * n : FIRST_SLOTS;
    r->spans = tsm_calloc(r->span_slots, sizeof *r->spans);
    for (size_t i = 0; i < n; i++)
        if (old[i].series)
            *span_of(r, old[i].series) = old[i];
    tsm_free(old);
    return true;
}

/* Whether the time is outside those of the series so far. */
static bool extends_span(struct tsm_csv_repeats *r, uint64_t series, int64_t time)
{
    if (!make_room_for_series(r))
        return false;
    struct tsm_csv_span *s = span_of(r, series);
    if (!s->series) {
        *s = (struct tsm_csv_span){series, time, time};
        r->nspans++;
    } else if (time > s->last) {
        s->last = time;
    } else if (time < s->first) {
        s->first = time;
    } else {
        return false;
    }
    return true;
}

static void list_row(struct tsm_csv_repeats *r, struct tsm_csv_seen seen)
{
    if (r->nrows == r->row_slots && may_double(2 * r->row_slots, sizeof seen, r->memory)) {
        r->row_slots = r->row_slots ? 2 * r->row_slots : FIRST_SLOTS;
        r->rows = tsm_realloc(r->rows, r->row_slots * sizeof seen);
    }
    r->forgot |= r->nrows >= r->row_slots;
    r->rows[r->nrows++ & (r->row_slots - 1)] = seen;
}

/* Returns the fields that the row had before. A full table gives up another row for it. */
static uint64_t put_row(struct tsm_csv_repeats *r, struct tsm_csv_seen seen)
{
    size_t mask = r->row_slots - 1;
    for (size_t i = 0; i < PROBES || 2 * r->nrows <= r->row_slots; i++) {
        struct tsm_csv_seen *s = &r->rows[(seen.row + i) & mask];
        if (s->row && s->row != seen.row)
            continue;
        uint64_t before = s->fields;
        r->nrows += !s->row;
        *s = (struct tsm_csv_seen){seen.row, before | seen.fields};
        return before;
    }
    r->rows[(seen.row + (seen.row >> 40) % PROBES) & mask] = seen;
    r->forgot = true;
    return 0;
}

/* The first n of the old slots are in use, or free. */
static void rehash(struct tsm_csv_repeats *r, size_t n)
{
    struct tsm_csv_seen *old = r->rows;
    r->row_slots = r->row_slots ? 2 * r->row_slots : FIRST_SLOTS;
    r->rows = tsm_calloc(r->row_slots, sizeof *r->rows);
    r->nrows = 0;
    r->hashed = true;
    for (size_t i = 0; i < n; i++)
        if (old[i].row)
            put_row(r, old[i]);
    tsm_free(old);
}

bool tsm_csv_is_repeat(struct tsm_csv_repeats *r, uint64_t series, int64_t time, uint64_t fields)
{
    const struct tsm_csv_seen seen = {mix(series, time), fields};
    if (!r->hashed && extends_span(r, series | 1, time)) {
        list_row(r, seen);
        return false;
    }
    if (!r->hashed)
        rehash(r, r->nrows < r->row_slots ? r->nrows : r->row_slots);
    if (2 * r->nrows >= r->row_slots && may_double(r->row_slots, sizeof seen, r->memory))
        rehash(r, r->row_slots);
    return put_row(r, seen) & fields;
}

void tsm_csv_repeats_release(struct tsm_csv_repeats *r)
{
    tsm_free(r->spans);
    tsm_free(r->rows);
    *r = (struct tsm_csv_repeats){.memory = r->memory};
}
