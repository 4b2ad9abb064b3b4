/*
 * query/exec/frames/frames.c: collects rows in arrays of full length, and then packs them. A packed
 * frame has the times, the series, and for each field with values a head, the values, and perhaps
 * a byte for each row that marks nulls. Strings are their lengths, followed by their bytes.
 */
#include "query/exec/frames/frames.h"

#include <errno.h>
#include <unistd.h>

#include "base/alloc.h"
#include "base/huge.h"
#include "base/names.h"
#include "query/exec/series/series_field.h"
#include "sys/paged.h"
#include "base/banned.h"

enum {
    ROWS = TSM_BATCH_ROWS,
    MOST_TEXT = 1 << 20, /* in a frame, but for its last row */
    MOST_ROOM = 1 << 30, /* for frames in memory; it is allocated at once */
};

struct tsm_frame {
    uint8_t *data; /* NULL: it is in the file */
    uint64_t at;
    size_t size, n;
};

struct tsm_frame_rows {
    size_t n, text;
    int64_t t[ROWS];
    uint32_t series[ROWS];
};

struct tsm_frame_stage {
    size_t n; /* rows with a value */
    uint64_t values[ROWS];
    uint8_t nulls[ROWS];
    struct tsm_buf text;
};

struct column_head {
    uint32_t field, has_nulls;
    uint64_t text;
};

static size_t padded(size_t n)
{
    return (n + 7) & ~(size_t)7;
}

/* ---- writing --------------------------------------------------------------------------------- */

static uint8_t *put(uint8_t *to, const void *from, size_t n)
{
    memset(to + n, 0, padded(n) - n);
    return (n ? (uint8_t *)memcpy(to, from, n) : to) + padded(n);
}

static uint8_t *pack_column(struct tsm_frames *f, uint32_t field, uint8_t *to)
{
    struct tsm_frame_stage *s = f->fields[field].stage;
    const size_t n = f->rows->n;
    const struct column_head head = {field, s->n < n, s->text.len};
    to = put(to, &head, sizeof head);
    to = put(to, s->values, n * sizeof *s->values);
    to = put(to, s->nulls, head.has_nulls ? n : 0);
    to = put(to, s->text.data, s->text.len);
    memset(s->nulls, 1, n);
    memset(s->values, 0, n * sizeof *s->values);
    s->n = s->text.len = 0;
    return to;
}

int tsm_frames_finish(struct tsm_frames *f, struct tsm_err *err)
{
    const size_t n = f->rows->n;
    struct tsm_frame frame = {.at = f->filed, .n = n};
    if (!n)
        return TSM_OK;
    frame.size = n * sizeof *f->rows->t + padded(n * sizeof *f->rows->series);
    for (size_t i = 0; i < f->nfields; i++) {
        const struct tsm_frame_stage *s = f->fields[i].stage;
        if (s->n)
            frame.size += sizeof(struct column_head) + n * sizeof *s->values +
                          (s->n < n ? padded(n) : 0) + padded(s->text.len);
    }
    const bool fits = f->bytes + frame.size <= f->room;
    uint8_t *const data = fits ? f->block + f->bytes : tsm_buf_room(&f->packed, frame.size);
    uint8_t *to = put(data, f->rows->t, n * sizeof *f->rows->t);
    to = put(to, f->rows->series, n * sizeof *f->rows->series);
    for (uint32_t i = 0; i < f->nfields; i++)
        to = f->fields[i].stage->n ? pack_column(f, i, to) : to;
    f->rows->n = f->rows->text = 0;
    frame.data = fits ? data : NULL;
    f->bytes += fits ? frame.size : 0;
    TSM_GROW(f->all, f->n + 1, f->cap);
    f->all[f->n++] = frame;
    if (fits)
        return TSM_OK;
    f->fd = f->fd < 0 ? tsm_temp_file_open() : f->fd;
    const int error = f->fd < 0 ? errno : tsm_temp_file_write(f->fd, data, frame.size, frame.at);
    f->filed += frame.size;
    if (!error)
        return TSM_OK;
    tsm_err_sys(err, error, TSM_TEMP_FILE);
    return tsm_err_wrap(err, TSM_EIO, "the points fit neither into --memory nor into TMPDIR");
}

