/* table/series/spans.c: finds the span of each point, and fetches stored rows for some spans at a
 * time. */
#include "table/series/spans.h"

#include "base/alloc.h"
#include "base/num.h"
#include "base/sort.h"
#include "base/time.h"
#include "table/series/repeats.h"
#include "base/banned.h"

enum { FIRST_SLOTS = 64, SERIES_IN_REQUEST = 250 };

struct tsm_csv_span_slot {
    uint64_t hash;
    uint32_t place; /* 1 more than that in `all`; 0: the slot is free */
};

/* ---- spans ----------------------------------------------------------------------------------- */

static struct tsm_csv_span_slot *slot_of(const struct tsm_csv_spans *s, uint64_t hash)
{
    size_t at = hash & (s->nslots - 1);
    while (s->slots[at].place && s->slots[at].hash != hash)
        at = (at + 1) & (s->nslots - 1);
    return &s->slots[at];
}

static void grow_slots(struct tsm_csv_spans *s)
{
    struct tsm_csv_span_slot *old = s->slots;
    const size_t n = s->nslots;
    s->nslots = n ? 2 * n : FIRST_SLOTS;
    s->slots = tsm_calloc(s->nslots, sizeof *s->slots);
    for (size_t i = 0; i < n; i++)
        if (old[i].place)
            *slot_of(s, old[i].hash) = old[i];
    tsm_free(old);
}

/* Leaves out the tag `omit`, and reads its number. */
static uint64_t hash_series(const struct tsm_series *series, const char *omit, uint32_t *number)
{
    uint64_t hash = tsm_hash(series->measurement) + 1, n;
    for (size_t i = 0; i < series->ntags; i++) {
        const struct tsm_tag *tag = &series->tags[i];
        if (omit && tsm_str_eq(tag->key, tsm_str_of(omit)) && tsm_parse_uint(tag->value, &n) &&
            n > 1 && n < INT32_MAX)
            *number = (uint32_t)n;
        else if (tag->value.n)
            hash += tsm_csv_mix(tsm_hash(tag->key), tsm_hash(tag->value));
    }
    return hash;
}

static int add_span(struct tsm_csv_spans *s, const struct tsm_point *p, struct tsm_arena *arena,
                    struct tsm_err *err)
{
    struct tsm_series series;
    int rc = tsm_series_parse(p->raw_key, arena, &series, err);
    if (rc != TSM_OK)
        return rc;
    struct tsm_csv_span span = {.series = hash_series(&series, NULL, NULL), .rows = s->dropped};
    if (s->known)
        rc = tsm_csv_known_times(s->known, series.measurement, &span.stored, err);
    if (s->forgot)
        tsm_csv_join(&span.stored, span.own = s->dropped);
    if (2 * (s->used += 2) > s->nslots)
        grow_slots(s);
    struct tsm_csv_span_slot *slot = slot_of(s, span.series);
    if (!slot->place) {
        TSM_GROW(s->all, s->n + 1, s->cap);
        s->all[s->n++] = span;
        *slot = (struct tsm_csv_span_slot){span.series, (uint32_t)s->n};
    }
    *slot_of(s, p->hash) = (struct tsm_csv_span_slot){p->hash, slot->place};
    return rc == TSM_EACCESS && s->pipe ? TSM_OK : rc;
}

bool tsm_csv_span_extend(struct tsm_csv_span *s, int64_t time)
{
    if (!s->rows.any) {
        s->rows = (struct tsm_csv_period){true, time, time};
    } else if (time > s->rows.last) {
        s->from = s->rows.last;
        s->to = s->rows.last = time;
        s->rising = false;
    } else if (time < s->rows.first) {
        s->to = s->rows.first;
        s->from = s->rows.first = time;
        s->rising = true;
    } else if (time > s->from && time < s->to) {
        *(s->rising ? &s->from : &s->to) = time;
    } else {
        return false;
    }
    return true;
}

/* ---- stored rows ----------------------------------------------------------------------------- */

struct want {
    struct tsm_series series;
    struct tsm_csv_span *span;
    struct tsm_csv_period times;
};

static bool lacks(const struct tsm_csv_span *span, int64_t time)
{
    return tsm_csv_includes(span->stored, time) && !tsm_csv_includes(span->fetched, time);
}

static void take_row(void *spans, const struct tsm_csv_row *row)
{
    const struct tsm_csv_spans *s = spans;
    uint32_t number = 1;
    const uint32_t place = slot_of(s, hash_series(&row->series, s->number_tag, &number))->place;
    struct tsm_csv_span *span = place ? &s->all[place - 1] : NULL;
    if (!span || !span->wanted || !lacks(span, row->time))
        return;
    tsm_csv_span_extend(span, row->time);
    s->take(s->ctx, span, number, row);
}

/* The fetched times stay one range, which at least doubles, so that a long file needs few
 * requests. */
