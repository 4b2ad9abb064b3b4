/* store/engine/log_deletes.c: sorts a WAL's deletes by key and time for binary search, as there may
 * be one for each deleted row. */
#include "store/engine/log_deletes.h"

#include "base/alloc.h"
#include "base/sort.h"
#include "format/series_key.h"
#include "base/banned.h"

int tsm_log_deletes_add(void *deletes, struct tsm_str key, int64_t tmin, int64_t tmax,
                        struct tsm_err *err)
{
    struct tsm_log_deletes *d = deletes;
    (void)err;
    TSM_GROW(d->items, d->n + 1, d->cap);
    d->items[d->n] = (struct tsm_log_delete){
        {tsm_arena_str(&d->arena, key), tmin, tmax}, d->n, tmax};
    d->n++;
    return TSM_OK;
}

static int compare(const void *x, const void *y)
{
    const struct tsm_log_delete *a = x, *b = y;
    int order = tsm_str_cmp(a->range.key, b->range.key);
    return order ? order : (a->range.tmin > b->range.tmin) - (a->range.tmin < b->range.tmin);
}

void tsm_log_deletes_sort(struct tsm_log_deletes *d)
{
    tsm_sort(d->items, d->n, sizeof *d->items, compare);
    for (size_t i = 1; i < d->n; i++) {
        const struct tsm_log_delete *before = &d->items[i - 1];
        if (before->reach > d->items[i].reach &&
            tsm_str_eq(before->range.key, d->items[i].range.key))
            d->items[i].reach = before->reach;
    }
}

static bool stays(const struct tsm_log_deletes *d, struct tsm_str key, int64_t time)
{
    const struct tsm_log_delete value = {.range = {key, time, time}};
    size_t from = 0, to = d->n;
    while (from < to) {
        size_t middle = from + (to - from) / 2;
        if (compare(&d->items[middle], &value) <= 0)
            from = middle + 1;
        else
            to = middle;
    }
    while (to-- > 0 && d->items[to].reach >= time && tsm_str_eq(d->items[to].range.key, key))
        if (d->items[to].range.tmax >= time && d->items[to].place >= d->passed)
            return false;
    return true;
}

const struct tsm_values *tsm_log_deletes_filter(const struct tsm_log_deletes *d, struct tsm_str key,
                                                const struct tsm_values *values,
                                                struct tsm_values *room)
{
    if (d->passed >= d->n)
        return values;
    tsm_values_reset(room, values->type, values->n);
    for (size_t i = 0; i < values->n; i++)
        if (stays(d, key, values->t[i]))
            tsm_values_add(room, values->t[i], tsm_values_get(values, i));
    return room;
}

/* A point with a malformed key stays, for the memtable to report. */
static void filter_fields(const struct tsm_log_deletes *d, struct tsm_point *p,
                          struct tsm_field *fields, struct tsm_buf *key)
{
    tsm_buf_reset(key);
    if (tsm_line_key(p->raw_key, key, NULL) != TSM_OK)
        return;
    tsm_buf_str(key, TSM_FIELD_SEPARATOR);
    size_t series = key->len;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < p->nfields; i++) {
        key->len = series;
        tsm_buf_str(key, fields[i].name);
        if (stays(d, tsm_buf_view(key), p->time))
            fields[kept++] = fields[i];
    }
    p->nfields = kept;
}

void tsm_log_deletes_filter_points(const struct tsm_log_deletes *d, struct tsm_points *points)
{
    struct tsm_buf key = {0};
    size_t kept = 0;
    if (d->passed >= d->n)
        return;
    for (size_t i = 0; i < points->n; i++) {
        struct tsm_point p = points->points[i];
        filter_fields(d, &p, &points->fields[p.first_field], &key);
        if (p.nfields)
            points->points[kept++] = p;
    }
    points->n = kept;
    tsm_buf_release(&key);
}

int tsm_log_deletes_check(const struct tsm_log_deletes *d, const char *dir, struct tsm_err *err)
{
    return d->passed == d->n
               ? TSM_OK
               : tsm_err_set(err, TSM_EIO, "%s: the log changed while it was read", dir);
}

void tsm_log_deletes_release(struct tsm_log_deletes *d)
{
    tsm_free(d->items);
    tsm_arena_release(&d->arena);
    *d = (struct tsm_log_deletes){0};
}
