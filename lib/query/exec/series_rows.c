/*
 * query/exec/series_rows.c: joins fields by time. A batch ends where the current block of any field
 * ends. So all its values, also strings, are in memory at once.
 */
#include "query/exec/series_rows.h"

#include "base/alloc.h"
#include "query/exec/filter_spans.h"
#include "store/read/live.h"
#include "base/banned.h"

enum { MOST_ROWS = 4096 }; /* in a batch */

struct column {
    struct tsm_cursor cursor;
    bool open;
    void *values; /* aligned or filtered */
    uint8_t *nulls;
};

struct tsm_row_reader {
    const struct tsm_plan *p;
    const struct tsm_program *const *programs;
    struct tsm_program_space *space;
    struct column *columns; /* per field of the plan */
    bool **reads;           /* per filter: the fields that it reads */
    struct tsm_cells *vecs; /* per field, then per tag */
    int64_t *t;
    uint8_t *mask;
    const struct tsm_program *filter;
    size_t driver;
    bool *makes_rows; /* per field */
    uint16_t *kept;   /* the rows of a batch that pass the filter */
    struct tsm_arena arena;
    const struct tsm_demand **demands; /* per filter */
    const struct tsm_unit *unit;
    size_t series;
    struct tsm_spans spans; /* of the series, which are read one after the other */
    size_t next_span;
};

/* ---- filters --------------------------------------------------------------------------------- */

size_t tsm_row_input(void *ctx, const struct tsm_expr *e, enum tsm_type *type)
{
    const struct tsm_plan *p = ctx;
    *type = TSM_NONE;
    if (e->kind != TSM_EXPR_VAR)
        return 0;
    if (e->u.var.type == TSM_DATA_TAG || e->u.var.type == TSM_DATA_UNKNOWN) {
        size_t tag = tsm_plan_find_tag(p, e->u.var.name);
        *type = tag == SIZE_MAX ? TSM_NONE : TSM_STRING;
        return tag == SIZE_MAX ? 0 : p->nfields + tag;
    }
    size_t i = tsm_plan_find_field(p, e->u.var.name, e->u.var.type);
    if (i != SIZE_MAX)
        *type = tsm_type_of(e->u.var.type);
    return i;
}

const struct tsm_program **tsm_filter_programs(struct tsm_plan *p)
{
    const struct tsm_program **out = tsm_arena_calloc(&p->arena, p->nfilters * sizeof *out);
    for (size_t i = 1; i < p->nfilters; i++)
        out[i] = tsm_program_new(&p->arena, p->filters[i], TSM_RULES_FIELDS, tsm_row_input, p);
    return out;
}

struct mark {
    const struct tsm_plan *p;
    bool *reads;
};

static bool mark_read(void *ctx, const struct tsm_expr *e)
{
    struct mark *m = ctx;
    if (e->kind == TSM_EXPR_VAR) {
        size_t i = tsm_plan_find_field(m->p, e->u.var.name, e->u.var.type);
        if (i != SIZE_MAX)
            m->reads[i] = true;
    }
    return true;
}

bool tsm_filter_reads(const struct tsm_plan *p, uint32_t filter, size_t field)
{
    if (filter == TSM_NO_FILTER)
        return false;
    struct mark m = {p, tsm_calloc(p->nfields, sizeof *m.reads)};
    tsm_expr_walk(p->filters[filter], mark_read, &m);
    bool reads = m.reads[field];
    tsm_free(m.reads);
    return reads;
}

/* ---- the reader ------------------------------------------------------------------------------ */

