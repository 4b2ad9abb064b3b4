/* query/exec/series/series_field.c: finds the values of a field at given times. */
#include "query/exec/series/series_field.h"

#include "base/alloc.h"
#include "store/read/key_facts.h"
#include "base/banned.h"

enum {
    REPEATS = 3,           /* a field is kept once it has been decoded so often */
    KEPT_BYTES = 64 << 20, /* by the fields of one reader */
    MEMORY_SHARE = 16,     /* they take at most this part of what the query has left */
};

struct tsm_decoded_field {
    const struct tsm_unit *unit;
    const struct tsm_measurement *measurement; /* which the unit had */
    size_t series, field;
    struct tsm_span asked, has;
    bool too_large;
    struct tsm_values values;
};

struct tsm_cells tsm_missing_cells(enum tsm_type type)
{
    static const uint8_t all_null[TSM_BATCH_ROWS] = {[0 ... TSM_BATCH_ROWS - 1] = 1};
    static const struct tsm_str no_values[TSM_BATCH_ROWS];
    return (struct tsm_cells){.type = type, .v.p = no_values, .nulls = all_null};
}

size_t tsm_times_before(const int64_t *times, size_t n, int64_t t)
{
    size_t from = 0, to = 0;
    while (to < n && times[to] < t) {
        from = to + 1;
        to = 2 * to + 1;
    }
    for (to = to < n ? to : n; from < to;) {
        size_t middle = from + (to - from) / 2;
        if (times[middle] < t)
            from = middle + 1;
        else
            to = middle;
    }
    return from;
}

void tsm_series_field_open(struct tsm_series_field *f, const struct tsm_plan *p,
                           const struct tsm_unit *u, size_t series, size_t field,
                           struct tsm_span range)
{
    f->plan = p;
    f->unit = u;
    f->series = series;
    f->field = field;
    f->type = tsm_type_of(p->fields[field].type);
    f->range = range;
    f->begun = f->over = f->reuses = f->borrows = false;
    tsm_cursor_none(&f->cursor);
}

void tsm_series_field_release(struct tsm_series_field *f)
{
    tsm_cursor_release(&f->cursor);
    tsm_arena_release(&f->text);
    if (f->kept)
        tsm_values_release(&f->kept->values);
    tsm_free(f->kept);
    tsm_free(f->room);
}

/* ---- blocks ---------------------------------------------------------------------------------- */

static uint32_t key_of(const struct tsm_series_field *f)
{
    return f->unit->keys[f->series * f->plan->nfields + f->field];
}

/* Whether a whole block may lie between the cursor's batch and a later time. */
static bool is_far(const struct tsm_cursor *c, int64_t t)
{
    uint64_t last = (uint64_t)c->t[c->n - 1];
    return (uint64_t)t - last - 1 > (last - (uint64_t)c->t[0]) / 2;
}

/* Makes the kept values the cursor's batch, if they cover t. */
static bool borrow(struct tsm_series_field *f, int64_t t)
{
    const struct tsm_decoded_field *k = f->kept;
    if (!f->reuses || f->borrows || k->values.n == 0 || t < k->has.tmin || t > k->has.tmax)
        return false;
    f->begun = f->borrows = true;
    f->over = f->range.tmax <= k->has.tmax;
    f->cursor.t = k->values.t;
    f->cursor.v.p = k->values.v.p;
    f->cursor.n = k->values.n;
    f->cursor.pos = 0;
    return true;
}

/* Loads a later batch. A fetch from a pool is for one range of many series, so nothing is skipped
 * there: each new start would cost a request. */
static int load_towards(struct tsm_series_field *f, int64_t t, struct tsm_err *err)
{
    struct tsm_cursor *c = &f->cursor;
    const struct tsm_unit *u = f->unit;
    int code;
    if (borrow(f, t))
        return TSM_OK;
    if (!c->scan)
        tsm_cursor_init(c, f->plan);
    if (f->begun && !f->borrows && (u->evicted || !is_far(c, t))) {
        code = tsm_cursor_next(c, err);
    } else {
        tsm_scan_expect(c->scan, tsm_unit_expected(u, f->plan->nfields, f->series, f->field));
        code = tsm_cursor_start(c, u->shard, key_of(f), f->type, u->evicted ? f->range.tmin : t,
                                f->range.tmax, err);
    }
    f->reuses = f->reuses && !f->borrows;
    f->borrows = false;
    f->begun = true;
    f->over = code || c->n == 0 || tsm_scan_is_over(c->scan);
    f->decoded += c->n;
    return code;
}

