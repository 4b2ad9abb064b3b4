/* store/memory/stage.c: which series get a stage, and the way from there to the columns. */
#include "store/memory/stage.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/banned.h"

enum {
    LEAST_VALUES = 2 * TSM_STAGE_ROWS, /* that a column has before */
    FORMS_MOST = 64,
    BYTES_MOST = 16 << 20, /* more would not stay in the cache either */
    SHARE = 3,             /* of the slab, at most */
};

static size_t size_of(uint32_t fields)
{
    size_t size = sizeof(struct tsm_stage) + sizeof(uint64_t) * TSM_STAGE_ROWS * (fields + 1);
    return (size + TSM_SLAB_MIN - 1) / TSM_SLAB_MIN * TSM_SLAB_MIN;
}

/* NULL: these columns can have none. */
static const struct tsm_row_form *find_form(struct tsm_stages *all,
                                            const struct tsm_column *columns, uint32_t n)
{
    struct tsm_row_form form = {.n = n};
    for (uint32_t i = 0; i < n; i++) {
        form.fields[i] = columns[i].field;
        if (form.fields[i]->type == TSM_STRING)
            return NULL;
    }
    for (size_t i = 0; i < all->nforms; i++)
        if (all->forms[i]->fields[0] == form.fields[0] &&
            memcmp(all->forms[i]->fields, form.fields, sizeof form.fields) == 0)
            return all->forms[i];
    if (all->nforms == FORMS_MOST)
        return NULL;
    /* NOLINTNEXTLINE(bugprone-sizeof-expression): an array of pointers */
    TSM_GROW(all->forms, all->nforms + 1, all->capforms);
    struct tsm_row_form *kept = all->forms[all->nforms++] = tsm_alloc(sizeof form);
    *kept = form;
    return kept;
}

uint32_t tsm_stage_begin(struct tsm_stages *all, struct tsm_slab *slab, uint32_t number,
                         const struct tsm_column *columns, uint32_t n, uint32_t shard)
{
    struct tsm_stage *s = number ? all->all[number - 1] : NULL;
    TSM_ASSERT(!s || s->n == 0);
    if (n < TSM_STAGE_LEAST || n > TSM_STAGE_FIELDS ||
        (columns->n < LEAST_VALUES && !columns->blocks))
        return number;
    if (s ? s->form->n != n : all->bytes >= BYTES_MOST || all->bytes >= slab->bytes / SHARE)
        return number;
    const struct tsm_row_form *form = find_form(all, columns, n);
    if (!form)
        return number;
    if (!s) {
        /* NOLINTNEXTLINE(bugprone-sizeof-expression): an array of pointers */
        TSM_GROW(all->all, all->n + 1, all->cap);
        s = all->all[all->n++] = tsm_slab_alloc_size(slab, size_of(n));
        all->bytes += size_of(n);
        number = (uint32_t)all->n;
    }
    *s = (struct tsm_stage){
        .form = form, .newest = columns->newest, .step = columns->step, .shard = shard};
    return number;
}

static void move_values(const struct tsm_stage *s, uint32_t field, struct tsm_column_memory *m,
                        struct tsm_column *c)
{
    enum tsm_type type = s->form->fields[field]->type;
    const uint64_t *row = s->cells;
    for (uint32_t i = 0, n = s->n, width = s->form->n + 1; i < n; i++, row += width) {
        union tsm_value v = {.u = row[field + 1]};
        if (type == TSM_BOOLEAN)
            v.b = row[field + 1] != 0;
        if (!tsm_column_add_next(c, (int64_t)row[0], type, v))
            tsm_column_add(m, c, (int64_t)row[0], v);
    }
}

void tsm_stage_empty(struct tsm_stages *all, struct tsm_stage *s, struct tsm_column_memory *m,
                     struct tsm_column *columns)
{
    uint32_t n = s->form->n;
    TSM_ASSERT(s->n <= TSM_STAGE_ROWS);
    for (uint32_t i = 0; i < n; i++)
        tsm_column_prefetch(&columns[i]);
    for (uint32_t i = 0; i < n; i++)
        tsm_column_prefetch_slot(&columns[i]);
    for (uint32_t i = 0; i < n; i++)
        move_values(s, i, m, &columns[i]);
    all->gaps -= (int64_t)s->gaps * n;
    s->gaps = 0;
    s->n = 0;
    s->step = columns->step;
}

void tsm_stages_release(struct tsm_stages *all)
{
    for (size_t i = 0; i < all->nforms; i++)
        tsm_free(all->forms[i]);
    tsm_free(all->forms);
    tsm_free(all->all);
    *all = (struct tsm_stages){0};
}

bool tsm_row_form_fits(const struct tsm_row_form *form, const struct tsm_field *fields, uint32_t n,
                       const struct tsm_field *like)
{
    bool same = like != NULL;
    if (n != form->n)
        return false;
    /* The parsers give a name the same address as in the point before. */
    for (uint32_t i = 0; like && i < n; i++)
        same &= (fields[i].name.p == like[i].name.p) & (fields[i].name.n == like[i].name.n) &
                (fields[i].type == like[i].type);
    for (uint32_t i = 0; !same && i < n; i++)
        if (fields[i].type != form->fields[i]->type ||
            !tsm_str_eq(fields[i].name, form->fields[i]->name))
            return false;
    return true;
}