struct tsm_row_reader *tsm_row_reader_new(const struct tsm_plan *p,
                                          const struct tsm_program *const *programs)
{
    struct tsm_row_reader *r = tsm_calloc(1, sizeof *r);
    r->p = p;
    r->programs = programs;
    r->space = tsm_program_space_new();
    r->columns = tsm_calloc(p->nfields + 1, sizeof *r->columns);
    for (size_t i = 0; i < p->nfields; i++) {
        tsm_cursor_init(&r->columns[i].cursor);
        r->columns[i].cursor.control = p->control;
    }
    r->vecs = tsm_calloc(p->nfields + p->ntags + 1, sizeof *r->vecs);
    r->reads = tsm_calloc(p->nfilters, sizeof *r->reads);
    r->demands = tsm_arena_calloc(&r->arena, (p->nfilters + 1) * sizeof *r->demands);
    for (size_t f = 1; f < p->nfilters; f++) {
        r->demands[f] = tsm_demand_new(&r->arena, p, p->filters[f]);
        r->reads[f] = tsm_calloc(p->nfields + 1, sizeof **r->reads);
        tsm_expr_walk(p->filters[f], mark_read, &(struct mark){p, r->reads[f]});
    }
    r->t = tsm_alloc(MOST_ROWS * sizeof *r->t);
    r->mask = tsm_alloc(MOST_ROWS);
    r->kept = tsm_alloc((MOST_ROWS + 1) * sizeof *r->kept);
    r->makes_rows = tsm_calloc(p->nfields + 1, sizeof *r->makes_rows);
    return r;
}

void tsm_row_reader_free(struct tsm_row_reader *r)
{
    if (!r)
        return;
    for (size_t i = 0; i < r->p->nfields; i++) {
        tsm_cursor_release(&r->columns[i].cursor);
        tsm_free(r->columns[i].values);
        tsm_free(r->columns[i].nulls);
    }
    for (size_t f = 0; f < r->p->nfilters; f++)
        tsm_free(r->reads[f]);
    tsm_free(r->reads);
    tsm_free(r->columns);
    tsm_free(r->vecs);
    tsm_free(r->t);
    tsm_free(r->mask);
    tsm_free(r->kept);
    tsm_free(r->spans.items);
    tsm_arena_release(&r->arena);
    tsm_free(r->makes_rows);
    tsm_program_space_free(r->space);
    tsm_free(r);
}

static enum tsm_type vec_type(const struct tsm_row_reader *r, size_t f)
{
    return tsm_type_of(r->p->fields[f].type);
}

static int start_span(struct tsm_row_reader *r, struct tsm_err *err)
{
    const struct tsm_unit *u = r->unit;
    struct tsm_span span = r->spans.items[r->next_span++];
    size_t nfields = r->p->nfields;
    int code = TSM_OK;
    for (size_t f = 0; f < nfields && !code; f++) {
        struct tsm_cursor *c = &r->columns[f].cursor;
        if (!r->columns[f].open)
            continue;
        tsm_scan_expect(c->scan, tsm_unit_expected(u, nfields, r->series, f));
        code = tsm_cursor_start(c, u->shard, u->keys[r->series * nfields + f], vec_type(r, f),
                                span.tmin, span.tmax, err);
    }
    return code;
}

int tsm_row_reader_start(struct tsm_row_reader *r, const struct tsm_unit *u, size_t s,
                         const bool *wanted, size_t driver, int64_t tmin, int64_t tmax,
                         struct tsm_err *err)
{
    const struct tsm_plan *p = r->p;
    uint32_t filter = u->series[s].filter;
    r->filter = r->programs[filter];
    r->driver = driver;
    for (size_t f = 0; f < p->nfields; f++) {
        struct column *c = &r->columns[f];
        uint32_t key = u->keys[s * p->nfields + f];
        r->makes_rows[f] = driver == TSM_NO_DRIVER ? wanted[f] : f == driver;
        c->open = key != TSM_NO_KEY &&
                  (wanted[f] || f == driver || (r->filter && r->reads[filter][f]));
        r->vecs[f] = (struct tsm_cells){.type = vec_type(r, f)};
        tsm_cursor_none(&c->cursor);
    }
    for (size_t t = 0; t < p->ntags; t++) {
        const struct tsm_str *v = &u->values[s * p->ntags + t];
        static const uint8_t missing = 1;
        r->vecs[p->nfields + t] = (struct tsm_cells){
            .type = TSM_STRING, .constant = true, .v.s = v, .nulls = v->n ? NULL : &missing};
    }
    struct tsm_span range = {tmin, tmax};
    r->unit = u;
    r->series = s;
    r->next_span = 0;
    tsm_filter_spans(r->demands[filter], u->shard, &u->keys[s * p->nfields], range, &r->spans);
    if (r->spans.n == 0) {
        int code = tsm_live_check(u->shard, err);
        return code ? code : tsm_control_check(p->control, 0, err);
    }
    if (u->evicted) { /* a fetch is for one range of many series; each span would cost a request */
        r->spans.items[0] = range;
        r->spans.n = 1;
    }
    return start_span(r, err);
}