int tsm_series_field_seek(struct tsm_series_field *f, int64_t t, struct tsm_err *err)
{
    struct tsm_cursor *c = &f->cursor;
    while (!f->over && (!f->begun || c->t[c->n - 1] < t)) {
        int code = load_towards(f, t, err);
        if (code)
            return code;
    }
    if (c->pos < c->n)
        c->pos += tsm_times_before(c->t + c->pos, c->n - c->pos, t);
    return TSM_OK;
}

/* ---- fields that are read again and again ---------------------------------------------------- */

/* Its cursor has no plan: max-select-point has counted these values before. */
static int keep_decoded(struct tsm_series_field *f, size_t sharers, struct tsm_err *err)
{
    struct tsm_decoded_field *k = f->kept;
    struct tsm_cursor c;
    uint64_t bytes = 0;
    tsm_cursor_init(&c, NULL);
    tsm_values_reset(&k->values, f->type, 0);
    int code = tsm_cursor_start(&c, f->unit->shard, key_of(f), f->type, k->asked.tmin,
                                k->asked.tmax, err);
    while (!code && c.n) {
        bytes += c.n * (sizeof *c.t + tsm_value_size(f->type));
        for (size_t i = 0; f->type == TSM_STRING && i < c.n; i++)
            bytes += c.v.s[i].n;
        k->too_large = bytes > KEPT_BYTES / sharers ||
                       tsm_account_fits_array(bytes, sharers * MEMORY_SHARE, NULL) != TSM_OK;
        if (k->too_large)
            break;
        struct tsm_values batch = {
            .type = f->type, .n = c.n, .t = (int64_t *)c.t, .v.p = (char *)c.v.p};
        tsm_values_append(&k->values, &batch, 0, c.n);
        code = tsm_cursor_next(&c, err);
    }
    tsm_cursor_release(&c);
    k->has = k->asked;
    if (code || k->too_large) {
        k->has = (struct tsm_span){INT64_MAX, INT64_MIN};
        tsm_values_release(&k->values);
    }
    f->decoded = 0;
    return code;
}

static bool is_worth_keeping(const struct tsm_series_field *f)
{
    const struct tsm_decoded_field *k = f->kept;
    uint64_t blocks = f->decoded / REPEATS / TSM_BLOCK_POINTS;
    return blocks && !k->too_large &&
           blocks >= tsm_key_blocks(f->unit->shard, key_of(f), k->asked.tmin, k->asked.tmax);
}

int tsm_series_field_reuse(struct tsm_series_field *f, size_t sharers, struct tsm_err *err)
{
    struct tsm_decoded_field *k = f->kept = f->kept ? f->kept : tsm_calloc(1, sizeof *k);
    if (k->unit != f->unit || k->measurement != f->unit->measurement || k->series != f->series ||
        k->field != f->field) {
        *k = (struct tsm_decoded_field){.unit = f->unit,
                                        .measurement = f->unit->measurement,
                                        .series = f->series,
                                        .field = f->field,
                                        .asked = f->range,
                                        .has = {INT64_MAX, INT64_MIN},
                                        .values = k->values};
        f->decoded = 0;
    }
    k->asked.tmin = f->range.tmin < k->asked.tmin ? f->range.tmin : k->asked.tmin;
    k->asked.tmax = f->range.tmax > k->asked.tmax ? f->range.tmax : k->asked.tmax;
    f->reuses = true;
    return is_worth_keeping(f) ? keep_decoded(f, sharers, err) : TSM_OK;
}

/* ---- cells ----------------------------------------------------------------------------------- */

static inline void copy_sized(char *to, const char *from, size_t first, size_t size,
                              const uint16_t *chosen, size_t n)
{
    for (size_t i = 0; i < n; i++)
        memmove(to + i * size, from + (chosen[i] - first) * size, size);
}

/* Copies the chosen cells, of which `from` begins with number `first`. `to` may be `from`. */
static void copy_chosen(char *to, const char *from, size_t first, size_t size,
                        const uint16_t *chosen, size_t n)
{
    if (size == 8) /* a constant size needs no call */
        copy_sized(to, from, first, 8, chosen, n);
    else if (size == 1)
        copy_sized(to, from, first, 1, chosen, n);
    else
        copy_sized(to, from, first, sizeof(struct tsm_str), chosen, n);
}

static int64_t time_at(struct tsm_row_times at, size_t i)
{
    return at.t[at.chosen ? at.chosen[i] : i];
}

