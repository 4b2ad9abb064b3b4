/* result/json_row.c: the texts of tags are in a table, at the place that their origin gives. */
#include "result/json_row.h"

#include "base/account.h"
#include "base/alloc.h"
#include "base/banned.h"

enum {
    PLACES = 8192,
    MANY_ROWS = 2 * PLACES, /* of a series, before the table pays */
    LEAST_TAGS = 2,
    MEMORY_SHARE = 16, /* the table takes at most this part of what the query has left */
    AHEAD = 4,         /* rows */
    LINE = 64,
    PER_LINE = LINE / 8,
    FAR = 3 * PER_LINE, /* rows */
};

struct tsm_json_tags {
    uint64_t stamp;
    uint32_t origin, n;
    char text[4 * LINE - 16];
};

void tsm_json_rows_series(struct tsm_json_rows *r)
{
    r->count = 0;
    r->time_len = 0;
    r->from = r->to = 0;
}

void tsm_json_rows_batch(struct tsm_json_rows *r, const struct tsm_rows *rows, size_t ncolumns)
{
    const struct tsm_cells *c = r->columns = rows->columns;
    size_t from = 0, to = 0;
    r->n = ncolumns;
    r->count += rows->n;
    for (size_t i = 1, end; i < ncolumns && r->count > MANY_ROWS; i = end) {
        for (end = i + 1; end < ncolumns && c[end].origins == c[i].origins;)
            end++;
        if (c[i].origins && end - i >= LEAST_TAGS && end - i > to - from)
            from = i, to = end;
    }
    if (from < to && !r->tags &&
        tsm_account_fits_array((uint64_t)PLACES * MEMORY_SHARE, sizeof *r->tags, NULL) == TSM_OK)
        r->tags = tsm_calloc(PLACES, sizeof *r->tags);
    if (!r->tags)
        from = to = 0;
    r->stamp += from != r->from || to != r->to;
    r->from = from;
    r->to = to;
    r->rows = rows->n;
}

static void add_time(struct tsm_json_rows *r, struct tsm_time_text *t, struct tsm_buf *out,
                     size_t row)
{
    size_t at = out->len;
    if (r->time_len && r->time == r->columns->v.i[row]) {
        memcpy(tsm_buf_room(out, sizeof r->time_text), r->time_text, sizeof r->time_text);
        out->len += r->time_len;
        return;
    }
    tsm_json_cells(t, out, r->columns, 1, row);
    r->time = r->columns->v.i[row];
    r->time_len = out->len - at;
    memcpy(r->time_text, out->data + at, r->time_len);
}

static void add_tags(struct tsm_json_rows *r, struct tsm_time_text *t, struct tsm_buf *out,
                     size_t row)
{
    const uint32_t *origins = r->columns[r->from].origins;
    struct tsm_json_tags *kept = &r->tags[origins[row] % PLACES];
    size_t at = out->len;
    for (size_t i = 0; row + AHEAD < r->rows && i < 3; i++)
        __builtin_prefetch((char *)&r->tags[origins[row + AHEAD] % PLACES] + i * LINE);
    if (kept->stamp == r->stamp && kept->origin == origins[row]) {
        tsm_buf_add(out, kept->text, kept->n);
        return;
    }
    tsm_json_cells(t, out, r->columns + r->from, r->to - r->from, row);
    if (out->len - at > sizeof kept->text)
        return;
    kept->stamp = r->stamp;
    kept->origin = origins[row];
    kept->n = (uint32_t)(out->len - at);
    memcpy(kept->text, out->data + at, kept->n);
}

/* Another thread has made the batch, so it is not in this one's cache. */
__attribute__((always_inline)) static inline void prefetch_numbers(const struct tsm_json_rows *r,
                                                                   size_t row)
{
    for (size_t i = 0; i < r->n; i++)
        if (r->columns[i].type != TSM_STRING && r->columns[i].type != TSM_BOOLEAN &&
            r->columns[i].v.u)
            __builtin_prefetch(r->columns[i].v.u + row);
}

void tsm_json_row(struct tsm_json_rows *r, struct tsm_time_text *t, struct tsm_buf *out, size_t row)
{
    size_t done = 0;
    if (row % PER_LINE == 0 && row + FAR < r->rows)
        prefetch_numbers(r, row + FAR);
    tsm_buf_byte(out, '[');
    if (r->from < r->to) {
        if (r->columns->type == TSM_TIME && !r->columns->nulls) {
            add_time(r, t, out, row);
            done = 1;
        }
        if (done < r->from)
            tsm_json_cells(t, out, r->columns + done, r->from - done, row);
        add_tags(r, t, out, row);
        done = r->to;
    }
    tsm_json_cells(t, out, r->columns + done, r->n - done, row);
    out->data[out->len - 1] = ']';
}

void tsm_json_rows_release(struct tsm_json_rows *r)
{
    tsm_free(r->tags);
    *r = (struct tsm_json_rows){0};
}
