/* edit/chunk.c: stores columns of values, and converts them to and from line protocol. */
#include "edit/chunk.h"

#include <math.h>

#include "base/alloc.h"
#include "base/num.h"
#include "base/parallel.h"
#include "edit/lines.h"
#include "format/line_fit.h"
#include "query/expr/heap.h"
#include "base/banned.h"

enum { LONG_LINE = 64 << 10, TASK_VALUES = 8 << 10, SAMPLE_LINES = 3, VISITS_A_VALUE = 16 };

void tsm_edit_chunk_release(struct tsm_edit_chunk *c)
{
    for (size_t i = 0; i < c->fields.n; i++)
        for (int side = TSM_BEFORE; side <= TSM_AFTER; side++)
            if (c->columns[i]->side[side].cap)
                tsm_free(c->columns[i]->side[side].cells);
    tsm_name_set_release(&c->keys);
    tsm_name_set_release(&c->fields);
    tsm_free(c->series);
    tsm_free(c->columns);
    tsm_arena_release(&c->arena);
    *c = (struct tsm_edit_chunk){0};
}

struct tsm_edit_series *tsm_edit_series_find(const struct tsm_edit_chunk *c, struct tsm_str key)
{
    size_t i = tsm_name_set_find(&c->keys, key, 0);
    return i == SIZE_MAX ? NULL : c->series[i];
}

struct tsm_edit_column *tsm_edit_column_find(const struct tsm_edit_chunk *c,
                                             const struct tsm_edit_series *s, struct tsm_str field)
{
    size_t i = tsm_name_set_find(&c->fields, field, s->kind);
    return i == SIZE_MAX ? NULL : c->columns[i];
}

struct tsm_edit_series *tsm_edit_series_add(struct tsm_edit_chunk *c, struct tsm_str key)
{
    const unsigned scatter = 2654435761U; /* a set adds the kind to the hash */
    struct tsm_edit_series *s = tsm_edit_series_find(c, key);
    if (s)
        return s;
    struct tsm_buf stored = {0};
    s = tsm_arena_calloc(&c->arena, sizeof *s);
    s->key = tsm_arena_str(&c->arena, key);
    s->kind = (unsigned)c->keys.n * scatter;
    bool valid = tsm_line_key(key, &stored, NULL) == TSM_OK &&
                 tsm_series_parse(s->key, &c->arena, &s->names, NULL) == TSM_OK;
    tsm_buf_release(&stored);
    if (!valid)
        return NULL;
    s->names.measurement = tsm_line_measurement(s->key, &c->arena);
    /* NOLINTNEXTLINE(bugprone-sizeof-expression): an array of pointers */
    TSM_GROW(c->series, c->keys.n + 1, c->capseries);
    return c->series[tsm_name_set_add(&c->keys, s->key, 0)] = s;
}

struct tsm_edit_column *tsm_edit_column_add(struct tsm_edit_chunk *c, struct tsm_edit_series *s,
                                            struct tsm_str field)
{
    struct tsm_edit_column *k = tsm_edit_column_find(c, s, field);
    if (k)
        return k;
    k = tsm_arena_calloc(&c->arena, sizeof *k);
    k->field = tsm_arena_str(&c->arena, field);
    *(s->last ? &s->last->next : &s->first) = k;
    s->last = k;
    /* NOLINTNEXTLINE(bugprone-sizeof-expression): an array of pointers */
    TSM_GROW(c->columns, c->fields.n + 1, c->capcolumns);
    return c->columns[tsm_name_set_add(&c->fields, k->field, s->kind)] = k;
}

void tsm_edit_run_reserve(struct tsm_edit_run *r, size_t more)
{
    if (r->n + more <= r->cap)
        return;
    const struct tsm_edit_cell *borrowed = r->cap ? NULL : r->cells;
    r->cap = r->n + (more > r->cap ? more : r->cap);
    r->cells = tsm_realloc_array(borrowed ? NULL : r->cells, r->cap, sizeof *r->cells);
    if (borrowed)
        memcpy(r->cells, borrowed, r->n * sizeof *r->cells);
}

void tsm_edit_run_add(struct tsm_edit_chunk *c, struct tsm_edit_run *r, int64_t time,
                      enum tsm_type type, union tsm_value v)
{
    if (r->n >= r->cap)
        tsm_edit_run_reserve(r, 1);
    struct tsm_edit_cell *cell = &r->cells[r->n++];
    r->type = type;
    cell->time = time;
    if (type == TSM_STRING) {
        struct tsm_str *text = tsm_arena_alloc(&c->arena, sizeof *text);
        *text = tsm_arena_str(&c->arena, v.s);
        cell->text = text;
    } else {
        cell->bits = type == TSM_BOOLEAN ? v.b : v.u;
    }
}

size_t tsm_edit_run_find(const struct tsm_edit_run *r, int64_t time)
{
    size_t at = 0;
    for (size_t end = r->n; at < end;) {
        size_t half = at + (end - at) / 2;
        if (r->cells[half].time < time)
            at = half + 1;
        else
            end = half;
    }
    return at;
}