static bool is_full(const struct tsm_frames *f)
{
    return f->arena.bytes + f->capseries * sizeof *f->series + tsm_map_bytes(&f->keys) +
               f->nfields * sizeof(struct tsm_frame_stage) >
           f->memory / 2;
}

/* Returns TSM_MAP_NONE if the frames cannot take it. */
static uint32_t number_series(struct tsm_frames *f, const struct tsm_point *p)
{
    const uint32_t number = tsm_map_get(&f->keys, p->raw_key, p->hash);
    if (number != TSM_MAP_NONE)
        return number;
    struct tsm_frame_series s = {tsm_arena_str(&f->arena, p->raw_key), p->hash, {{0}, 0, 0}};
    if (is_full(f) || tsm_series_parse(s.key, &f->arena, &s.parsed, NULL) != TSM_OK ||
        (f->nseries && !tsm_str_eq(s.parsed.measurement, f->measurement)))
        return TSM_MAP_NONE;
    f->measurement = s.parsed.measurement;
    TSM_GROW(f->series, f->nseries + 1, f->capseries);
    f->series[f->nseries] = s;
    tsm_map_put(&f->keys, s.key, s.hash, (uint32_t)f->nseries);
    return (uint32_t)f->nseries++;
}

static bool add_field(struct tsm_frames *f, const struct tsm_field *field)
{
    if (is_full(f))
        return false;
    struct tsm_frame_stage *stage = tsm_calloc(1, sizeof *stage);
    memset(stage->nulls, 1, sizeof stage->nulls);
    TSM_GROW(f->fields, f->nfields + 1, f->capfields);
    f->fields[f->nfields++] = (struct tsm_frame_field){tsm_arena_str(&f->arena, field->name),
                                                       field->type, stage};
    return true;
}

/* Returns how many of the n values it has put into the row. */
static inline size_t put_values(struct tsm_frames *f, const struct tsm_field *values, size_t n,
                                size_t row)
{
    for (size_t i = 0; i < n; i++) {
        const struct tsm_field *v = &values[i];
        const uint32_t number = tsm_field_number_in_batch(&f->numbers, v->name);
        if ((number == f->nfields && !add_field(f, v)) || f->fields[number].type != v->type)
            return i;
        struct tsm_frame_stage *s = f->fields[number].stage;
        s->values[row] = v->type == TSM_BOOLEAN ? v->value.b : v->value.u;
        s->nulls[row] = 0;
        s->n++;
        if (v->type == TSM_STRING) {
            s->values[row] = v->value.s.n;
            f->rows->text += v->value.s.n;
            tsm_buf_str(&s->text, v->value.s);
        }
    }
    return n;
}

int tsm_frames_add(struct tsm_frames *f, const struct tsm_points *points, size_t *taken,
                   struct tsm_err *err)
{
    struct tsm_frame_rows *rows = f->rows;
    enum { RECENT = 2048 };
    struct recent { /* The points of a batch mostly share the memory of their keys. */
        const char *key;
        uint32_t series;
    } recent[RECENT] = {0};
    int rc = TSM_OK;
    size_t i = 0;
    tsm_field_numbers_next_batch(&f->numbers);
    for (; i < points->n && rc == TSM_OK; i++) {
        const struct tsm_point *p = &points->points[i];
        const struct tsm_field *values = points->fields + p->first_field;
        struct recent *known = &recent[p->hash % RECENT];
        if (known->key != p->raw_key.p)
            *known = (struct recent){p->raw_key.p, number_series(f, p)};
        if (known->series == TSM_MAP_NONE)
            break;
        size_t n = put_values(f, values, p->nfields, rows->n);
        if (n < p->nfields) { /* The row is taken back. */
            while (n--)
                f->fields[tsm_field_number(&f->numbers, values[n].name)].stage->n--;
            break;
        }
        f->last = p->time > f->last ? p->time : f->last;
        rows->t[rows->n] = p->time;
        rows->series[rows->n++] = known->series;
        if (rows->n == ROWS || rows->text > MOST_TEXT)
            rc = tsm_frames_finish(f, err);
    }
    *taken = i;
    return rc;
}

