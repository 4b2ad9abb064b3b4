/* query/exec/shards/shards_rows_key.c: runs the programs of the columns, then that of the key. */
#include "query/exec/shards/shards_rows_key.h"

#include "base/alloc.h"
#include "query/exec/series/series_field.h"
#include "base/banned.h"

/* Marks the inputs behind the key. *strict: it is missing wherever one of them is. */
static bool find_inputs(const struct tsm_shape *s, bool *inputs, bool *strict)
{
    bool *columns = tsm_calloc(s->ncolumns + s->result.ntags, sizeof *columns);
    *strict = tsm_program_inputs(s->result.keys[0], columns);
    for (size_t i = 1; i < s->ncolumns; i++) {
        const struct tsm_out_column *c = &s->columns[i];
        if (columns[i] && c->program)
            *strict &= tsm_program_inputs(c->program, inputs);
        else if (columns[i] && c->input != SIZE_MAX)
            inputs[c->input] = true;
    }
    bool usable = memchr(inputs, true, s->naux) &&
                  !memchr(inputs + s->naux, true, TSM_DATE_PARTS) &&
                  !memchr(columns + s->ncolumns, true, s->result.ntags);
    tsm_free(columns);
    return usable;
}

bool tsm_row_key_init(struct tsm_row_key *k, const struct tsm_run *r, size_t aux)
{
    const struct tsm_shape *s = r->shape;
    bool strict;
    if (aux != SIZE_MAX) {
        *k = (struct tsm_row_key){s->aux[aux].vec, .stored = true, .driver = s->aux[aux].index};
        if (k->type >= TSM_TYPES)
            return false;
        k->wanted = tsm_calloc(r->plan->nfields, sizeof *k->wanted);
        k->wanted[k->driver] = true;
        return true;
    }
    *k = (struct tsm_row_key){.type = tsm_program_type(s->result.keys[0]), .driver = TSM_NO_DRIVER};
    k->inputs = tsm_calloc(s->naux + TSM_DATE_PARTS, sizeof *k->inputs);
    if (k->type >= TSM_TYPES || !find_inputs(s, k->inputs, &strict)) {
        tsm_free(k->inputs);
        return false;
    }
    for (size_t i = 0; i < s->naux && strict; i++)
        if (k->inputs[i] && tsm_aux_is_field(&s->aux[i]))
            k->driver = s->aux[i].index;
    k->wanted = tsm_calloc(r->plan->nfields + 1, sizeof *k->wanted);
    for (size_t i = 0; i < s->naux; i++) /* without a driver, each field makes rows */
        if (tsm_aux_is_field(&s->aux[i]) && (k->inputs[i] || k->driver == TSM_NO_DRIVER))
            k->wanted[s->aux[i].index] = true;
    tsm_run_output_init(&k->output, r);
    k->space = tsm_program_space_new();
    return true;
}

void tsm_row_key_release(struct tsm_row_key *k)
{
    tsm_run_output_release(&k->output);
    tsm_program_space_free(k->space);
    tsm_free(k->inputs);
    tsm_free(k->wanted);
}

bool tsm_row_key_compute(struct tsm_row_key *k, const struct tsm_batch *b, struct tsm_cells *keys)
{
    struct tsm_run_output *o = &k->output;
    const struct tsm_shape *s = o->shape;
    struct tsm_err ignored;
    if (k->stored) {
        *keys = b->columns[k->driver];
        return true;
    }
    for (size_t i = 0; i < s->naux; i++) {
        const struct tsm_aux *a = &s->aux[i];
        if (k->inputs[i] && a->index != SIZE_MAX)
            o->inputs[i] = b->columns[a->index + (tsm_aux_is_field(a) ? 0 : o->r->plan->nfields)];
        else
            o->inputs[i] = a->vec == TSM_NONE ? (struct tsm_cells){.type = TSM_NONE}
                                              : tsm_missing_cells(a->vec);
    }
    if (tsm_run_columns(o, k->space, b->t, NULL, b->n, &ignored) != TSM_OK)
        return false;
    o->cells[0].type = TSM_INTEGER;
    for (size_t i = 1; i < s->ncolumns; i++) /* as the result stage reads them */
        if (o->cells[i].type != s->columns[i].type && s->columns[i].type != TSM_NONE)
            o->cells[i] = tsm_missing_cells(s->columns[i].type);
    int code = tsm_program_run(s->result.keys[0], k->space, b->t, o->cells, b->n, keys, &ignored);
    return code == TSM_OK && keys->type == k->type;
}