/* Usually all fields have the same times. False: this one has not. */
static bool take_aligned(struct tsm_series_field *f, struct tsm_row_times at,
                         struct tsm_cells *cells)
{
    const struct tsm_cursor *c = &f->cursor;
    size_t size = tsm_value_size(f->type), first = at.chosen ? at.chosen[0] : 0;
    size_t n = at.chosen ? at.chosen[at.n - 1] + 1 - first : at.n;
    const int64_t *own = c->t + c->pos;
    if (c->n - c->pos < n || (own != at.t + first && memcmp(own, at.t + first, n * 8) != 0))
        return false;
    *cells = (struct tsm_cells){.type = f->type, .v.p = c->v.p + c->pos * size};
    if (at.chosen && at.n < n) {
        TSM_GROW(f->room, at.n * size, f->caproom);
        copy_chosen(f->room, cells->v.p, first, size, at.chosen, at.n);
        cells->v.p = f->room;
    }
    return true;
}

/* Sets the cells from *row on that the cursor's batch has. Returns how many these are. */
static size_t scatter(struct tsm_series_field *f, struct tsm_row_times at, size_t *row,
                      uint8_t *nulls)
{
    struct tsm_cursor *c = &f->cursor;
    size_t size = tsm_value_size(f->type), found = 0, i = *row, pos = c->pos;
    while (i < at.n && pos < c->n) {
        int64_t t = time_at(at, i), own = c->t[pos];
        if (own < t) {
            pos += tsm_times_before(c->t + pos, c->n - pos, t);
        } else if (own > t) {
            i += at.chosen ? 1 : tsm_times_before(at.t + i, at.n - i, own);
        } else {
            if (size == 8)
                memcpy(f->room + i * 8, c->v.p + pos * 8, 8);
            else
                memcpy(f->room + i * size, c->v.p + pos * size, size);
            nulls[i++] = 0;
            pos++;
            found++;
        }
    }
    c->pos = pos;
    *row = i;
    return found;
}

/* The next batch frees the strings of this one. */
static void copy_strings(struct tsm_series_field *f, size_t from, size_t to)
{
    struct tsm_str *s = (struct tsm_str *)(void *)f->room;
    for (size_t i = from; i < to; i++)
        if (s[i].p)
            s[i] = tsm_arena_str(&f->text, s[i]);
}

int tsm_series_field_cells(struct tsm_series_field *f, struct tsm_row_times at,
                           struct tsm_cells *cells, struct tsm_err *err)
{
    const struct tsm_cursor *c = &f->cursor;
    int code = tsm_series_field_seek(f, time_at(at, 0), err);
    if (code || c->pos == c->n || c->t[c->pos] > time_at(at, at.n - 1)) {
        *cells = tsm_missing_cells(f->type);
        return code;
    }
    if (take_aligned(f, at, cells))
        return TSM_OK;
    size_t bytes = at.n * tsm_value_size(f->type), row = 0, found = 0;
    TSM_GROW(f->room, bytes + at.n, f->caproom);
    memset(f->room, 0, bytes);
    uint8_t *nulls = memset(f->room + bytes, 1, at.n);
    tsm_arena_release(&f->text);
    while (!code) {
        size_t from = row;
        found += scatter(f, at, &row, nulls);
        if (row == at.n || f->over)
            break;
        if (f->type == TSM_STRING)
            copy_strings(f, from, row);
        code = tsm_series_field_seek(f, time_at(at, row), err);
    }
    *cells = (struct tsm_cells){
        .type = f->type, .v.p = f->room, .nulls = found < at.n ? nulls : NULL};
    return code;
}

void tsm_list_chosen(const uint8_t *mask, size_t n, uint16_t *chosen)
{
    size_t i = 0;
    for (uint64_t eight; i + sizeof eight <= n; i += sizeof eight) {
        memcpy(&eight, mask + i, sizeof eight);
        if (eight == 0)
            continue;
#pragma GCC unroll 8
        for (size_t k = 0; k < sizeof eight; k++) {
            *chosen = (uint16_t)(i + k);
            chosen += mask[i + k];
        }
    }
    for (; i < n; chosen += mask[i++])
        *chosen = (uint16_t)i;
}

void tsm_series_field_choose(struct tsm_series_field *f, const uint16_t *chosen, size_t n,
                             struct tsm_cells *cells)
{
    size_t size = tsm_value_size(f->type);
    if (cells->v.p != f->room)
        TSM_GROW(f->room, n * (size + 1), f->caproom);
    copy_chosen(f->room, cells->v.p, 0, size, chosen, n);
    cells->v.p = f->room;
    if (cells->nulls) {
        copy_chosen(f->room + n * size, (const char *)cells->nulls, 0, 1, chosen, n);
        cells->nulls = (const uint8_t *)f->room + n * size;
    }
}
