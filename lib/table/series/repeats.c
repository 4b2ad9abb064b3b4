/* table/series/repeats.c: two tables with open addressing; their sizes are powers of two. */
#include "table/series/repeats.h"

#include "base/alloc.h"
#include "base/banned.h"

enum { FIRST_SLOTS = 256, PROBES = 8 };

static uint64_t mix(uint64_t series, int64_t time)
{
    uint64_t row = tsm_csv_mix(series, (uint64_t)time);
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
    if (!may_double(n, sizeof *old, r->memory / 2))
        return false;
    r->span_slots = n ? 2 * n : FIRST_SLOTS;
    r->spans = tsm_calloc(r->span_slots, sizeof *r->spans);
    for (size_t i = 0; i < n; i++)
        if (old[i].series)
            *span_of(r, old[i].series) = old[i];
    tsm_free(old);
    return true;
}

/* NULL: there is no room for a further series. */
static struct tsm_csv_span *add_span(struct tsm_csv_repeats *r, uint64_t series)
{
    if (!make_room_for_series(r))
        return NULL;
    struct tsm_csv_span *s = span_of(r, series);
    *s = (struct tsm_csv_span){.series = series, .first = INT64_MAX, .last = INT64_MIN};
    r->nspans++;
    return s;
}

static void append(struct tsm_csv_span *s, int64_t time)
{
    s->from = s->last;
    s->to = s->last = time;
    s->rising = false;
}

/* Whether the time is outside those of the series so far. */
static bool extends_span(struct tsm_csv_span *s, int64_t time)
{
    if (s->first > s->last) {
        s->first = s->last = time;
    } else if (time > s->last) {
        append(s, time);
    } else if (time < s->first) {
        s->to = s->first;
        s->from = s->first = time;
        s->rising = true;
    } else if (time > s->from && time < s->to) { /* it is filled from the end that it began at */
        *(s->rising ? &s->from : &s->to) = time;
    } else {
        return false;
    }
    return true;
}

/* The next place in the list. A full one keeps its first half, and the second half is a ring. */
static struct tsm_csv_seen *next_listed(struct tsm_csv_repeats *r)
{
    return &r->rows[(r->nrows++ & (r->row_slots - 1)) | (r->forgot ? r->row_slots / 2 : 0)];
}

static void list_row(struct tsm_csv_repeats *r, struct tsm_csv_seen seen)
{
    if (r->nrows == r->row_slots && may_double(2 * r->row_slots, sizeof seen, r->memory)) {
        r->row_slots = r->row_slots ? 2 * r->row_slots : FIRST_SLOTS;
        r->rows = tsm_realloc(r->rows, r->row_slots * sizeof seen);
    }
    r->forgot |= r->nrows >= r->row_slots;
    *next_listed(r) = seen;
}

/* The slot of a row; that of a new one has no fields. A full table gives up the highest hash, so
 * that rows of every age stay. */
static struct tsm_csv_seen *slot_of(struct tsm_csv_repeats *r, uint64_t row)
{
    size_t mask = r->row_slots - 1;
    struct tsm_csv_seen *highest = &r->rows[row & mask];
    for (size_t i = 0; i < PROBES || 2 * r->nrows <= r->row_slots; i++) {
        struct tsm_csv_seen *s = &r->rows[(row + i) & mask];
        if (!s->row || s->row == row) {
            r->nrows += !s->row;
            s->row = row;
            return s;
        }
        highest = s->row > highest->row ? s : highest;
    }
    r->forgot = true;
    *highest = (struct tsm_csv_seen){.row = row};
    return highest;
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
            *slot_of(r, old[i].row) = old[i];
    tsm_free(old);
}

__attribute__((noinline)) static enum tsm_csv_repeat note_any_row(struct tsm_csv_repeats *r,
                                                                  uint64_t series, int64_t time,
                                                                  uint64_t fields, uint32_t values,
                                                                  struct tsm_csv_seen *before)
{
    const struct tsm_csv_seen seen = {mix(series, time), fields, r->counting ? 0 : values};
    struct tsm_csv_span *span = r->nspans ? span_of(r, series | 1) : NULL;
    span = span && span->series ? span : add_span(r, series | 1);
    const bool outside = span && extends_span(span, time);
    if (outside && !r->hashed) {
        list_row(r, seen);
        return TSM_CSV_NEW;
    }
    if (!r->hashed)
        rehash(r, r->nrows < r->row_slots ? r->nrows : r->row_slots);
    if (2 * r->nrows >= r->row_slots && may_double(r->row_slots, sizeof seen, r->memory))
        rehash(r, r->row_slots);
    struct tsm_csv_seen *slot = slot_of(r, seen.row);
    *before = span && span->latest.row == seen.row ? span->latest : *slot;
    const bool repeat = before->fields & fields;
    slot->fields = before->fields | fields;
    slot->values = r->counting ? before->values + repeat : values;
    if (span)
        span->latest = *slot;
    if (repeat)
        return TSM_CSV_REPEAT;
    return outside || before->fields || !r->forgot ? TSM_CSV_NEW : TSM_CSV_UNCHECKED;
}

/* Most rows continue a known series, and need no call. */
enum tsm_csv_repeat tsm_csv_note_row(struct tsm_csv_repeats *r, uint64_t series, int64_t time,
                                     uint64_t fields, uint32_t values, struct tsm_csv_seen *before)
{
    struct tsm_csv_span *span = r->hashed || r->nrows == r->row_slots ? NULL
                                                                      : span_of(r, series | 1);
    if (!span || !span->series || time <= span->last)
        return note_any_row(r, series, time, fields, values, before);
    append(span, time);
    *next_listed(r) = (struct tsm_csv_seen){mix(series, time), fields, r->counting ? 0 : values};
    return TSM_CSV_NEW;
}

void tsm_csv_retract_row(struct tsm_csv_repeats *r, uint64_t series, int64_t time)
{
    struct tsm_csv_seen before;
    note_any_row(r, series, time, 0, 0, &before); /* This turns the list into a hash table. */
    struct tsm_csv_seen *slot = slot_of(r, mix(series, time));
    if (slot->values)
        slot->values--;
    else
        slot->fields = 0;
    span_of(r, series | 1)->latest = *slot;
}

void tsm_csv_repeats_release(struct tsm_csv_repeats *r)
{
    tsm_free(r->spans);
    tsm_free(r->rows);
    *r = (struct tsm_csv_repeats){.memory = r->memory, .counting = r->counting};
}