/* Loads blocks until each field that still has values has one at or after the next row. *t is the
 * time of this row. *more is false at the end. */
static int advance(struct tsm_row_reader *r, int64_t *t, bool *more, struct tsm_err *err)
{
    *more = false;
    for (size_t f = 0; f < r->p->nfields; f++) {
        struct tsm_cursor *c = &r->columns[f].cursor;
        if (!r->makes_rows[f] || c->n == 0)
            continue;
        if (c->pos == c->n) {
            int code = tsm_cursor_next(c, err);
            if (code)
                return code;
            if (c->n == 0)
                continue;
        }
        if (!*more || c->t[c->pos] < *t)
            *t = c->t[c->pos];
        *more = true;
    }
    if (!*more)
        return TSM_OK;
    for (size_t f = 0; f < r->p->nfields; f++) {
        struct tsm_cursor *c = &r->columns[f].cursor;
        while (c->n && (c->pos == c->n || c->t[c->n - 1] < *t)) {
            int code = tsm_cursor_next(c, err);
            if (code)
                return code;
        }
    }
    return TSM_OK;
}

/* Collects times up to the end of the first block that ends. Returns how many there are. *t may
 * point into a block. */
static size_t take_times(struct tsm_row_reader *r, const int64_t **t)
{
    int64_t horizon = INT64_MAX;
    size_t active = 0, one = 0;
    for (size_t f = 0; f < r->p->nfields; f++) {
        const struct tsm_cursor *c = &r->columns[f].cursor;
        if (c->n == 0)
            continue;
        if (c->t[c->n - 1] < horizon)
            horizon = c->t[c->n - 1];
        if (r->makes_rows[f]) {
            active++;
            one = f;
        }
    }
    const struct tsm_cursor *c = &r->columns[one].cursor;
    size_t n = c->n - c->pos;
    if (n > MOST_ROWS)
        n = MOST_ROWS;
    *t = c->t + c->pos;
    bool same = true; /* usually all fields have the same times */
    for (size_t f = 0; f < r->p->nfields && same && active > 1; f++) {
        const struct tsm_cursor *o = &r->columns[f].cursor;
        if (f == one || !r->makes_rows[f] || o->n == 0)
            continue;
        if (o->n - o->pos < n)
            n = o->n - o->pos;
        same = memcmp(o->t + o->pos, *t, n * sizeof **t) == 0;
    }
    if (same) {
        while (n && (*t)[n - 1] > horizon) /* a field of the filter ends earlier */
            n--;
        return n;
    }
    *t = r->t;
    size_t at[64], *next = r->p->nfields > 64 ? tsm_alloc(r->p->nfields * sizeof *next) : at;
    for (size_t f = 0; f < r->p->nfields; f++)
        next[f] = r->columns[f].cursor.pos;
    for (n = 0; n < MOST_ROWS; n++) {
        int64_t least = INT64_MAX;
        bool any = false;
        for (size_t f = 0; f < r->p->nfields; f++) {
            const struct tsm_cursor *o = &r->columns[f].cursor;
            if (r->makes_rows[f] && next[f] < o->n && o->t[next[f]] <= horizon &&
                (!any || o->t[next[f]] < least)) {
                least = o->t[next[f]];
                any = true;
            }
        }
        if (!any)
            break;
        for (size_t f = 0; f < r->p->nfields; f++) {
            const struct tsm_cursor *o = &r->columns[f].cursor;
            next[f] += r->makes_rows[f] && next[f] < o->n && o->t[next[f]] == least;
        }
        r->t[n] = least;
    }
    if (next != at)
        tsm_free(next);
    return n;
}

static void make_room(struct column *c, enum tsm_type type)
{
    if (c->values)
        return;
    c->values = tsm_alloc(MOST_ROWS * tsm_value_size(type));
    c->nulls = tsm_alloc(MOST_ROWS);
}