/* ---- to lines -------------------------------------------------------------------------------- */

static int check_run(struct tsm_str key, struct tsm_str field, const struct tsm_edit_run *r,
                     struct tsm_err *err)
{
    const size_t longest = (TSM_LINE_MAX - LONG_LINE) / 2 - TSM_KEY_MAX; /* all may be escaped */
    bool plain = r->n && tsm_line_is_plain(key, field);
    struct tsm_err cause;
    for (size_t i = 0; i < r->n; i++) {
        struct tsm_field f = {field, r->type, tsm_edit_value(r, i)};
        if ((f.type == TSM_FLOAT && !isfinite(f.value.f)) ||
            (f.type == TSM_STRING && f.value.s.n > longest))
            return tsm_err_set(err, TSM_EQUERY,
                               "line protocol cannot express the value of %.200s in %.200s at %lld",
                               field.p, key.p, (long long)r->cells[i].time);
        if (!plain && (i == 0 || f.type == TSM_STRING) &&
            !tsm_line_fits(&(struct tsm_point){.raw_key = key, .nfields = 1}, &f))
            return tsm_err_set(err, TSM_EQUERY, "%s", tsm_line_misfit(key, &cause));
    }
    return TSM_OK;
}

int tsm_edit_chunk_check(const struct tsm_edit_chunk *c, struct tsm_err *err)
{
    int rc = TSM_OK;
    for (size_t i = 0; i < c->keys.n; i++)
        for (const struct tsm_edit_column *k = c->series[i]->first; k; k = k->next)
            for (int side = TSM_BEFORE; side <= TSM_AFTER && rc == TSM_OK; side++)
                rc = check_run(c->series[i]->key, k->field, &k->side[side], err);
    return rc;
}

struct cursor {
    const struct tsm_edit_run *run;
    size_t at;
    int64_t time;       /* of that cell; INT64_MAX at the end */
    size_t name, width; /* in the printer's names, with '=' */
};

struct printer {
    const struct tsm_edit_lines *l;
    struct tsm_buf out;
    struct cursor *cursors;
    size_t n, cap;
    struct tsm_buf names;
    size_t longest; /* a line of so many bytes gets no more fields */
    size_t visits;  /* of cursors that lines may still make; then the cursors become a heap */
};

static bool is_earlier(const void *unused, const struct cursor *a, const struct cursor *b)
{
    (void)unused;
    return a->time != b->time ? a->time < b->time : a->name < b->name;
}

TSM_HEAP(cursor_heap, struct cursor, const void *, is_earlier)

static void advance(struct cursor *k, size_t at, uint8_t mark)
{
    while (mark && at < k->run->n && !(k->run->marks[at] & mark))
        at++;
    k->at = at;
    k->time = at < k->run->n ? k->run->cells[at].time : INT64_MAX;
}

/* Returns the time of the first line. */
static int64_t begin_series(struct printer *p, const struct tsm_edit_series *s)
{
    int64_t first = INT64_MAX;
    p->n = p->names.len = p->visits = 0;
    p->longest = LONG_LINE;
    for (const struct tsm_edit_column *column = s->first; column; column = column->next) {
        struct cursor k = {.run = &column->side[p->l->side], .name = p->names.len};
        advance(&k, 0, p->l->mark);
        if (k.time == INT64_MAX)
            continue;
        tsm_escape_field(&p->names, column->field);
        tsm_buf_byte(&p->names, '=');
        k.width = p->names.len - k.name;
        TSM_GROW(p->cursors, p->n + 1, p->cap);
        p->cursors[p->n++] = k;
        p->visits += VISITS_A_VALUE * k.run->n;
        first = k.time < first ? k.time : first;
        if (!tsm_line_is_plain(s->key, column->field))
            p->longest = 1; /* as check_run() has tried it */
    }
    return first;
}

/* Prints the cursor's value if it belongs to the line, whose fields begin at `start`. */
static inline bool print_field(struct printer *p, struct cursor *k, int64_t time, size_t start)
{
    struct tsm_buf *out = &p->out;
    if (k->time != time || out->len - start >= p->longest)
        return false;
    tsm_buf_byte(out, out->len > start ? ',' : ' ');
    tsm_buf_add(out, p->names.data + k->name, k->width);
    tsm_line_value(out, k->run->type, tsm_edit_value(k->run, k->at));
    advance(k, k->at + 1, p->l->mark);
    return true;
}

/* Returns the time of the next line. A heap only pays if lines have few of the fields. */
static int64_t print_fields(struct printer *p, int64_t time)
{
    size_t start = p->out.len;
    if (p->visits < p->n) {
        while (print_field(p, p->cursors, time, start))
            cursor_heap_down(NULL, p->cursors, 0, p->n);
        return p->cursors->time;
    }
    int64_t next = INT64_MAX;
    for (struct cursor *k = p->cursors; k < p->cursors + p->n; k++) {
        print_field(p, k, time, start);
        next = k->time < next ? k->time : next;
    }
    p->visits -= p->n;
    if (p->visits < p->n)
        cursor_heap_init(NULL, p->cursors, p->n);
    return next;
}