/* ---- reading --------------------------------------------------------------------------------- */

static const uint8_t *view_column(const struct tsm_frames *f, struct tsm_frame_view *v,
                                  const uint8_t *from)
{
    const struct column_head *head = (const void *)from;
    const uint64_t *values = (const void *)(head + 1);
    const uint8_t *nulls = (const uint8_t *)(values + v->n);
    const uint8_t *text = nulls + (head->has_nulls ? padded(v->n) : 0);
    struct tsm_cells *c = &v->columns[head->field];
    *c = (struct tsm_cells){.type = f->fields[head->field].type,
                            .v.u = values,
                            .nulls = head->has_nulls ? nulls : NULL};
    if (c->type == TSM_BOOLEAN) {
        uint8_t *truths = tsm_arena_alloc(&v->arena, v->n);
        for (size_t i = 0; i < v->n; i++)
            truths[i] = (uint8_t)values[i];
        c->v.b = truths;
    } else if (c->type == TSM_STRING) {
        struct tsm_str *strings = tsm_arena_alloc(&v->arena, v->n * sizeof *strings);
        for (size_t i = 0, at = 0; i < v->n; at += values[i++])
            strings[i] = tsm_str((const char *)text + at, values[i]);
        c->v.s = strings;
    }
    return text + padded(head->text);
}

int tsm_frames_read(const struct tsm_frames *f, size_t number, struct tsm_frame_view *v,
                    struct tsm_err *err)
{
    const struct tsm_frame *frame = &f->all[number];
    uint8_t *const data = frame->data ? frame->data : tsm_buf_room(&v->read, frame->size);
    const int error = frame->data ? 0 : tsm_temp_file_read(f->fd, data, frame->size, frame->at);
    if (error)
        return tsm_err_sys(err, error, TSM_TEMP_FILE);
    tsm_arena_release(&v->arena);
    v->n = frame->n;
    v->t = (const void *)data;
    v->series = (const void *)(v->t + v->n);
    v->columns = tsm_arena_calloc(&v->arena, f->nfields * sizeof *v->columns);
    for (size_t i = 0; i < f->nfields; i++)
        v->columns[i].type = TSM_NONE;
    const uint8_t *from = (const uint8_t *)v->series + padded(v->n * sizeof *v->series);
    while (from < data + frame->size)
        from = view_column(f, v, from);
    return TSM_OK;
}

void tsm_frame_view_release(struct tsm_frame_view *v)
{
    tsm_buf_release(&v->read);
    tsm_arena_release(&v->arena);
}

void tsm_frame_points(const struct tsm_frames *f, const struct tsm_frame_view *v,
                      struct tsm_points *out)
{
    tsm_points_reset(out);
    TSM_GROW(out->points, v->n, out->cap);
    for (size_t row = 0; row < v->n; row++) {
        const struct tsm_frame_series *s = &f->series[v->series[row]];
        struct tsm_point p = {s->key, s->hash, v->t[row], (uint32_t)out->nfields, 0, 0, {0}};
        TSM_GROW(out->fields, out->nfields + f->nfields, out->capfields);
        for (size_t i = 0; i < f->nfields; i++) {
            const struct tsm_cells *c = &v->columns[i];
            if (c->type == TSM_NONE || (c->nulls && c->nulls[row]))
                continue;
            struct tsm_field *field = &out->fields[out->nfields + p.nfields++];
            *field = (struct tsm_field){.name = f->fields[i].name, .type = c->type};
            if (c->type == TSM_STRING)
                field->value.s = c->v.s[row];
            else if (c->type == TSM_BOOLEAN)
                field->value.b = c->v.b[row];
            else
                field->value.u = c->v.u[row];
        }
        out->nfields += p.nfields;
        out->points[out->n++] = p;
    }
}