/* The field's values at n ascending times. */
static struct tsm_cells align(struct column *col, enum tsm_type type, const int64_t *t, size_t n)
{
    struct tsm_cursor *c = &col->cursor;
    struct tsm_cells out = {.type = type};
    size_t size = tsm_value_size(type), left = c->n - c->pos;
    while (left && c->t[c->pos] < t[0]) { /* behind the driver */
        c->pos++;
        left--;
    }
    if (left >= n && memcmp(c->t + c->pos, t, n * sizeof *t) == 0) {
        out.v.p = c->v.p + c->pos * size;
        c->pos += n;
        return out;
    }
    make_room(col, type);
    char *to = col->values;
    size_t missing = 0;
    for (size_t i = 0; i < n; i++) {
        while (c->pos < c->n && c->t[c->pos] < t[i])
            c->pos++;
        bool found = c->pos < c->n && c->t[c->pos] == t[i];
        col->nulls[i] = !found;
        missing += !found;
        if (found)
            memcpy(to + i * size, c->v.p + c->pos++ * size, size);
        else
            memset(to + i * size, 0, size);
    }
    out.v.p = to;
    out.nulls = missing ? col->nulls : NULL;
    return out;
}

/* Copies the cells at `kept`, which ascend. `to` may be `from`. */
static void keep_cells(void *to, const void *from, size_t size, const uint16_t *kept, size_t n)
{
    char *out = to;
    const char *in = from;
    if (size == 8) {
        for (size_t i = 0; i < n; i++)
            memmove(out + i * 8, in + (size_t)kept[i] * 8, 8);
        return;
    }
    for (size_t i = 0; i < n; i++)
        memmove(out + i * size, in + kept[i] * size, size);
}

/* Removes those of n rows whose mask is not set. */
static void compact(struct tsm_row_reader *r, const int64_t **t, size_t n)
{
    size_t count = 0;
    for (size_t i = 0; i < n; i++) {
        r->kept[count] = (uint16_t)i;
        count += r->mask[i] != 0;
    }
    keep_cells(r->t, *t, sizeof **t, r->kept, count);
    *t = r->t;
    for (size_t f = 0; f < r->p->nfields; f++) {
        struct column *c = &r->columns[f];
        struct tsm_cells *v = &r->vecs[f];
        if (!c->open || !v->v.p)
            continue;
        make_room(c, v->type);
        keep_cells(c->values, v->v.p, tsm_value_size(v->type), r->kept, count);
        v->v.p = c->values;
        if (v->nulls) {
            keep_cells(c->nulls, v->nulls, 1, r->kept, count);
            v->nulls = c->nulls;
        }
    }
}

static const uint8_t all_null[MOST_ROWS] = {[0 ... MOST_ROWS - 1] = 1};
static const struct tsm_str no_values[MOST_ROWS];

int tsm_row_reader_next(struct tsm_row_reader *r, struct tsm_batch *batch, struct tsm_err *err)
{
    for (;;) {
        int64_t first = 0;
        bool more;
        batch->n = 0;
        int code = advance(r, &first, &more, err);
        if (!code && !more && r->next_span < r->spans.n) {
            code = start_span(r, err);
            if (!code)
                continue;
        }
        if (code || !more)
            return code;
        const int64_t *t;
        size_t n = take_times(r, &t);
        for (size_t f = 0; f < r->p->nfields; f++) {
            enum tsm_type type = vec_type(r, f);
            if (r->columns[f].open && r->columns[f].cursor.n)
                r->vecs[f] = align(&r->columns[f], type, t, n);
            else
                r->vecs[f] = (struct tsm_cells){.type = type, .v.p = no_values, .nulls = all_null};
        }
        if (r->filter) {
            size_t count;
            code = tsm_program_filter(r->filter, r->space, t, r->vecs, n, r->mask, &count, err);
            if (code)
                return code;
            if (count == 0)
                continue;
            if (count < n)
                compact(r, &t, n);
            n = count;
        }
        *batch = (struct tsm_batch){.n = n, .t = t, .columns = r->vecs};
        return TSM_OK;
    }
}
