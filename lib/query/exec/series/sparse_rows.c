/* query/exec/series/sparse_rows.c: converts columns to sparse rows by a counting sort, and back. */
#include "query/exec/series/sparse_rows.h"

#include "base/alloc.h"
#include "query/exec/series/series_field.h"
#include "base/banned.h"

enum { LEAST_FIELDS = 64, LEAST_ROWS = 4, CELLS_A_VALUE = 16 };

/* The first row from `row` on in which column present[i] has a wanted value, or in->to. */
static inline size_t next_value(const struct tsm_sparse_input *in, size_t i, size_t row)
{
    size_t column = in->present[i];
    const uint8_t *nulls = in->columns[column].nulls;
    if (row == in->to || !in->wanted[column])
        return in->to;
    if (!nulls || !nulls[row])
        return row;
    const uint8_t *found = memchr(nulls + row, 0, in->to - row);
    return found ? (size_t)(found - nulls) : in->to;
}

bool tsm_sparse_rows_are_cheaper(struct tsm_sparse_input in, size_t fields, bool tight)
{
    size_t values = 0, rows = in.to - in.from;
    if (fields < LEAST_FIELDS || (tight && rows < LEAST_ROWS))
        return false;
    size_t most = rows * fields / CELLS_A_VALUE;
    for (size_t f = 0; f < in.npresent && values <= most; f++)
        for (size_t i = in.from; (i = next_value(&in, f, i)) < in.to; i++)
            values++;
    return values <= most;
}

static void set_cell(struct tsm_sparse_rows *s, size_t cell, size_t field,
                     const struct tsm_cells *v, size_t row)
{
    struct tsm_sparse_cell *c = &s->cells[cell];
    c->field = field;
    if (v->type == TSM_STRING)
        c->value.s = tsm_arena_str(&s->text, v->v.s[row]);
    else if (v->type == TSM_BOOLEAN)
        c->value.b = v->v.b[row] != 0;
    else
        memcpy(&c->value, &v->v.u[row], sizeof *v->v.u);
}

void tsm_sparse_rows_add(struct tsm_sparse_rows *s, struct tsm_sparse_input in)
{
    size_t n = in.to - in.from;
    TSM_GROW(s->first, s->n + n + 1, s->capfirst);
    s->first[0] = 0;
    /* For each new row: its count of values, then its next free cell, and so at last its end. */
    size_t *at = memset(s->first + s->n + 1, 0, n * sizeof *at), ncells = s->first[s->n];
    for (size_t f = 0; f < in.npresent; f++)
        for (size_t i = in.from; (i = next_value(&in, f, i)) < in.to; i++)
            at[i - in.from]++;
    for (size_t i = 0; i < n; i++) {
        ncells += at[i];
        at[i] = ncells - at[i];
    }
    TSM_GROW(s->cells, ncells, s->capcells);
    for (size_t f = 0; f < in.npresent; f++)
        for (size_t i = in.from; (i = next_value(&in, f, i)) < in.to; i++)
            set_cell(s, at[i - in.from]++, in.present[f], &in.columns[in.present[f]], i);
    s->n += n;
}

bool tsm_sparse_rows_string(const struct tsm_sparse_rows *s, size_t row, size_t field,
                            struct tsm_str *value)
{
    size_t i = s->first[row], end = s->first[row + 1];
    while (i < end && s->cells[i].field != field)
        i++;
    *value = i < end ? s->cells[i].value.s : tsm_str(NULL, 0);
    return i < end;
}

size_t tsm_sparse_rows_bytes(const struct tsm_sparse_rows *s)
{
    return s->capcells * sizeof *s->cells + s->capfirst * sizeof *s->first + s->text.bytes;
}

void tsm_sparse_rows_release(struct tsm_sparse_rows *s)
{
    tsm_free(s->cells);
    tsm_free(s->first);
    tsm_arena_release(&s->text);
}

static struct tsm_cells *missing_columns(const struct tsm_plan *p, const struct tsm_shape *s)
{
    struct tsm_cells *columns = tsm_realloc_array(NULL, p->nfields + p->ntags, sizeof *columns);
    for (size_t i = 0; i < p->nfields + p->ntags; i++)
        columns[i] = (struct tsm_cells){.type = TSM_NONE};
    for (const struct tsm_aux *a = s->aux; a < s->aux + s->naux; a++) {
        size_t before = a->type == TSM_DATA_TAG ? p->nfields : 0;
        if (a->index != SIZE_MAX)
            columns[before + a->index] = tsm_missing_cells(a->vec);
    }
    return columns;
}

void tsm_sparse_batch_begin(struct tsm_sparse_batch *b, const struct tsm_plan *p,
                            const struct tsm_shape *s, size_t n)
{
    if (!b->columns)
        b->columns = missing_columns(p, s);
    for (size_t i = 0; i < b->npresent; i++)
        b->columns[b->present[i]] = tsm_missing_cells(b->columns[b->present[i]].type);
    tsm_arena_release(&b->cells);
    b->npresent = 0;
    b->n = n;
}

void tsm_sparse_batch_set(struct tsm_sparse_batch *b, size_t column, size_t row, const void *value)
{
    struct tsm_cells *v = &b->columns[column];
    size_t size = tsm_value_size(v->type);
    if (v->nulls == tsm_missing_cells(v->type).nulls) {
        v->v.p = tsm_arena_calloc(&b->cells, b->n * size);
        v->nulls = memset(tsm_arena_alloc(&b->cells, b->n), 1, b->n);
        TSM_GROW(b->present, b->npresent + 1, b->cappresent);
        b->present[b->npresent++] = column;
    }
    memcpy((char *)v->v.p + row * size, value, size);
    ((uint8_t *)v->nulls)[row] = 0;
}

void tsm_sparse_batch_copy(struct tsm_sparse_batch *b, size_t to, const struct tsm_sparse_rows *s,
                           size_t row)
{
    for (size_t i = s->first[row]; i < s->first[row + 1]; i++)
        tsm_sparse_batch_set(b, s->cells[i].field, to, &s->cells[i].value);
}

void tsm_sparse_batch_release(struct tsm_sparse_batch *b)
{
    tsm_free(b->columns);
    tsm_free(b->present);
    tsm_arena_release(&b->cells);
}
