/* query/exec/sparse_rows.c: turns columns into lists by a counting sort. */
#include "query/exec/sparse_rows.h"

#include "base/alloc.h"
#include "base/banned.h"

enum { LEAST_FIELDS = 64, LEAST_ROWS = 4, CELLS_A_VALUE = 16 };

/* The first row from `row` on in which a column has a wanted value, or in->to. */
static inline size_t next_value(const struct tsm_sparse_input *in, size_t column, size_t row)
{
    const uint8_t *nulls = in->columns[column].nulls;
    if (row == in->to || !in->wanted[column])
        return in->to;
    if (!nulls || !nulls[row])
        return row;
    const uint8_t *found = memchr(nulls + row, 0, in->to - row);
    return found ? (size_t)(found - nulls) : in->to;
}

bool tsm_sparse_rows_pay(struct tsm_sparse_input in)
{
    size_t fields = 0, values = 0, rows = in.to - in.from;
    for (size_t f = 0; f < in.ncolumns; f++)
        fields += in.wanted[f];
    if (fields < LEAST_FIELDS || rows < LEAST_ROWS)
        return false;
    size_t most = rows * fields / CELLS_A_VALUE;
    for (size_t f = 0; f < in.ncolumns && values <= most; f++)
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
    for (size_t f = 0; f < in.ncolumns; f++)
        for (size_t i = in.from; (i = next_value(&in, f, i)) < in.to; i++)
            at[i - in.from]++;
    for (size_t i = 0; i < n; i++) {
        ncells += at[i];
        at[i] = ncells - at[i];
    }
    TSM_GROW(s->cells, ncells, s->capcells);
    for (size_t f = 0; f < in.ncolumns; f++)
        for (size_t i = in.from; (i = next_value(&in, f, i)) < in.to; i++)
            set_cell(s, at[i - in.from]++, f, &in.columns[f], i);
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