static struct tsm_csv_period times_to_fetch(const struct want *w)
{
    const struct tsm_csv_period have = w->span->fetched, stored = w->span->stored;
    const __int128 length = (__int128)have.last - have.first;
    __int128 first = w->times.first, last = w->times.last;
    if (have.any) {
        first = first < have.first ? first - length : (__int128)have.last + 1;
        last = last > have.last ? last + length : (__int128)have.first - 1;
    }
    return (struct tsm_csv_period){true, first > stored.first ? (int64_t)first : stored.first,
                                   last < stored.last ? (int64_t)last : stored.last};
}

static int fetch_some(struct tsm_csv_spans *s, const struct want *wants, size_t n,
                      struct tsm_err *err)
{
    struct tsm_series series[SERIES_IN_REQUEST];
    struct tsm_csv_request request = {.measurement = wants->series.measurement,
                                      .series = series,
                                      .nseries = n,
                                      .flush = s->forgot,
                                      .take = take_row,
                                      .ctx = s};
    for (size_t i = 0; i < n; i++) {
        series[i] = wants[i].series;
        wants[i].span->wanted = true;
        tsm_csv_join(&request.times, times_to_fetch(&wants[i]));
    }
    int rc = tsm_csv_known_rows(s->known, &request, err);
    for (size_t i = 0; i < n; i++) {
        wants[i].span->wanted = false;
        tsm_csv_join(&wants[i].span->fetched, request.times);
    }
    return rc == TSM_EACCESS && s->pipe ? TSM_OK : rc;
}

static int compare_wants(const void *a, const void *b)
{
    return tsm_str_cmp(((const struct want *)a)->series.measurement,
                       ((const struct want *)b)->series.measurement);
}

static int fetch(struct tsm_csv_spans *s, const struct tsm_points *points, struct tsm_arena *arena,
                 struct tsm_err *err)
{
    uint32_t *places = tsm_calloc(s->n, sizeof *places); /* in wants, plus 1 */
    struct want *wants = NULL;
    size_t n = 0, cap = 0;
    int rc = TSM_OK;
    for (size_t i = 0; i < points->n && rc == TSM_OK; i++) {
        const struct tsm_point *p = &points->points[i];
        const uint32_t at = s->of_point[i];
        if (!lacks(&s->all[at], p->time))
            continue;
        if (!places[at]) {
            TSM_GROW(wants, n + 1, cap);
            wants[n] = (struct want){.span = &s->all[at]};
            rc = tsm_series_parse(p->raw_key, arena, &wants[n].series, err);
            places[at] = (uint32_t)++n;
        }
        tsm_csv_join(&wants[places[at] - 1].times, (struct tsm_csv_period){true, p->time, p->time});
    }
    tsm_sort(wants, n, sizeof *wants, compare_wants);
    for (size_t i = 0, end = 0; i < n && rc == TSM_OK; i = end) {
        while (end < n && end - i < SERIES_IN_REQUEST && !compare_wants(&wants[i], &wants[end]))
            end++;
        rc = fetch_some(s, wants + i, end - i, err);
    }
    tsm_free(wants);
    tsm_free(places);
    return rc;
}

int tsm_csv_spans_find(struct tsm_csv_spans *s, const struct tsm_points *points,
                       struct tsm_err *err)
{
    struct tsm_arena arena = {0};
    bool lacking = false;
    int rc = TSM_OK;
    TSM_GROW(s->of_point, points->n, s->cappoints);
    if (!s->nslots)
        grow_slots(s);
    for (size_t i = 0; i < points->n; i++) {
        const struct tsm_point *p = &points->points[i];
        if (!slot_of(s, p->hash)->place && (rc = add_span(s, p, &arena, err)) != TSM_OK)
            break;
        s->of_point[i] = slot_of(s, p->hash)->place - 1;
        lacking |= s->known && lacks(&s->all[s->of_point[i]], p->time);
    }
    if (rc == TSM_OK && lacking)
        rc = fetch(s, points, &arena, err);
    tsm_arena_release(&arena);
    return rc;
}

/* ---- memory ---------------------------------------------------------------------------------- */

void tsm_csv_spans_forget_rows(struct tsm_csv_spans *s)
{
    s->forgot = true;
    for (struct tsm_csv_span *span = s->all; span && span < s->all + s->n; span++) {
        tsm_csv_join(&span->own, span->rows);
        tsm_csv_join(&span->stored, span->own);
        span->fetched.any = span->rows.any = false;
        span->from = span->to = 0;
    }
}

void tsm_csv_spans_limit(struct tsm_csv_spans *s, size_t memory)
{
    if (s->cap * sizeof *s->all + s->nslots * sizeof *s->slots <= memory)
        return;
    for (size_t i = 0; i < s->n; i++) {
        tsm_csv_join(&s->dropped, s->all[i].rows);
        tsm_csv_join(&s->dropped, s->all[i].own);
    }
    tsm_csv_spans_release(s);
}

void tsm_csv_spans_release(struct tsm_csv_spans *s)
{
    tsm_free(s->all);
    tsm_free(s->of_point);
    tsm_free(s->slots);
    s->all = NULL;
    s->of_point = NULL;
    s->slots = NULL;
    s->n = s->cap = s->cappoints = s->nslots = s->used = 0;
}