struct tsm_str *tsm_frames_tags(const struct tsm_frames *f, struct tsm_arena *arena, size_t *n)
{
    struct tsm_name_set set = {0};
    for (size_t i = 0; i < f->nseries; i++)
        for (size_t k = 0; k < f->series[i].parsed.ntags; k++)
            tsm_name_set_add(&set, f->series[i].parsed.tags[k].key, 0);
    struct tsm_str *names = tsm_name_set_list(&set, arena, n);
    tsm_name_set_release(&set);
    return names;
}

void tsm_frames_outline(const struct tsm_frames *f, struct tsm_points *out)
{
    struct tsm_series series = {.measurement = f->measurement};
    struct tsm_buf key = {0};
    const struct tsm_str *names = tsm_frames_tags(f, &out->arena, &series.ntags);
    series.tags = tsm_arena_alloc(&out->arena, (series.ntags + 1) * sizeof *series.tags);
    for (size_t i = 0; i < series.ntags; i++)
        series.tags[i] = (struct tsm_tag){names[i], TSM_STR("-")};
    tsm_series_make(&key, &series);
    struct tsm_point p = {.raw_key = tsm_arena_str(&out->arena, tsm_buf_view(&key)),
                          .hash = tsm_hash(tsm_buf_view(&key)),
                          .time = f->last,
                          .first_field = (uint32_t)out->nfields};
    TSM_GROW(out->fields, out->nfields + f->nfields, out->capfields);
    for (; p.nfields < f->nfields; p.nfields++) {
        const struct tsm_frame_field *own = &f->fields[p.nfields];
        out->fields[out->nfields++] = (struct tsm_field){
            own->name, own->type, {.s = tsm_str(own->type == TSM_STRING ? "" : NULL, 0)}};
    }
    TSM_GROW(out->points, out->n + 1, out->cap);
    out->points[out->n++] = p;
    tsm_buf_release(&key);
}

/* ---- the whole ------------------------------------------------------------------------------- */

struct tsm_frames *tsm_frames_new(size_t memory)
{
    struct tsm_frames *f = tsm_calloc(1, sizeof *f);
    f->memory = memory;
    f->room = memory / 2 < MOST_ROOM ? memory / 2 : MOST_ROOM;
    f->block = tsm_alloc_huge(f->room, 1);
    f->last = INT64_MIN;
    f->fd = -1;
    f->rows = tsm_calloc(1, sizeof *f->rows);
    return f;
}

void tsm_frames_drop(struct tsm_frames *f, size_t frame)
{
    const size_t page = 2 << 20, skipped = -(uintptr_t)f->block % page;
    const size_t at = f->all[frame].data ? (size_t)(f->all[frame].data - f->block) : 0;
    if (at > skipped + page) /* Without this it only takes more memory. */
        (void)madvise(f->block + skipped, (at - skipped) / page * page, MADV_DONTNEED);
}

void tsm_frames_free(struct tsm_frames *f)
{
    if (!f)
        return;
    tsm_free(f->block);
    for (size_t i = 0; i < f->nfields; i++) {
        tsm_buf_release(&f->fields[i].stage->text);
        tsm_free(f->fields[i].stage);
    }
    if (f->fd >= 0)
        close(f->fd);
    tsm_free(f->all);
    tsm_free(f->fields);
    tsm_free(f->series);
    tsm_free(f->rows);
    tsm_buf_release(&f->packed);
    tsm_map_release(&f->keys);
    tsm_field_numbers_release(&f->numbers);
    tsm_arena_release(&f->arena);
    tsm_free(f);
}
