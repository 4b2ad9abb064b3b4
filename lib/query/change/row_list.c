/* query/change/row_list.c: times are stored as steps, in multiples of their common divisor. */
#include "query/change/row_list.h"

#include <stdckdint.h>

#include "base/alloc.h"
#include "base/pack.h"
#include "base/sort.h"
#include "format/tag_list.h"
#include "base/banned.h"

void tsm_row_list_series(struct tsm_buf *out, const struct tsm_tag *tags, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (!tags[i].value.n)
            continue;
        tsm_pack_text(out, tags[i].key);
        tsm_pack_text(out, tags[i].value);
    }
}

static uint64_t step_to(const int64_t *t, size_t i)
{
    return (uint64_t)t[i] - (uint64_t)t[i - 1];
}

static uint64_t common_divisor(const int64_t *t, size_t n)
{
    uint64_t unit = 0;
    for (size_t i = 1; i < n && unit != 1; i++) {
        for (uint64_t step = step_to(t, i); step;) {
            uint64_t rest = unit % step;
            unit = step;
            step = rest;
        }
    }
    return unit ? unit : 1;
}

size_t tsm_row_list_add(struct tsm_buf *list, struct tsm_str series, const int64_t *t, size_t n,
                        size_t most)
{
    uint64_t unit = common_divisor(t, n < most ? n : most);
    size_t count = 1;
    tsm_pack_text(list, series);
    tsm_pack_number(list, (uint64_t)t[0]);
    tsm_pack_number(list, unit);
    for (; count < n && list->len < most; count++)
        tsm_pack_number(list, step_to(t, count) / unit);
    tsm_pack_number(list, 0);
    return count;
}

static int compare_times(const void *x, const void *y)
{
    int64_t a = *(const int64_t *)x, b = *(const int64_t *)y;
    return (a > b) - (a < b);
}

size_t tsm_row_times_settle(int64_t *t, size_t n)
{
    size_t kept = 0;
    tsm_sort(t, n, sizeof *t, compare_times);
    for (size_t i = 0; i < n; i++)
        if (kept == 0 || t[i] != t[kept - 1])
            t[kept++] = t[i];
    return kept;
}

struct tsm_delete_times tsm_row_times_within(struct tsm_delete_times all, int64_t tmin,
                                             int64_t tmax)
{
    size_t from = tsm_delete_times_from(all, tmin), to = tsm_delete_times_from(all, tmax);
    to += to < all.n && all.t[to] == tmax;
    return (struct tsm_delete_times){all.t + from, all.t + from, to > from ? to - from : 0};
}

/* Reads the steps after `time`. t: room for all times, or NULL. Returns how many; 0: malformed. */
static size_t read_times(struct tsm_unpacker *u, int64_t time, uint64_t unit, int64_t *t)
{
    for (size_t n = 1;; n++) {
        uint64_t step;
        if (t)
            t[n - 1] = time;
        if (!tsm_unpack_number(u, UINT64_MAX / unit, &step))
            return 0;
        if (!step)
            return n;
        if (ckd_add(&time, time, step * unit))
            return 0;
    }
}

static bool read_series(struct tsm_row_index *x, struct tsm_unpacker *u)
{
    struct tsm_str series;
    uint64_t first, unit;
    if (!tsm_unpack_text(u, &series) || !tsm_unpack_number(u, UINT64_MAX, &first) ||
        !tsm_unpack_number(u, UINT64_MAX, &unit) || !unit)
        return false;
    struct tsm_unpacker ahead = *u;
    size_t at = x->series.n, n = read_times(&ahead, (int64_t)first, unit, NULL);
    if (!n || tsm_name_set_add(&x->series, series, 0) != at)
        return false;
    int64_t *t = tsm_arena_alloc(&x->arena, n * sizeof *t);
    read_times(u, (int64_t)first, unit, t);
    TSM_GROW(x->times, at + 1, x->captimes);
    x->times[at] = (struct tsm_delete_times){t, t, n};
    x->tmin = t[0] < x->tmin ? t[0] : x->tmin;
    x->tmax = t[n - 1] > x->tmax ? t[n - 1] : x->tmax;
    return true;
}