/* Returns the time of the next line. */
static int64_t print_line(struct printer *p, struct tsm_str key, int64_t time)
{
    struct tsm_buf *out = &p->out;
    tsm_line_begin(out, key);
    int64_t next = print_fields(p, time);
    tsm_buf_byte(out, ' ');
    char *digits = (char *)tsm_buf_room(out, TSM_NUM_MAX);
    out->len += tsm_format_int(digits, time);
    tsm_buf_byte(out, '\n');
    return next;
}

struct tasks {
    const struct tsm_edit_chunk *chunk;
    struct tsm_edit_lines l;
    size_t *ends; /* of each task's series */
    struct tsm_buf *out;
};

static int print_task(void *tasks, size_t task, unsigned thread, void **slot, struct tsm_err *err)
{
    const struct tasks *t = tasks;
    struct printer p = {.l = &t->l};
    size_t lines = t->l.sign ? SAMPLE_LINES : SIZE_MAX;
    (void)thread, (void)err;
    for (size_t i = task ? t->ends[task - 1] : 0; i < t->ends[task] && lines; i++) {
        const struct tsm_edit_series *s = t->chunk->series[i];
        for (int64_t time = begin_series(&p, s); time != INT64_MAX && lines; lines--) {
            if (t->l.sign)
                tsm_buf_puts(&p.out, t->l.sign);
            time = print_line(&p, s->key, time);
        }
    }
    *slot = memcpy(tsm_alloc(sizeof p.out), &p.out, sizeof p.out);
    tsm_free(p.cursors);
    tsm_buf_release(&p.names);
    return TSM_OK;
}

static void drop_text(void *tasks, void *text)
{
    (void)tasks;
    if (text)
        tsm_buf_release(text);
    tsm_free(text);
}

static int append_text(void *tasks, size_t task, void *text, struct tsm_err *err)
{
    (void)task, (void)err;
    tsm_buf_str(((struct tasks *)tasks)->out, tsm_buf_view(text));
    drop_text(tasks, text);
    return TSM_OK;
}

int tsm_edit_chunk_print(const struct tsm_edit_chunk *c, struct tsm_edit_lines l,
                         struct tsm_buf *out, struct tsm_err *err)
{
    struct tasks t = {c, l, NULL, out};
    struct tsm_parallel run = {l.jobs, 0, 0, &t, print_task, append_text, drop_text};
    for (size_t i = 0, cap = 0, values = 0; i < c->keys.n; i++) {
        for (const struct tsm_edit_column *k = c->series[i]->first; k && !l.sign; k = k->next)
            values += k->side[l.side].n;
        if (values < TASK_VALUES && i + 1 < c->keys.n)
            continue;
        TSM_GROW(t.ends, run.tasks + 1, cap);
        t.ends[run.tasks++] = i + 1;
        values = 0;
    }
    int rc = tsm_parallel_run(&run, err);
    tsm_free(t.ends);
    return rc;
}

/* ---- from lines ------------------------------------------------------------------------------ */

static bool add_points(struct tsm_edit_chunk *c, const struct tsm_points *points)
{
    struct tsm_edit_series *s = NULL;
    for (size_t i = 0; i < points->n; i++) {
        const struct tsm_point *p = &points->points[i];
        if ((!s || !tsm_str_eq(s->key, p->raw_key)) && !(s = tsm_edit_series_add(c, p->raw_key)))
            return false;
        struct tsm_edit_column *k = s->first;
        for (uint32_t j = 0; j < p->nfields; j++, k = k->next) {
            const struct tsm_field *f = &points->fields[p->first_field + j];
            if (!k || !tsm_str_eq(k->field, f->name))
                k = tsm_edit_column_add(c, s, f->name);
            struct tsm_edit_run *r = &k->side[TSM_BEFORE];
            if (r->n && (r->type != f->type || r->cells[r->n - 1].time >= p->time))
                return false;
            tsm_edit_run_add(c, r, p->time, f->type, f->value);
        }
    }
    return true;
}

static int take_points(void *chunk, struct tsm_points *points, struct tsm_err *err)
{
    return add_points(chunk, points) ? TSM_OK
                                     : tsm_err_set(err, TSM_EQUERY, "wrong key, type or order");
}

int tsm_edit_chunk_parse(struct tsm_edit_chunk *c, struct tsm_str lines, unsigned jobs,
                         struct tsm_err *err)
{
    int rc = tsm_edit_parse(lines, 0, jobs, take_points, c, err);
    return rc == TSM_EQUERY ? tsm_err_wrap(err, TSM_ECORRUPT, "the saved points") : rc;
}