bool tsm_row_index_read(struct tsm_row_index *x, struct tsm_str list)
{
    struct tsm_unpacker u = {(const uint8_t *)list.p, (const uint8_t *)list.p + list.n};
    *x = (struct tsm_row_index){.tmin = INT64_MAX, .tmax = INT64_MIN};
    while (u.p != u.end)
        if (!read_series(x, &u))
            return false;
    return true;
}

struct span {
    size_t series; /* its place in the index */
    int64_t first, last;
};

static int compare_spans(const void *x, const void *y)
{
    const struct span *a = x, *b = y;
    if (a->series != b->series)
        return a->series < b->series ? -1 : 1;
    return (a->first > b->first) - (a->first < b->first);
}

/* Returns its place; SIZE_MAX: the key is malformed. */
static size_t add_series(struct tsm_row_index *x, struct tsm_str key, struct tsm_tag_list *tags)
{
    if (tsm_tag_list_parse(tags, key, &x->arena, NULL) != TSM_OK)
        return SIZE_MAX;
    tsm_buf_reset(&x->asked);
    tsm_row_list_series(&x->asked, tags->items, tags->n);
    return tsm_name_set_add(&x->series, tsm_arena_str(&x->arena, tsm_buf_view(&x->asked)), 0);
}

/* Sorts the spans, and joins those that overlap. */
static void add_spans(struct tsm_row_index *x, struct span *spans, size_t n)
{
    int64_t *first = tsm_arena_alloc(&x->arena, 2 * n * sizeof *first), *last = first + n;
    x->times = tsm_calloc(x->series.n, sizeof *x->times);
    tsm_sort(spans, n, sizeof *spans, compare_spans);
    for (const struct span *s = spans; s < spans + n; s++) {
        struct tsm_delete_times *times = &x->times[s->series];
        if (!times->n)
            *times = (struct tsm_delete_times){first, last, 0};
        if (!times->n || s->first > last[-1]) {
            *first++ = s->first;
            *last++ = s->last;
            times->n++;
        } else if (s->last > last[-1]) {
            last[-1] = s->last;
        }
        x->tmin = s->first < x->tmin ? s->first : x->tmin;
        x->tmax = s->last > x->tmax ? s->last : x->tmax;
    }
}

bool tsm_row_index_of_spans(struct tsm_row_index *x, const struct tsm_removal *r)
{
    struct span *spans = tsm_calloc(r->n, sizeof *spans);
    struct tsm_tag_list tags = {0};
    size_t series = 0;
    *x = (struct tsm_row_index){.tmin = INT64_MAX, .tmax = INT64_MIN};
    for (size_t i = 0; i < r->n && series != SIZE_MAX; i++) {
        const struct tsm_series_span *s = &r->spans[i];
        if (i == 0 || s->series.p != s[-1].series.p)
            series = add_series(x, s->series, &tags);
        spans[i] = (struct span){series, s->first, s->last};
    }
    if (series != SIZE_MAX)
        add_spans(x, spans, r->n);
    tsm_tag_list_release(&tags);
    tsm_free(spans);
    return series != SIZE_MAX;
}

const struct tsm_delete_times *tsm_row_index_find(struct tsm_row_index *x,
                                                  const struct tsm_tag *tags, size_t n)
{
    tsm_buf_reset(&x->asked);
    tsm_row_list_series(&x->asked, tags, n);
    size_t at = tsm_name_set_find(&x->series, tsm_buf_view(&x->asked), 0);
    return at == SIZE_MAX ? NULL : &x->times[at];
}

void tsm_row_index_release(struct tsm_row_index *x)
{
    tsm_name_set_release(&x->series);
    tsm_free(x->times);
    tsm_arena_release(&x->arena);
    tsm_buf_release(&x->asked);
}
